//! In which order PostgreSQL is restarted: replicas first as canaries, one pause for the leader, and the order that a standby
//! demands where a limit grows or shrinks.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::need::Needs;
use super::running::Running;
use super::{
    Action, ActionKind, Impact, Origin, PlanInputs, Reason, SettingsChange, Switchover, UnloggedTables, routes, routing,
};
use crate::cluster::{Cluster, ComponentName, Node, NodeName};
use crate::component::checks::resources;
use crate::component::patroni;
use crate::component::postgresql::{self, ORDERED};
use crate::health::{ClusterState, Database, Guc};
use crate::message::{Message, msg};

/// What one member waits for.
#[derive(Debug, Default)]
struct Waits {
    /// Parameters that it would take over by a restart now, whatever the others do.
    now: BTreeSet<String>,
    /// Limits that shrink: a standby takes them over only once its leader has.
    shrinking: BTreeSet<String>,
    /// Whether Patroni reports a pending restart that none of these parameters explains.
    unexplained: bool,
}

impl Waits {
    /// Adds a parameter whose running value differs from the `wanted` one.
    fn add(&mut self, name: &str, running: &Guc, wanted: &Value) {
        if ORDERED.contains(&name) && running.shrinks_to(wanted) == Some(true) {
            self.shrinking.insert(name.to_owned());
        } else {
            self.now.insert(name.to_owned());
        }
    }

    /// Returns whether a restart is useful before the leader has restarted.
    fn is_due_now(&self) -> bool {
        self.unexplained || !self.now.is_empty()
    }

    /// Returns the reasons for such a restart.
    fn reasons_now(&self) -> Vec<Reason> {
        let pending = self.unexplained.then(|| msg!("Patroni reports a pending restart").into());
        texts(&self.now).into_iter().chain(pending).collect()
    }
}

/// Returns the members that need a restart of PostgreSQL, with the reasons.
fn pending_restarts<'a>(
    situation: PlanInputs<'a>,
    change: &SettingsChange,
    parts: &BTreeMap<NodeName, Needs>,
    running: &Running,
) -> BTreeMap<&'a NodeName, Waits> {
    let cluster_state = situation.cluster_state;
    let wanted = merged(cluster_state.settings.as_ref(), &change.patch);
    // Parameters that the inventory does not manage are compared only during a change.
    let changes = !change.changes.is_empty() || !cluster_state.pending.is_empty();
    let mut waits: BTreeMap<&NodeName, Waits> = BTreeMap::new();
    for node in situation.cluster.database_nodes() {
        let database = cluster_state.databases.get(&node.name).filter(|_| changes);
        let mut one = database.map_or_default(|database| waiting(node, database, &wanted, change));
        let local = parts.get(&node.name).and_then(|parts| parts.get(&ComponentName::Patroni));
        let local = local.into_iter().flat_map(|need| &need.restart_database);
        let server = cluster_state.databases.get(&node.name);
        let is_running = |name: &str| server.is_some_and(|server| runs_wanted_value(node, server, &wanted, name));
        one.now.extend(local.clone().filter(|name| !is_running(name)).cloned());
        // Patroni sets `pending_restart` in its next cycle at the earliest, and not if the running value comes from `ALTER SYSTEM`.
        if let Some(server) = server {
            for deviation in running.get(&node.name).into_iter().flatten().filter(|one| one.needs_restart) {
                let name = &deviation.name;
                if let Some((guc, value)) = server.parameters.get(name).zip(wanted_value(node, &wanted, name)) {
                    one.add(name, guc, &value);
                }
            }
            let removed = unfinished_removals(situation).filter(|name| wanted_value(node, &wanted, name).is_none());
            let is_in_effect =
                |name: &&String| server.parameters.get(*name).is_some_and(|guc| guc.postmaster && guc.from_main_file);
            one.now.extend(removed.filter(is_in_effect).cloned());
        }
        // The WAL receiver reads this option from the server's environment.
        let streams_with = cluster_state.databases.get(&node.name).and_then(|one| one.replication.sets_sender_timeout);
        if streams_with.is_some_and(|short| short != patroni::has_short_replication_timeout(situation.cluster)) {
            one.now.insert(patroni::SENDER_TIMEOUT.to_owned());
        }
        if cluster_state.pending.contains(&node.name) && one.now.is_empty() && one.shrinking.is_empty() {
            let reset = running.get(&node.name).into_iter().flatten().filter(|one| one.by_system);
            let reset: BTreeSet<&str> = reset.map(|one| one.name.as_str()).collect();
            let patched = change.parameters().map(|(name, _)| name).filter(|name| !node.has_own(name));
            let mut rewritten = patched.chain(local.map(String::as_str)).chain(reset.iter().copied());
            // The flag is cleared when the plan sets the parameter that raised it back to its running value.
            if !rewritten.any(is_running) || server.is_some_and(|server| stays_pending(server, change, &reset)) {
                one.unexplained = true;
            }
        }
        if one.is_due_now() || !one.shrinking.is_empty() {
            waits.insert(&node.name, one);
        }
    }
    waits
}

