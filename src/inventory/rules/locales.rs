//! The locale, its provider and the encoding must fit together, for the cluster and for each database.

use super::Context;
use crate::cluster::{Database, Encoding, Locale, LocaleName};
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{Take, Value, get, list};
use crate::message::{Message, msg};

pub(super) fn check(context: &mut Context<'_>) {
    if !context.known(&["postgresql.locale", "postgresql.encoding", "postgresql.locale_provider"]) {
        return;
    }
    let (postgresql, section) = (&context.cluster.postgresql, get(Some(context.root), "postgresql"));
    if let Some(problem) = postgresql.cluster_locale().and_then(|locale| mismatch(section, &locale)) {
        // The databases inherit the fault.
        context.report(problem);
        return;
    }
    let shared = postgresql.cluster_encoding();
    context.problems.extend(list(section, "roles").iter().filter_map(|role| foreign_name(role, shared)));
    if !context.known(&["postgresql.databases"]) {
        return;
    }
    for written in list(section, "databases") {
        let locale = Database::take(Some(written)).and_then(|database| postgresql.database_locale(&database));
        let own = locale.as_ref().map_or(shared, |locale| locale.encoding);
        context.problems.extend(locale.and_then(|locale| mismatch(Some(written), &locale)));
        context.problems.extend(foreign_name(written, shared).or_else(|| foreign_name(written, own)));
    }
}

fn mismatch(section: Option<&Value>, locale: &Locale) -> Option<Diagnostic> {
    let span = ["locale", "encoding", "locale_provider"].into_iter().find_map(|key| get(section, key))?.span;
    let (title, help) = match &locale.icu {
        Some(tag) => icu_mismatch(tag, locale.encoding)?,
        None => libc_mismatch(&locale.libc, locale.encoding)?,
    };
    let why = msg!(
        "PostgreSQL cannot create a database with these settings. A database inherits the keys that it omits from `postgresql`."
    );
    Some(Diagnostic::new(Code::LOCALE, span, title).why(why).help(help))
}

fn icu_mismatch(tag: &str, encoding: Encoding) -> Option<(Message, Message)> {
    if tag.contains(['.', '@']) || LocaleName::of(tag).language().is_none() {
        let help = msg!("Write a language tag such as `ja-JP`, or set `locale_provider: libc`.");
        return Some((msg!("the locale is not a language tag of ICU"), help));
    }
    (!encoding.has_icu()).then(|| {
        let title = msg!("ICU does not support the encoding {encoding}", encoding = encoding.as_str());
        (title, msg!("Set `encoding: UTF8`, or set `locale_provider: libc`."))
    })
}

fn libc_mismatch(locale: &str, encoding: Encoding) -> Option<(Message, Message)> {
    let name = LocaleName::of(locale);
    if name.base.contains('-') || (name.language().is_some() && !name.base.contains('_')) {
        let help = msg!("Write the language and the territory, as in `ja_JP.UTF-8`, or set `locale_provider: icu`.");
        return Some((msg!("`{base}` is not a locale of the C library", base = name.base), help));
    }
    name.codeset.and_then(Encoding::parse).filter(|codeset| *codeset != encoding).map(|_| {
        let title = msg!("the locale `{locale}` does not match the encoding {encoding}", encoding = encoding.as_str());
        (title, msg!("Write `locale` without the part after the period, or remove `encoding`."))
    })
}

/// Names are stored once for the whole cluster, and PostgreSQL does not convert them when a client connects.
fn foreign_name(object: &Value, encoding: Encoding) -> Option<Diagnostic> {
    let written = get(Some(object), "name")?;
    let name = written.text().filter(|name| !name.is_ascii() && encoding != Encoding::UTF8)?;
    let title = msg!("the name `{name}` cannot be used with the encoding {encoding}", encoding = encoding.as_str());
    Some(
        Diagnostic::new(Code::LOCALE, written.span, title)
            .why(msg!("PostgreSQL does not convert the names of roles and databases between encodings."))
            .help(msg!("Use a name of ASCII characters, or set `encoding: UTF8`.")),
    )
}
