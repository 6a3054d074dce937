//! Explains a YAML syntax error. The parser reports where it stopped; this file looks for the cause and its line.

use super::diagnostic::{Code, Diagnostic};
use super::text::{code_point, narrow};
use super::tree::{Span, show};
use crate::message::{Message, Phrase, ToMessage, msg, phrase};

/// Returns the diagnostic for a parser error at `span`. `info` is the parser's own message.
pub(super) fn explain(text: &str, mut span: Span, info: &str) -> Diagnostic {
    let line_at = |number: usize| number.checked_sub(1).and_then(|index| text.lines().nth(index)).unwrap_or_default();
    let indented_by_tab = |line: &str| line.chars().take_while(|c| c.is_whitespace()).any(|c| c == '\t');
    // A plain value may continue on the next line, so the parser reports a tab there at the value.
    if info.contains("tab") && !indented_by_tab(line_at(span.line)) && indented_by_tab(line_at(span.line + 1)) {
        span = Span::point(span.line + 1, 0);
    }
    let line = line_at(span.line);
    // The parser often notices an error only on the next line that has content.
    let empty = |line: &str| matches!(line.trim_start().chars().next(), None | Some('#'));
    let before = (1..span.line).zip(text.lines());
    let above = before.filter(|(_, line)| !empty(line)).last().unwrap_or_default();
    let lines = [above, (span.line, line)];
    if line.starts_with("```") {
        let title = msg!("invalid YAML: the line is a Markdown code fence");
        return Diagnostic::new(Code::SYNTAX, span, title)
            .help(msg!("Delete the lines that begin with three backticks."));
    }
    // An item of a list, such as a line of a systemd unit, may contain `=`.
    let mut not_items = lines.iter().filter(|(_, line)| !line.trim_start().starts_with("- "));
    if let Some((number, line, help)) = not_items.find_map(|(number, line)| Some((number, line, as_yaml(line)?))) {
        return assignment(content_of(*number, line), help);
    }
    if let Some(problem) = needs_quotes(line, span, info) {
        return problem;
    }
    if let Some((number, (column, wide, ascii))) =
        lines.iter().rev().find_map(|(number, line)| Some((*number, full_width(line)?)))
    {
        return not_ascii(Span::point(number, column), wide, ascii);
    }
    if indented_by_tab(line) {
        return Diagnostic::new(Code::SYNTAX, span, msg!("invalid YAML: the line is indented with a tab"))
            .help(msg!("Replace the tabs at the beginning of the line with spaces."));
    }
    let problem = Diagnostic::new(Code::SYNTAX, span, msg!("invalid YAML: {cause}", cause = parser_error(info)));
    if line.contains("{{") || line.contains("{%") {
        return problem
            .why(msg!(
                "In YAML, `{{` begins a mapping. Templates such as `{{{{ name }}}}` are not expanded in an inventory."
            ))
            .help(msg!("Write the actual value."));
    }
    for (number, line) in lines.into_iter().rev() {
        if let Some((key, value)) = line.trim_start().split_once(':')
            && is_word(key)
            && value.starts_with(|c: char| !c.is_whitespace() && c != ':')
        {
            let title = msg!("invalid YAML: the space after the colon is missing");
            return Diagnostic::new(Code::SYNTAX, content_of(number, line), title)
                .help(write_this(&format!("{key}: …")));
        }
    }
    if info.starts_with("simple key expect") && above.0 > 0 && !above.1.contains(':') {
        let title = msg!("invalid YAML: the line has no colon");
        return Diagnostic::new(Code::SYNTAX, content_of(above.0, above.1), title).help(write_this("key: value"));
    }
    problem
        .help(msg!("Check this line and the line above it for wrong indentation, a missing `:` or an unclosed quote."))
}

