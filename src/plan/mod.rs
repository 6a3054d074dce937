//! (Desired, Observed) → Plan. Pure: the same two always give the same plan, and a plan is only data.
//!
//! "Needs a reload or restart" is judged from what the running process can have read: a file newer than the process (and than
//! its last reload) is not live yet, and a restart once begun stays due until the process is newer. A run that dies between
//! writing and restarting therefore loses nothing.

mod action;
mod auth;
mod database;
mod description;
mod difference;
mod forecast;
mod host;
mod missing;
mod need;
mod operation;
mod patch;
mod preflight;
mod proof;
mod questions;
mod reason;
mod recovery;
mod refusal;
mod removal;
mod retired;
mod running;
mod saved;
mod sensitive;
mod services;
mod settings;
mod step;
mod upgrade;
mod values;
mod versions;
mod voters;

use std::collections::{BTreeMap, BTreeSet};

pub use action::{
    Action, ActionJson, ActionKind, Impact, LiveFile, Origin, Part, ServiceChange, Summary, Switchover, UnloggedTables,
    Verb,
};
pub use database::candidate;
pub use description::object_label;
pub use difference::{Cause, Difference, FileDifference, ObjectDifference, RunningDifference, SettingDifference};
pub use forecast::{Forecast, Forecasts, PackageUpgrade, PackageVersions, Transaction};
pub use host::{HostView, Hosts, applied, left_out};
pub use missing::{NodePlan, unclear};
pub use operation::{Operation, no_candidate, not_ready, not_well};
pub use preflight::Preflight;
pub use proof::proof;
pub use questions::{
    Applied, Begun, Entry, LiveFiles, ObservedNode, PROBING, REMEMBERED, UnitState, live_files, live_script,
    probe_script, probed, remembered, role_mark, state_args, state_memory, state_script, survey_args, survey_script,
};
pub use reason::Reason;
pub use refusal::{Detour, Refusal};
pub use removal::{
    DataFate, DataKind, DataMark, DataThing, FoundData, FoundFile, FoundUnit, KEPT, Leftovers, Removal, RemovalInput,
    RemovalStage, RemovalStep, Thing, ThingKind, leftovers_args, leftovers_script,
};
pub use retired::{stop_order, unit};
pub use saved::{SavedPlan, SavedPlanError};
pub use sensitive::sensitive;
pub use settings::{SettingChange, SettingsChange};
pub use upgrade::{Offer, Upgrade};
pub use values::{HBA_FILE, HBA_KEY, ItemChange, ValueChange, item_changes, key_value};
pub use versions::{bad_versions_planned, bad_versions_running, bad_versions_wanted};

use crate::cluster::{Cluster, ComponentName, NodeName};
use crate::component::postgresql::Deviation;
use crate::component::rules;
use crate::component::{Desired, patroni};
use crate::health::ClusterState;
use crate::message::{Phrase, ToMessage, msg};

/// All that a plan is made from.
#[derive(Clone, Copy)]
pub struct Situation<'a> {
    /// The inventory.
    pub cluster: &'a Cluster,
    /// What all nodes shall hold.
    pub desired: &'a Desired,
    /// What was seen of each host; for one that did not tell its state nothing is planned.
    pub hosts: &'a Hosts,
    /// How the cluster stands.
    pub cluster_state: &'a ClusterState,
}

/// What is to be done.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// What each node lacks, by node: brought before anything that serves is touched.
    pub nodes: BTreeMap<NodeName, NodePlan>,
    /// The node on which the database is created: only when no node holds data yet.
    pub bootstrap: Option<NodeName>,
    /// What changes in the DCS.
    pub settings: SettingsChange,
    /// Roles and databases that were not applied as they are wanted now, or are not so any more.
    pub roles: BTreeSet<String>,
    /// What each PostgreSQL runs with otherwise than its files and settings say.
    pub running: BTreeMap<NodeName, Vec<Deviation>>,
    /// The current and the new rules of `pg_hba.conf`, for each node on which they differ. They may contain secrets.
    pub hba: BTreeMap<NodeName, [Vec<String>; 2]>,
    /// The settings whose values quorate chooses, because the inventory does not set them.
    pub derived: BTreeSet<String>,
    /// All that is done, in order.
    pub actions: Vec<Action>,
    /// Changes that are no re-deploy; a plan with any is not carried out.
    pub refused: Vec<Refusal>,
}

