//! The changes of PgBouncer's own configuration that must keep an order with those of its role and of HAProxy.

use std::collections::BTreeSet;

use super::{Action, ActionKind, FileChanges, Impact, ServiceChange, Verb};
use crate::cluster::ComponentName;
use crate::component::pgbouncer;
use crate::message::msg;

/// Returns whether an action on PgBouncer must wait for the update of HAProxy.
pub(super) fn needs_haproxy(action: &Action) -> bool {
    !matches!(action.verb(), Verb::Write | Verb::Reload) || action.rules.contains(&pgbouncer::UPSTREAM)
}

/// Returns whether an action changes PgBouncer's password, and can directly follow the update of the roles.
pub(super) fn updates_login_early(action: &Action) -> bool {
    action.rules.contains(&pgbouncer::PASSWORD)
        && !action.rules.contains(&pgbouncer::SERVER_TLS)
        && !needs_haproxy(action)
}

/// Gives PgBouncer's new password an action of its own if the other changes run at another time. PostgreSQL rejects the old password from the
/// update of the roles on. PgBouncer notices a new password file without a reload.
pub(super) fn separate_passwords(actions: &mut Vec<Action>) {
    let password = pgbouncer::PASSWORD;
    let mut writes = Vec::new();
    for action in actions.iter_mut().filter(|action| action.rules.contains(&password) && !updates_login_early(action)) {
        let (ActionKind::Reload(change) | ActionKind::Restart(change)) = &mut action.kind else { continue };
        let files = change.part.files.extract_if(.., |file| file.path.ends_with("/userlist")).collect();
        let part = FileChanges { files, ..FileChanges::default() };
        let kind = ActionKind::Write(ServiceChange { node: change.node.clone(), component: change.component, part });
        action.rules.retain(|rule| *rule != password);
        let write =
            Action::new(kind, action.origin, Impact::None).because(msg!("the password of PgBouncer's role changes"));
        writes.push(Action { rules: vec![password], ..write });
    }
    actions.extend(writes);
}

/// Joins the reloads that follow a new port of HAProxy, so that all proxies keep or roll back both changes.
pub(super) fn follow_ports(actions: &mut Vec<Action>) {
    let moves =
        |action: &Action| matches!(action.kind, ActionKind::ReloadTogether { component: ComponentName::Haproxy, .. });
    if !actions.iter().any(moves) {
        return;
    }
    for component in [ComponentName::PgbouncerRw, ComponentName::PgbouncerRo] {
        let follows = |action: &mut Action| {
            (action.component(), action.verb()) == (Some(component), Verb::Reload)
                && action.rules.contains(&pgbouncer::UPSTREAM)
        };
        let reloads: Vec<Action> = actions.extract_if(.., follows).collect();
        let Some(first) = reloads.first() else { continue };
        let parts = reloads.iter().flat_map(Action::parts).map(|(node, part)| (node.clone(), part.clone())).collect();
        let joined = Action::new(ActionKind::ReloadTogether { component, parts }, first.origin, first.impact);
        let why =
            reloads.iter().flat_map(|one| one.why.iter().filter_map(|why| Some(why.clone().on(one.node()?)))).collect();
        let rules = reloads.iter().flat_map(|one| one.rules.clone()).collect::<BTreeSet<_>>().into_iter().collect();
        actions.push(Action { id: joined.id, kind: joined.kind, why, rules, ..first.clone() });
    }
}
