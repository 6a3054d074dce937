//! The inputs of a plan, and the cluster-wide differences that follow directly from them.

use std::collections::BTreeSet;

use super::{
    Action, ActionKind, HostView, Hosts, Impact, ObservedNode, Origin, Reason, SettingsChange, applied, host,
    object_label, role_mark, shape,
};
use crate::cluster::{Cluster, ComponentName, EXPORTER_ROLE, NodeName, NodeRole, POOLER_ROLE};
use crate::component::postgresql::Object;
use crate::component::{Desired, Sensitive, patroni, postgresql, rules};
use crate::health::{ClusterState, Database};
use crate::message::{Phrase, ToMessage, msg};

/// The inputs of a plan.
#[derive(Clone, Copy)]
pub struct PlanInputs<'a> {
    /// The inventory.
    pub cluster: &'a Cluster,
    /// The target state.
    pub desired: &'a Desired,
    /// The current state of each host. Nothing is planned for a host that did not report its state.
    pub hosts: &'a Hosts,
    /// The current state of the running services.
    pub cluster_state: &'a ClusterState,
}

impl<'a> PlanInputs<'a> {
    /// Returns a host and its state, if the host reported it.
    pub(super) fn host(self, name: &NodeName) -> Option<(&'a HostView, &'a ObservedNode)> {
        let host = self.hosts.get(name)?;
        Some((host, host.state.as_ref()?))
    }

    /// Returns whether a node is being added or gains a role: etcd does not list it, it has no configuration for a role, or an
    /// interrupted run has not yet added it to the VRRP peers of another node.
    pub fn is_new_node(self, name: &NodeName) -> bool {
        let Some(node) = self.cluster.node(name) else { return false };
        let is_unconfigured = self.host(name).is_some_and(|(host, state)| {
            let gains_role = node.roles.iter().any(|role| shape::gains(node, host, *role));
            if !node.has_role(NodeRole::Database) {
                return gains_role;
            }
            // A database node that runs Patroni is new only if the role was added after its installation was complete.
            let was_installed =
                state.applied.as_ref().is_some_and(|last| last.sums.contains_key(patroni::CONFIGURATION));
            !state.sums.contains_key(patroni::CONFIGURATION) || (was_installed && gains_role)
        });
        let others = self.hosts.iter().filter(|(other, _)| *other != name);
        let mut peer_lists = others.filter_map(|(_, host)| host.outdated_vrrp_peers());
        self.cluster_state.voters.removed.contains(name)
            || is_unconfigured
            || (node.has_role(NodeRole::VipCandidate) && peer_lists.any(|peers| !peers.contains(&node.address)))
    }