/// Returns the restarts of PostgreSQL in order: the replicas, the leader, then the replicas again if a limit shrinks.
pub(super) fn restarts(
    situation: PlanInputs<'_>,
    change: &SettingsChange,
    parts: &BTreeMap<NodeName, Needs>,
    running: &Running,
    origin: Origin,
) -> Vec<Action> {
    let PlanInputs { cluster, cluster_state: state, .. } = situation;
    let Some(leader) = &state.leader else { return Vec::new() };
    let waits = pending_restarts(situation, change, parts, running);
    let replicas = cluster.database_nodes().map(|node| &node.name).filter(|name| *name != leader);
    let replicas = replicas.filter_map(|name| Some((name, waits.get(name)?)));
    let restart = |name, second_pass, why| Action { why, ..restart_replica(cluster, state, name, second_pass, origin) };
    let first = replicas.clone().filter(|(_, waits)| waits.is_due_now());
    let mut actions: Vec<Action> = first.map(|(name, waits)| restart(name, false, waits.reasons_now())).collect();
    let Some(of_leader) = waits.get(leader) else {
        // The leader already runs with the smaller limits, so one restart of each standby is enough.
        let rest = replicas.filter(|(_, waits)| !waits.is_due_now());
        actions.extend(rest.map(|(name, waits)| restart(name, false, texts(&waits.shrinking))));
        return actions;
    };
    let action = if of_leader.shrinking.is_empty() && candidate(cluster, state, leader).is_some() {
        switchover(cluster, state, leader, None, None, origin)
    } else {
        let kind = ActionKind::RestartDatabase { node: leader.clone(), second_pass: false };
        Action::new(kind, origin, Impact::RestartLeader).effect(routing::leader_effect(
            cluster,
            msg!("writes stop for a few seconds, and all sessions on the leader are terminated"),
        ))
    };
    actions.push(Action { why: [of_leader.reasons_now(), texts(&of_leader.shrinking)].concat(), ..action });
    let second = replicas.filter(|(_, waits)| !waits.shrinking.is_empty());
    actions.extend(second.map(|(name, waits)| restart(name, waits.is_due_now(), texts(&waits.shrinking))));
    actions
}

/// Returns the effect of stopping a replica that no commit waits for.
pub(super) fn replica_stops(cluster: &Cluster, state: &ClusterState, name: &NodeName) -> Message {
    let effect = routing::replica_effect(cluster, msg!("sessions on this replica are terminated; writes continue"));
    with_emptied_routes(cluster, state, name, effect)
}

/// Adds the routes that have no server while a node is down to the effect of its stop.
pub(super) fn with_emptied_routes(
    cluster: &Cluster,
    state: &ClusterState,
    name: &NodeName,
    effect: Message,
) -> Message {
    routes::emptied_by_stop(cluster, state, name).into_iter().fold(effect, |all, note| Message::clauses([all, note]))
}

/// Returns the effect of a switchover, with the candidate if it is known.
fn switchover_effect(candidate: Option<&NodeName>) -> Message {
    match candidate {
        Some(node) => msg!(
            "writes stop for a few seconds while {node} is promoted, and sessions on the old leader are terminated"
        ),
        None => msg!(
            "writes stop for a few seconds while a standby is promoted, and sessions on the old leader are terminated"
        ),
    }
}

