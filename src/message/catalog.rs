//! The gettext catalogs that are embedded in the binary.

use std::collections::HashMap;
use std::sync::LazyLock;

/// A language for messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Language {
    /// The language of the templates, of JSON and of the history.
    #[default]
    English,
    /// Translated by the catalogs in `locales/ja/`.
    Japanese,
}

macro_rules! catalogs {
    ($($name:literal),+) => { &[$(($name, include_str!(concat!("../../locales/ja/", $name, ".po")))),+] };
}

/// The name and the text of each Japanese catalog. All of them are searched for every message.
pub const CATALOGS: &[(&str, &str)] = catalogs!(
    "apply",
    "artifact",
    "cli",
    "component",
    "help",
    "host",
    "inspection",
    "inventory",
    "lab",
    "plan",
    "report"
);

/// Parsed on first use, so English output does not pay for it. `tests/project/translations.rs` rejects a catalog that does not parse.
static JAPANESE: LazyLock<HashMap<String, String>> = LazyLock::new(|| {
    let mut translations = HashMap::new();
    for catalog in CATALOGS.iter().filter_map(|(_, text)| polib::po_file::parse_from_reader(text.as_bytes()).ok()) {
        for entry in catalog.messages().filter(|entry| entry.is_translated()) {
            // Japanese has one plural form.
            let translation = entry.msgstr().ok().or_else(|| entry.msgstr_plural().ok()?.first().map(String::as_str));
            translations.extend(translation.map(|text| (entry.msgid().to_owned(), text.to_owned())));
        }
    }
    translations
});

impl Language {
    /// Returns the translation of a template, or of a help text of the command line. English has none.
    pub fn lookup(self, id: &str) -> Option<&'static str> {
        match self {
            Self::English => None,
            Self::Japanese => JAPANESE.get(id).map(String::as_str),
        }
    }
}
