//! The action that changes the settings in the DCS, and its effect on clients.

use super::{Action, ActionKind, Impact, PlanInputs, Reason, SettingChange, SettingsChange};
use crate::component::rules::{self, ClientEffect, Cost, Rule};
use crate::message::{Message, Phrase, ToMessage, phrase};

/// Returns the action, if any setting changes. `restarts` says whether the plan restarts PostgreSQL afterwards.
pub(super) fn action(situation: PlanInputs<'_>, settings: &SettingsChange, restarts: bool) -> Option<Action> {
    if settings.changes.is_empty() {
        return None;
    }
    let rules: Vec<&'static Rule> = settings.changes.iter().filter_map(|one| rule(situation, one)).collect();
    // A new limit that ends sessions has the same impact as a restart of their server.
    let ends = rules.iter().any(|rule| rule.clients == ClientEffect::SessionsEnd);
    let copies_slot = settings.adds_logical_slot();
    let impact = if ends || copies_slot { Impact::RestartReplica } else { Impact::None };
    let mut action = Action::new(ActionKind::Patch, settings.origin(), impact);
    action.affects_clients = ends || copies_slot;
    let is_running =
        !restarts && situation.cluster_state.leader.is_some() && !situation.cluster_state.databases.is_empty();
    let effect = |rule: &&Rule| match rule.cost {
        Cost::Patch => rule.effect,
        _ if is_running => {
            phrase!("PostgreSQL is already running with the new values of the parameters that require a restart")
        }
        _ => phrase!("some parameters take effect only after PostgreSQL restarts"),
    };
    let mut effects: Vec<Phrase> = Vec::new();
    // "No restart" is true of one setting, but not of a plan that restarts for another.
    let needs_restart = !is_running && rules.iter().any(|rule| rule.cost > Cost::Patch);
    if needs_restart && ends {
        effects.push(rules::NEW_LIMIT.text);
    } else {
        // "Clients are not affected" is said only if no setting has anything else to say.
        let relevant = |rule: &&&Rule| rule.cost > Cost::Patch || (!needs_restart && rule.has_details);
        for effect in rules.iter().filter(relevant).map(effect) {
            effects.extend((!effects.contains(&effect)).then_some(effect));
        }
    }
    if copies_slot {
        effects.retain(|_| ends);
        effects.push(phrase!("Patroni restarts the replicas to copy the new logical slot, so their sessions are terminated and commits may wait for a few seconds"));
    }
    if !effects.is_empty() {
        action.effect = Message::clauses(effects.iter().map(ToMessage::to_message));
    }
    for rule in rules {
        if !action.rules.contains(&rule.id) {
            action.rules.push(rule.id);
        }
    }
    action.why = settings.changes.iter().map(|one| Reason::setting(&one.path)).collect();
    Some(action)
}

/// Returns the row of the table of changes for a setting.
fn rule(situation: PlanInputs<'_>, change: &SettingChange) -> Option<&'static Rule> {
    let parameter = change.path.strip_prefix("postgresql.parameters.");
    // If no server can say whether a parameter requires a restart, assume that it does.
    let server = situation.cluster_state.databases.values().next();
    let postmaster = parameter.is_some_and(|name| server.is_none_or(|database| database.needs_start(name)));
    rules::of_setting(&change.path, postmaster)
}
