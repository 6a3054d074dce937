//! Adds and replaces lines of a secrets file. All other bytes of the file stay as they are, whatever its encoding.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use super::code::Code;
use super::encoding::{decode, detect, encode, raw_lines};
use super::secret_error::SecretError;
use super::secrets_file::{Lookup, Malformed};
use super::tree::Span;
use crate::message::msg;

/// Returns a key as YAML: in double quotes, unless it is a plain word.
pub fn quoted_secret_key(key: &str) -> String {
    let is_plain = key.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '$' | '-' | '.'));
    if is_plain { key.to_owned() } else { double_quoted(key, false) }
}

/// Returns a double-quoted YAML scalar. With `ascii`, all other characters are written as escape sequences.
fn double_quoted(text: &str, ascii: bool) -> String {
    let mut quoted = String::from('"');
    for c in text.chars() {
        // Writing to a String cannot fail.
        let _ = match c {
            '"' | '\\' => write!(quoted, "\\{c}"),
            _ if c.is_control() || ascii && !c.is_ascii() => write!(quoted, "\\U{:08X}", u32::from(c)),
            _ => write!(quoted, "{c}"),
        };
    }
    quoted + "\""
}

/// A change of one key.
pub(super) struct Edit<'a> {
    pub(super) key: &'a str,
    /// The new value. `None` removes the key.
    pub(super) value: Option<&'a str>,
    /// Whether the old line stays as a comment.
    pub(super) keeps_line: bool,
}

/// Returns the content of the secrets file at `path` after the edits.
///
/// Fails if the file does not have one secret per line, so that changing a line would change other secrets too.
pub(super) fn with_edits(
    path: &Path,
    file: &[u8],
    before: &Lookup,
    edits: &[Edit<'_>],
) -> Result<Vec<u8>, SecretError> {
    let mut expected: BTreeMap<&str, &str> = before.iter().collect();
    for edit in edits {
        match edit.value {
            Some(value) => expected.insert(edit.key, value),
            None => expected.remove(edit.key),
        };
    }
    let reads_back = |new: &Vec<u8>| {
        Lookup::parse(&decode(new)).is_ok_and(|after| after.iter().eq(expected.iter().map(|(k, v)| (*k, *v))))
    };
    [false, true].into_iter().filter_map(|ascii| edited(file, before, edits, ascii)).find(reads_back).ok_or_else(|| {
        let line = edits.iter().find_map(|edit| before.line_of(edit.key)).unwrap_or(1);
        let problem = msg!("cannot update the secrets file, because it does not have one secret per line");
        Malformed { span: Span::point(line, 0), code: Code::SYNTAX, problem }.in_file(path)
    })
}

fn edited(file: &[u8], before: &Lookup, edits: &[Edit<'_>], ascii: bool) -> Option<Vec<u8>> {
    let (text, encoding) = (decode(file), detect(file));
    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let indent = " ".repeat(before.indent());
    let line = |key: &str, value: &str| {
        let key = if ascii && !key.is_ascii() { double_quoted(key, true) } else { quoted_secret_key(key) };
        format!("{indent}{key}: {}{line_end}", double_quoted(value, ascii))
    };
    let mut lines: Vec<Vec<u8>> = raw_lines(file, encoding).into_iter().map(<[u8]>::to_vec).collect();
    let mut ends_in_a_line = !text.trim_start_matches('\u{feff}').is_empty() && !text.ends_with('\n');
    let mut added = String::new();
    for &Edit { key, value, keeps_line } in edits {
        let new = value.map_or_default(|value| line(key, value));
        let Some(number) = before.line_of(key) else {
            added.push_str(&new);
            continue;
        };
        let mark = if number == 1 && text.starts_with('\u{feff}') { "\u{feff}" } else { "" };
        let old = before.get(key).filter(|_| keeps_line).map_or_default(|old| format!("# {}", line(key, old)));
        *lines.get_mut(number.checked_sub(1)?)? = encode(&format!("{mark}{old}{new}"), encoding)?;
        ends_in_a_line &= number < lines.len();
    }
    if ends_in_a_line && !added.is_empty() {
        added.insert_str(0, line_end);
    }
    lines.push(encode(&added, encoding)?);
    Some(lines.concat())
}
