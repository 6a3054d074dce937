//! The members of a cluster, as a node lists them.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::cluster::{Cluster, NodeName};
use crate::health::{Answers, Probe};

/// A member, as `/cluster` lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Member {
    /// Its name.
    pub(super) name: String,
    pub(super) address: String,
    pub(super) role: String,
    pub(super) state: String,
    pub(super) timeline: Option<i64>,
    /// Whether PostgreSQL has to restart there to take settings over.
    pub(super) pending_restart: bool,
}

/// What one node thinks the cluster is.
pub(super) fn view(probe: &Probe) -> Option<Vec<Member>> {
    let http = probe.patroni_cluster.ok().filter(|http| http.status == 200)?;
    let text = |member: &Value, key: &str| member.get(key).and_then(Value::as_str).unwrap_or("").to_owned();
    let mut members: Vec<Member> = http
        .body
        .get("members")?
        .as_array()?
        .iter()
        .map(|member| Member {
            name: text(member, "name"),
            address: text(member, "host"),
            role: text(member, "role"),
            state: text(member, "state"),
            timeline: member.get("timeline").and_then(Value::as_i64),
            pending_restart: member.get("pending_restart").and_then(Value::as_bool).unwrap_or(false),
        })
        .collect();
    members.sort_by(|a, b| a.name.cmp(&b.name));
    Some(members)
}

/// What one node thinks the cluster is, but for what the others say of themselves: the list has that from their last turns, up to `loop_wait` ago.
pub(super) fn fresh_view(probe: &Probe, answers: &Answers<'_>) -> Option<Vec<Member>> {
    let mut members = view(probe)?;
    for member in &mut members {
        let own =
            answers.iter().find(|(name, _)| name.as_str() == member.name).and_then(|(_, probe)| super::own(probe));
        if let Some(own) = own {
            member.timeline = own.timeline.or(member.timeline);
            member.pending_restart = own.pending_restart;
            member.state = own.state;
        }
    }
    Some(members)
}

/// How many bytes of WAL a node lacks of what the leader had written last, by the list of whoever answers; the least, if they differ.
pub(super) fn listed_lag(answers: &Answers<'_>, name: &NodeName) -> Option<u64> {
    let lag = |probe: &Probe| {
        let members = probe.patroni_cluster.ok().filter(|http| http.status == 200)?.body.get("members")?.as_array()?;
        let member = members.iter().find(|member| member.get("name").and_then(Value::as_str) == Some(name.as_str()))?;
        member.get("receive_lag").or_else(|| member.get("lag"))?.as_u64()
    };
    answers.values().filter_map(|probe| lag(probe)).min()
}

/// Returns the WAL position that the leader published last. Patroni 4.1 lists each replica's position and its distance from that one.
pub(super) fn published_position(answers: &Answers<'_>) -> Option<u64> {
    let position = |member: &Value| {
        let (high, low) = member.get("lsn")?.as_str()?.split_once('/')?;
        let lsn = u64::from(u32::from_str_radix(high, 16).ok()?) << 32 | u64::from(u32::from_str_radix(low, 16).ok()?);
        lsn.checked_add(member.get("lag")?.as_u64()?)
    };
    let lists = answers.values().filter_map(|probe| probe.patroni_cluster.ok()?.body.get("members")?.as_array());
    // A replica that is ahead of the published position has a lag of 0, and gives a larger sum.
    lists.flatten().filter_map(position).min()
}

pub(super) fn leads(member: &Member) -> bool {
    matches!(member.role.as_str(), "leader" | "promoted" | "master" | "primary" | "standby_leader")
}

/// The leaders in one view, joined: two of them are never one.
pub(super) fn leaders(members: &[Member]) -> String {
    members.iter().filter(|member| leads(member)).map(|member| member.name.as_str()).collect::<Vec<_>>().join("+")
}

/// The leader on which every node that answers agrees.
pub(super) fn leader(cluster: &Cluster, answers: &Answers<'_>) -> Option<NodeName> {
    let named: BTreeSet<String> = answers.values().filter_map(|probe| view(probe)).map(|view| leaders(&view)).collect();
    match named.len() {
        1 => cluster.database_nodes().map(|node| node.name.clone()).find(|name| named.contains(name.as_str())),
        _ => None,
    }
}
