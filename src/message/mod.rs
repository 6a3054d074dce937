//! Text for users: an English template with named arguments, translated when it is printed.
//!
//! The template is the `msgid` of a gettext catalog in `locales/`. [`Message`] does not implement `Display`, so it cannot lose its
//! translation by accident: pass it as an argument of another message, or call [`Message::english`] for JSON and the history.

#[doc(hidden)]
pub mod argument;
mod catalog;
mod template;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

pub use catalog::{CATALOGS, Language};
pub use quorate_macros::{msg, phrase, plural};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A text for users. Messages are compared, sorted and serialized by their English.
#[derive(Clone, Default)]
pub struct Message(Arc<Content>);

#[derive(Default)]
struct Content {
    english: String,
    source: Source,
}

/// The parts that the English was formatted from.
#[derive(Default)]
enum Source {
    #[default]
    Verbatim,
    /// `id` is the key in the catalog. It differs from `english` for a plural form.
    Template {
        id: &'static str,
        english: &'static str,
        arguments: Vec<(&'static str, Message)>,
    },
    /// A template that the node program has sent.
    Received(String, Vec<(String, Message)>),
    Sequence(Vec<Message>),
    /// A message in whose translation each `from` becomes `to`.
    Replaced {
        message: Message,
        from: &'static str,
        to: String,
    },
}

impl Message {
    /// Wraps text that is not translated: a name, a path, a command, or the output of another program.
    pub fn verbatim(text: impl Display) -> Self {
        Self(Arc::new(Content { english: text.to_string(), source: Source::Verbatim }))
    }

    /// Called by [`msg!`] and [`plural!`].
    #[doc(hidden)]
    pub fn from_template(id: &'static str, english: &'static str, arguments: &[(&'static str, Self)]) -> Self {
        let source = Source::Template { id, english, arguments: arguments.to_vec() };
        Self(Arc::new(Content { english: template::format(english, arguments, Language::English), source }))
    }

    /// Formats a template that the node program has sent. The catalogs have its translation.
    pub fn received(template: &str, arguments: &BTreeMap<String, String>) -> Self {
        let arguments = arguments.iter().map(|(name, value)| (name.clone(), Self::verbatim(value)));
        Self::from_received(template, arguments.collect())
    }

    fn from_received(template: &str, arguments: Vec<(String, Self)>) -> Self {
        let english = template::format(template, &arguments, Language::English);
        Self(Arc::new(Content { english, source: Source::Received(template.to_owned(), arguments) }))
    }

    /// Puts messages one after another, with nothing between them.
    pub fn concat(parts: impl IntoIterator<Item = Self>) -> Self {
        let parts: Vec<Self> = parts.into_iter().collect();
        let english = parts.iter().map(Self::english).collect();
        Self(Arc::new(Content { english, source: Source::Sequence(parts) }))
    }

    /// Joins the messages that are not empty with a separator.
    pub fn join(items: impl IntoIterator<Item = Self>, separator: &Self) -> Self {
        let items = items.into_iter().filter(|item| !item.is_empty());
        Self::concat(items.flat_map(|item| [separator.clone(), item]).skip(1))
    }

    /// Joins items with commas: `a, b, c`.
    pub fn list(items: impl IntoIterator<Item = Self>) -> Self {
        Self::join(items, &msg!(", "))
    }

    /// Joins independent clauses with semicolons: `a; b; c`.
    pub fn clauses(items: impl IntoIterator<Item = Self>) -> Self {
        Self::join(items, &msg!("; "))
    }

    /// Joins complete sentences with a space, which Japanese omits.
    pub fn sentences(items: impl IntoIterator<Item = Self>) -> Self {
        let items = items.into_iter().filter(|item| !item.is_empty());
        items.reduce(|sentence, next_sentence| msg!("{sentence} {next_sentence}")).unwrap_or_default()
    }

    /// Puts each message on its own line.
    pub fn lines(items: impl IntoIterator<Item = Self>) -> Self {
        Self::join(items, &Self::verbatim('\n'))
    }

    /// Replaces a text that all languages share, such as the start of a command.
    #[must_use]
    pub fn replace(&self, from: &'static str, to: &str) -> Self {
        let source = Source::Replaced { message: self.clone(), from, to: to.to_owned() };
        Self(Arc::new(Content { english: self.english().replace(from, to), source }))
    }

    /// Returns the English text.
    pub fn english(&self) -> &str {
        &self.0.english
    }

    /// Returns whether the message has no text.
    pub fn is_empty(&self) -> bool {
        self.english().is_empty()
    }

    /// Translates the template, then formats it with the translated arguments.
    pub fn translate(&self, language: Language) -> String {
        match (&self.0.source, language) {
            (Source::Verbatim, _) | (_, Language::English) => self.english().to_owned(),
            (Source::Template { id, english, arguments }, _) => {
                template::format(language.lookup(id).unwrap_or(english), arguments, language)
            }
            (Source::Received(english, arguments), _) => {
                template::format(language.lookup(english).unwrap_or(english), arguments, language)
            }
            (Source::Sequence(parts), _) => parts.iter().map(|part| part.translate(language)).collect(),
            (Source::Replaced { message, from, to }, _) => message.translate(language).replace(from, to),
        }
    }

    /// Applies `change` to all text that does not come from a template, for example to redact secrets.
    #[must_use]
    pub fn map_verbatim(&self, change: &dyn Fn(&str) -> String) -> Self {
        match &self.0.source {
            Source::Verbatim => Self::verbatim(change(self.english())),
            Source::Template { id, english, arguments } => {
                let arguments = arguments.iter().map(|(name, value)| (*name, value.map_verbatim(change)));
                Self::from_template(id, english, &arguments.collect::<Vec<_>>())
            }
            Source::Received(english, arguments) => {
                let arguments = arguments.iter().map(|(name, value)| (name.clone(), value.map_verbatim(change)));
                Self::from_received(english, arguments.collect())
            }
            Source::Sequence(parts) => Self::concat(parts.iter().map(|part| part.map_verbatim(change))),
            Source::Replaced { message, from, to } => message.map_verbatim(change).replace(from, to),
        }
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.english(), formatter)
    }
}

impl PartialEq for Message {
    fn eq(&self, other: &Self) -> bool {
        self.english() == other.english()
    }
}

impl Eq for Message {}

impl PartialOrd for Message {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Message {
    fn cmp(&self, other: &Self) -> Ordering {
        self.english().cmp(other.english())
    }
}

impl Hash for Message {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.english().hash(state);
    }
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.english())
    }
}

