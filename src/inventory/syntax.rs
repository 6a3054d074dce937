//! Explains a YAML syntax error. The parser reports where it stopped; this file looks for the cause and its line.

use super::diagnostic::{Code, Diagnostic};
use super::text::narrow;
use super::tree::{Span, show};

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
        let title = "this is not valid YAML: the line is a Markdown code fence";
        return Diagnostic::new(Code::SYNTAX, span, title).help("delete the lines that begin with three backticks");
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
        let what = if ascii == ' ' && wide != '\u{3000}' { "not an ASCII space" } else { "a full-width character" };
        let title = format!("this is not valid YAML: `{wide}` (U+{:04X}) is {what}", u32::from(wide));
        return Diagnostic::new(Code::SYNTAX, Span::point(number, column), title)
            .why("YAML knows only the ASCII characters as its signs")
            .help(match ascii {
                ' ' => "write an ASCII blank".to_owned(),
                ':' => "write `:` and a blank".to_owned(),
                _ => format!("write `{ascii}`"),
            });
    }
    let problem = |span| Diagnostic::new(Code::SYNTAX, span, format!("this is not valid YAML: {info}"));
    if indented_by_tab(line) {
        return problem(span)
            .why("YAML does not allow tabs as indentation")
            .help("replace the tabs in front of the line with spaces");
    }
    if line.contains("{{") || line.contains("{%") {
        return problem(span)
            .why("braces open a mapping in YAML")
            .help("nothing is replaced in an inventory; write the value itself");
    }
    for (number, line) in lines.into_iter().rev() {
        if let Some((key, value)) = line.trim_start().split_once(':')
            && is_word(key)
            && value.starts_with(|c: char| !c.is_whitespace() && c != ':')
        {
            let title = "this is not valid YAML: the space after the colon is missing";
            return Diagnostic::new(Code::SYNTAX, content_of(number, line), title).help(format!("write `{key}: …`"));
        }
    }
    if info.starts_with("simple key expect") && above.0 > 0 && !above.1.contains(':') {
        let title = "this is not valid YAML: the line has no colon";
        return Diagnostic::new(Code::SYNTAX, content_of(above.0, above.1), title).help("write `key: value`");
    }
    problem(span).help("look at this line and the one above: indentation, a missing `:` or an open quote")
}

/// Returns the diagnostic for a `name = value` line. `yaml` is the result of [`as_yaml`].
pub(super) fn assignment(span: Span, yaml: String) -> Diagnostic {
    Diagnostic::new(Code::SYNTAX, span, "this line uses `=` as postgresql.conf does, but YAML needs a colon").help(yaml)
}

/// If a text begins with `name = value`, returns the advice for writing it as YAML.
pub(super) fn as_yaml(text: &str) -> Option<String> {
    let (name, value) = text.trim_start().trim_start_matches("- ").split_once('=')?;
    let (name, value) = (name.trim_end(), value.trim_start());
    // Several such lines may have been joined into one text, so the value ends at its closing quote or at a space.
    let end = match value.strip_prefix('\'') {
        Some(quoted) => quoted.find('\'').map(|end| end + 2),
        None => value.find(char::is_whitespace),
    };
    let value = end.and_then(|end| value.get(..end)).unwrap_or(value);
    is_word(name).then(|| format!("write `{}: {}`, and likewise for any other line with `=`", show(name), show(value)))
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
        format!("quote the value: `{key}: '{}'`", value.replace('\'', "''"))
    } else {
        "quote the value with single quotes".to_owned()
    };
    if info.contains("unknown anchor") {
        return Some(
            Diagnostic::new(Code::ALIAS, span, "this alias refers to an anchor that is not defined above it")
                .why("YAML reads a value that begins with `*` as an alias")
                .help(format!("define the anchor (`&name`) before the alias; if this is text, {quote}")),
        );
    }
    if info.contains("while parsing a quoted scalar") {
        return Some(
            Diagnostic::new(Code::SYNTAX, span, "a backslash between double quotes begins an escape sequence")
                .help("use single quotes, or write each backslash twice"),
        );
    }
    let continues =
        |mark| value.strip_prefix(mark).is_some_and(|rest: &str| rest.contains(mark) && !rest.ends_with(mark));
    let first = line.chars().nth(span.column).filter(|_| info.starts_with("unexpected character"));
    let first = first.or(value.chars().next().filter(|c| is_one_value && "*&!|>%@`,".contains(*c)));
    // An anchor or a block scalar is valid YAML; the cause is then elsewhere.
    let first = first.filter(|c| !"*&!|>".contains(*c) || info.starts_with("while scanning a"));
    let cause = match first {
        Some(first) => format!("begins with {first:?}"),
        None if !is_one_value || full_width(line).is_some() => return None,
        None if continues('"') || continues('\'') => "continues after its closing quote".to_owned(),
        None if value.starts_with('[') && value.contains(']') && !value.ends_with([']', ',', '}']) => {
            "begins with '['".to_owned()
        }
        None if info.starts_with("mapping values") && (value.contains(": ") || value.ends_with(':')) => {
            "contains a colon before a space".to_owned()
        }
        None => return None,
    };
    (!line.contains("{%")).then(|| {
        Diagnostic::new(Code::SYNTAX, span, format!("this is not valid YAML: a value that {cause} must be quoted"))
            .help(quote)
    })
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
