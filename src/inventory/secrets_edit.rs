//! Adds and replaces lines of a secrets file. All other bytes of the file stay as they are, whatever its encoding.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::encoding::{decode, detect, encode, raw_lines};
use super::secrets_file::Lookup;
use crate::cluster::SecretName;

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

/// Returns the content of a secrets file in which the given keys have the given values. A replaced `certificates` secret is kept as
/// `certificates_former`.
///
/// Returns `None` if the file does not have one secret per line, so that changing a line would change other secrets too.
pub(super) fn with_values(file: &[u8], before: &Lookup, values: &[(String, String)]) -> Option<Vec<u8>> {
    let mut values: Vec<(&str, &str)> = values.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    let (certificates, former) = (SecretName::Certificates.key(), SecretName::FormerCertificates.key());
    if values.iter().any(|(key, _)| *key == certificates) {
        values.extend(before.get(&certificates).map(|old| (former.as_str(), old)));
    }
    let expected: BTreeMap<&str, &str> = before.iter().chain(values.iter().copied()).collect();
    let reads_back = |new: &Vec<u8>| {
        Lookup::parse(&decode(new)).is_ok_and(|after| after.iter().eq(expected.iter().map(|(k, v)| (*k, *v))))
    };
    [false, true].into_iter().filter_map(|ascii| edited(file, before, &values, ascii)).find(reads_back)
}

fn edited(file: &[u8], before: &Lookup, values: &[(&str, &str)], ascii: bool) -> Option<Vec<u8>> {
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
    for (key, value) in values {
        let Some(number) = before.line_of(key) else {
            added.push_str(&line(key, value));
            continue;
        };
        let mark = if number == 1 && text.starts_with('\u{feff}') { "\u{feff}" } else { "" };
        *lines.get_mut(number.checked_sub(1)?)? = encode(&format!("{mark}{}", line(key, value)), encoding)?;
        ends_in_a_line &= number < lines.len();
    }
    if ends_in_a_line && !added.is_empty() {
        added.insert_str(0, line_end);
    }
    lines.push(encode(&added, encoding)?);
    Some(lines.concat())
}
