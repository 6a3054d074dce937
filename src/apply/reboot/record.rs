//! The record of a rolling reboot, which every host stores until the last host has been verified.
//!
//! It lists the boot id that each host had when it was told to reboot. A host is finished if its boot id differs now, so no
//! interruption can make the record claim a reboot that did not happen.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::apply::call::unreadable;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::{on_all, step};
use crate::cluster::NodeName;
use crate::host::{Command, Fleet};
use crate::message::{Message, msg};
use crate::plan::RebootRequest;

/// The age at which a record expires. A later command is a new request, and reboots all of its hosts.
const VALID_SECONDS: u64 = 24 * 3600;

const WRITE: &str = r#"cd /var/lib/quorate && printf '%s\n' "$1" >reboot.new && flush reboot.new && mv -f reboot.new reboot && flush ."#;

const REMOVE: &str = "cd /var/lib/quorate && rm -f reboot reboot.new && flush .";

/// The content of `/var/lib/quorate/reboot`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    nodes: BTreeSet<String>,
    update: bool,
    /// The hosts that were told to reboot, in that order, each with its boot id at that time.
    boots: Vec<(String, String)>,
}

impl Record {
    fn new(request: &RebootRequest) -> Self {
        let nodes = request.nodes.iter().map(ToString::to_string).collect();
        Self { nodes, update: request.update, boots: Vec::new() }
    }
}

/// The output of `state.sh`.
pub(super) struct HostState {
    pub(super) boot_id: String,
    pub(super) is_stopping: bool,
    /// The record and its age in seconds. An unreadable record counts as absent, which at worst repeats a reboot.
    record: Option<(Record, u64)>,
}

impl HostState {
    pub(super) fn query() -> Command {
        Command::new("reboot-state", msg!("reading the boot id"), include_str!("state.sh"))
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let boot_id = lines.next().filter(|id| !id.is_empty())?.to_owned();
        let is_stopping = lines.next()? == "stopping";
        // The age is negative if the clock was set back.
        let age = lines.next().and_then(|age| age.parse().ok()).map(i64::unsigned_abs);
        let record = lines.next().and_then(|json| serde_json::from_str(json).ok());
        Some(Self { boot_id, is_stopping, record: record.zip(age) })
    }
}

/// The states of the hosts that responded.
pub(super) struct States(pub(super) BTreeMap<NodeName, HostState>);

impl States {
    /// Queries the connected hosts. Also returns the error of the first one that did not respond.
    pub(super) async fn query(fleet: &Fleet) -> (Self, Option<ApplyError>) {
        let (mut states, mut errors) = (BTreeMap::new(), Vec::new());
        let command = HostState::query();
        for (name, answer) in fleet.ask_all(|_| command.clone()).await {
            match answer.map(|output| HostState::parse(&output.text()).ok_or(output)) {
                Ok(Ok(state)) => drop(states.insert(name, state)),
                Ok(Err(output)) => errors.push(unreadable(&command.step, &output.errors())),
                Err(error) => errors.push(ApplyError::Lost(error)),
            }
        }
        (Self(states), errors.into_iter().next())
    }

    /// Queries the connected hosts, and fails unless all respond.
    pub(super) async fn of_all(fleet: &Fleet) -> Result<Self, ApplyError> {
        let (states, error) = Self::query(fleet).await;
        error.map_or(Ok(states), Err)
    }

    /// Returns the most advanced record of this request that is not older than `max_age`. The copies differ after an interrupted write.
    fn record(&self, request: &RebootRequest, max_age: u64) -> Option<&Record> {
        let wanted = Record::new(request);
        let copies = self.0.values().filter_map(|state| state.record.as_ref());
        let valid =
            copies.filter(|(copy, age)| *age <= max_age && copy.nodes == wanted.nodes && copy.update == wanted.update);
        valid.map(|(copy, _)| copy).max_by_key(|copy| copy.boots.len())
    }

    /// Returns whether an earlier run of this request has not finished.
    pub(super) fn was_interrupted(&self, request: &RebootRequest) -> bool {
        self.record(request, VALID_SECONDS).is_some()
    }

    /// Returns the hosts that have rebooted for this request.
    pub(super) fn finished(&self, request: &RebootRequest) -> BTreeSet<NodeName> {
        let boots = self.record(request, VALID_SECONDS).map(|record| record.boots.as_slice()).unwrap_or_default();
        let rebooted = self.0.iter().filter(|(name, state)| {
            boots.iter().any(|(node, before)| node == name.as_str() && *before != state.boot_id)
        });
        rebooted.map(|(name, _)| name.clone()).collect()
    }

