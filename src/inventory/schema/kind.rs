//! What a row of the table says.

use std::ops::RangeInclusive;
use std::path::Path;
use std::rc::Rc;

use super::advice::did_you_mean;
use super::fields::{DAY, MAJOR_VERSIONS};
use super::words::Refusal;
use super::{Word, closest, unsupported};
use crate::inventory::diagnostic::Code;
use crate::inventory::quantity::{self, Wrong};
use crate::inventory::syntax::write_this;
use crate::inventory::text::narrowed;
use crate::inventory::tree::{Span, show};
use crate::inventory::value::{Data, Take, Typed, Value, get};
use crate::message::{Message, Phrase, ToMessage, msg};

/// One key.
#[derive(Debug, Clone, Copy)]
pub(in crate::inventory) struct Field {
    /// The key.
    pub(in crate::inventory) key: &'static str,
    /// What its value is.
    pub(in crate::inventory) kind: Kind,
    /// Whether it must be there.
    pub(in crate::inventory) required: bool,
    /// What counts if it is not there: a value that could be written, or a sentence in parentheses.
    pub(in crate::inventory) default: &'static str,
    /// A value other than the default, as it is written in YAML.
    pub(in crate::inventory) example: &'static str,
    /// One sentence or more for readers.
    pub(in crate::inventory) doc: Doc,
}

/// The description of a key.
#[derive(Debug, Clone, Copy)]
pub(in crate::inventory) enum Doc {
    /// Appears only in the generated reference and JSON Schema, which are in English.
    English(&'static str),
    /// Also explains the error about a missing required key.
    Translated(Phrase),
}

impl ToMessage for Doc {
    fn to_message(&self) -> Message {
        match self {
            Self::English(text) => Message::verbatim(text),
            Self::Translated(phrase) => phrase.to_message(),
        }
    }
}

/// What a value can be.
#[derive(Debug, Clone, Copy)]
pub(in crate::inventory) enum Kind {
    /// A mapping with these keys.
    Section(&'static [Field]),
    /// A mapping with these keys, or a single value that stands for the named one.
    Short(&'static str, &'static [Field]),
    /// A list.
    List(&'static Kind),
    /// PostgreSQL parameters: free keys, scalar values.
    Parameters,
    /// `on`, `off`, `yes`, `no`, `true`, `false`.
    Bool,
    /// A whole number.
    Integer(i64, i64),
    /// A duration in seconds.
    Seconds(i64, i64),
    /// A size in bytes.
    Bytes(i64, i64),
    /// One of an enum's words, and how they are read: [`choice!`] makes it.
    Choice(&'static [&'static str], fn(&str) -> Option<Typed>),
    /// Text of some alphabet.
    Text(Word),
}

/// Names an enum of the model whose words a key takes.
macro_rules! choice {
    ($type:ident) => {
        Kind::Choice($type::WORDS, |word| Some(std::rc::Rc::new($type::of_word(word)?)))
    };
}

/// Declares the keys of a group: each row stands behind the field of the model that takes its value. Fields after `;` have no key, and
/// start with their default.
macro_rules! keys {
    ($model:ident { $($key:ident: $row:ident($($about:expr),+ $(,)?)),+ $(,)? $(; $($derived:ident),+)? }) => {
        impl $model {
            /// The rows of its group.
            pub(super) const KEYS: &'static [$crate::inventory::schema::Field] =
                &[$($row(stringify!($key), $($about),+)),+];
        }

        impl $crate::inventory::value::Take for $model {
            fn take(group: Option<&$crate::inventory::value::Value>) -> Option<Self> {
                Some(Self { $($key: $crate::inventory::schema::field(group, Self::KEYS, stringify!($key))?,)+ $($($derived: Default::default(),)+)? })
            }
        }
    };
}

pub(super) use {choice, keys};

/// What counts for a key: what is written, or else the default of its row.
pub(in crate::inventory) fn field<T: Take>(group: Option<&Value>, rows: &[Field], key: &str) -> Option<T> {
    match get(group, key) {
        Some(value) => T::take(Some(value)),
        None => T::take(rows.iter().find(|row| row.key == key)?.value().as_ref()),
    }
}

impl Field {
    /// Reads the default; `None` if it depends on the hosts or on other keys, or is an empty group or list.
    pub(in crate::inventory) fn value(&self) -> Option<Value> {
        let text = Some(self.default).filter(|text| !text.starts_with('('))?;
        let read = self.kind.read(text, self.key, Path::new("")).ok()??;
        Some(Value { data: Data::One(text.to_owned(), read), span: Span::START, is_quoted: false })
    }
}

/// A key that may be left out: its kind, its default and an example as the reference shows them, and what it is for.
pub(super) const fn optional(
    key: &'static str,
    kind: Kind,
    default: &'static str,
    example: &'static str,
    doc: &'static str,
) -> Field {
    Field { key, kind, required: false, default, example, doc: Doc::English(doc) }
}

/// A key that must be there.
pub(super) const fn required(key: &'static str, kind: Kind, example: &'static str, doc: Phrase) -> Field {
    Field { key, kind, required: true, default: "", example, doc: Doc::Translated(doc) }
}

/// A group of keys.
pub(super) const fn section(key: &'static str, fields: &'static [Field], doc: &'static str) -> Field {
    Field { key, kind: Kind::Section(fields), required: false, default: "", example: "", doc: Doc::English(doc) }
}

impl Kind {
    /// Reads the single value of the key at `path`; `None` if it takes none. Relative paths start at `folder`.
    pub(super) fn read(&self, text: &str, path: &str, folder: &Path) -> Result<Option<Typed>, Refusal> {
        self.read_as_written(text, path, folder).map_err(|refusal| {
            let Some(ascii) = narrowed(text).filter(|ascii| self.read_as_written(ascii, path, folder).is_ok()) else {
                return refusal;
            };
            let reason = invalid(path, &msg!("the value contains full-width characters"));
            // Free text is not repeated, because it may be a misplaced password.
            let help = match self {
                Self::Text(_) => msg!("Delete the non-ASCII character, or replace it with its ASCII equivalent."),
                _ => write_this(&show(&ascii)),
            };
            Refusal { reason, help: Some(help), ..refusal }
        })
    }

