//! Which hosts have rebooted.
//!
//! The record lists the boot id that each host had when it was told to reboot. A host is finished if its boot id differs now, so no
//! interruption can make the record claim a reboot that did not happen.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{CancelReboot, Reboot};
use crate::apply::ApplyError;
use crate::apply::call::unreadable;
use crate::cluster::NodeName;
use crate::health::UnfinishedWorkflow;
use crate::host::{Command, Host};
use crate::message::msg;
use crate::observe::ObserveError;
use crate::plan::RebootRequest;
use crate::workflow::{Session, Stage, StageKind};

/// The `data` of the record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Progress {
    nodes: BTreeSet<String>,
    update: bool,
    /// The hosts that were told to reboot, in that order, each with its boot id at that time.
    pub(super) boots: Vec<(String, String)>,
}

impl Progress {
    pub(super) fn new(request: &RebootRequest) -> Self {
        let nodes = request.nodes.iter().map(ToString::to_string).collect();
        Self { nodes, update: request.update, boots: Vec::new() }
    }

    /// Returns the progress of an interrupted run, if it had the same request.
    pub(super) fn of_earlier_run(earlier: Option<&UnfinishedWorkflow>, request: &RebootRequest) -> Option<Self> {
        let (stored, new) = (Self::deserialize(&earlier?.record.data).ok()?, Self::new(request));
        (stored.nodes == new.nodes && stored.update == new.update).then_some(stored)
    }

    pub(super) fn boot_id_before(&self, node: &NodeName) -> Option<&str> {
        self.boots.iter().find(|(name, _)| name == node.as_str()).map(|(_, boot_id)| boot_id.as_str())
    }

    /// Removes the hosts that still have their boot id.
    fn keep_finished(&mut self, current: &BTreeMap<String, String>) {
        self.boots.retain(|(node, before)| current.get(node).is_some_and(|now| now != before));
    }
}

/// The boot id of a host, and whether the host is shutting down.
pub(super) struct BootState {
    pub(super) boot_id: String,
    pub(super) is_stopping: bool,
}

impl BootState {
    pub(super) fn query() -> Command {
        let script = "cat /proc/sys/kernel/random/boot_id && { systemctl is-system-running 2>/dev/null; true; }";
        Command::new("reboot-state", msg!("reading the boot id"), script)
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let boot_id = lines.next().filter(|id| !id.is_empty())?.to_owned();
        Some(Self { boot_id, is_stopping: lines.next() == Some("stopping") })
    }

    pub(super) async fn read(host: &Host) -> Result<Self, ApplyError> {
        let query = Self::query();
        let output = host.run(&query).await.map_err(ApplyError::Lost)?;
        Self::parse(&output.text()).ok_or_else(|| unreadable(&query.step, &output.errors()))
    }
}

/// Finds the hosts that an interrupted run has rebooted, and the one on which quorate runs.
pub(super) struct ReadBootIds;

impl Stage<Reboot> for ReadBootIds {
    const NAME: &'static str = "read-boot-ids";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, reboot: &mut Reboot, session: &Session<'_>) -> Result<(), ApplyError> {
        // The file does not exist on other systems than Linux, and those cannot be nodes.
        let own = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        let mut current = BTreeMap::new();
        for host in session.fleet.hosts() {
            let state = BootState::read(host).await.map_err(|error| match error {
                // Nothing was changed yet, which this error's exit code says.
                ApplyError::Lost(error) => ObserveError::from(error).into(),
                other => other,
            })?;
            if state.boot_id == own.trim() {
                reboot.control_machine = Some(host.name.clone());
            }
            current.insert(host.name.to_string(), state.boot_id);
        }
        if let Some(earlier) = Progress::of_earlier_run(session.earlier, &reboot.request) {
            reboot.progress = earlier;
            reboot.progress.keep_finished(&current);
        }
        Ok(())
    }
}

/// Notes whether there is a reboot to cancel.
pub(super) struct FindRecord;

impl Stage<CancelReboot> for FindRecord {
    const NAME: &'static str = "find-record";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, cancel: &mut CancelReboot, session: &Session<'_>) -> Result<(), ApplyError> {
        cancel.was_unfinished = session.earlier.is_some();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::StoredWorkflow;

    /// The record of an earlier release: db02 has rebooted, and db03 was told to.
    const RECORD: &str = r#"{"nodes":["db01","db02","db03"],"update":false,"boots":[["db02","old"],["db03","c"]]}"#;

    fn request(nodes: &[&str], update: bool) -> RebootRequest {
        RebootRequest {
            nodes: nodes.iter().map(|name| NodeName::new(name).unwrap()).collect(),
            update,
            timeout_seconds: 600,
        }
    }

    fn earlier(request: &RebootRequest) -> Option<Progress> {
        let found = UnfinishedWorkflow::newest(&[StoredWorkflow { age: 5, text: RECORD.to_owned() }]);
        Progress::of_earlier_run(found.as_ref(), request)
    }

    #[test]
    fn a_host_is_finished_only_if_its_boot_id_has_changed() {
        for (third, finished) in [("c", 1), ("d", 2)] {
            let mut progress = earlier(&request(&["db01", "db02", "db03"], false)).unwrap();
            let current = [("db01", "a"), ("db02", "b"), ("db03", third)];
            progress.keep_finished(&current.map(|(node, id)| (node.to_owned(), id.to_owned())).into());
            assert_eq!(progress.boots.len(), finished);
        }
    }

    #[test]
    fn the_record_of_another_request_skips_no_host() {
        assert_eq!(earlier(&request(&["db01", "db02", "db03"], true)), None);
        assert_eq!(earlier(&request(&["db02"], false)), None);
    }
}
