//! Finds the holders of the cluster lock, and releases the lock of another run.

use std::collections::BTreeMap;

use super::error::HostError;
use super::fleet::{Fleet, split_answers};
use super::frame::Output;
use super::lock::{Holder, break_lock, look};
use crate::cluster::NodeName;

/// The locks on the hosts.
#[derive(Debug)]
pub struct Locks {
    /// The locked hosts. The holder is `None` if it is not a quorate run.
    pub holders: BTreeMap<NodeName, Option<Holder>>,
    /// The hosts that did not respond.
    pub unreachable: BTreeMap<NodeName, HostError>,
}

/// A host responded, but could not read or release its lock.
#[derive(Debug)]
pub struct UnlockError {
    /// The host.
    pub node: NodeName,
    /// The standard error of the script.
    pub stderr: String,
}

impl Locks {
    /// Reads the lock of every host.
    pub async fn read(fleet: &Fleet) -> Result<Self, UnlockError> {
        Self::parse(fleet.ask_all(|_| look()).await)
    }

    /// Releases these locks. Returns those that were still held.
    pub async fn release(&self, fleet: &Fleet) -> Result<Self, UnlockError> {
        Self::parse(fleet.ask_some(|host| self.holders.contains_key(&host.name).then(break_lock)).await)
    }

    fn parse(answers: BTreeMap<NodeName, Result<Output, HostError>>) -> Result<Self, UnlockError> {
        let (outputs, unreachable) = split_answers(answers);
        let mut holders = BTreeMap::new();
        for (node, output) in outputs {
            if !output.success() {
                return Err(UnlockError { node, stderr: output.errors().trim().to_owned() });
            }
            // A host that is not locked prints nothing.
            if !output.stdout.is_empty() {
                holders.insert(node, serde_json::from_slice(&output.stdout).ok());
            }
        }
        Ok(Self { holders, unreachable })
    }
}
