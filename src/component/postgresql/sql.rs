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

/// Returns a script that terminates the sessions of clients which meet a condition on `pg_stat_activity`. It prints nothing.
pub(super) fn terminate(condition: &str) -> String {
    format!(
        "SET standard_conforming_strings = on;\nSET search_path = pg_catalog;\n\
         SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity\n\
         WHERE backend_type IN ('client backend', 'walsender') AND {condition}\n\\gset\n"
    )
}

/// Prints the end of the WAL that the leader has applied. The leader of a standby site is in recovery.
pub const POSITION_SQL: &str = "SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn() \
    ELSE pg_catalog.pg_current_wal_lsn() END;\n";

/// Returns a query that prints the replay position of a replica if it is before `position`.
pub fn unreplayed_sql(position: &str) -> String {
    format!(
        "SELECT lsn FROM pg_catalog.pg_last_wal_replay_lsn() lsn WHERE pg_catalog.pg_is_in_recovery() AND lsn < {};\n",
        literal(position)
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
