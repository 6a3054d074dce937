//! The actions that create and upgrade extensions, and the notes about those that have left the inventory.

use std::collections::{BTreeMap, BTreeSet};

use super::{Action, ActionKind, Impact, Offer, Origin, PlanInputs, Reason, applied};
use crate::cluster::{Cluster, NodeName};
use crate::component::Sensitive;
use crate::component::postgresql::ExtensionUse;
use crate::health::{ClusterState, Database};
use crate::message::{Message, ToMessage, msg};

fn leader(state: &ClusterState) -> Option<&Database> {
    state.databases.get(state.leader.as_ref()?)
}

/// Returns the extensions of the databases in the last generation.
fn applied_uses(situation: PlanInputs<'_>) -> BTreeSet<ExtensionUse> {
    let mut uses = BTreeSet::new();
    for one in applied(situation.hosts).into_iter().flat_map(|last| &last.extensions) {
        let of = |database: &String| ExtensionUse { database: database.clone(), extension: one.name.clone() };
        uses.extend(one.databases.iter().map(of));
    }
    uses
}

/// Returns the action that creates the missing extensions. For a database that was not scanned, the last generation decides.
pub(super) fn create(situation: PlanInputs<'_>) -> Option<Action> {
    let (last, is_new) = (applied_uses(situation), situation.bootstrap().is_some());
    let exists = |one: &ExtensionUse| {
        leader(situation.cluster_state).and_then(|leader| one.exists(leader)).unwrap_or_else(|| last.contains(one))
    };
    let mut uses = ExtensionUse::all(situation.cluster);
    uses.retain(|one| is_new || !exists(one));
    if uses.is_empty() || situation.is_standby() {
        return None;
    }
    let origin = Origin::of(!uses.is_subset(&last));
    // The loss of a whole database or cluster is reported by itself.
    let has_database = |one: &&ExtensionUse| {
        leader(situation.cluster_state).is_some_and(|leader| leader.databases.contains_key(&one.database))
    };
    let risks = uses.intersection(&last).filter(has_database).cloned().map(Sensitive::DroppedExtension).collect();
    let why = reasons(&uses);
    Some(Action { why, risks, ..Action::new(ActionKind::CreateExtensions { uses }, origin, Impact::None) })
}

fn reasons(uses: &BTreeSet<ExtensionUse>) -> Vec<Reason> {
    uses.iter().map(|one| one.to_message().into()).collect()
}

/// Returns the notes about the extensions that the last generation managed and the inventory no longer lists.
pub(super) fn unmanaged(situation: PlanInputs<'_>) -> Vec<Reason> {
    let wanted = ExtensionUse::all(situation.cluster);
    let mut notes: Vec<Message> = applied_uses(situation)
        .difference(&wanted)
        .map(|one| msg!("{object} is no longer managed and is not dropped", object = one.to_message()))
        .collect();
    let last = applied(situation.hosts).map_or_default(|last| last.extensions.as_slice());
    for old in last.iter().filter(|old| !old.is_retained) {
        let name = &old.name;
        match situation.desired.extensions.iter().find(|one| one.name == *name) {
            Some(one) if one.is_retained => {
                let packages = one.packages.join(", ");
                notes.extend((!packages.is_empty()).then(|| {
                    msg!("new nodes still get {packages} until the extension {name} is dropped from all databases")
                }));
                notes.extend(one.library.as_ref().map(|library| {
                    msg!(
                        "the library {library} stays preloaded until the extension {name} is dropped from all databases"
                    )
                }));
            }
            None if !old.packages.is_empty() => notes.push(msg!(
                "{packages} is no longer managed and is not uninstalled",
                packages = old.packages.join(", ")
            )),
            _ => {}
        }
    }
    notes.into_iter().map(Reason::from).collect()
}

/// Returns the action that upgrades the packages of the extensions on a node, if any has a newer version.
pub(super) fn upgrade(node: &NodeName, offer: &Offer) -> Option<Action> {
    let change = |(package, one): (&String, &Offer)| {
        Reason::from(Message::verbatim(format!("{package} {} → {}", one.installed, one.offered)))
    };
    let packages: Vec<String> = offer.newer_extensions().map(|(package, _)| package.clone()).collect();
    if packages.is_empty() {
        return None;
    }
    let kind = ActionKind::UpgradeExtensions { node: node.clone(), packages };
    let action = Action::new(kind, Origin::Operator, Impact::None)
        .effect(msg!("new sessions on this node load the new libraries; the previous packages are not kept"));
    Some(Action { why: offer.newer_extensions().map(change).collect(), ..action })
}

/// Returns the action that updates the extensions in the databases. The catalog is replicated, so this needs the same packages on
/// all database nodes.
pub(super) fn update(cluster: &Cluster, state: &ClusterState, offers: &BTreeMap<NodeName, Offer>) -> Option<Action> {
    let versions = |name: &NodeName| {
        let packages = offers.get(name)?.extensions.iter();
        Some(packages.map(|(package, one)| (package, if one.held { &one.installed } else { &one.offered })).collect())
    };
    let of_nodes: Option<BTreeSet<Vec<(&String, &String)>>> =
        cluster.database_nodes().map(|node| versions(&node.name)).collect();
    let leader = leader(state).filter(|_| of_nodes.is_some_and(|distinct| distinct.len() == 1))?;
    // The new versions of the extensions are not known until their packages are installed.
    let is_upgraded = offers.values().any(|offer| offer.newer_extensions().next().is_some());
    let mut uses = ExtensionUse::all(cluster);
    uses.retain(|one| one.is_outdated(leader) || (is_upgraded && one.exists(leader) != Some(false)));
    if uses.is_empty() {
        return None;
    }
    let why = reasons(&uses);
    let action = Action::new(ActionKind::UpdateExtensions { uses }, Origin::Operator, Impact::None)
        .effect(msg!("ALTER EXTENSION UPDATE can briefly block queries that use the extension, and cannot be undone"));
    Some(Action { why, ..action })
}
