//! What a row of the table says.

use std::ops::RangeInclusive;
use std::path::Path;
use std::rc::Rc;

use super::fields::{DAY, MAJOR_VERSIONS};
use super::words::Refusal;
use super::{Word, closest};
use crate::inventory::diagnostic::Code;
use crate::inventory::quantity::{self, Wrong};
use crate::inventory::text::narrow;
use crate::inventory::tree::{Span, show};
use crate::inventory::value::{Data, Take, Typed, Value, get};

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
    pub(in crate::inventory) doc: &'static str,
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

/// Declares the keys of a group: each row stands behind the field of the model that takes its value.
macro_rules! keys {
    ($model:ident { $($key:ident: $row:ident($($about:expr),+ $(,)?)),+ $(,)? }) => {
        impl $model {
            /// The rows of its group.
            pub(super) const KEYS: &'static [$crate::inventory::schema::Field] =
                &[$($row(stringify!($key), $($about),+)),+];
        }

        impl $crate::inventory::value::Take for $model {
            fn take(group: Option<&$crate::inventory::value::Value>) -> Option<Self> {
                Some(Self { $($key: $crate::inventory::schema::field(group, Self::KEYS, stringify!($key))?),+ })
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
    fn value(&self) -> Option<Value> {
        let text = Some(self.default).filter(|text| !text.starts_with('('))?;
        let read = self.kind.read(text, Path::new("")).ok()??;
        Some(Value { data: Data::One(text.to_owned(), read), span: Span::START })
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
    Field { key, kind, required: false, default, example, doc }
}

/// A key that must be there.
pub(super) const fn required(key: &'static str, kind: Kind, example: &'static str, doc: &'static str) -> Field {
    Field { key, kind, required: true, default: "", example, doc }
}

/// A group of keys.
pub(super) const fn section(key: &'static str, fields: &'static [Field], doc: &'static str) -> Field {
    Field { key, kind: Kind::Section(fields), required: false, default: "", example: "", doc }
}

impl Kind {
    /// Reads a single value; `None` if it takes none. Relative paths start at `folder`.
    pub(super) fn read(&self, text: &str, folder: &Path) -> Result<Option<Typed>, Refusal> {
        let read: Typed = match self {
            Self::Section(_) | Self::Short(..) | Self::List(_) | Self::Parameters => return Ok(None),
            Self::Bool => Rc::new(switch(text)?),
            Self::Integer(min, max) => Rc::new(self.within(text, quantity::integer(text), *min..=*max)?),
            Self::Seconds(min, max) => Rc::new(self.within(text, quantity::seconds(text), *min..=*max)?),
            Self::Bytes(min, max) => Rc::new(self.within(text, quantity::bytes(text), *min..=*max)?),
            Self::Choice(choices, read) => choose(text, *read).ok_or_else(|| {
                let close = closest(text, choices).map(|close| format!("did you mean `{close}`? ")).unwrap_or_default();
                let help = format!("{close}write one of {}", choices.join(", "));
                Refusal { code: Code::CHOICE, reason: format!("does not know `{}`", show(text)), help }
            })?,
            Self::Text(word) => word.read(text, folder).map_err(|refusal| Refusal {
                reason: format!("is not {}: {}", word.what(), refusal.reason),
                ..refusal
            })?,
        };
        Ok(Some(read))
    }

    /// Holds a number against the limits.
    fn within(&self, text: &str, number: Result<i64, Wrong>, limits: RangeInclusive<i64>) -> Result<i64, Refusal> {
        let number = number.map_err(|wrong| self.cause(text, &limits).unwrap_or(wrong));
        let number = number.map_err(|wrong| Refusal {
            code: if matches!(self, Self::Integer(..)) { Code::WRONG_TYPE } else { Code::QUANTITY },
            reason: format!("is not {}: {}", self.what(), wrong.reason),
            help: wrong.help,
        })?;
        if limits.contains(&number) {
            return Ok(number);
        }
        let (min, max) = (self.number(*limits.start()), self.number(*limits.end()));
        let allowed = if min == max { format!("only {min} is allowed") } else { format!("{min} to {max} is allowed") };
        let is_bare = text.bytes().all(|byte| byte.is_ascii_digit());
        let help = match self {
            Self::Seconds(least, _) if is_bare && *least >= DAY && limits.contains(&number.saturating_mul(DAY)) => {
                format!("{number} means seconds; write {number}d")
            }
            Self::Seconds(..) if is_bare && number % 1000 == 0 && limits.contains(&(number / 1000)) => {
                format!("{number} means seconds; if you mean milliseconds, write {}s", number / 1000)
            }
            Self::Seconds(..) if is_bare => format!("{number} means seconds; {allowed}"),
            Self::Bytes(..) if is_bare => format!("{number} means bytes; {allowed}"),
            _ => allowed,
        };
        Err(Refusal { code: Code::OUT_OF_RANGE, reason: format!("is out of range: `{}`", show(text)), help })
    }

    /// Recognizes the common reasons why a text is not a number.
    fn cause(&self, text: &str, limits: &RangeInclusive<i64>) -> Option<Wrong> {
        if text.chars().any(|c| narrow(c).is_some_and(|ascii| ascii.is_ascii_alphanumeric())) {
            let ascii: String = text.chars().map(|c| narrow(c).unwrap_or(c)).collect();
            return Some(Wrong {
                reason: "it has full-width characters".to_owned(),
                help: format!("write {}", show(&ascii)),
            });
        }
        let major = text.split_once('.')?.0.parse::<i64>().ok()?;
        (matches!(self, Self::Integer(..)) && *limits == MAJOR_VERSIONS).then(|| Wrong {
            reason: "it includes a minor version".to_owned(),
            help: if limits.contains(&major) {
                format!("write the major version only: {major}; the package repository determines the minor version")
            } else {
                format!("write the major version only: {} to {}", limits.start(), limits.end())
            },
        })
    }

    /// What it takes, with its article.
    pub(in crate::inventory) fn what(&self) -> String {
        match self {
            Self::Section(_) | Self::Parameters => "a mapping".to_owned(),
            Self::Short(key, _) => format!("its {key} or a mapping"),
            Self::List(_) => "a list".to_owned(),
            Self::Bool => "on or off".to_owned(),
            Self::Integer(..) => "a whole number".to_owned(),
            Self::Seconds(..) => "a duration".to_owned(),
            Self::Bytes(..) => "a size".to_owned(),
            Self::Choice(choices, _) => format!("one of {}", choices.join(", ")),
            Self::Text(word) => word.what().to_owned(),
        }
    }

    /// What to write for the key.
    pub(super) fn how_to_write(&self, key: &str) -> String {
        match self {
            Self::Section(fields) if key.is_empty() => {
                let keys: Vec<&str> = fields.iter().filter(|field| field.required).map(|field| field.key).collect();
                format!("write {} at the beginning of a line each, and their values behind a colon", keys.join(", "))
            }
            Self::Section(fields) if key.ends_with(']') => {
                let keys: Vec<String> = fields
                    .iter()
                    .filter(|field| field.required)
                    .map(|field| format!("{}: {}", field.key, field.example))
                    .collect();
                format!("write each as `- {{{}}}`", keys.join(", "))
            }
            Self::Section(fields) => {
                let keys: Vec<&str> = fields.iter().map(|field| field.key).collect();
                format!("write `{key}:` and below it, indented, any of {}", keys.join(", "))
            }
            Self::Parameters => format!("write `{key}:` and below it, indented, `name: value`"),
            Self::Short(short, fields) => {
                let example = fields.iter().find(|field| field.key == *short).map_or("", |field| field.example);
                format!("write `{key}: {example}`, or a mapping with `{short}`")
            }
            Self::List(Self::Text(Word::Argument)) => {
                "write a list of words: `command: [pass, show, pg/app]`".to_owned()
            }
            Self::List(_) => format!("write `{key}:` and below it one line for each, beginning with `- `"),
            Self::Bool => format!("write `{key}: on` or `{key}: off`"),
            Self::Integer(..) => "write digits only".to_owned(),
            Self::Seconds(..) => "write `30s`, `15min`, `8h`, `1d` or plain seconds".to_owned(),
            Self::Bytes(..) => "write `512kB`, `16MB`, `2GB` or plain bytes".to_owned(),
            Self::Choice(choices, _) => format!("write one of {}", choices.join(", ")),
            Self::Text(_) => format!("write `{key}:` and the text behind it"),
        }
    }

    /// What to write for a required key that is missing.
    pub(super) fn how_to_write_required(&self, field: &Field) -> String {
        if field.example.is_empty() {
            return self.how_to_write(field.key);
        }
        format!("write `{}: {}` with your own value", field.key, field.example)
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
        .or_else(|| read(&text.to_ascii_lowercase()))
        .or_else(|| read("off").filter(|_| matches!(switch(text), Ok(false))))
}

fn switch(text: &str) -> Result<bool, Refusal> {
    match text.to_ascii_lowercase().as_str() {
        "on" | "yes" | "true" => Ok(true),
        "off" | "no" | "false" => Ok(false),
        _ => Err(Refusal {
            code: Code::CHOICE,
            reason: format!("is not on or off: `{}`", show(text)),
            help: "write on or off (yes, no, true and false do too)".to_owned(),
        }),
    }
}