    fn read_as_written(&self, text: &str, path: &str, folder: &Path) -> Result<Option<Typed>, Refusal> {
        let read: Typed = match self {
            Self::Section(_) | Self::Short(..) | Self::List(_) | Self::Parameters => return Ok(None),
            Self::Bool => Rc::new(switch(text).ok_or_else(|| {
                let help = msg!("Write `on` or `off`. `yes`, `no`, `true` and `false` are also accepted.");
                not_a_choice(text, path, help)
            })?),
            Self::Integer(min, max) => {
                let digits = text.strip_suffix("ms").filter(|_| path.ends_with("_ms")).map_or(text, str::trim_end);
                Rc::new(self.within(text, path, quantity::integer(digits), *min..=*max)?)
            }
            Self::Seconds(min, max) => {
                // HAProxy writes minutes as `m`. The unit could mean months only for a key that allows more than a month.
                let number = text.strip_suffix('m').filter(|number| !number.contains(char::is_alphabetic));
                let minutes = number.filter(|_| *max <= 30 * DAY).map(|number| format!("{number}min"));
                Rc::new(self.within(text, path, quantity::seconds(minutes.as_deref().unwrap_or(text)), *min..=*max)?)
            }
            Self::Bytes(min, max) => Rc::new(self.within(text, path, quantity::bytes(text), *min..=*max)?),
            Self::Choice(choices, read) => choose(text, *read).ok_or_else(|| {
                let close = closest(text, choices).map(did_you_mean).or_else(|| unsupported::feature("", text));
                not_a_choice(text, path, Message::sentences(close.into_iter().chain([self.how_to_write(path)])))
            })?,
            Self::Text(word) => word
                .read(text, folder)
                .map_err(|refusal| Refusal { reason: invalid(path, &refusal.reason), ..refusal })?,
        };
        Ok(Some(read))
    }

