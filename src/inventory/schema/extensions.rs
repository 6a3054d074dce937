//! The keys of an entry of `postgresql.extensions`, and the names that they accept.

use super::Word;
use super::kind::{Kind, keys, optional, required};
use super::words::{Refusal, not_allowed, refuse};
use crate::cluster::Extension;
use crate::inventory::diagnostic::Code;
use crate::message::{msg, phrase};

keys!(Extension {
    name: required(
        Kind::Text(Word::Extension),
        "hypopg",
        phrase!("The name of the extension, as in `CREATE EXTENSION`.")
    ),
    package: optional(
        Kind::Text(Word::Package),
        "(the usual package of a common extension; otherwise none)",
        "postgresql-17-hypopg",
        "The operating system package that provides the extension. quorate installs it on every database node.",
    ),
    library: optional(
        Kind::Text(Word::Extension),
        "(the library of pg_stat_statements, pg_cron or pgaudit; otherwise none)",
        "pg_partman_bgw",
        "The library that quorate adds to `shared_preload_libraries`. Adding or removing a library restarts PostgreSQL on one node at a time.",
    ),
});

/// Reads the name of an extension or a library.
pub(super) fn extension(text: &str) -> Result<String, Refusal> {
    check(text, 63).map(|()| Extension::sql_name(text).to_owned())
}

/// Checks the name of a package.
pub(super) fn package(text: &str) -> Result<(), Refusal> {
    check(text, 128)
}

/// A package manager reads other characters as a pattern, a version or a file, and apt removes a package whose name ends with `-`.
fn check(text: &str, longest: usize) -> Result<(), Refusal> {
    let help = msg!("Write one name without a directory or a version. Use letters, digits, `_`, `-`, `+` and `.`.");
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    if let Some(bad) = text.chars().find(|letter| !is_plain(*letter) && !"-+.".contains(*letter)) {
        return refuse(Code::NAME, not_allowed(bad), help);
    }
    if !text.starts_with(is_plain) || !text.ends_with(is_plain) || text.len() > longest {
        let reason = msg!("the name must have 1 to {longest} characters, and begin and end with a letter or a digit");
        return refuse(Code::NAME, reason, help);
    }
    Ok(())
}
