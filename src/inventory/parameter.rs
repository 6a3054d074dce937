//! One PostgreSQL parameter of the inventory: its name and its value as written, nothing interpreted but what others would misread.

use super::diagnostic::{Code, Diagnostic};
use super::secret_words::{holds_password, is_secret_parameter};
use super::syntax;
use super::text::{forbidden_in_value, swallowed_separator};
use super::tree::{Entry, Node, Span, show};
use crate::cluster::{Identifier, ParameterValue};
use crate::message::msg;

/// A parameter with its places.
#[derive(Debug, Clone)]
pub(super) struct Parameter {
    pub(super) name: Identifier,
    pub(super) name_span: Span,
    pub(super) value: ParameterValue,
    pub(super) span: Span,
    /// Whether the value is written in quotes.
    pub(super) is_quoted: bool,
}

/// Reads an entry, or says what is wrong with its name or value.
pub(super) fn read(entry: &Entry, path: &str) -> Result<Parameter, Box<Diagnostic>> {
    check(entry, path).map_err(Box::new)
}

#[expect(clippy::result_large_err, reason = "boxed by the only caller")]
fn check(entry: &Entry, path: &str) -> Result<Parameter, Diagnostic> {
    // PostgreSQL ignores case in the names of parameters.
    let name = &entry.key.to_ascii_lowercase();
    let identifier = Identifier::parameter(name).map_err(|error| {
        if let Some(yaml) = syntax::as_yaml(name) {
            return syntax::assignment(entry.key_span, yaml);
        }
        let title = msg!("invalid parameter name `{name}`: {error}", name = show(&entry.key));
        Diagnostic::new(Code::PARAMETER_NAME, entry.key_span, title)
            .help(msg!("Write the name as `SHOW ALL` lists it, such as `work_mem` or `pg_stat_statements.max`."))
    })?;
    let span = entry.value.span;
    if entry.value.is_empty() {
        return Err(Diagnostic::new(Code::NO_VALUE, span, msg!("`{path}` has no value"))
            .help(msg!("Write a value after the colon (`''` for an empty string), or remove the key.")));
    }
    let joined = joined(name, &entry.value.node);
    let Node::Scalar { text, plain } = joined.as_ref().unwrap_or(&entry.value.node) else {
        let title = msg!("`{path}` must be a single value, not {found}", found = entry.value.kind());
        return Err(Diagnostic::new(Code::PARAMETER_VALUE, span, title)
            .why(msg!("PostgreSQL expects a list as one comma-separated string."))
            .help(msg!(
                "Write one string, such as 'pg_stat_statements, auto_explain'. Quote a value that begins with `[` or `{{`."
            )));
    };
    if is_secret_parameter(name) || holds_password(text) {
        return Err(Diagnostic::new(
            Code::LITERAL_SECRET,
            span,
            msg!("`{path}` appears to contain a secret in clear text"),
        )
        .hide()
        .why(msg!("Inventories are shared and kept in version control, and any role that can log in can read most parameters."))
        .help(msg!("Store the secret in a file that only the user postgres can read, such as a password file or a connection service file, and refer to that file.")));
    }
    if let Some(bad) = forbidden_in_value(text) {
        let title =
            msg!("the value of `{path}` must not contain the character {character}", character = format!("{bad:?}"));
        return Err(Diagnostic::new(Code::PARAMETER_VALUE, span, title)
            .why(msg!("In postgresql.conf, each parameter is one line of visible text. Text after a line break would be read as another parameter."))
            .help(msg!("Remove the character and write the value on one line. Put a long command in a script on the hosts.")));
    }
    if let Some(why) = swallowed_separator(text).filter(|_| *plain) {
        let title = msg!("the value of `{path}` is read as `{value}`", value = show(text));
        return Err(Diagnostic::new(Code::PARAMETER_VALUE, span, title).why(why).help(msg!(
            "Use an ASCII space and an ASCII `#`. If the character is part of the value, quote the value."
        )));
    }
    let value = super::rules::plain(name, text).unwrap_or_else(|| value(text, *plain));
    Ok(Parameter { name: identifier, name_span: entry.key_span, value, span, is_quoted: !plain })
}

/// Joins a YAML list of plain words, if the parameter takes a comma-separated list.
fn joined(name: &str, node: &Node) -> Option<Node> {
    const LISTS: [&str; 6] =
        ["datestyle", "log_destination", "pgaudit.log", "search_path", "temp_tablespaces", "unix_socket_directories"];
    let Node::List(items) = node else { return None };
    let is_word = |text: &&str| text.chars().all(|c| c.is_ascii_alphanumeric() || "_-./$".contains(c));
    let words: Option<Vec<&str>> = items.iter().map(|item| item.text().filter(is_word)).collect();
    let is_list = LISTS.contains(&name) || name.ends_with("_preload_libraries");
    words.filter(|_| is_list).map(|words| Node::Scalar { text: words.join(", "), plain: false })
}

/// The value that YAML means, so that text passes byte by byte.
fn value(text: &str, plain: bool) -> ParameterValue {
    if !plain {
        return ParameterValue::Text(text.to_owned());
    }
    match text.to_ascii_lowercase().as_str() {
        "on" | "yes" | "true" => return ParameterValue::Bool(true),
        "off" | "no" | "false" => return ParameterValue::Bool(false),
        _ => {}
    }
    let digits = text.strip_prefix('-').unwrap_or(text);
    // `0600` means octal to PostgreSQL; as a number it would lose its zero.
    let octal = digits.len() > 1 && digits.starts_with('0') && !digits.starts_with("0.");
    let numeric = digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') && !digits.starts_with('.');
    if octal || !numeric || digits.ends_with('.') {
        return ParameterValue::Text(text.to_owned());
    }
    if let Ok(integer) = text.parse() {
        return ParameterValue::Integer(integer);
    }
    match text.parse::<f64>() {
        // Only numbers that print as they were written stay numbers.
        Ok(float) if float.to_string() == text => ParameterValue::Float(float),
        _ => ParameterValue::Text(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_keep_what_was_written() {
        assert_eq!(value("on", true), ParameterValue::Bool(true));
        assert_eq!(value("on", false), ParameterValue::Text("on".into()));
        assert_eq!(value("-1", true), ParameterValue::Integer(-1));
        assert_eq!(value("0.9", true), ParameterValue::Float(0.9));
        for text in ["0600", "1.10", "16MB", "1e5", "1_000", "1.2.3", ".5", "5.", "99999999999999999999999", "12:34"] {
            assert_eq!(value(text, true), ParameterValue::Text(text.into()));
        }
    }
}
