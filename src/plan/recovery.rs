//! A store that has lost its majority for good: one member that has its data goes on alone, and others join it then. Pure.

use super::preflight::names;
use super::{Action, ActionKind, Impact, Origin};
use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::component::etcd;
use crate::health::{ClusterState, Finding};
use crate::message::{Message, ToMessage, msg};

/// Returns the action that restarts etcd with `survivor` as its only member.
pub(super) fn action(cluster: &Cluster, state: &ClusterState, survivor: &NodeName) -> Action {
    let action = Action::new(ActionKind::Recover { survivor: survivor.clone() }, Origin::Operator, Impact::None);
    let why = msg!(
        "etcd restarts as a single-member cluster with this node's data; the next `quorate apply` adds the other members"
    );
    let silent = names(
        cluster
            .database_nodes()
            .map(|node| &node.name)
            .filter(|name| *name != survivor && !state.members.contains(*name)),
    );
    let voters = cluster.voters().filter(|node| !node.has_role(NodeRole::Database)).map(|node| &node.name);
    let voters = names(voters.filter(|name| *name != survivor && !state.voters.logs.contains_key(*name)));
    let mut action = action.because(why).harmless_effect(msg!("PostgreSQL keeps running"));
    if !silent.is_empty() {
        action = action
            .because(msg!("make sure that PostgreSQL is not running on {silent}, or two nodes could accept writes"));
    }
    if !voters.is_empty() {
        action = action.because(msg!(
            "make sure that etcd is not running on {voters}, or the old members could form a second etcd cluster"
        ));
    }
    action
}

/// Says why this member must not go on alone now: a second cluster beside one that lives would choose a second leader. Where data is,
/// [`super::Preflight`] looks at.
pub(super) fn refusals(state: &ClusterState, survivor: &NodeName) -> Vec<Finding> {
    let voters = &state.voters;
    let refuse = |id, text: Message, remedy: Message| vec![Finding::down(id, "cluster", text).remedy(remedy)];
    if !voters.serving.is_empty() {
        let text = msg!(
            "etcd has not lost its quorum: it accepts reads and writes on {nodes}",
            nodes = names(&voters.serving)
        );
        return refuse(
            "change.quorum",
            text,
            msg!("Run `quorate apply` to add the members that have lost their data back into the etcd cluster."),
        );
    }
    let primaries = state.databases.iter().filter(|(_, database)| !database.in_recovery).map(|(name, _)| name);
    let primaries: Vec<&NodeName> = primaries.collect();
    if primaries.len() > 1 {
        let text = msg!("more than one node accepts writes (split brain): {nodes}", nodes = names(primaries));
        return refuse("change.leader", text, super::preflight::VERIFY_FIRST.to_message());
    }
    let own = voters.logs.get(survivor);
    let ahead =
        voters.logs.iter().filter(|(name, log)| own.is_none_or(|own| *log > own) && voters.counts(survivor, name));
    let ahead = ahead.max_by_key(|(_, log)| **log);
    match ahead {
        Some((name, _)) => {
            let text = msg!("the etcd member on {name} has newer data than the one on {survivor}");
            refuse("change.candidate", text, etcd::recovery_hint(name.as_str()))
        }
        None => Vec::new(),
    }
}