impl Plan {
    /// Whether there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.actions.is_empty()
    }

    /// Returns the actions that touch what serves: all but those that bring what has to be there before.
    pub fn serving(&self) -> impl Iterator<Item = &Action> {
        self.actions.iter().filter(|action| action.verb() != Verb::Prepare)
    }

    /// Returns whether no more is to be done than by an earlier plan. It may be less: what a run that died had begun, such as the work of
    /// the package manager or the start of a service, ends by itself.
    pub fn is_within(&self, approved: &Self) -> bool {
        let no_more = |(name, node): (&NodeName, &NodePlan)| {
            approved.nodes.get(name).is_some_and(|approved| node.brings_no_more_than(approved))
        };
        let is_covered = |action: &Action| approved.actions.iter().any(|other| action.is_covered_by(other));
        self.serving().all(is_covered) && self.nodes.iter().all(no_more)
    }

    /// Returns the way to a version that can't be reached in one step, if there is one.
    pub fn detour(&self) -> Option<Detour> {
        self.refused.iter().filter_map(|refusal| refusal.by_way_of).min()
    }

    /// Returns whether etcd would refuse those without a certificate while a Patroni that runs has none to show.
    pub fn locks_out(&self) -> bool {
        let refuses = self.actions.iter().any(|action| action.rules.contains(&rules::DEMANDS_CERTIFICATES));
        refuses && self.actions.iter().any(|action| action.verb() == Verb::PauseRestart)
    }

    /// Returns whether anything changes of what leads clients to the leader.
    pub fn changes_routes(&self) -> bool {
        self.serving().any(|action| action.component() == Some(ComponentName::Haproxy))
    }

    /// Returns whether a row of the table concerns something that runs.
    pub fn touches(&self, rule: &str) -> bool {
        self.serving().any(|action| action.verb() != Verb::Start && action.rules.contains(&rule))
    }

    /// Adds the result of a simulated installation to the preparation of a node.
    pub fn add_forecast(&mut self, name: &NodeName, forecast: &Forecast) {
        let Some(node) = self.nodes.get_mut(name) else { return };
        if let Some(package) = forecast.openssl_package.as_ref().filter(|_| !node.programs.is_empty()) {
            node.packages.push(package.clone());
            node.openssl = Some(package.clone());
        }
        let prepares = |action: &&mut Action| action.verb() == Verb::Prepare && action.node() == Some(name);
        if let Some(action) = self.actions.iter_mut().find(prepares)
            && let Some(mut new) = node.prepare(name, action.origin)
        {
            new.why.extend(forecast.transaction.as_ref().and_then(Transaction::describe).map(Reason::from));
            *action = new;
        }
    }

    /// Makes the plan.
    pub fn make(situation: Situation<'_>) -> Self {
        let mut plan = Self {
            bootstrap: situation.bootstrap(),
            settings: situation.settings(),
            roles: situation.roles(),
            hba: running::hba(situation),
            ..Self::default()
        };
        plan.derived = values::derived(situation.cluster, &plan.settings);
        let mut parts = BTreeMap::new();
        for (name, wanted) in &situation.desired.nodes {
            let Some((host, node)) = situation.host(name) else { continue };
            let is_stranger = situation.cluster_state.is_stranger(name);
            // Its Patroni may run in vain: it stops before the node joins.
            let stopped = is_stranger.then(|| node.with_stopped(&ComponentName::Patroni.unit()));
            let node = stopped.as_ref().unwrap_or(node);
            let (missing, of_components, refused) = missing::of(name, wanted, node, host, situation.cluster_state);
            let origin = of_components.values().map(|need| need.origin).max().unwrap_or_default();
            plan.actions.extend(missing.prepare(name, origin));
            plan.nodes.insert(name.clone(), missing);
            plan.refused.extend(refused.into_iter().chain(services::torn(name, &of_components)));
            parts.insert(name.clone(), of_components);
        }
        plan.running = running::of(situation, &mut parts);
        let (firewall, others): (Vec<_>, Vec<_>) =
            ComponentName::ALL.into_iter().partition(|component| component.is_firewall());
        let mut firewall: Vec<Action> =
            firewall.into_iter().flat_map(|component| services::actions(situation, component, &parts, None)).collect();
        // Before a cluster serves, its parts need the firewall open, and so do new members; later a port is closed only once nothing listens
        // there any more.
        let serves = situation.cluster_state.leader.is_some();
        if !serves || situation.grows() {
            plan.actions.append(&mut firewall);
        }
        let mut of_members = services::patroni_files(situation, &parts);
        let is_read = |action: &Action| matches!(action.verb(), Verb::Write | Verb::Reload);
        let comes =
            |action: &Action| action.verb() == Verb::Start && action.node().is_some_and(|name| situation.comes(name));
        for name in others {
            let mut actions = services::actions(situation, name, &parts, plan.bootstrap.as_ref());
            let starts = actions.iter().any(|action| action.verb() == Verb::Start);
            if name != ComponentName::Etcd && serves && starts {
                if name == ComponentName::Patroni {
                    let grows = actions.iter().any(comes);
                    actions.extend(of_members.extract_if(.., |action| grows || is_read(action)));
                }
                // Those that serve learn of a member before it comes, be it by a restart: they let it in, and a keepalived that hears nobody takes
                // the VIP.
                actions.sort_by_key(|action| match action.verb() {
                    Verb::Resume | Verb::Bootstrap => 0,
                    Verb::Write | Verb::Reload => 1,
                    _ if comes(action) => 3,
                    _ => 2,
                });
            }
            plan.actions.append(&mut actions);
            if name == ComponentName::Etcd {
                // After the restarts, which may raise the quota.
                plan.actions.extend(voters::compaction(situation, starts));
            }
            if name == ComponentName::Patroni {
                plan.patroni(situation, &parts, std::mem::take(&mut of_members));
            }
        }
        plan.fewer_connections_first();
        plan.actions.append(&mut firewall);
        plan.actions.extend(retired::actions(situation));
        auth::add(&mut plan, situation, patroni_origin(&parts));
        plan
    }

    /// Where servers are to take fewer connections, whoever leads clients there learns of it before them: else it brings too many, and they are
    /// refused where they could wait.
    fn fewer_connections_first(&mut self) {
        let fewer = self.settings.changes.iter().any(|change| {
            change.path == "postgresql.parameters.max_connections" && change.to.as_u64() < change.from.as_u64()
        });
        let Some(patch) = self.actions.iter().position(|action| action.verb() == Verb::Patch).filter(|_| fewer) else {
            return;
        };
        let leads =
            |action: &mut Action| action.verb() == Verb::Reload && action.component() == Some(ComponentName::Haproxy);
        let reloads: Vec<Action> = self.actions.extract_if(patch.., leads).collect();
        self.actions.splice(patch..patch, reloads);
    }

    /// What follows once every Patroni runs: roles, its files, the settings, PostgreSQL's restarts.
    fn patroni(&mut self, situation: Situation<'_>, parts: &BTreeMap<NodeName, need::Parts>, of_members: Vec<Action>) {
        if !self.roles.is_empty() {
            let rule = rules::of_roles();
            let origin = Origin::of(self.roles.iter().any(|name| !situation.role_was_applied(name)));
            let mut action = Action::new(ActionKind::Sql, origin, Impact::None)
                .effect(rule.map_or(Phrase::EMPTY, |rule| rule.effect).to_message());
            action.rules.extend(rule.map(|rule| rule.id));
            action.why = self.roles.iter().map(|key| Reason::about(key, object_label(key))).collect();
            self.actions.push(action);
        }
        self.actions.extend(situation.unmanaged());
        self.actions.extend(running::resets(&self.running));
        self.actions.extend(of_members);
        let origin = self.settings.origin().max(patroni_origin(parts));
        let restarts = database::restarts(situation, &self.settings, parts, &self.running, origin);
        self.actions.extend(patch::action(situation, &self.settings, !restarts.is_empty()));
        self.actions.extend(restarts);
    }
}