/// Returns the restart of a replica. With strict synchronous replication, it blocks writes if too few other standbys stream.
pub(super) fn restart_replica(
    cluster: &Cluster,
    cluster_state: &ClusterState,
    name: &NodeName,
    second_pass: bool,
    origin: Origin,
) -> Action {
    let others = cluster_state.sync_candidates(cluster).filter(|other| *other != name).count();
    let needed = usize::try_from(cluster.patroni.synchronous_node_count).unwrap_or(usize::MAX);
    let waits = cluster_state.durability(cluster).is_strict() && others < needed;
    let (impact, effect) = if waits {
        let effect = msg!(
            "writes block until this replica is back, because too few other standbys are streaming for synchronous replication"
        );
        (Impact::Switchover, with_emptied_routes(cluster, cluster_state, name, effect))
    } else {
        (Impact::RestartReplica, replica_stops(cluster, cluster_state, name))
    };
    Action::new(ActionKind::RestartDatabase { node: name.clone(), second_pass }, origin, impact).effect(effect)
}

/// Returns a switchover. Its effect names the `expected` candidate and the losses: local slots stay on the old leader, and unlogged
/// tables are empty afterwards.
pub(super) fn switchover(
    cluster: &Cluster,
    state: &ClusterState,
    leader: &NodeName,
    to: Option<&NodeName>,
    expected: Option<&NodeName>,
    origin: Origin,
) -> Action {
    let mut switchover = Switchover {
        from: leader.clone(),
        to: to.cloned(),
        expected: expected.cloned(),
        local_slots: Vec::new(),
        unlogged: None,
    };
    let mut effect = routing::leader_effect(cluster, switchover_effect(expected));
    for note in routes::emptied_by_switchover(cluster, state, leader, expected) {
        effect = Message::clauses([effect, note]);
    }
    let slots = state.databases.get(leader).map(|database| {
        let (mut local, logical) =
            (postgresql::local_slots(cluster, database), postgresql::undeclared_slots(cluster, database));
        let replicas = state.databases.iter().filter(|(name, _)| *name != leader && to.is_none_or(|to| to == *name));
        // `change.slot_sync` keeps a replica without such a copy from being promoted.
        let copied: Vec<_> =
            logical.iter().filter(|slot| replicas.clone().any(|(_, one)| slot.is_copied_to(one))).collect();
        local.retain(|name| !copied.iter().any(|slot| slot.name == *name));
        local
    });
    if let Some(slots) = slots.filter(|slots| !slots.is_empty()) {
        let note = msg!(
            "these replication slots are not in `postgresql.slots` and stay on {leader}: {slots}",
            slots = slots.join(", ")
        );
        effect = Message::clauses([effect, note]);
        switchover.local_slots = slots.iter().map(ToString::to_string).collect();
    }
    if let Some(database) = state.databases.get(leader).filter(|database| !database.unlogged.is_empty()) {
        let tables = database.unlogged.clone();
        let count = database.unlogged_count.max(tables.len());
        let (names, more) = (Message::verbatim(tables.join(", ")), count - tables.len());
        let names = if more > 0 { msg!("{names} (and {more} more)") } else { names };
        let note = msg!("these unlogged tables are not replicated and lose all their rows: {names}");
        effect = Message::clauses([effect, note]);
        switchover.unlogged = Some(UnloggedTables { count, tables });
    }
    // A backup can start after the approval, so this effect does not depend on whether one is running now.
    if cluster.backup.is_some() {
        effect = Message::clauses([effect, msg!("a backup that is running then restarts on the new leader")]);
    }
    Action::new(ActionKind::Switchover(switchover), origin, Impact::Switchover).effect(effect)
}

/// Returns the parameters that an interrupted or failed run began to remove from the dynamic configuration.
fn unfinished_removals(situation: PlanInputs<'_>) -> impl Iterator<Item = &String> {
    let patches = situation.states().flat_map(|node| &node.begun);
    let parameters = patches.filter_map(|begun| begun.patch.pointer("/postgresql/parameters")?.as_object()).flatten();
    parameters.filter(|(name, value)| value.is_null() && !postgresql::is_in_nodes_files(name)).map(|(name, _)| name)
}

/// Returns whether PostgreSQL requires a restart when a parameter is removed from its files, whatever the value was.
fn removal_needs_restart(database: &Database, name: &str) -> bool {
    database.parameters.get(name).is_some_and(|guc| guc.postmaster && guc.is_of_file())
}

/// Returns the node's own value of a parameter, or else the one in the `wanted` dynamic configuration.
fn wanted_value(node: &Node, wanted: &Value, name: &str) -> Option<Value> {
    let own = node.parameters.iter().find(|(key, _)| key.as_str() == name).map(|(_, value)| value.clone().into());
    own.or_else(|| wanted.pointer("/postgresql/parameters")?.get(name).cloned())
}

