//! Reads the roles and states of Patroni's members from the answers of the hosts.

use serde_json::Value;

use super::own::LocalStatus;
use super::view::{fresh_view, leader, view};
use crate::cluster::{Cluster, Os, Standing};
use crate::health::{Answers, ClusterState, Probe, QueryResult, Role, WalPosition, is_standby_cluster};

/// Fills in who leads, who follows, and whether the cluster is paused.
pub(super) fn fill_state(cluster: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
    let leader = leader(cluster, answers);
    let best = leader.as_ref().and_then(|name| answers.get(name)).or_else(|| answers.values().next());
    let api_in_the_clear = answers.iter().filter(|(_, probe)| probe.patroni.ok().is_some_and(|http| !http.secure));
    cluster_state.api_in_the_clear = api_in_the_clear.map(|(name, _)| (*name).clone()).collect();
    let mute = answers.iter().filter(|(_, probe)| probe.patroni.ok().is_none());
    cluster_state.mute = mute.map(|(name, _)| (*name).clone()).collect();
    let blocked = answers.iter().filter(|(_, probe)| probe.patroni_blocked.ok() == Some(&true));
    cluster_state.blocked_apis = blocked.map(|(name, _)| (*name).clone()).collect();
    let held = answers.iter().filter(|(_, probe)| probe.replay_hold.is_some());
    cluster_state.replay_holds = held.map(|(name, _)| (*name).clone()).collect();
    for (name, probe) in answers {
        let releases = &mut cluster_state.releases;
        releases.systems.extend(probe.os_release.ok().and_then(Os::of).map(|os| ((*name).clone(), os)));
        releases.running.extend(standing(probe).map(|standing| ((*name).clone(), standing)));
    }
    let rewinding = answers.iter().filter(|(_, probe)| probe.rejoin.ok().is_some_and(|rejoin| rejoin.rewinding));
    cluster_state.rewinding = rewinding.map(|(name, _)| (*name).clone()).collect();
    for (name, own) in answers.iter().filter_map(|(name, probe)| Some((*name, super::own(probe)?))) {
        cluster_state.wal_end.extend(wal_end(answers[name], &own).map(|position| (name.clone(), position)));
        match own.state.as_str() {
            "creating replica" => _ = cluster_state.copying.insert(name.clone()),
            "stopping" | "starting" => _ = cluster_state.starting.insert(name.clone()),
            _ if cluster_state.rewinding.contains(name) => _ = cluster_state.starting.insert(name.clone()),
            _ if own.works() => {}
            _ => cluster_state.replaying.extend(own.replayed_position().map(|position| (name.clone(), position))),
        }
    }
    let answering = answers.iter().filter(|(_, probe)| view(probe).is_some());
    cluster_state.lag = super::own::lag(answers, |own| own.replayed);
    cluster_state.lacks = super::own::lag(answers, |own| own.received.max(own.replayed));
    cluster_state.members = answering.map(|(name, _)| (*name).clone()).collect();
    cluster_state.settings = answers
        .values()
        .filter_map(|probe| probe.patroni_config.ok())
        .find(|http| http.is_readable())
        .map(|http| http.body.clone());
    cluster_state.is_standby =
        cluster.can_be_standby() && cluster_state.settings.as_ref().is_some_and(is_standby_cluster);
    for member in best.and_then(|probe| fresh_view(probe, answers)).unwrap_or_default() {
        if member.state != "stopped" {
            cluster_state.listed.insert(member.name.clone(), member.address.clone());
        }
        let Some(node) = cluster.database_nodes().find(|node| node.name.as_str() == member.name) else { continue };
        if Some(&node.name) == leader.as_ref() {
            cluster_state.timeline = member.timeline;
        } else if member.state == super::own::DELAYED {
            cluster_state.delayed.insert(node.name.clone());
        } else if member.state == "streaming" {
            cluster_state.streaming.insert(node.name.clone());
            if matches!(member.role.as_str(), "sync_standby" | "quorum_standby") {
                cluster_state.synchronous.insert(node.name.clone());
            }
        }
        if member.pending_restart {
            cluster_state.pending.insert(node.name.clone());
        }
    }
    let raised = |field: &str| {
        answers.values().any(|probe| {
            probe.patroni.ok().and_then(|http| http.body.get(field)).and_then(Value::as_bool) == Some(true)
        })
    };
    cluster_state.paused = raised("pause")
        || cluster_state.settings.as_ref().and_then(|body| body.get("pause")).and_then(Value::as_bool) == Some(true);
    cluster_state.failsafe = raised("failsafe_mode_is_active");
    cluster_state.last_timeline = answers.values().filter_map(|probe| last_timeline(probe)).max();
    cluster_state.leader = leader;
    if cluster_state.primaries().next().is_none() && has_unknown_sender(cluster, answers) {
        // A replica follows the leader. Once the lock has expired, any unreachable node can be the sender.
        let leader = cluster_state.leader.as_ref();
        let possible =
            cluster.database_nodes().map(|node| &node.name).filter(|name| leader.is_none_or(|one| one == *name));
        cluster_state.unreachable_primaries = possible.filter(|name| !answers.contains_key(name)).cloned().collect();
    }
}

/// Returns the standing with which a node's Patroni is running, if it responds.
pub fn standing(probe: &Probe) -> Option<Standing> {
    let status = &probe.patroni.ok()?.body;
    let tag = |name: &str| status.get("tags")?.get(name)?.as_str();
    status.get("state").map(|_| Standing::of_tags(tag(Standing::DUTY_TAG), tag(Standing::LIBRARIES_TAG)))
}

/// Returns whether Patroni reports that a direct replica streams, while the query for its sender has failed. Patroni keeps its own
/// connection, so it still responds if all others are in use.
fn has_unknown_sender(cluster: &Cluster, answers: &Answers<'_>) -> bool {
    let direct = cluster.database_nodes().filter(|node| node.tags.replicatefrom.is_none());
    direct.filter_map(|node| answers.get(&node.name)).any(|probe| {
        matches!(probe.postgresql, Some(QueryResult::Error(_)))
            && super::own(probe).is_some_and(|own| own.role != Role::Leader)
            && probe.patroni.ok().is_some_and(|http| http.body["replication_state"] == "streaming")
    })
}

/// Returns the end of a member's WAL. Patroni reports the timeline of the replay, which can lag behind the received WAL.
fn wal_end(probe: &Probe, own: &LocalStatus) -> Option<WalPosition> {
    let received = probe.postgresql.as_ref().and_then(|told| told.ok()?.replication.wal_timeline);
    let replayed = own.replayed_position().map(|position| position.timeline);
    Some(WalPosition { timeline: received.max(replayed)?, lsn: own.received.max(own.replayed)? })
}

/// Returns the timeline after the last one that has ended. Each entry of Patroni's history begins with its timeline.
fn last_timeline(probe: &Probe) -> Option<u32> {
    let history = probe.patroni_history.as_ref()?.ok()?.body.as_array()?;
    u32::try_from(history.last()?.get(0)?.as_u64()?).ok()?.checked_add(1)
}
