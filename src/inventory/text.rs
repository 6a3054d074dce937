//! Characters that may not stand in an inventory at all, and the check of a whole text before YAML sees it.

use super::diagnostic::{Code, Diagnostic};
use super::limits::FILE_BYTES;
use super::tree::Span;
use crate::message::{Message, msg};

/// Characters that are reported one by one.
const MOST: usize = 20;

/// The commas that people put between the items of a list.
pub(super) const COMMAS: [char; 3] = [',', '，', '、'];

/// Whether a character is invisible and changes what a reader sees or what a program reads.
pub(super) fn is_forbidden(c: char) -> bool {
    (c.is_control() && !matches!(c, '\n' | '\r' | '\t'))
        || matches!(c,
            '\u{00ad}' | '\u{061c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

/// Returns each character of a text, and whether it is forbidden there. The invisible characters inside an emoji are allowed.
fn characters(text: &str) -> impl Iterator<Item = (char, bool)> {
    let is_emoji = |c: char| matches!(c, '\u{2190}'..='\u{2bff}' | '\u{fe0f}' | '\u{1f000}'..='\u{1faff}');
    let (mut before, mut in_flag) = (' ', false);
    text.chars().zip(text.chars().skip(1).chain([' '])).map(move |(c, after)| {
        // A regional flag is a black flag followed by tag characters.
        in_flag = (in_flag || before == '\u{1f3f4}') && matches!(c, '\u{e0020}'..='\u{e007f}');
        let joins = c == '\u{200d}' && is_emoji(before) && is_emoji(after);
        before = c;
        (c, is_forbidden(c) && !joins && !in_flag)
    })
}

/// Returns the first character of a value that is a line break or is forbidden.
pub(super) fn forbidden_in_value(text: &str) -> Option<char> {
    characters(text).find(|&(c, forbidden)| forbidden || c == '\n' || c == '\r').map(|(c, _)| c)
}

/// Returns the ASCII form of a full-width character or of a space outside ASCII.
pub(super) fn narrow(c: char) -> Option<char> {
    match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0),
        '−' => Some('-'),
        _ => (c.is_whitespace() && !c.is_ascii()).then_some(' '),
    }
}

/// Returns the ASCII form of a text that has full-width characters.
pub(super) fn narrowed(text: &str) -> Option<String> {
    let is_wide = |c: char| narrow(c).is_some_and(|ascii| ascii != ' ');
    text.contains(is_wide).then(|| text.chars().map(|c| narrow(c).unwrap_or(c)).collect())
}

/// Explains a character that looks like a separator to a reader, but that YAML has made part of an unquoted value.
pub(super) fn swallowed_separator(text: &str) -> Option<Message> {
    let is_wide_space = |c: &char| narrow(*c) == Some(' ');
    let mut pairs = text.chars().zip(text.chars().skip(1));
    if pairs.clone().any(|pair| pair == (' ', '＃')) {
        return Some(msg!("A full-width `＃` (U+FF03) does not begin a comment in YAML."));
    }
    let before_comment = pairs.find(|(c, next)| is_wide_space(c) && matches!(next, '#' | '＃')).map(|(c, _)| c);
    let space =
        [before_comment, text.chars().next(), text.chars().next_back()].into_iter().flatten().find(is_wide_space)?;
    Some(if space == '\u{3000}' {
        msg!("YAML reads a full-width space (U+3000), and any `#` after it, as part of the value.")
    } else {
        msg!(
            "YAML reads a non-ASCII space ({code}), and any `#` after it, as part of the value.",
            code = code_point(space)
        )
    })
}

/// Returns the Unicode notation of a character, such as `U+3000`.
pub(super) fn code_point(c: char) -> String {
    format!("U+{:04X}", u32::from(c))
}

/// Returns the error for a file that is too large.
pub(super) fn too_large() -> Diagnostic {
    Diagnostic::new(
        Code::TOO_BIG,
        Span::START,
        msg!("the inventory is larger than the limit of {limit} MiB", limit = FILE_BYTES >> 20),
    )
    .help(msg!(
        "Check that this is the right file. The size limits of an inventory are listed in docs/reference/inventory.md."
    ))
}

/// Reports every forbidden character; a byte order mark at the very beginning is allowed.
pub(super) fn check(text: &str, problems: &mut Vec<Diagnostic>) {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let (mut line, mut column) = (1, 0);
    let mut before = ' ';
    let mut found = 0;
    for (c, forbidden) in characters(text) {
        if c == '\n' && before == '\r' {
            before = c;
            continue;
        }
        if forbidden && found < MOST {
            found += 1;
            problems.push(
                Diagnostic::new(
                    Code::CHARACTER,
                    Span::point(line, column),
                    msg!("the character {code} is not allowed in an inventory", code = code_point(c)),
                )
                .why(msg!("The character is invisible, so the file does not contain what an editor shows."))
                .help(msg!(
                    "Delete the character. Text that was copied from a web page often contains such characters."
                )),
            );
        }
        if c == '\n' || c == '\r' {
            line += 1;
            column = 0;
        } else {
            column += 1;
        }
        before = c;
    }
}
