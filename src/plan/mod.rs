//! Computes a [`Plan`] from the target state and the current state. The same inputs always give the same plan.
//!
//! [`Plan::make`] collects the actions, and `phases.rs` orders them. A reload or restart is due while a file is newer than the
//! process and its last reload, so a run that is interrupted between writing a file and restarting its service loses nothing.

mod action;
pub mod admission;
pub mod adoption;
mod altered;
mod assumed;
mod auth;
mod cold_start;
pub mod connections;
mod database;
mod description;
mod difference;
mod drift_findings;
mod drill;
mod edits;
mod explanation;
mod extensions;
mod forecast;
mod host;
mod major_upgrade;
pub mod migration;
mod missing;
mod need;
mod operation;
mod patch;
mod phases;
mod pooler;
mod preflight;
mod protection;
mod queries;
mod reason;
mod reboot;
mod recovery;
mod refusal;
pub mod releases;
mod removal;
mod retired;
mod routes;
mod routing;
mod running;
mod runtime;
mod saved;
mod sensitive;
mod services;
mod sessions;
mod settings;
mod shape;
pub mod site;
mod situation;
mod step;
mod unfinished;
mod upgrade;
mod upgrade_phase;
mod values;
mod versions;
mod voters;

use std::collections::{BTreeMap, BTreeSet};

pub use action::{
    Action, ActionJson, ActionKind, FileChanges, Impact, LiveFile, Origin, ServiceChange, Summary, Switchover,
    UnloggedTables, Verb,
};
pub use altered::AlteredParameter;
pub use database::candidate;
pub use description::object_label;
pub use difference::{Cause, Difference, FileDifference, ObjectDifference, RunningDifference, SettingDifference};
pub use drift_findings::drift_findings;
pub use drill::PlannedDrill;
pub use edits::InventoryValues;
pub use explanation::Explanation;
pub use forecast::{Forecast, Forecasts, PackageUpgrade, PackageVersions, Transaction};
pub use host::{HostView, Hosts, applied, left_out};
pub use major_upgrade::{
    MajorUpgrade, UPGRADE_CHECKS, UPGRADE_OBSTACLE, UpgradeStates, collation_refusal, subscribe_again,
    synchronous_standbys, unfit_for_upgrade, unrepaired_objects,
};
pub use missing::{NodePlan, unclear};
pub use operation::{
    Operation, blocking_findings, named_candidate, no_candidate, not_ready, promotion_refusals, runtime_refusals,
    split_brain_risk,
};
pub use preflight::{Preflight, no_leader};
pub use protection::{ProtectionKind, ProtectionLoss};
pub use queries::{
    Applied, Entry, LiveFiles, ObservedNode, PendingPatch, UnitState, live_files, live_script, role_mark, state_args,
    state_script, state_sections, survey_args, survey_script,
};
pub use reason::Reason;
pub use reboot::{OUTAGE, Reboot, RebootRequest, lagging_replicas};
pub use refusal::{IntermediateStage, Refusal};
pub use removal::{
    DataFate, DataKind, DataMark, DataThing, FoundData, FoundFile, FoundUnit, KEPT, Leftovers, Removal, RemovalInput,
    RemovalItem, RemovalKind, RemovalStage, RemovalStep, leftovers_args, leftovers_script,
};
pub use retired::{stop_order, unit};
pub use routes::candidate_for_routes;
pub use saved::{SavedPlan, SavedPlanError};
pub use sensitive::sensitive;
pub use settings::{SettingChange, SettingsChange};
pub use situation::PlanInputs;
pub use unfinished::Unfinished;
pub use upgrade::{Offer, Upgrade};
pub use upgrade_phase::{
    OutdatedNode, UpgradePhase, can_reverse_undo, has_started, may_have_started_unseen, outdated_nodes,
};
pub use values::{HBA_FILE, HBA_KEY, ItemChange, ValueChange, item_changes, key_value};
pub use versions::{bad_versions_planned, bad_versions_running, unmaintained_server, untested_versions};

use crate::cluster::{ComponentName, NodeName};
use crate::component::postgresql::Deviation;
use crate::component::rules;
use crate::health::RuntimeDifference;

/// The changes that bring a cluster to its target state.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// The preparation of each node, which precedes all changes to services.
    pub nodes: BTreeMap<NodeName, NodePlan>,
    /// The node that creates the database, if no node has data yet.
    pub bootstrap: Option<NodeName>,
    /// The changes to Patroni's dynamic configuration.
    pub settings: SettingsChange,
    /// The roles and databases to create or update.
    pub roles: BTreeSet<String>,
    /// The application roles whose password on the leader differs from their secret.
    pub new_passwords: BTreeSet<String>,
    /// The values of each running PostgreSQL that differ from its configuration.
    pub running: BTreeMap<NodeName, Vec<Deviation>>,
    /// The state of the other running daemons that the inventory does not describe. It includes what only an operator can clear.
    pub runtime: Vec<RuntimeDifference>,
    /// The current and the new rules of `pg_hba.conf`, for each node on which they differ. They may contain secrets.
    pub hba: BTreeMap<NodeName, [Vec<String>; 2]>,
    /// The settings whose values quorate chooses, because the inventory does not set them.
    pub derived: BTreeSet<String>,
    /// Whether the cluster has no VIP, which changes the wording of some warnings.
    pub without_vip: bool,
    /// The actions, in order.
    pub actions: Vec<Action>,
    /// The changes that cannot be applied to an existing cluster. A plan that has any is refused.
    pub refused: Vec<Refusal>,
}

