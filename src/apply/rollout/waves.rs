//! Divides the actions of a plan into waves. The actions of one wave run at the same time.

use crate::apply::run::Run;
use crate::cluster::{ComponentName, NodeRole};
use crate::health::Level;
use crate::plan::{Action, ActionKind, Impact, Verb};

/// Returns the number of pending actions that form the next wave. `previous` is the last action that has succeeded.
pub(super) fn next_size(run: &Run<'_>, previous: Option<&Action>, pending: &[&Action]) -> usize {
    let Some((first, others)) = pending.split_first() else { return 0 };
    let (has_leader, previous) = (run.had_leader(), previous.filter(|action| is_on_a_working_proxy(run, action)));
    let is_tested = |action: &Action| previous.is_some_and(|previous| repeats_harmless_reload(previous, action));
    let joins = |action: &Action| is_independent(first, action, has_leader) || (is_tested(first) && is_tested(action));
    1 + others.iter().take_while(|action| joins(action)).count()
}

/// Returns whether the node of an action can serve all clients. A health check tolerates a fault from before the run, so it proves
/// nothing about a change while a proxy has one.
fn is_on_a_working_proxy(run: &Run<'_>, action: &Action) -> bool {
    let cluster = run.context.cluster;
    let faults = run.observation.health.iter().filter(|finding| finding.level != Level::Ok);
    let mut subjects = faults.filter_map(|finding| finding.id.split('.').next());
    action.node().is_some_and(|node| cluster.proxy_vip().is_none() || cluster.has_role(node, NodeRole::VipCandidate))
        && !subjects.any(|subject| matches!(subject, "haproxy" | "pgbouncer" | "vip"))
}

/// Returns whether an action may run concurrently with the first action of a wave, without a test on one node.
fn is_independent(first: &Action, action: &Action, has_leader: bool) -> bool {
    let together = match first.verb() {
        // The first node takes the VIP, so it does not have to move later.
        Verb::Start => first.component() != Some(ComponentName::Keepalived),
        Verb::Reload => first.component().is_some_and(ComponentName::is_firewall) && !has_leader,
        Verb::Write => true,
        _ => false,
    };
    together && (first.component(), first.verb()) == (action.component(), action.verb())
}

/// Returns whether an action reloads a proxy for the same change as another proxy's reload, and no client can notice either.
/// Proxies do not communicate with each other, and the tested one can serve all clients if the others fail.
fn repeats_harmless_reload(tested: &Action, action: &Action) -> bool {
    let is_harmless = |one: &Action| {
        matches!(&one.kind, ActionKind::Reload(change) if change.component.role() == Some(NodeRole::Proxy))
            && one.impact == Impact::Reload
            && !one.affects_clients
    };
    is_harmless(tested)
        && is_harmless(action)
        && (tested.component(), tested.origin) == (action.component(), action.origin)
        && action.rules.iter().all(|rule| tested.rules.contains(rule))
}
