//! Why an action is done, for people. Node and file stand apart, so that what they share can be shown once.

use std::fmt;

use serde::{Serialize, Serializer};

use crate::cluster::NodeName;
use crate::message::{Message, Phrase, ToMessage};

/// One reason of an action. In JSON it is one text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reason {
    /// The node, where an action concerns several.
    pub node: Option<String>,
    /// The file that it is about: `patroni.yml`.
    pub file: Option<String>,
    /// The setting, role or database that it is about: `restapi.listen`. Code compares this, never the text.
    pub key: Option<String>,
    /// What differs or is missing there.
    pub text: Message,
}

impl Reason {
    /// Makes a reason that consists of the name of a changed setting.
    pub fn setting(key: &str) -> Self {
        Self::about(key, Message::verbatim(key))
    }

    /// Makes a reason about a setting, a role or a database.
    pub fn about(key: &str, text: Message) -> Self {
        Self { key: Some(key.to_owned()), ..text.into() }
    }

    /// Makes a reason about a file.
    pub fn in_file(file: impl Into<String>, reason: impl Into<Self>) -> Self {
        Self { file: Some(file.into()), ..reason.into() }
    }

    /// Makes the same reason one of a node.
    #[must_use]
    pub fn on(self, node: &NodeName) -> Self {
        Self { node: Some(node.to_string()), ..self }
    }
}

impl From<Message> for Reason {
    fn from(text: Message) -> Self {
        Self { node: None, file: None, key: None, text }
    }
}

impl From<Phrase> for Reason {
    fn from(text: Phrase) -> Self {
        text.to_message().into()
    }
}

impl ToMessage for Reason {
    fn to_message(&self) -> Message {
        let places = self.node.iter().chain(&self.file).map(|place| Message::verbatim(format!("{place}: ")));
        Message::concat(places.chain([self.text.clone()]))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.to_message().english())
    }
}

impl Serialize for Reason {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