    /// Returns the state of each host that reported it.
    pub(super) fn states(self) -> impl Iterator<Item = &'a ObservedNode> {
        host::states(self.hosts).map(|(_, node)| node)
    }

    /// Returns the node that creates the database, if every database node has reported that it has no data.
    pub(super) fn bootstrap(self) -> Option<NodeName> {
        let database = ComponentName::Postgresql;
        let holds_data = |name: &NodeName| self.hosts.get(name).and_then(|host| host.has_data(database)) != Some(false);
        let nodes = || self.cluster.database_nodes().filter(|node| self.desired.nodes.contains_key(&node.name));
        if nodes().any(|node| holds_data(&node.name)) {
            return None;
        }
        // Patroni does not initialize the database on a node with the `nofailover` tag.
        nodes().min_by_key(|node| node.tags.nofailover).map(|node| node.name.clone())
    }

    /// Returns whether this is a standby site, or is about to be created as one. The active site manages roles, databases and extensions.
    pub(super) fn is_standby(self) -> bool {
        self.cluster_state.is_standby || (self.cluster.can_be_standby() && self.bootstrap().is_some())
    }

    /// Returns the changes to the dynamic configuration. There are none while the current one is unknown.
    pub(super) fn settings(self) -> SettingsChange {
        // The desired configuration is null if the facts of a host are missing.
        let Some(live) = self.cluster_state.settings.as_ref().filter(|_| !self.desired.dcs.is_null()) else {
            return SettingsChange::default();
        };
        let last = applied(self.hosts).map(|applied| &applied.settings);
        let of_standby = self.is_standby().then(|| patroni::site::as_standby(self.cluster, &self.desired.dcs));
        let wanted = of_standby.as_ref().unwrap_or(&self.desired.dcs);
        let mut change = SettingsChange::between(wanted, live, last);
        // All hosts record the same changes, but a host that was unreachable has only some of them.
        let begun = self.states().map(|node| node.begun.as_slice()).max_by_key(|begun| begun.len());
        change.withdraw(wanted, live, last, begun.unwrap_or_default());
        change
    }

    /// Returns whether the last generation applied the current definition of a role or database.
    pub(super) fn role_was_applied(self, name: &str) -> bool {
        applied(self.hosts).zip(self.desired.roles.get(name)).is_some_and(|(applied, statements)| {
            applied.roles.get(name) == Some(&role_mark(&applied.salt, statements.expose()))
        })
    }

    /// Returns the state of the leader's PostgreSQL, if it answered.
    pub(super) fn leader_database(self) -> Option<&'a Database> {
        self.cluster_state.databases.get(self.cluster_state.leader.as_ref()?)
    }

    /// Returns the application roles whose password on the leader differs from their secret.
    pub(super) fn new_passwords(self) -> BTreeSet<String> {
        let roles = self.leader_database().into_iter().flat_map(|leader| &leader.wrong_passwords);
        roles.filter(|role| !postgresql::is_own_role(role)).cloned().collect()
    }

    /// Returns the roles and databases to create or update: their definition has changed, an interrupted run began to change them, or
    /// they were changed manually. A new database needs all of them.
    pub(super) fn roles(self) -> BTreeSet<String> {
        if self.is_standby() {
            return BTreeSet::new();
        }
        let begun = |name: &String| self.states().any(|node| node.begun.iter().any(|one| one.roles.contains(name)));
        let is_new = self.bootstrap().is_some();
        let changed = self.leader_database().map_or_default(|database| postgresql::wrong_roles(self.cluster, database));
        let differs =
            |name: &&String| is_new || begun(name) || !self.role_was_applied(name) || changed.contains_key(*name);
        self.desired.roles.keys().filter(differs).cloned().collect()
    }

    /// Returns the action that creates or updates these roles and databases, if there are any.
    pub(super) fn update_roles(self, roles: &BTreeSet<String>) -> Option<Action> {
        let rule = rules::of_roles();
        let origin = Origin::of(roles.iter().any(|name| !self.role_was_applied(name)));
        let mut action = Action::new(ActionKind::Sql, origin, Impact::None)
            .effect(rule.map_or(Phrase::EMPTY, |rule| rule.effect).to_message());
        action.rules.extend(rule.map(|rule| rule.id));
        action.why = roles.iter().map(|key| Reason::about(key, object_label(key))).collect();
        action.risks = self.dropped_databases().chain(self.passwords_without_files()).collect();
        action
            .risks
            .extend(self.leader_database().map_or_default(|leader| postgresql::shut_out_roles(self.cluster, leader)));
        if action.risks.iter().any(|risk| matches!(risk, Sensitive::Connect { .. }))
            || self.leader_database().is_some_and(|leader| postgresql::revokes_access(self.cluster, leader, roles))
        {
            action = Action { impact: Impact::RestartReplica, ..action }
                .effect(msg!("the sessions of roles that lose CONNECT on a database are terminated"));
        }
        for key in roles {
            let Some((Object::Database(name), leader)) = Object::from_key(key).zip(self.leader_database()) else {
                continue;
            };
            let statements = postgresql::pending_grants(leader, name).iter();
            action.why.extend(statements.map(|statement| Reason::about(key, msg!("in {name}: {statement}"))));
        }
        (!roles.is_empty()).then_some(action)
    }

    /// Returns whether the database exists, and its roles come from the inventory and not from the source of a migration.
    fn manages_objects(self) -> bool {
        !self.desired.roles.is_empty()
            && self.bootstrap().is_none()
            && (!self.is_standby() || self.cluster.site.is_some())
    }

    /// Returns the roles and databases that quorate has managed, and that the inventory no longer lists.
    fn removed_objects(self) -> BTreeSet<&'a String> {
        let last = applied(self.hosts).filter(|_| self.manages_objects());
        let begun = self.states().flat_map(|node| &node.begun).flat_map(|one| &one.roles);
        let managed = last.map(|last| last.roles.keys().chain(begun)).into_iter().flatten();
        managed.filter(|key| !self.desired.roles.contains_key(*key)).collect()
    }

    /// Returns the roles that lose their login, because they have left `postgresql.roles`.
    pub fn removed_roles(self) -> BTreeSet<String> {
        let role = |key: &String| match Object::from_key(key)? {
            Object::Role(name) if !self.keeps_login(name) && ![POOLER_ROLE, EXPORTER_ROLE].contains(&name) => {
                Some(name.to_owned())
            }
            _ => None,
        };
        self.removed_objects().into_iter().filter_map(role).collect()
    }

    /// Returns [`Self::removed_roles`], and those of earlier runs that the inventory has not taken back.
    pub fn disabled_roles(self) -> BTreeSet<String> {
        let earlier = applied(self.hosts).into_iter().flat_map(|last| &last.disabled_roles);
        earlier.filter(|name| !self.keeps_login(name)).cloned().chain(self.removed_roles()).collect()
    }

    fn keeps_login(self, name: &str) -> bool {
        self.cluster.postgresql.unmanaged_roles.iter().any(|role| role.as_str() == name)
            || self.desired.roles.contains_key(&Object::Role(name).key())
    }

    /// Returns the action for the roles, databases and extensions that the inventory no longer lists.
    pub(super) fn unmanaged(self) -> Option<Action> {
        let locked = self.removed_roles();
        // A standby site only terminates sessions.
        applied(self.hosts).filter(|_| self.manages_objects() && !(self.is_standby() && locked.is_empty()))?;
        let reason = |key: &String| {
            let object = object_label(key);
            let text = match Object::from_key(key) {
                Some(Object::Role(POOLER_ROLE)) => msg!("{object} is disabled, and its function is dropped"),
                Some(Object::Role(name)) if locked.contains(name) => {
                    msg!(
                        "{object} loses its login, which also stops its subscriptions, and is not dropped; to keep the login, add it to `postgresql.unmanaged_roles`"
                    )
                }
                _ => msg!("{object} is no longer managed and is not dropped"),
            };
            Reason::about(key, text)
        };
        let why: Vec<Reason> =
            self.removed_objects().into_iter().map(reason).chain(super::extensions::unmanaged(self)).collect();
        let mut action = Action { why, ..Action::new(ActionKind::Unmanage, Origin::Inventory, Impact::None) };
        if !locked.is_empty() {
            let risk = Sensitive::RemovedRoles(locked.into_iter().collect());
            action = Action { impact: Impact::RestartReplica, ..action }.effect(risk.to_message());
            action.risks.push(risk);
        }
        (!action.why.is_empty()).then_some(action)
    }
}