/// Describes an error of the parser. An uncommon one keeps the parser's own English.
fn parser_error(info: &str) -> Message {
    const KNOWN: &[(&str, Phrase)] = &[
        ("did not find expected key", phrase!("expected a key with the same indentation as the keys above")),
        ("expected '-' indicator", phrase!("expected a list item that begins with `- `")),
        ("',' or '}'", phrase!("expected `,` or `}}`")),
        ("',' or ']'", phrase!("expected `,` or `]`")),
        ("mapping values are not allowed", phrase!("a colon is not allowed at this position")),
        ("simple key expect", phrase!("expected a colon after the key")),
        ("quoted scalar", phrase!("a quoted value is not closed correctly")),
        ("invalid indentation", phrase!("wrong indentation, or an unclosed bracket above")),
        ("did not find expected node content", phrase!("expected a value")),
    ];
    KNOWN
        .iter()
        .find(|(part, _)| info.contains(part))
        .map_or_else(|| Message::verbatim(info), |(_, cause)| cause.to_message())
}

/// Returns the hint to write exactly this text.
pub(super) fn write_this(text: &str) -> Message {
    msg!("Write `{value}`.", value = text)
}

/// Returns the diagnostic for a character that resembles the ASCII character `ascii`.
fn not_ascii(span: Span, wide: char, ascii: char) -> Diagnostic {
    let code = code_point(wide);
    let title = if ascii == ' ' && wide != '\u{3000}' {
        msg!("invalid YAML: `{wide}` ({code}) is not an ASCII space")
    } else {
        msg!("invalid YAML: `{wide}` ({code}) is a full-width character")
    };
    Diagnostic::new(Code::SYNTAX, span, title).why(msg!("YAML syntax uses ASCII punctuation and spaces only.")).help(
        match ascii {
            ' ' => msg!("Replace the character with an ASCII space."),
            ':' => msg!("Replace the full-width colon with `:` and a space."),
            _ => msg!("Replace the full-width character with `{ascii}`."),
        },
    )
}

/// Returns the diagnostic for a key or value that could not be decoded.
pub(super) fn unknown_encoding(span: Span) -> Diagnostic {
    Diagnostic::new(Code::NOT_UTF8, span, msg!("this text is in an unknown character encoding"))
        .why(msg!("The file is not clearly UTF-8, UTF-16, Shift_JIS or EUC-JP, or it mixes encodings."))
        .help(msg!("Save the file as UTF-8, in your editor or with `iconv -f ENCODING -t UTF-8`."))
}

/// Returns the diagnostic for a tag that is not a standard one.
pub(super) fn unsupported_tag(span: Span) -> Diagnostic {
    Diagnostic::new(Code::TAG, span, msg!("this YAML tag is not supported"))
        .why(msg!("YAML reads a value that begins with `!` as a tag."))
        .help(msg!("Remove the tag. If the `!` is part of the text, quote the value."))
}

/// Returns the diagnostic for a second document in one file.
pub(super) fn second_document(span: Span) -> Diagnostic {
    Diagnostic::new(Code::DOCUMENTS, span, msg!("a second YAML document begins here"))
        .why(msg!("An inventory describes one cluster, so the text after `---` would be ignored."))
        .help(msg!("Move the second document to a separate file."))
}

/// Returns the diagnostic for a `name = value` line. `yaml` is the result of [`as_yaml`].
pub(super) fn assignment(span: Span, yaml: Message) -> Diagnostic {
    let title = msg!("this line uses `=` as in postgresql.conf, but YAML requires a colon");
    Diagnostic::new(Code::SYNTAX, span, title).help(yaml)
}

/// If a text begins with `name = value`, returns the advice for writing it as YAML.
pub(super) fn as_yaml(text: &str) -> Option<Message> {
    let (name, value) = text.trim_start().trim_start_matches("- ").split_once('=')?;
    let (name, value) = (name.trim_end(), value.trim_start());
    // Several such lines may have been joined into one text, so the value ends at its closing quote or at a space.
    let end = match value.strip_prefix('\'') {
        Some(quoted) => quoted.find('\'').map(|end| end + 2),
        None => value.find(char::is_whitespace),
    };
    let value = end.and_then(|end| value.get(..end)).unwrap_or(value);
    is_word(name).then(|| {
        msg!(
            "Write `{name}: {value}`, and change the other lines with `=` in the same way.",
            name = show(name),
            value = show(value)
        )
    })
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.'))
}