/// Returns the origin of the changes to Patroni's files.
fn patroni_origin(parts: &BTreeMap<NodeName, need::Parts>) -> Origin {
    parts
        .values()
        .filter_map(|needs| needs.get(&ComponentName::Patroni))
        .map(|need| need.origin)
        .max()
        .unwrap_or_default()
}

impl<'a> Situation<'a> {
    /// Returns a host that told its state, and that state.
    fn host(self, name: &NodeName) -> Option<(&'a HostView, &'a ObservedNode)> {
        let host = self.hosts.get(name)?;
        Some((host, host.state.as_ref()?))
    }

    /// Returns whether any node comes to the cluster.
    fn grows(self) -> bool {
        self.desired.nodes.keys().any(|name| self.comes(name))
    }

    /// Returns whether a node comes to the cluster: its members have no place for it yet, it never had Patroni's files, or a run that stopped
    /// half-way has brought these and the others' keepalived does not know it yet.
    fn comes(self, name: &NodeName) -> bool {
        let has = |(_, node): (_, &ObservedNode)| node.sums.contains_key(patroni::CONFIGURATION);
        let address = self.cluster.node(name).map(|node| node.address);
        // Only the list of keepalived's peers has an address alone on a line.
        let lacks = |text: &String| {
            let mut peers = text.lines().filter_map(|line| line.trim().parse().ok()).peekable();
            peers.peek().is_some() && !peers.any(|peer| Some(peer) == address)
        };
        let mut others = self.hosts.iter().filter(|(other, _)| *other != name);
        self.cluster_state.voters.removed.contains(name)
            || !self.host(name).is_none_or(has)
            || others.any(|(_, host)| host.live.values().any(lacks))
    }

