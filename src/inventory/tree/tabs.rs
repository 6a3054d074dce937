//! YAML allows a tab between a key's colon and its value, but the parser accepts only a space there.

use std::borrow::Cow;

use saphyr_parser::{Event, Parser, ScalarStyle};

/// Replaces each tab after a colon with a space, except inside quoted text and block scalars. All positions stay the same.
pub(super) fn after_colons_as_spaces(text: &str) -> Cow<'_, str> {
    if !text.contains(":\t") {
        return Cow::Borrowed(text);
    }
    let spaced = text.replace(":\t", ": ");
    let (written, mut result): (Vec<char>, Vec<char>) = (text.chars().collect(), spaced.chars().collect());
    for (event, span) in Parser::new_from_str(&spaced).map_while(Result::ok) {
        let range = span.start.index()..span.end.index();
        if matches!(event, Event::Scalar(_, style, ..) if style != ScalarStyle::Plain)
            && let (Some(from), Some(to)) = (written.get(range.clone()), result.get_mut(range))
        {
            to.copy_from_slice(from);
        }
    }
    result.into_iter().collect()
}