/// Returns the span of a line without its indentation.
fn content_of(number: usize, line: &str) -> Span {
    let column = line.chars().take_while(|c| c.is_whitespace()).count();
    Span { line: number, column, end_line: number, end_column: line.chars().count() }
}

/// Recognizes a value in which YAML reads a character as syntax.
fn needs_quotes(line: &str, span: Span, info: &str) -> Option<Diagnostic> {
    let (key, value) = line.trim_start().trim_start_matches("- ").split_once(": ").unwrap_or_default();
    let value = value.split(" #").next().unwrap_or(value).trim();
    // Inside braces, the line has several values.
    let is_one_value = is_word(key) && !value.starts_with('{');
    let quote = if is_one_value && value.chars().count() < 60 {
        msg!("Quote the value: `{key}: '{value}'`.", value = value.replace('\'', "''"))
    } else {
        msg!("Put the value in single quotes.")
    };
    if info.contains("unknown anchor") {
        return Some(
            Diagnostic::new(Code::ALIAS, span, msg!("this alias refers to an anchor that is not defined above it"))
                .why(msg!("YAML reads an unquoted value that begins with `*` as an alias."))
                .help(msg!(
                    "Define the anchor (`&name`) before the alias. If the value is text, put it in single quotes."
                )),
        );
    }
    if info.contains("while parsing a quoted scalar") {
        return Some(
            Diagnostic::new(
                Code::SYNTAX,
                span,
                msg!("invalid YAML: a backslash between double quotes begins an escape sequence"),
            )
            .help(msg!("Use single quotes, or write each backslash twice.")),
        );
    }
    let continues =
        |mark| value.strip_prefix(mark).is_some_and(|rest: &str| rest.contains(mark) && !rest.ends_with(mark));
    let first = line.chars().nth(span.column).filter(|_| info.starts_with("unexpected character"));
    let first = first.or(value.chars().next().filter(|c| is_one_value && "*&!|>%@`,".contains(*c)));
    // An anchor or a block scalar is valid YAML; the cause is then elsewhere.
    let first = first.filter(|c| !"*&!|>".contains(*c) || info.starts_with("while scanning a"));
    let begins_with = |first: char| {
        msg!("invalid YAML: a value that begins with {character} must be quoted", character = format!("{first:?}"))
    };
    let title = match first {
        Some(first) => begins_with(first),
        None if !is_one_value || full_width(line).is_some() => return None,
        None if continues('"') || continues('\'') => msg!("invalid YAML: the value continues after its closing quote"),
        None if value.starts_with('[') && value.contains(']') && !value.ends_with([']', ',', '}']) => begins_with('['),
        None if info.starts_with("mapping values") && (value.contains(": ") || value.ends_with(':')) => {
            msg!("invalid YAML: a value that contains a colon before a space must be quoted")
        }
        None => return None,
    };
    (!line.contains("{%")).then(|| Diagnostic::new(Code::SYNTAX, span, title).help(quote))
}

/// Finds the first full-width punctuation or space before the comment. Returns its column, the character, and its ASCII form.
fn full_width(line: &str) -> Option<(usize, char, char)> {
    let ascii = |c: char| match c {
        '“' | '”' => Some('"'),
        '‘' | '’' => Some('\''),
        _ => narrow(c).filter(|ascii| !ascii.is_ascii_alphanumeric()),
    };
    line.chars().take_while(|c| *c != '#').enumerate().find_map(|(column, c)| Some((column, c, ascii(c)?)))
}
