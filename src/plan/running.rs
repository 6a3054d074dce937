//! What only the running thing tells, and neither a file of ours nor a setting: an `ALTER SYSTEM`, a file of PostgreSQL's own that was edited, a
//! Patroni that answers nobody.

use std::collections::BTreeMap;

use super::need::Needs;
use super::{Action, ActionKind, HBA_KEY, Impact, Origin, PlanInputs, Reason};
use crate::cluster::hba::normalized;
use crate::cluster::{ComponentName, NodeName};
use crate::component::postgresql::{Deviation, deviations, login_rules};
use crate::component::rules::Cost;
use crate::component::{changes, patroni};
use crate::health::{Configuration, Database, FileError, FileErrorEffect};
use crate::message::msg;

/// By node, all of it.
pub(super) type Running = BTreeMap<NodeName, Vec<Deviation>>;

/// Finds it. What `ALTER SYSTEM` did not set, Patroni writes anew when it is told to reload: that is added to what its part needs.
pub(super) fn of(situation: PlanInputs<'_>, parts: &mut BTreeMap<NodeName, Needs>) -> Running {
    let (cluster_state, desired) = (situation.cluster_state, situation.desired);
    // Before the store has a leader, Patroni waits for it and answers nobody.
    for name in cluster_state.mute.iter().filter(|_| cluster_state.voters.leader.is_some()) {
        let need = parts.get_mut(name).and_then(|parts| parts.get_mut(&ComponentName::Patroni));
        if let Some(need) = need.filter(|need| !need.stopped) {
            need.takes(Cost::Reload, None, msg!("Patroni's REST API does not respond"));
        }
    }
    let mut all = Running::new();
    if desired.dcs.is_null() {
        return all;
    }
    for (name, database) in &cluster_state.databases {
        let Some(need) = parts.get_mut(name).and_then(|parts| parts.get_mut(&ComponentName::Patroni)) else { continue };
        let (live, waits) = (cluster_state.settings.as_ref(), cluster_state.pending.contains(name));
        let mut found = deviations(situation.cluster, name, &desired.dcs, live, database, waits);
        // While Patroni's file is not as wanted, PostgreSQL's can't be.
        if !need.part.files.iter().any(|file| file.path == patroni::CONFIGURATION) {
            found.extend(login_rules(&desired.hba, database));
        }
        // A parameter that changes in Patroni's file has its reason already.
        let keys = need.why.iter().filter_map(|why| why.key.as_deref()?.strip_prefix("postgresql.parameters."));
        let in_file: Vec<String> = keys.map(str::to_owned).collect();
        for one in found.iter().filter(|one| !one.by_system && !in_file.contains(&one.name)) {
            let text = msg!("PostgreSQL is running with {name} = {value}", name = one.name, value = one.running);
            need.takes(Cost::Reload, None, Reason::about(&one.name, text));
        }
        if has_edited_file(situation, name, database) {
            need.takes(Cost::Reload, None, msg!("a configuration file that Patroni writes was edited by hand"));
        }
        // A server that cannot reload keeps its previous load time.
        let can_reload = database.configuration.as_ref().is_some_and(Configuration::can_reload);
        if can_reload && database.sessions.as_ref().is_some_and(|sessions| sessions.has_unloaded_rules) {
            need.takes(Cost::Reload, None, msg!("PostgreSQL has not loaded the current pg_hba.conf or pg_ident.conf"));
        }
        // Patroni updates its `pending_restart` flag only when it reloads.
        if waits && found.iter().any(|one| one.by_system && database.needs_start(&one.name)) {
            need.takes(Cost::Reload, None, msg!("Patroni reports a pending restart"));
        }
        // Reload Patroni after the reset so that it sets `pending_restart`, which the restart waits for.
        for one in found.iter().filter(|one| one.by_system && one.needs_restart) {
            need.takes(Cost::Reload, None, reset_reason(one));
        }
        if !found.is_empty() {
            all.insert(name.clone(), found);
        }
    }
    all
}

/// Returns whether a server reports an error that disappears when Patroni rewrites its files.
fn has_edited_file(situation: PlanInputs<'_>, name: &NodeName, database: &Database) -> bool {
    let (state, Some(configuration)) = (situation.cluster_state, &database.configuration) else { return false };
    let shared = state.settings.as_ref().and_then(|settings| settings.pointer("/postgresql/parameters"));
    let is_written_by_patroni = |parameter: &String| {
        shared.is_none_or(|shared| shared.get(parameter).is_some())
            || situation.cluster.node(name).is_some_and(|node| node.has_own(parameter))
    };
    let is_edit = |error: &FileError| match error.effect {
        FileErrorEffect::BlocksReload => true,
        // Patroni reports the restarts that its own changes need.
        FileErrorEffect::NeedsRestart if state.pending.contains(name) => false,
        _ => !error.parameter.as_ref().is_some_and(is_written_by_patroni),
    };
    // `login_rules` compares pg_hba.conf.
    configuration.access_error.as_ref().is_some_and(|error| error.file.as_deref() == Some("pg_ident.conf"))
        || configuration.errors.iter().any(|error| error.is_in_main_file() && is_edit(error))
}

/// Returns the current and the new rules of `pg_hba.conf` for each node on which they differ. If PostgreSQL does not answer, the current
/// rules are those in Patroni's file.
pub(super) fn hba(situation: PlanInputs<'_>) -> BTreeMap<NodeName, [Vec<String>; 2]> {
    let wanted = &situation.desired.hba;
    let in_file = |name: &NodeName| {
        let live = situation.hosts.get(name)?.live.get(patroni::CONFIGURATION)?;
        let file = situation.desired.nodes.get(name)?.files.iter().find(|file| file.path == patroni::CONFIGURATION)?;
        let [from, _] = changes(&file.path, live, file.content.expose()).remove(HBA_KEY)?;
        let mut rules: Vec<String> = serde_json::from_str(from.first()?).ok()?;
        rules.retain(|rule| !rule.ends_with(crate::cluster::Standing::CLOSING_MARK));
        Some(rules)
    };
    let change = |name: &NodeName| {
        let running = situation.cluster_state.databases.get(name).map(|database| database.hba.clone());
        let current =
            running.filter(|rules| !rules.is_empty()).or_else(|| in_file(name)).filter(|rules| rules != wanted)?;
        let [from, to]: [Vec<String>; 2] =
            [&current, wanted].map(|rules| rules.iter().map(|rule| normalized(rule)).collect());
        (from != to).then(|| (name.clone(), [from, to]))
    };
    let nodes = situation.cluster.database_nodes().map(|node| &node.name);
    nodes.filter(|name| situation.desired.nodes.contains_key(*name)).filter_map(change).collect()
}

/// The actions that take back what `ALTER SYSTEM` has set.
pub(super) fn resets(running: &Running) -> impl Iterator<Item = Action> {
    running.iter().filter_map(|(name, found)| {
        let mut action = Action::new(ActionKind::Reset { node: name.clone() }, Origin::Repair, Impact::None);
        let by_system = found.iter().filter(|one| one.by_system);
        action.why = by_system.map(reset_reason).collect();
        (!action.why.is_empty()).then_some(action)
    })
}

fn reset_reason(one: &Deviation) -> Reason {
    let text = msg!("{name} = {value} was set with ALTER SYSTEM", name = one.name, value = one.running);
    Reason::about(&one.name, text)
}
