//! Quotes names and values for SQL.

use std::fmt::Write as _;

/// Quotes an identifier.
pub(super) fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a string constant. `standard_conforming_strings` must be on, so that a backslash has no special meaning. psql does not
/// interpolate variables inside a constant.
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Quotes a list of names as an array constant.
pub(super) fn array<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let element = |name: &str| format!("\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\""));
    literal(&format!("{{{}}}", names.into_iter().map(element).collect::<Vec<_>>().join(",")))
}

/// Quotes an identifier for a command that the user pastes into a shell, inside single quotes. Anyone who can create a role chooses its
/// name, so characters with a meaning to a shell or a terminal are written as Unicode escapes.
pub(super) fn pasted_identifier(name: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "_.-".contains(letter);
    if name.chars().all(is_plain) {
        return identifier(name);
    }
    let mut escaped = String::new();
    for letter in name.chars() {
        if is_plain(letter) {
            escaped.push(letter);
        } else {
            let _ = write!(escaped, "\\+{:06X}", u32::from(letter));
        }
    }
    format!("U&\"{escaped}\"")
}

/// Returns the statement that terminates the sessions of clients which meet a condition on `pg_stat_activity`.
pub(super) fn terminate(condition: &str) -> String {
    format!(
        "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity\n\
         WHERE backend_type IN ('client backend', 'walsender') AND {condition};\n"
    )
}

/// Returns a psql script that waits while a condition holds, for at most a minute. Each attempt has a new snapshot.
pub(super) fn wait_while(condition: &str) -> String {
    format!(
        "SELECT {} FROM generate_series(1, 600)\n\\gexec\n",
        literal(&format!("SELECT pg_sleep(0.1) WHERE {condition}"))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_names() {
        assert_eq!(identifier(r#"a "b""#), r#""a ""b""""#);
        assert_eq!(array([r#"a,"b""#, r"it's\"]), r#"'{"a,\"b\"","it''s\\"}'"#);
        assert_eq!(pasted_identifier("販売-1"), r#""販売-1""#);
        assert_eq!(pasted_identifier("a'`b"), r#"U&"a\+000027\+000060b""#);
    }
}
