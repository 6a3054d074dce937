//! Recognizes a value that belongs to a neighboring key, such as `install: 3.5.16` or `timings: fast`.

use std::mem::discriminant;
use std::net::IpAddr;
use std::path::Path;

use super::{Field, Kind, Word};
use crate::message::{Message, msg};

/// With more keys, the hint would be a guess.
const MOST_KEYS: usize = 3;

/// Returns the hint for a text that was written for `field`, if it has the typical form of a key below or beside that one.
pub(in crate::inventory) fn hint(text: &str, field: &Field, neighbors: &'static [Field]) -> Option<Message> {
    let below = |section: &Field| -> Vec<String> {
        let (Kind::Section(fields) | Kind::Short(_, fields)) = section.kind else { return Vec::new() };
        let fitting = fields.iter().filter(|other| fits(text, other));
        fitting.map(|other| format!("{}.{}", section.key, other.key)).collect()
    };
    let beside =
        neighbors.iter().filter(|other| !is_alike(single(&other.kind), single(&field.kind)) && fits(text, other));
    let levels = [below(field), beside.map(|other| other.key.to_owned()).collect()];
    let keys = levels.into_iter().find(|keys| !keys.is_empty()).filter(|keys| keys.len() <= MOST_KEYS)?;
    let keys: Vec<String> = keys.iter().map(|key| format!("`{key}`")).collect();
    Some(msg!("This value is valid for {keys}.", keys = keys.join(", ")))
}

/// Returns the kind of a key's single value.
fn single(kind: &Kind) -> &Kind {
    match kind {
        Kind::List(item) => single(item),
        Kind::Short(key, fields) => fields.iter().find(|field| field.key == *key).map_or(kind, |field| &field.kind),
        _ => kind,
    }
}

/// A value that is merely out of range is no reason to name another key of the same type.
fn is_alike(one: &Kind, other: &Kind) -> bool {
    match (one, other) {
        (Kind::Text(one), Kind::Text(other)) => one == other,
        (Kind::Choice(one, _), Kind::Choice(other, _)) => one == other,
        _ => discriminant(one) == discriminant(other),
    }
}

/// Most names accept almost any word, so the text must also look like a value of the key.
fn fits(text: &str, field: &Field) -> bool {
    let (kind, has_letter) = (single(&field.kind), text.contains(char::is_alphabetic));
    let is_typical = match kind {
        Kind::Choice(..) => super::kind::switch(text).is_none(),
        Kind::Seconds(..) | Kind::Bytes(..) => has_letter,
        Kind::Text(Word::Address | Word::Balancer) => text.parse::<IpAddr>().is_ok() && !text.starts_with("255."),
        Kind::Text(Word::Version) => text.contains('.'),
        Kind::Text(Word::Locale) => text.chars().nth(2).is_some_and(|c| "_-".contains(c)) || text.starts_with("C."),
        Kind::Text(Word::Node) => text.starts_with(char::is_alphabetic) && text.contains(char::is_numeric),
        Kind::Text(
            Word::Network
            | Word::Url
            | Word::Proxy
            | Word::Repository
            | Word::DataDir
            | Word::HostKey
            | Word::Sha256
            | Word::TimeOfDay
            | Word::Encoding,
        ) => true,
        Kind::Text(_) => [field.default, field.example].contains(&text),
        Kind::Integer(min, max) => (*min..=*max) == super::fields::MAJOR_VERSIONS,
        Kind::Bool | Kind::Section(_) | Kind::Short(..) | Kind::List(_) | Kind::Parameters => false,
    };
    is_typical && matches!(kind.read(text, field.key, Path::new("")), Ok(Some(_)))
}
