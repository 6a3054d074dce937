//! One change for people: what a key was, and what it becomes.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::message::{Message, msg};
use crate::plan::{ItemChange, item_changes, key_value};

/// How many characters of a value are shown.
const VALUE: usize = 60;

/// The keys of a text that change, each with what it was and what it becomes.
pub type KeyChanges = BTreeMap<String, [Vec<String>; 2]>;

/// Returns the lines for one key of a file: `defaults timeout client 30m → 22m`, or one line for each changed item of a list.
pub(super) fn key(key: &str, [from, to]: &[Vec<String>; 2]) -> Vec<Message> {
    items(key, &key_value(key, from), &key_value(key, to))
        .unwrap_or_else(|| vec![msg!("{key} {change}", change = arrow(&without(key, from), &without(key, to)))])
}

/// Returns `KEY: + ITEM` or `KEY: - ITEM` for each changed item, or `None` if the values are not lists.
pub(super) fn items(key: &str, from: &Value, to: &Value) -> Option<Vec<Message>> {
    let line = |change: &ItemChange| msg!("{key}: {sign} {item}", sign = sign(change), item = item(change));
    Some(item_changes(key, from, to)?.iter().map(line).collect())
}

pub(super) const fn sign(change: &ItemChange) -> char {
    if change.added { '+' } else { '-' }
}

pub(super) fn item(change: &ItemChange) -> Message {
    if change.moved { msg!("{item} (moved)", item = change.item) } else { Message::verbatim(&change.item) }
}

/// Returns whether a key controls who may connect. Its changes are never abbreviated.
pub(super) fn controls_access(key: &str) -> bool {
    ["hba", "allow_from", "allowed_client"].iter().any(|end| key.ends_with(end))
}

/// Values that are longer than this are shown without most of the words that they share.
const SHORT: usize = 40;

/// Returns `16MB → 64MB`, or `changed` where that would not show the difference: in a text of several lines, or behind the same long beginning.
/// Of two long lines only the words are shown in which they differ, and the one before them.
pub(super) fn arrow(from: &str, to: &str) -> Message {
    let shown = |value: &str| match value.char_indices().nth(VALUE) {
        _ if value.is_empty() => msg!("(none)"),
        Some((end, _)) => Message::verbatim(format!("{}…", value.get(..end).unwrap_or(value))),
        None => Message::verbatim(value),
    };
    let (from, to) = (&unquoted(from), &unquoted(to));
    let ([from_part, to_part], [before, after]) = without_shared_words(from, to);
    let (old, new) = (shown(&from_part), shown(&to_part));
    if old == new || [from, to].iter().any(|value| value.trim_end().contains('\n')) {
        return msg!("(changed)");
    }
    msg!("{before}{old} → {new}{after}")
}

/// Returns the text of a JSON string, and any other value unchanged.
fn unquoted(value: &str) -> String {
    serde_json::from_str(value).unwrap_or_else(|_| value.to_owned())
}

/// Cuts off what two long values begin and end with alike; with the marks for what is missing before and after.
fn without_shared_words(from: &str, to: &str) -> ([String; 2], [&'static str; 2]) {
    if from.len().max(to.len()) <= SHORT || from.is_empty() || to.is_empty() {
        return ([from, to].map(str::to_owned), [""; 2]);
    }
    let [old, new]: [Vec<&str>; 2] = [from, to].map(|value| value.split(' ').collect());
    let same = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
    let left = old.len().min(new.len()) - same;
    let end = old.iter().rev().zip(new.iter().rev()).take(left).take_while(|(old, new)| old == new).count();
    // The word before says what the others are about; where nothing stands before a new first word, the one after it does.
    let (begin, end) = (same.saturating_sub(1), if same == 0 && end == left { end - 1 } else { end });
    let part = |words: &[&str]| words.get(begin..words.len() - end).unwrap_or_default().join(" ");
    ([part(&old), part(&new)], [if begin > 0 { "… " } else { "" }, if end > 0 { " …" } else { "" }])
}

/// Removes the key from its values, since some files have both in one line: `timeout client 30m` becomes `30m`.
fn without(key: &str, values: &[String]) -> String {
    let words: Vec<&str> = key.split(' ').collect();
    let rest = |value: &String| {
        let ends = (0..words.len()).filter_map(|at| value.strip_prefix(&words.get(at..)?.join(" ")));
        // `timeout client 30m`, but not the value `timeouts` of a key `timeout`.
        let ends = ends.filter(|rest| rest.is_empty() || rest.starts_with(' '));
        ends.map(str::trim_start).next().unwrap_or(value).to_owned()
    };
    values.iter().map(|value| unquoted(&rest(value))).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::key as key_lines;

    #[test]
    fn quotes_inside_a_value_are_kept() {
        let lines = key_lines("restore_command", &[Vec::new(), vec![r#""fetch %f \"%p\"""#.to_owned()]]);
        assert_eq!(lines[0].english(), r#"restore_command (none) → fetch %f "%p""#);
    }

    #[test]
    fn a_change_shows_its_key_once_and_both_values_short() {
        let shown = |key: &str, from: &[&str], to: &[&str]| {
            let owned = |values: &[&str]| values.iter().map(|value| (*value).to_owned()).collect();
            crate::message::Message::lines(key_lines(key, &[owned(from), owned(to)])).english().to_owned()
        };
        assert_eq!(
            shown("defaults timeout client", &["timeout client 30m"], &["timeout client 22m"]),
            "defaults timeout client 30m → 22m"
        );
        assert_eq!(shown("A", &[], &["1"]), "A (none) → 1");
        assert_eq!(shown("name", &["name1"], &["name2"]), "name name1 → name2");
        assert_eq!(shown("a.b", &["\"x\""], &["\"x\"", "2"]), "a.b x → x, 2");
        let server = |inter: &str| format!("server db01 192.0.2.1:5432 check port 8008 {inter}fall 3 rise 1 ssl");
        assert_eq!(shown("a", &[&server("inter 2s ")], &[&server("inter 3s ")]), "a … inter 2s → inter 3s …");
        let first = |word: &str| format!("{word}a-first-word and many others that stay as they were");
        assert_eq!(shown("x", &[&first("")], &[&first("new ")]), "x a-first-word → new a-first-word …");
        assert_eq!(shown("a", &[&server("")], &[&server("inter 3s ")]), "a … 8008 → 8008 inter 3s …");
        assert_eq!(shown("text", &["#!/bin/sh\na"], &["#!/bin/sh\nb"]), "text (changed)");
        assert_eq!(shown("a", &[&"x".repeat(99)], &[&"x".repeat(98)]), "a (changed)");
        assert!(shown("a", &["1"], &[&"名".repeat(99)]).ends_with(&format!("{}…", "名".repeat(60))));
    }
}