impl Plan {
    /// Returns whether the plan has no actions.
    pub fn is_empty(&self) -> bool {
        self.actions.is_empty()
    }

    /// Returns the actions other than the preparation of hosts.
    pub fn serving(&self) -> impl Iterator<Item = &Action> {
        self.actions.iter().filter(|action| action.verb() != Verb::Prepare)
    }

    /// Returns whether an approved plan covers this one. This one may do less, because a package installation or a service start of
    /// an interrupted run can finish in the meantime.
    pub fn is_within(&self, approved: &Self) -> bool {
        let no_more = |(name, node): (&NodeName, &NodePlan)| {
            approved.nodes.get(name).is_some_and(|approved| node.brings_no_more_than(approved))
        };
        let is_covered = |action: &Action| approved.actions.iter().any(|other| action.is_covered_by(other));
        self.serving().all(is_covered) && self.nodes.iter().all(no_more)
    }

    /// Returns the first intermediate stage, if the change needs several.
    pub fn detour(&self) -> Option<IntermediateStage> {
        self.refused.iter().filter_map(|refusal| refusal.by_way_of).min()
    }

    /// Returns whether etcd would require client certificates before the running Patroni members have one.
    pub fn locks_out(&self) -> bool {
        let refuses = self.actions.iter().any(|action| action.rules.contains(&rules::DEMANDS_CERTIFICATES));
        refuses && self.actions.iter().any(|action| action.verb() == Verb::RestartPatroni)
    }

    /// Returns the names of the extensions that the plan creates in any database.
    pub fn created_extensions(&self) -> BTreeSet<String> {
        let created = self.actions.iter().filter_map(|action| match &action.kind {
            ActionKind::CreateExtensions { uses } => Some(uses),
            _ => None,
        });
        created.flatten().map(|one| one.extension.clone()).collect()
    }

    /// Returns whether the plan changes HAProxy.
    pub fn changes_routes(&self) -> bool {
        self.serving().any(|action| action.component() == Some(ComponentName::Haproxy))
    }

    /// Returns whether a change rule applies to a running service.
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

    /// Computes the plan.
    pub fn make(situation: PlanInputs<'_>) -> Self {
        let mut plan = Self {
            bootstrap: situation.bootstrap(),
            settings: situation.settings(),
            roles: situation.roles(),
            new_passwords: situation.new_passwords(),
            hba: running::hba(situation),
            without_vip: situation.cluster.proxy_vip().is_none(),
            ..Self::default()
        };
        plan.derived = values::derived(situation.cluster, &plan.settings);
        let mut needs = plan.compare_nodes(situation);
        plan.running = running::of(situation, &mut needs);
        plan.runtime = runtime::differences(situation, &plan.settings);
        plan.actions.extend(runtime::actions(situation, &plan.runtime, &mut needs));
        let patroni = needs.values().filter_map(|needs| needs.get(&ComponentName::Patroni));
        let origin = patroni.map(|need| need.origin).fold(plan.settings.origin(), Origin::max);
        let restarts = database::restarts(situation, &plan.settings, &needs, &plan.running, origin);

        plan.actions.extend(shape::stops(situation));
        plan.actions.extend(services::resume(situation));
        for component in ComponentName::ALL {
            plan.actions.extend(services::actions(situation, component, &needs, plan.bootstrap.as_ref()));
        }
        pooler::separate_passwords(&mut plan.actions);
        pooler::follow_ports(&mut plan.actions);
        plan.actions.extend(voters::compaction(situation, &plan.actions));
        plan.actions.extend(situation.update_roles(&plan.roles));
        plan.actions.extend(situation.unmanaged());
        plan.actions.extend(running::resets(&plan.running));
        plan.actions.extend(patch::action(situation, &plan.settings, !restarts.is_empty()));
        plan.actions.extend(restarts);
        plan.actions.extend(sessions::closings(situation, &plan.actions));
        plan.actions.extend(extensions::create(situation));
        plan.actions.extend(retired::actions(situation));
        plan.actions.extend(auth::actions(&plan, situation, origin));

        plan.refused.extend(cold_start::refusals(situation));
        plan.actions = phases::order(&plan, situation);
        plan
    }

    /// Compares each node with its target state. Adds its preparation and its refused changes, and returns the needs of its services.
    fn compare_nodes(&mut self, situation: PlanInputs<'_>) -> BTreeMap<NodeName, need::Needs> {
        let mut all = BTreeMap::new();
        for (name, wanted) in &situation.desired.nodes {
            let Some((host, node)) = situation.host(name) else { continue };
            // The Patroni of a removed node is stopped before the node joins again.
            let is_removed = situation.cluster_state.is_stranger(name);
            let stopped = is_removed.then(|| node.with_stopped(&ComponentName::Patroni.unit()));
            let node = stopped.as_ref().unwrap_or(node);
            let (missing, needs, refused) = missing::of(name, wanted, node, host, situation.cluster_state);
            let origin = needs.values().map(|need| need.origin).max().unwrap_or_default();
            self.actions.extend(missing.prepare(name, origin));
            self.nodes.insert(name.clone(), missing);
            self.refused.extend(refused.into_iter().chain(services::rollout_conflicts(name, &needs)));
            all.insert(name.clone(), needs);
        }
        all
    }
}