    /// Checks a number against the limits.
    fn within(
        &self,
        text: &str,
        path: &str,
        number: Result<i64, Wrong>,
        limits: RangeInclusive<i64>,
    ) -> Result<i64, Refusal> {
        let number = number.map_err(|wrong| self.cause(text, &limits).unwrap_or(wrong));
        let number = number.map_err(|wrong| Refusal {
            code: if matches!(self, Self::Integer(..)) { Code::WRONG_TYPE } else { Code::QUANTITY },
            reason: invalid(path, &wrong.reason),
            help: Some(wrong.help).filter(|help| !help.is_empty()),
        })?;
        if limits.contains(&number) {
            return Ok(number);
        }
        let (min, max) = (self.number(*limits.start()), self.number(*limits.end()));
        let allowed = if min == max {
            msg!("The only valid value is {min}.")
        } else {
            msg!("Valid values are between {min} and {max}.")
        };
        let is_bare = text.bytes().all(|byte| byte.is_ascii_digit());
        let help = match self {
            _ if number < 1 && path.ends_with(".failover_priority") => {
                msg!("For a node that is never promoted, write `nofailover: yes` instead.")
            }
            Self::Seconds(..) if is_bare => {
                Message::sentences([msg!("Without a unit, the value is in seconds."), allowed])
            }
            Self::Bytes(..) if is_bare => Message::sentences([msg!("Without a unit, the value is in bytes."), allowed]),
            _ => allowed,
        };
        let reason = msg!("value `{value}` is out of range for `{path}`", value = show(text));
        Err(Refusal { code: Code::OUT_OF_RANGE, reason, help: Some(help) })
    }

    /// Recognizes a unit of the other kind, and a minor version where a major version belongs.
    fn cause(&self, text: &str, limits: &RangeInclusive<i64>) -> Option<Wrong> {
        let reason = match self {
            Self::Bytes(..) if quantity::seconds(text).is_ok() => Some(msg!("expected a size, not a duration")),
            Self::Seconds(..) if quantity::bytes(text).is_ok() && !text.ends_with(['m', 'M']) => {
                Some(msg!("expected a duration, not a size"))
            }
            _ => None,
        };
        if let Some(reason) = reason {
            return Some(Wrong { reason, help: Message::default() });
        }
        let major = text.split_once('.')?.0.parse::<i64>().ok()?;
        (matches!(self, Self::Integer(..)) && *limits == MAJOR_VERSIONS).then(|| Wrong {
            reason: msg!("a minor version cannot be specified"),
            help: if limits.contains(&major) {
                msg!("Write the major version only: {major}. The package repository determines the minor version.")
            } else {
                msg!("Write the major version only: {min} to {max}.", min = limits.start(), max = limits.end())
            },
        })
    }

    /// Returns the name of the type, with an article.
    pub(in crate::inventory) fn what(&self) -> Message {
        match self {
            Self::Section(_) | Self::Parameters => msg!("a mapping"),
            Self::Short(key, _) => msg!("the value of `{key}` or a mapping"),
            Self::List(_) => msg!("a list"),
            Self::Bool => msg!("`on` or `off`"),
            Self::Integer(..) => msg!("an integer"),
            Self::Seconds(..) => msg!("a duration"),
            Self::Bytes(..) => msg!("a size"),
            Self::Choice(choices, _) => msg!("one of {choices}", choices = choices.join(", ")),
            Self::Text(word) => word.what(),
        }
    }

