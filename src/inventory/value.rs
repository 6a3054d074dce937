//! Values that fit their rows of the table. Each knows its place, and what was read there: the model's fields take it as it is.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::rc::Rc;

use super::parameter::Parameter;
use super::schema::Host;
use super::tree::Span;
use crate::cluster::{
    Access, Arch, CaFile, ClusterName, Daemon, Durability, FirewallMode, HbaRule, Identifier, InstallMethod, Interface,
    Namespace, NodeName, NodeRole, ObjectName, PackageSource, ParameterValue, PinKind, Preset, ReplicaBalance,
    ReplicaSource, Repository, S3Credentials, SlotType, Sudo, Tls, UriStyle, Version, Via, Watchdog,
};
use crate::message::Message;

/// A value with its place.
#[derive(Debug, Clone)]
pub(super) struct Value {
    /// The value.
    pub(super) data: Data,
    /// Where it stands.
    pub(super) span: Span,
    /// Whether it is a single value in quotes.
    pub(super) is_quoted: bool,
}

/// What a value can be.
#[derive(Debug, Clone)]
pub(super) enum Data {
    /// A single value: as it is written, and what its row read.
    One(String, Typed),
    /// Keys and values of a group, with the place of each key.
    Section(Vec<(&'static str, Span, Value)>),
    /// A list.
    List(Vec<Value>),
    /// PostgreSQL parameters.
    Parameters(Vec<Parameter>),
}

/// What a row read: a value of one of the types that [`single!`] names.
pub(super) type Typed = Rc<dyn Any>;

/// The value of `vip: none`.
#[derive(Debug, Clone, Copy)]
pub(super) struct NoVip;

impl NoVip {
    /// The word in the inventory.
    pub(super) const WORD: &str = "none";
}

/// The value of `backup: none`.
#[derive(Debug, Clone, Copy)]
pub(super) struct NoBackups;

impl NoBackups {
    /// The word in the inventory.
    pub(super) const WORD: &str = "none";
}

/// Looks a key up in a group.
pub(super) fn get<'a>(group: Option<&'a Value>, key: &str) -> Option<&'a Value> {
    entry(group, key).map(|(_, _, value)| value)
}

/// The place of a key in a group.
pub(super) fn key_span(group: Option<&Value>, key: &str) -> Option<Span> {
    entry(group, key).map(|(_, span, _)| *span)
}

fn entry<'a>(group: Option<&'a Value>, key: &str) -> Option<&'a (&'static str, Span, Value)> {
    match &group?.data {
        Data::Section(entries) => entries.iter().find(|(name, ..)| *name == key),
        _ => None,
    }
}

/// The single value under a key, as it is written.
pub(super) fn text<'a>(group: Option<&'a Value>, key: &str) -> Option<&'a str> {
    get(group, key)?.text()
}

/// The items of the list under a key.
pub(super) fn list<'a>(group: Option<&'a Value>, key: &str) -> &'a [Value] {
    match get(group, key).map(|value| &value.data) {
        Some(Data::List(items)) => items,
        _ => &[],
    }
}

/// The PostgreSQL parameters of a group.
pub(super) fn parameters(group: Option<&Value>) -> &[Parameter] {
    match get(group, "parameters").map(|value| &value.data) {
        Some(Data::Parameters(all)) => all,
        _ => &[],
    }
}

/// What was read under a key.
pub(super) fn read<T: Take>(group: Option<&Value>, key: &str) -> Option<T> {
    T::take(get(group, key))
}

impl Value {
    /// A single value, as it is written.
    pub(super) fn text(&self) -> Option<&str> {
        match &self.data {
            Data::One(text, _) => Some(text),
            _ => None,
        }
    }
}

/// A type that fields of the model have.
pub(super) trait Take: Sized {
    /// Takes what was read; `None` if that is nothing, and the field can't be without a value.
    fn take(value: Option<&Value>) -> Option<Self>;
}

/// Names the types of single values.
macro_rules! single {
    ($($type:ty),+ $(,)?) => {$(
        impl Take for $type {
            fn take(value: Option<&Value>) -> Option<Self> {
                match &value?.data {
                    Data::One(_, read) => read.downcast_ref::<Self>().cloned(),
                    _ => None,
                }
            }
        }
    )+};
}

single!(bool, i64, String, PathBuf, Repository, IpAddr, Version, Result<HbaRule, Message>);
single!(Host, NodeRole, NoBackups, NoVip, ReplicaSource, S3Credentials, UriStyle);
single!(crate::cluster::Readers);
single!(ClusterName, Identifier, Interface, Namespace, NodeName, ObjectName);
single!(crate::cluster::Follows, crate::cluster::Encoding, crate::cluster::LocaleProvider, crate::cluster::PoolMode);
single!(
    Arch,
    Daemon,
    Access,
    Durability,
    FirewallMode,
    InstallMethod,
    PackageSource,
    PinKind,
    Preset,
    ReplicaBalance,
    SlotType,
    Sudo,
    Tls,
    Via,
    Watchdog
);

/// Names the types of numbers; the limits of a row are within those of its field's type.
macro_rules! numbers {
    ($($type:ty),+) => {$(
        impl Take for $type {
            fn take(value: Option<&Value>) -> Option<Self> {
                i64::take(value)?.try_into().ok()
            }
        }
    )+};
}

numbers!(i32, u8, u16, u32, u64);

impl Take for HbaRule {
    fn take(value: Option<&Value>) -> Option<Self> {
        Result::<Self, Message>::take(value)?.ok()
    }
}

impl Take for CaFile {
    fn take(value: Option<&Value>) -> Option<Self> {
        Some(Self { path: PathBuf::take(value)?, certificates: None })
    }
}

impl<T: Take> Take for Option<T> {
    fn take(value: Option<&Value>) -> Option<Self> {
        Some(value.and_then(|value| T::take(Some(value))))
    }
}

impl<T: Take> Take for Vec<T> {
    fn take(value: Option<&Value>) -> Option<Self> {
        match value.map(|value| &value.data) {
            Some(Data::List(items)) => Some(items.iter().filter_map(|item| T::take(Some(item))).collect()),
            _ => Some(Self::new()),
        }
    }
}

impl Take for BTreeSet<NodeRole> {
    fn take(value: Option<&Value>) -> Option<Self> {
        Some(Vec::<NodeRole>::take(value)?.into_iter().collect())
    }
}

impl Take for BTreeMap<Identifier, ParameterValue> {
    fn take(value: Option<&Value>) -> Option<Self> {
        match value.map(|value| &value.data) {
            Some(Data::Parameters(all)) => Some(all.iter().map(|one| (one.name.clone(), one.value.clone())).collect()),
            _ => Some(Self::new()),
        }
    }
}