    /// Returns the states of all hosts that told them.
    fn states(self) -> impl Iterator<Item = &'a ObservedNode> {
        host::states(self.hosts).map(|(_, node)| node)
    }

    /// The node that creates the database: the first that may lead, if no node holds data and every node was asked.
    fn bootstrap(self) -> Option<NodeName> {
        let database = ComponentName::Postgresql;
        let holds_data = |name: &NodeName| self.hosts.get(name).and_then(|host| host.has_data(database)) != Some(false);
        let nodes = || self.cluster.nodes.iter().filter(|node| self.desired.nodes.contains_key(&node.name));
        if nodes().any(|node| holds_data(&node.name)) {
            return None;
        }
        // Patroni never lets a node that may not lead create the database.
        nodes().min_by_key(|node| node.tags.nofailover).map(|node| node.name.clone())
    }

    /// What changes in the DCS; nothing while there is none to compare with.
    fn settings(self) -> SettingsChange {
        // Without every host's facts nobody knows what the settings shall be.
        let Some(live) = self.cluster_state.settings.as_ref().filter(|_| !self.desired.dcs.is_null()) else {
            return SettingsChange::default();
        };
        let last = applied(self.hosts).map(|applied| &applied.settings);
        let mut change = SettingsChange::between(&self.desired.dcs, live, last);
        // Every host has written down the same; one that was away then lacks some of it.
        let begun = self.states().map(|node| node.begun.as_slice()).max_by_key(|begun| begun.len());
        change.withdraw(&self.desired.dcs, live, last, begun.unwrap_or_default());
        change
    }

    /// Returns whether the last generation applied the current definition of a role or database.
    fn role_was_applied(self, name: &str) -> bool {
        applied(self.hosts).zip(self.desired.roles.get(name)).is_some_and(|(applied, statements)| {
            applied.roles.get(name) == Some(&role_mark(&applied.salt, statements.expose()))
        })
    }

    /// Returns the roles and databases to create or update: their definition has changed, an interrupted run began to change them, or
    /// they were changed manually. A new database needs all of them.
    fn roles(self) -> BTreeSet<String> {
        let begun = |name: &String| self.states().any(|node| node.begun.iter().any(|one| one.roles.contains(name)));
        let is_new = self.bootstrap().is_some();
        let database = self.cluster_state.leader.as_ref().and_then(|leader| self.cluster_state.databases.get(leader));
        let changed = database
            .map(|database| crate::component::postgresql::wrong_roles(self.cluster, database))
            .unwrap_or_default();
        let differs =
            |name: &&String| is_new || begun(name) || !self.role_was_applied(name) || changed.contains_key(*name);
        self.desired.roles.keys().filter(differs).cloned().collect()
    }

    /// Returns the action for roles and databases that the last generation managed and the inventory no longer lists.
    fn unmanaged(self) -> Option<Action> {
        let last = applied(self.hosts).filter(|_| !self.desired.roles.is_empty() && self.bootstrap().is_none())?;
        let removed = last.roles.keys().filter(|name| !self.desired.roles.contains_key(*name));
        let mut action = Action::new(ActionKind::Unmanage, Origin::Inventory, Impact::None);
        let reason = |key: &String| {
            Reason::about(key, msg!("{object} is no longer managed and is not dropped", object = object_label(key)))
        };
        action.why = removed.map(reason).collect();
        (!action.why.is_empty()).then_some(action)
    }
}