/// Returns whether a parameter requires a restart to change, and the server already runs with the value that it will be given.
fn runs_wanted_value(node: &Node, database: &Database, wanted: &Value, name: &str) -> bool {
    let value = wanted_value(node, wanted, name);
    database.parameters.get(name).zip(value).is_some_and(|(guc, value)| guc.postmaster && guc.runs_with(&value))
}

/// Returns whether a server needs a restart in any case. PostgreSQL keeps `pending_restart` for a parameter that is removed from its
/// files, and a value from `ALTER SYSTEM` that the plan does not `reset` is still waiting.
fn stays_pending(database: &Database, change: &SettingsChange, reset: &BTreeSet<&str>) -> bool {
    let waits = |(name, value): (&String, &String)| {
        let guc = database.parameters.get(name).filter(|_| !reset.contains(name.as_str()));
        guc.is_some_and(|guc| guc.postmaster && !guc.is_as(value))
    };
    change.parameters_that_go().any(|name| database.needs_start(name)) || database.system.iter().any(waits)
}

fn texts<'a>(texts: impl IntoIterator<Item = &'a String>) -> Vec<Reason> {
    texts.into_iter().map(|name| Reason::setting(name)).collect()
}

/// Who may take over from the leader: a synchronous standby if there is one, else any that streams; never one that may not lead. Of several it is
/// one that would work as the leader, then the one that has the least to replay, by steps of 16 MiB, then the one with the highest
/// `failover_priority`, and else the first of the inventory.
pub fn candidate<'a>(cluster: &'a Cluster, cluster_state: &ClusterState, leader: &NodeName) -> Option<&'a NodeName> {
    let fit = |set: &BTreeSet<NodeName>| {
        let may_lead = |node: &Node| !node.tags.nofailover && !cluster_state.releases.restricts(&node.name);
        let fits = |node: &&Node| node.name != *leader && may_lead(node) && set.contains(&node.name);
        let behind = |node: &Node| cluster_state.lag.get(&node.name).copied().unwrap_or(u64::MAX) >> 24;
        let is_unfit = |node: &Node| {
            !super::promotion_refusals(cluster_state, &node.name).is_empty()
                || resources::collation_refusal(cluster_state, &node.name).is_some()
        };
        let rank = |node: &&Node| (is_unfit(node), behind(node), std::cmp::Reverse(node.tags.priority()));
        cluster.database_nodes().filter(fits).min_by_key(rank).map(|node| &node.name)
    };
    if cluster_state.synchronous.is_empty() { fit(&cluster_state.streaming) } else { fit(&cluster_state.synchronous) }
}

/// What a member's PostgreSQL runs without, of the parameters that only a start takes over.
fn waiting(node: &Node, database: &Database, wanted: &Value, change: &SettingsChange) -> Waits {
    let mut waits = Waits::default();
    let mut parameters =
        wanted.pointer("/postgresql/parameters").and_then(Value::as_object).cloned().unwrap_or_default();
    // What nobody sets any more gets the value that it has by itself.
    parameters.extend(change.parameters_that_go().filter_map(|name| {
        let boot = database.parameters.get(name)?.boot.clone()?;
        Some((name.to_owned(), Value::from(boot)))
    }));
    let leaves = |name: &&str| !node.has_own(name) && removal_needs_restart(database, name);
    waits.now.extend(change.parameters_that_go().filter(leaves).map(str::to_owned));
    for (name, value) in parameters.iter().filter(|(name, _)| !node.has_own(name)) {
        let Some(guc) = database.parameters.get(name).filter(|guc| guc.postmaster && !guc.runs_with(value)) else {
            continue;
        };
        waits.add(name, guc, value);
    }
    waits
}

/// The settings as they will be: Patroni merges objects, replaces everything else, and takes out what is null.
fn merged(live: Option<&Value>, patch: &Value) -> Value {
    fn merge(into: &mut Value, patch: &Value) {
        match (into, patch) {
            (Value::Object(into), Value::Object(patch)) => {
                for (key, value) in patch {
                    if value.is_null() {
                        into.remove(key);
                    } else {
                        merge(into.entry(key.clone()).or_insert(Value::Null), value);
                    }
                }
            }
            (into, patch) => *into = patch.clone(),
        }
    }
    let mut whole = live.cloned().unwrap_or_default();
    if !patch.is_null() {
        merge(&mut whole, patch);
    }
    whole
}
