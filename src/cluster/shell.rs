//! Shell quoting for the commands that quorate prints for the user to paste.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::path::Path;

/// Quotes `word` so that a shell reads it as one argument. A word without special characters is returned unchanged.
///
/// Control characters, invisible characters and bytes that are not UTF-8 cannot be copied from a terminal. They are written as `$'\ooo'`.
pub fn shell_word(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref();
    let is_safe = |c: char| c.is_alphanumeric() || "_-./:@,+%".contains(c);
    if let Some(text) = word.to_str().filter(|text| !text.is_empty() && text.chars().all(is_safe)) {
        return text.to_owned();
    }
    let mut quoted = String::from("'");
    for chunk in word.as_encoded_bytes().utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                '\'' => quoted.push_str(r"'\''"),
                c if is_unprintable(c) => push_octal(&mut quoted, c.to_string().as_bytes()),
                c => quoted.push(c),
            }
        }
        push_octal(&mut quoted, chunk.invalid());
    }
    quoted + "'"
}

/// Quotes a path like [`shell_word`]. A path that starts with `-` gets the prefix `./`, so that no program reads it as an option.
pub fn shell_path(path: impl AsRef<Path>) -> String {
    let path = path.as_ref();
    if path.as_os_str().as_encoded_bytes().starts_with(b"-") {
        shell_word(Path::new(".").join(path))
    } else {
        shell_word(path)
    }
}

fn is_unprintable(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{a0}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// Appends bytes as octal escapes to a word whose single quote is open.
fn push_octal(quoted: &mut String, bytes: &[u8]) {
    for byte in bytes {
        let _ = write!(quoted, r"'$'\{byte:03o}''");
    }
}