    /// Returns the host that was last told to reboot, if it is down or shutting down and its time limit has not passed.
    pub(super) fn rebooting<'a>(&self, request: &'a RebootRequest) -> Option<&'a NodeName> {
        let (last, _) = self.record(request, request.timeout_seconds)?.boots.last()?;
        let node = request.nodes.iter().find(|name| name.as_str() == last)?;
        self.0.get(node).is_none_or(|state| state.is_stopping).then_some(node)
    }

    /// Returns the record of the finished hosts, and of the host that is about to reboot.
    fn updated(&self, request: &RebootRequest, next: Option<&NodeName>) -> Record {
        let finished = self.finished(request);
        let mut record = self.record(request, VALID_SECONDS).cloned().unwrap_or_else(|| Record::new(request));
        record.boots.retain(|(node, _)| finished.iter().any(|name| name.as_str() == node));
        record.boots.extend(next.and_then(|name| Some((name.to_string(), self.0.get(name)?.boot_id.clone()))));
        record
    }

    /// Stores the progress on all hosts. `next` is the host that is about to reboot.
    pub(super) async fn save(
        &self,
        run: &Run<'_>,
        request: &RebootRequest,
        next: Option<&NodeName>,
    ) -> Result<(), ApplyError> {
        let json = serde_json::to_string(&self.updated(request, next))
            .map_err(|error| ApplyError::Bug(Message::verbatim(error)))?;
        run_on_all(run, &Command::new("reboot-record", msg!("saving the progress of the reboot"), WRITE).arg(json))
            .await
    }
}

/// Deletes the record from all hosts.
pub(super) async fn remove(run: &Run<'_>) -> Result<(), ApplyError> {
    run_on_all(run, &Command::new("reboot-forget", msg!("removing the record of the reboot"), REMOVE)).await
}

async fn run_on_all(run: &Run<'_>, command: &Command) -> Result<(), ApplyError> {
    on_all(run.fleet, |host| async { step(run.events, host, command.clone()).await.map(drop) }).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// db02 has rebooted, and db03 was told to.
    const RECORD: &str = r#"{"nodes":["db01","db02","db03"],"update":false,"boots":[["db02","old"],["db03","c"]]}"#;

    fn name(name: &str) -> NodeName {
        NodeName::new(name).unwrap()
    }

    fn request() -> RebootRequest {
        RebootRequest { nodes: ["db01", "db02", "db03"].map(name).into(), update: false, timeout_seconds: 600 }
    }

    /// Only db01 has the record. `third` is the output of db03, which is empty if that host is down.
    fn states(age: i64, record: &str, third: &str) -> States {
        let first = format!("a\nrunning\n{age}\n{record}\n");
        let outputs = [("db01", first.as_str()), ("db02", "b\ndegraded\n"), ("db03", third)];
        States(outputs.into_iter().filter_map(|(node, text)| Some((name(node), HostState::parse(text)?))).collect())
    }

    #[test]
    fn a_host_is_finished_only_if_its_boot_id_has_changed() {
        let before = states(5, RECORD, "c\nrunning\n");
        assert_eq!(before.finished(&request()), BTreeSet::from([name("db02")]));
        assert_eq!(serde_json::to_string(&before.updated(&request(), Some(&name("db03")))).unwrap(), RECORD);
        assert_eq!(before.updated(&request(), None).boots.len(), 1);
        assert_eq!(states(-5, RECORD, "d\nstarting\n").finished(&request()).len(), 2);
    }

    #[test]
    fn an_old_or_unreadable_record_or_that_of_another_request_skips_no_host() {
        let with_update = RebootRequest { update: true, ..request() };
        let one_node = RebootRequest { nodes: [name("db02")].into(), ..request() };
        for (age, record, request) in
            [(30 * 86400, RECORD, request()), (5, "{", request()), (5, RECORD, with_update), (5, RECORD, one_node)]
        {
            let states = states(age, record, "d\nrunning\n");
            assert!(!states.was_interrupted(&request) && states.finished(&request).is_empty(), "{age} {request:?}");
            assert!(states.updated(&request, None).boots.is_empty());
        }
    }

    #[test]
    fn a_rebooting_host_is_awaited_until_its_time_limit() {
        for (age, third, awaited) in
            [(5, "", true), (5, "c\nstopping\n", true), (5, "d\nstarting\n", false), (601, "", false)]
        {
            assert_eq!(states(age, RECORD, third).rebooting(&request()).is_some(), awaited, "{age} {third}");
        }
    }
}
