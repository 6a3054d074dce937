//! When the voters begin and cease to demand a login. A leader whose Patroni can't log in steps down, so the login is off from before the first
//! Patroni changes its password until after the last one has. Certificates are demanded all along.

use super::{Action, ActionKind, Impact, Origin, Plan, Situation};
use crate::cluster::{ComponentName, Tls};
use crate::component::{etcd, patroni, rules};
use crate::health::Login;
use crate::message::{Message, msg};

/// Puts both around the other changes of a plan.
pub(super) fn add(plan: &mut Plan, situation: Situation<'_>, origin: Origin) {
    let name = ComponentName::Etcd;
    let nodes = &situation.desired.nodes;
    let wanted = nodes.values().all(etcd::can_log_in);
    let started = plan.actions.iter().rposition(|action| action.starts(name)).map(|last| last + 1);
    let is_new = situation.hosts.values().all(|host| host.has_data(name) == Some(false));
    let login = situation.cluster_state.voters.login.or(is_new.then_some(Login::NotDemanded));
    // Patroni's file changes everywhere; which of its keys do, a plan says only of those that run.
    let rewritten = plan.nodes.values().all(|node| node.files.iter().any(|file| file.path == patroni::CONFIGURATION));
    let stopped = situation.cluster.tls != Tls::Off && situation.cluster_state.voters.serving.is_empty();
    let may_change = plan.touches(rules::LOGS_IN) || (stopped && rewritten);
    let first = plan.actions.len() - plan.serving().count();
    let disable = match login {
        Some(Login::Accepted | Login::Refused) if !wanted => {
            Some((first, msg!("Patroni will no longer log in to etcd with a password")))
        }
        Some(Login::Refused) => {
            Some((first, msg!("Patroni's etcd password changes; client certificates are still required")))
        }
        // Without a majority nobody could say.
        None => may_change.then(|| {
            (
                started.unwrap_or(first),
                msg!("Patroni's etcd password may change; client certificates are still required"),
            )
        }),
        Some(_) => None,
    };
    let action = |kind, why: Message| Action::new(kind, origin, Impact::None).because(why);
    let disables = disable.is_some();
    if let Some((at, why)) = disable {
        plan.actions.insert(at, action(ActionKind::DisableAuth, why));
    }
    // The Patroni of a host that is away may not have the password.
    let all_here = nodes.keys().all(|name| situation.host(name).is_some());
    if wanted && all_here && (disables || login == Some(Login::NotDemanded)) {
        plan.actions
            .push(action(ActionKind::EnableAuth, msg!("Patroni is not yet restricted to its own keys in etcd")));
    }
}