    /// Returns the general hint for a key of this type.
    pub(super) fn how_to_write(&self, key: &str) -> Message {
        match self {
            Self::Section(fields) if key.is_empty() => {
                let keys: Vec<&str> = fields.iter().filter(|field| field.required).map(|field| field.key).collect();
                msg!("Write each of these keys on its own line, as `key: value`: {keys}.", keys = keys.join(", "))
            }
            Self::Section(fields) if key.ends_with(']') => {
                let keys: Vec<String> = fields
                    .iter()
                    .filter(|field| field.required)
                    .map(|field| format!("{}: {}", field.key, field.example))
                    .collect();
                msg!("Write each item as `- {{{keys}}}`.", keys = keys.join(", "))
            }
            Self::Section(fields) => {
                let keys: Vec<&str> = fields.iter().map(|field| field.key).collect();
                msg!("Write `{key}:` and indent any of these keys below it: {keys}.", keys = keys.join(", "))
            }
            Self::Parameters => msg!("Write `{key}:` and indent one `name: value` line per parameter below it."),
            Self::Short(short, fields) => {
                let example = fields.iter().find(|field| field.key == *short).map_or("", |field| field.example);
                msg!("Write `{key}: {example}`, or a mapping with the key `{short}`.")
            }
            Self::List(Self::Text(Word::Argument)) => {
                msg!("Write the command as a list of arguments: `command: [pass, show, pg/app]`.")
            }
            Self::List(Self::Choice(choices, _)) => {
                msg!("Write a list of one or more of these values: `{key}: [{choices}]`.", choices = choices.join(", "))
            }
            Self::List(_) => msg!("Write `{key}:` and one line per item below it, each beginning with `- `."),
            Self::Bool => msg!("Write `{key}: on` or `{key}: off`."),
            Self::Integer(..) => msg!("Write an integer, with digits only."),
            Self::Seconds(..) => msg!("Write a duration such as `30s`, `15min`, `8h` or `1d`, or a number of seconds."),
            Self::Bytes(..) => msg!("Write a size such as `512kB`, `16MB` or `2GB`, or a number of bytes."),
            Self::Choice(choices, _) => msg!("Valid values: {choices}.", choices = choices.join(", ")),
            Self::Text(_) if key.ends_with(']') => msg!("Write the item as one value. Quote it if it contains `: `."),
            Self::Text(_) => msg!("Write one value after `{key}:`."),
        }
    }

    /// Returns the hint for a required key that is missing.
    pub(super) fn how_to_write_required(&self, field: &Field) -> Message {
        if field.key == "vip" {
            return super::entry_choices();
        }
        if field.example.is_empty() {
            return self.how_to_write(field.key);
        }
        msg!("Add the key, for example `{key}: {example}`.", key = field.key, example = field.example)
    }

    /// A limit as it could be written.
    pub(super) fn number(&self, number: i64) -> String {
        match self {
            Self::Seconds(..) => crate::inventory::quantity::show_seconds(number),
            Self::Bytes(..) => crate::inventory::quantity::show_bytes(number),
            _ => number.to_string(),
        }
    }
}

/// Reads a word of an enum in any case. Tools that rewrite YAML turn `off` into `false`.
fn choose(text: &str, read: fn(&str) -> Option<Typed>) -> Option<Typed> {
    read(text)
        .or_else(|| read(&text.to_ascii_lowercase().replace('_', "-")))
        .or_else(|| read("off").filter(|_| switch(text) == Some(false)))
}

pub(super) fn switch(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "on" | "yes" | "true" | "1" => Some(true),
        "off" | "no" | "false" | "0" => Some(false),
        _ => None,
    }
}

/// Returns whether a text is a word that turns something off, such as `false` or `none`.
pub(in crate::inventory) fn is_off_word(text: &str) -> bool {
    ["off", "no", "false", "none", "null", "nil", "disable", "disabled"]
        .iter()
        .any(|word| word.eq_ignore_ascii_case(text))
}

/// Returns whether a text is a word that turns something on or off.
pub(in crate::inventory) fn is_switch_word(text: &str) -> bool {
    is_off_word(text) || ["on", "yes", "true", "enable", "enabled"].iter().any(|word| word.eq_ignore_ascii_case(text))
}

fn not_a_choice(text: &str, path: &str, help: Message) -> Refusal {
    let reason = msg!("invalid value `{value}` for `{path}`", value = show(text));
    Refusal { code: Code::CHOICE, reason, help: Some(help) }
}

/// Returns the title for an invalid value. It does not quote the value, which may contain a password.
fn invalid(path: &str, reason: &Message) -> Message {
    msg!("invalid value for `{path}`: {reason}")
}