impl<'de> Deserialize<'de> for Message {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::verbatim)
    }
}

/// A message without arguments that can be part of a constant. Made by [`phrase!`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Phrase(&'static str);

impl Phrase {
    /// The phrase without text.
    pub const EMPTY: Self = Self("");

    /// Called by [`phrase!`].
    #[doc(hidden)]
    pub const fn from_template(template: &'static str) -> Self {
        Self(template)
    }

    /// Returns the English text.
    pub fn english(self) -> String {
        template::format(self.0, &[] as &[(&str, Message)], Language::English)
    }
}

impl fmt::Debug for Phrase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.english(), formatter)
    }
}

impl Serialize for Phrase {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.english())
    }
}

/// A value that describes itself to users. As an argument of [`msg!`] it is translated, even if it also implements `Display`.
pub trait ToMessage {
    /// Returns the description.
    fn to_message(&self) -> Message;
}

impl ToMessage for Message {
    fn to_message(&self) -> Message {
        self.clone()
    }
}

impl ToMessage for Phrase {
    fn to_message(&self) -> Message {
        Message::from_template(self.0, self.0, &[])
    }
}

impl<T: ToMessage + ?Sized> ToMessage for &T {
    fn to_message(&self) -> Message {
        (**self).to_message()
    }
}

impl<T: ToMessage + ?Sized> ToMessage for Box<T> {
    fn to_message(&self) -> Message {
        (**self).to_message()
    }
}

/// Implements `Error` for a type that implements [`ToMessage`]. `Display` prints the English message.
#[macro_export]
#[doc(hidden)]
macro_rules! impl_error {
    ($type:ty) => {
        impl ::std::fmt::Display for $type {
            fn fmt(&self, formatter: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                formatter.write_str($crate::message::ToMessage::to_message(self).english())
            }
        }

        impl ::std::error::Error for $type {}
    };
}

pub use impl_error;
