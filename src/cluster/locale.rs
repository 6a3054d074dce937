//! The encoding and the locale of the cluster and of each database, with their defaults.

use super::{Database, Postgresql, words};

words! {
    /// The library that sorts and classifies text.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum LocaleProvider {
        /// The C library of the host.
        Libc = "libc",
        /// ICU, from PostgreSQL 15 on.
        Icu = "icu",
    }
}

/// The server encodings: PostgreSQL's name, and the name of the codeset in a locale of the C library.
const ENCODINGS: [(&str, &str); 33] = [
    ("UTF8", "UTF-8"),
    ("EUC_CN", "GB2312"),
    ("EUC_JIS_2004", "EUC-JISX0213"),
    ("EUC_JP", "EUC-JP"),
    ("EUC_KR", "EUC-KR"),
    ("EUC_TW", "EUC-TW"),
    ("ISO_8859_5", "ISO-8859-5"),
    ("ISO_8859_6", "ISO-8859-6"),
    ("ISO_8859_7", "ISO-8859-7"),
    ("ISO_8859_8", "ISO-8859-8"),
    ("KOI8R", "KOI8-R"),
    ("KOI8U", "KOI8-U"),
    ("LATIN1", "ISO-8859-1"),
    ("LATIN2", "ISO-8859-2"),
    ("LATIN3", "ISO-8859-3"),
    ("LATIN4", "ISO-8859-4"),
    ("LATIN5", "ISO-8859-9"),
    ("LATIN6", "ISO-8859-10"),
    ("LATIN7", "ISO-8859-13"),
    ("LATIN8", "ISO-8859-14"),
    ("LATIN9", "ISO-8859-15"),
    ("LATIN10", "ISO-8859-16"),
    ("SQL_ASCII", "ASCII"),
    ("WIN866", "CP866"),
    ("WIN874", "CP874"),
    ("WIN1250", "CP1250"),
    ("WIN1251", "CP1251"),
    ("WIN1252", "CP1252"),
    ("WIN1253", "CP1253"),
    ("WIN1254", "CP1254"),
    ("WIN1255", "CP1255"),
    ("WIN1256", "CP1256"),
    ("WIN1257", "CP1257"),
];

/// An encoding that a database can have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Encoding {
    name: &'static str,
    codeset: &'static str,
}

impl Encoding {
    /// The default.
    pub const UTF8: Self = Self { name: "UTF8", codeset: "UTF-8" };

    /// Returns all of them.
    pub fn all() -> impl Iterator<Item = Self> {
        ENCODINGS.into_iter().map(|(name, codeset)| Self { name, codeset })
    }

    /// Reads either name of an encoding. Case and punctuation are ignored, as in PostgreSQL and in the C library.
    pub fn parse(text: &str) -> Option<Self> {
        let plain = |text: &str| text.replace(['-', '_'], "").to_ascii_lowercase();
        let text = plain(text);
        Self::all().find(|one| plain(one.name) == text || plain(one.codeset) == text)
    }

    /// Returns PostgreSQL's name.
    pub const fn as_str(self) -> &'static str {
        self.name
    }

    /// Returns whether ICU can sort text in this encoding.
    pub fn has_icu(self) -> bool {
        !["EUC_JIS_2004", "LATIN10", "SQL_ASCII", "WIN874"].contains(&self.name)
    }
}

/// The parts of a locale name: `base[.codeset][@modifier]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocaleName<'a> {
    /// The language and the territory, or `C`, which is also what `POSIX` means.
    pub base: &'a str,
    /// The codeset, without the period.
    pub codeset: Option<&'a str>,
    /// The modifier, without the `@`.
    pub modifier: Option<&'a str>,
}

impl<'a> LocaleName<'a> {
    /// Splits a name.
    pub fn of(text: &'a str) -> Self {
        let split =
            |text: &'a str, at: char| text.split_once(at).map_or((text, None), |(head, tail)| (head, Some(tail)));
        let (rest, modifier) = split(text, '@');
        let (base, codeset) = split(rest, '.');
        Self { base: if base == "POSIX" { "C" } else { base }, codeset, modifier }
    }

    /// Returns the language, or `None` for the C locales, which every host has.
    pub fn language(self) -> Option<&'a str> {
        self.base.split(['_', '-']).next().filter(|language| *language != "C")
    }
}

/// The settings that a database is created with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Locale {
    /// The encoding.
    pub encoding: Encoding,
    /// `LC_COLLATE` and `LC_CTYPE`. With ICU, this is a C locale.
    pub libc: String,
    /// The language tag, if the provider is ICU.
    pub icu: Option<String>,
}

impl Locale {
    pub(crate) fn new(provider: LocaleProvider, name: Option<&str>, encoding: Encoding) -> Self {
        let neutral = if encoding == Encoding::UTF8 { "C.UTF-8" } else { "C" }.to_owned();
        let (libc, icu) = match (provider, name.map(LocaleName::of)) {
            (LocaleProvider::Icu, _) => (neutral, Some(name.unwrap_or("und").replace('_', "-"))),
            (LocaleProvider::Libc, None) => (neutral, None),
            (LocaleProvider::Libc, Some(LocaleName { base: "C", codeset: None, .. })) => ("C".to_owned(), None),
            (LocaleProvider::Libc, Some(name)) => {
                // Without a codeset, the C library would choose a legacy encoding.
                let codeset = name.codeset.and_then(Encoding::parse).unwrap_or(encoding).codeset;
                let modifier = name.modifier.map_or_default(|modifier| format!("@{modifier}"));
                (format!("{}.{codeset}{modifier}", name.base), None)
            }
        };
        Self { encoding, libc, icu }
    }
}

fn codeset(locale: Option<&str>) -> Option<Encoding> {
    Encoding::parse(LocaleName::of(locale?).codeset?)
}

impl Postgresql {
    /// Returns the settings of `initdb`, or `None` if the inventory has none of their keys.
    pub fn cluster_locale(&self) -> Option<Locale> {
        let provider = self.locale_provider.unwrap_or(LocaleProvider::Libc);
        (self.locale.is_some() || self.encoding.is_some() || self.locale_provider.is_some())
            .then(|| Locale::new(provider, self.locale.as_deref(), self.cluster_encoding()))
    }

    /// Returns the encoding of the databases that `initdb` creates.
    pub fn cluster_encoding(&self) -> Encoding {
        self.encoding.or_else(|| codeset(self.locale.as_deref())).unwrap_or(Encoding::UTF8)
    }

    /// Returns the settings of a database, or `None` if it has none of their keys and is a copy of `template1`.
    pub fn database_locale(&self, database: &Database) -> Option<Locale> {
        if database.locale.is_none() && database.encoding.is_none() && database.locale_provider.is_none() {
            return None;
        }
        let inherited = self.locale_provider.unwrap_or(LocaleProvider::Libc);
        let provider = database.locale_provider.unwrap_or(inherited);
        // The two providers have different names for their locales.
        let name = database.locale.as_deref().or_else(|| self.locale.as_deref().filter(|_| provider == inherited));
        let encoding = database.encoding.or_else(|| codeset(database.locale.as_deref()));
        Some(Locale::new(provider, name, encoding.unwrap_or_else(|| self.cluster_encoding())))
    }

    /// Returns all settings that the inventory declares.
    pub fn locales(&self) -> impl Iterator<Item = Locale> {
        self.cluster_locale().into_iter().chain(self.databases.iter().filter_map(|one| self.database_locale(one)))
    }
}
