//! Replaces the placeholders of a template.

use super::{Language, Message};

/// Formats a template in one pass, so braces in an argument are never read as a placeholder. An unknown placeholder is kept.
pub(super) fn format(template: &str, arguments: &[(impl AsRef<str>, Message)], language: Language) -> String {
    let (mut text, mut rest) = (String::with_capacity(template.len()), template);
    while let Some(start) = rest.find(['{', '}']) {
        text.push_str(&rest[..start]);
        let (brace, after) = rest[start..].split_at(1);
        let placeholder = after.split_once('}').filter(|_| brace == "{");
        let argument = placeholder.and_then(|(name, tail)| {
            arguments.iter().find(|(known, _)| known.as_ref() == name).map(|(_, value)| (value, tail))
        });
        if let Some((value, tail)) = argument {
            text.push_str(&value.translate(language));
            rest = tail;
        } else {
            text.push_str(brace);
            rest = after.strip_prefix(brace).unwrap_or(after);
        }
    }
    text + rest
}
