//! What a removal is made of: the stages, the steps of each host, and the things that go with them.

use std::cmp::Reverse;

use serde::{Serialize, Serializer};

use super::leftovers::DataKind;
use crate::cluster::{ComponentName, NodeName, words};
use crate::component::{self, KeepsRunning};
use crate::message::Message;
use crate::plan::Impact;

/// What becomes of the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataFate {
    /// It goes.
    Goes,
    /// It stays, with the accounts that own it and the host's mark.
    Stays,
}

/// The stages, in order: services in the opposite order to that in which a cluster is built, so that clients are sent away first and the
/// store of the lease goes last; data only when nothing runs any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemovalStage {
    /// A service with its files.
    Service(Reverse<ComponentName>),
    /// Files of whatever has no service of quorate's.
    Files,
    /// Data folders.
    Data,
    /// Programs, accounts, folders.
    Rest,
    /// The host's memory of it all; as long as that is there, the same command can go on.
    Memory,
}

impl RemovalStage {
    /// Returns the stage of a component's service.
    pub const fn of(component: ComponentName) -> Self {
        Self::Service(Reverse(component))
    }

    /// Returns what may outlive the service of the stage.
    pub fn keeps_running(self) -> Option<KeepsRunning> {
        match self {
            Self::Service(Reverse(component)) => component::of(component).keeps_running,
            _ => None,
        }
    }

    /// Returns its word, as it stands in the ids of steps.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Service(Reverse(component)) => component.as_str(),
            Self::Files => "files",
            Self::Data => "data",
            Self::Rest => "rest",
            Self::Memory => "memory",
        }
    }
}

impl Serialize for RemovalStage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

words! {
    /// What kind of thing goes.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum RemovalKind {
        /// A service: stopped and disabled.
        Service = "service",
        /// A server that runs whoever started it: it is stopped in order.
        Process = "process",
        /// The VIP: taken off its interface.
        Address = "address",
        /// A file.
        File = "file",
        /// A service of others that has to read its files anew then.
        Reload = "reload",
        /// A data folder with all that is in it.
        Data = "data",
        /// A link to a program.
        Link = "link",
        /// A folder of programs with all that is in it.
        Program = "program",
        /// The mask of a unit.
        Mask = "mask",
        /// An account with its group.
        Account = "account",
        /// A folder, if nothing of others is in it.
        Folder = "folder",
        /// What a run that died left behind.
        Leftover = "leftover",
        /// The host's memory: whose it is, its journal, its generations.
        Memory = "record",
    }
}

/// One item that `quorate destroy` removes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RemovalItem {
    /// Its kind.
    pub kind: RemovalKind,
    /// Its path or name.
    pub name: String,
    /// What there is to know about it before it goes.
    #[serde(skip_serializing_if = "Message::is_empty")]
    pub note: Message,
    /// Of data: what it holds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<DataThing>,
}

impl RemovalItem {
    pub(super) fn with_note(self, note: Message) -> Self {
        Self { note, ..self }
    }
}

/// What there is to know about a data folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DataThing {
    /// What it is for.
    pub kind: DataKind,
    /// Where it really is, if its name leads through a link.
    pub real: String,
    /// Its size in bytes.
    pub bytes: u64,
    /// Whether all of it could be counted in time; it is larger otherwise.
    pub whole: bool,
    /// When something in it was last written, in seconds since 1970.
    pub written: u64,
}

/// What goes from one host in one stage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RemovalStep {
    /// Stable name: `db01/patroni/remove`.
    pub id: String,
    /// Where.
    pub node: NodeName,
    /// When.
    pub stage: RemovalStage,
    /// Within the stage: those of a lower rank are done before the others begin.
    pub rank: u8,
    /// What it does to clients and data.
    pub impact: Impact,
    /// What goes.
    pub things: Vec<RemovalItem>,
}
