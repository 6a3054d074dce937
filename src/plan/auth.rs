//! When etcd authentication is disabled and enabled. A leader whose Patroni cannot log in demotes itself, so authentication is off
//! while Patroni's password changes. Client certificates are required throughout.

use super::{Action, ActionKind, Impact, Origin, Plan, PlanInputs, Reason, runtime};
use crate::cluster::{ComponentName, NodeName, NodeRole, Tls};
use crate::component::{etcd, patroni, rules};
use crate::health::{Login, RuntimeRepair};
use crate::message::msg;

/// Returns the actions that the other changes of a plan require.
pub(super) fn actions(plan: &Plan, situation: PlanInputs<'_>, origin: Origin) -> Vec<Action> {
    let name = ComponentName::Etcd;
    let nodes = &situation.desired.nodes;
    let wanted = nodes.values().all(etcd::can_log_in);
    let is_database = |node: &NodeName| situation.cluster.has_role(node, NodeRole::Database);
    let mut voters = situation.hosts.iter().filter(|(node, _)| situation.cluster.has_role(node, NodeRole::Voter));
    let is_new = voters.all(|(_, host)| host.has_data(name) == Some(false));
    let login = situation.cluster_state.voters.login.or(is_new.then_some(Login::NotDemanded));
    // A plan names the changed keys only for running members, so any rewrite of a stopped cluster may change the password.
    let mut databases = plan.nodes.iter().filter(|(node, _)| is_database(node));
    let rewritten = databases.all(|(_, node)| node.files.iter().any(|file| file.path == patroni::CONFIGURATION));
    let stopped = situation.cluster.tls != Tls::Off && situation.cluster_state.voters.serving.is_empty();
    let may_change = plan.touches(rules::LOGS_IN) || (stopped && rewritten);
    let disable = match login {
        Some(Login::Accepted | Login::Refused) if !wanted => {
            Some(msg!("Patroni will no longer log in to etcd with a password"))
        }
        Some(Login::Refused) => Some(msg!("Patroni's etcd password changes; client certificates are still required")),
        // Without a quorum, etcd cannot report whether authentication is enabled.
        None if may_change => Some(msg!("Patroni's etcd password may change; client certificates are still required")),
        _ => None,
    };
    // The Patroni on an unreachable host may not have the password.
    let all_reachable = nodes.keys().filter(|name| is_database(name)).all(|name| situation.host(name).is_some());
    let can_enable = wanted && all_reachable;
    let manual_changes = |repair: RuntimeRepair| {
        plan.runtime.iter().filter(move |one| can_enable && one.repair == repair).map(runtime::reason)
    };
    let disable: Vec<Reason> =
        disable.map(Reason::from).into_iter().chain(manual_changes(RuntimeRepair::RestorePermissions)).collect();
    let enable = (can_enable && (!disable.is_empty() || login == Some(Login::NotDemanded)))
        .then(|| msg!("Patroni is not yet restricted to its own keys in etcd").into());
    // Enabling authentication recreates all users and roles.
    let enable: Vec<Reason> = manual_changes(RuntimeRepair::RecreateUsers).chain(enable).collect();
    let changes = [(ActionKind::DisableAuth, disable), (ActionKind::EnableAuth, enable)];
    let needed = changes.into_iter().filter(|(_, why)| !why.is_empty());
    needed.map(|(kind, why)| Action { why, ..Action::new(kind, origin, Impact::None) }).collect()
}
