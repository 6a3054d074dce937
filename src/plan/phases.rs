//! The order of a run, as one list of phases.
//!
//! The other files of the planner decide which actions are needed, and order the nodes for each of them. This file only
//! assigns each action to a phase.

use super::{Action, ActionKind, Plan, PlanInputs, Verb, pooler, sensitive};
use crate::cluster::{ComponentName, NodeName};
use crate::component::{Sensitive, pgbackrest, pgbouncer, rules};

/// The phases of a run, in order. A run skips the phases that have no actions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// Install packages, accounts, directories and programs. No running service is affected.
    PrepareHosts,
    /// Clear the state that was set by hand, before a switchover or a move of the VIP depends on the routes and on keepalived.
    ClearRuntimeState,
    /// Stop keepalived, PgBouncer and HAProxy on the nodes that have lost them, while the firewalls, `pg_hba.conf` and the other
    /// keepalived instances still accept them.
    StopRetiredProxies,
    /// Disable etcd authentication before Patroni's password changes. A leader that cannot log in to etcd demotes itself.
    DisableEtcdAuth,
    /// Update the firewalls early if the cluster has no leader or gets a new node or role, because the nodes must reach each other.
    OpenFirewalls,
    /// Start the etcd members that have their data.
    StartEtcd,
    /// Add the etcd members that are new or have lost their data.
    JoinEtcd,
    /// Disable etcd authentication now if that was impossible without the members that have just started.
    DisableEtcdAuthAfterStart,
    /// Update the running etcd members one at a time, the etcd leader last.
    UpdateEtcd,
    /// Compact a full etcd database. This follows the restarts, which may raise the quota.
    CompactEtcd,
    /// Leave the maintenance mode of an interrupted run.
    Resume,
    /// Configure pgBackRest on the nodes of a new standby site, so that they can copy the data from the repository.
    ConnectStandbySite,
    /// Create the database on the first node, so that the other nodes can copy it.
    Bootstrap,
    /// Configure pgBackRest on a new node of a cluster with backups, so that the node can copy the data from the repository.
    ConnectRepository,
    /// Start Patroni on the other nodes.
    StartPatroni(Step),
    /// Create and update roles and databases, before any service uses a new password.
    UpdateRoles,
    /// Give PgBouncer its new password.
    UpdatePoolerLogin,
    /// If PgBouncer's encryption changes with a restart or with a new port, update HAProxy early.
    HaproxyBeforePooler(Step),
    /// Update PgBouncer before PostgreSQL stops presenting the certificate that it verifies. The firewalls follow an early HAProxy.
    UpdatePoolerEncryption,
    /// Update the roles only now if Patroni's passwords change too, because Patroni cannot log in from then until its reload.
    UpdateRolesLate,
    /// Give PgBouncer its new password after that.
    UpdatePoolerLoginLate,
    /// Reset the values of `ALTER SYSTEM` that override the inventory.
    ResetParameters,
    /// Reload Patroni, the leader last, or restart it without PostgreSQL.
    UpdatePatroni,
    /// Close the sessions on a replica that has become delayed, because their data is frozen from now on.
    CloseDelayedSessions,
    /// Reload HAProxy early if `max_connections` decreases, so that it queues the connections that PostgreSQL would reject.
    LowerConnectionLimits,
    /// Update PgBouncer and the firewalls early if that reload has moved HAProxy's ports.
    FollowPorts,
    /// Update Patroni's dynamic configuration.
    PatchSettings,
    /// Restart PostgreSQL: the replicas, then the leader, usually by a switchover.
    RestartPostgresql,
    /// Create extensions, now that every server has loaded their libraries.
    CreateExtensions,
    /// Start and update HAProxy, the holder of the VIP last.
    Haproxy(Step),
    /// Start and update PgBouncer, which connects to HAProxy, the holder of the VIP last.
    Pgbouncer,
    /// Close the sessions on nodes that have left a port for reads, now that no proxy routes them there again.
    CloseSessions,
    /// Start and update keepalived, the holder of the VIP last.
    Keepalived(Step),
    /// Start and update `postgres_exporter`, whose role exists now.
    Exporter,
    /// Start and update the backup schedule.
    Backups(Step),
    /// Update the firewalls of a running cluster late, when no service listens on the ports that are closed.
    CloseFirewalls,
    /// Remove the units and files that the inventory no longer requires.
    RemoveObsolete,
    /// Enable etcd authentication, now that every Patroni has its password.
    EnableEtcdAuth,
    /// The actions of an operator's command. They form a plan of their own, in the order of [`super::Operation::actions`].
    Operation,
}

/// The steps within the phase of one service, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// In a running cluster, reload the running instances before others start, so that they accept those.
    ReloadBeforeStart,
    /// Start the stopped instances.
    Start,
    /// Reload or restart the running instances.
    Update,
    /// In a running cluster, start a new node after the others know it. A keepalived that hears no peer takes the VIP.
    StartNewNode,
}

/// Returns the actions in the order of their phases. The order within a phase is kept.
pub(super) fn order(plan: &Plan, situation: PlanInputs<'_>) -> Vec<Action> {
    let Plan { actions, settings, .. } = plan;
    let run = Run {
        actions,
        has_leader: situation.cluster_state.leader.is_some(),
        has_backups: situation.states().any(|node| node.sums.contains_key(pgbackrest::PROGRAM)),
        creates_standby_site: situation.cluster.site.is_some()
            && actions.iter().any(|action| action.verb() == Verb::Bootstrap),
        new_nodes: situation.desired.nodes.keys().filter(|name| situation.is_new_node(name)).collect(),
        awaits_etcd: situation.cluster_state.voters.login.is_none()
            && actions.iter().any(|action| action.starts(ComponentName::Etcd)),
        lowers_connections: settings.changes.iter().any(|change| {
            change.path == "postgresql.parameters.max_connections" && change.to.as_u64() < change.from.as_u64()
        }),
        defers_roles: actions.iter().any(|action| matches!(action.kind, ActionKind::Sql))
            && actions.iter().any(|action| action.rules.contains(&pgbouncer::SERVER_TLS))
            && sensitive(plan, situation.hosts).iter().any(|change| matches!(change, Sensitive::Password(_))),
    };
    let mut ordered = actions.clone();
    ordered.sort_by_cached_key(|action| run.phase(action));
    ordered
}

/// The facts that move an action to an earlier or later phase.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
struct Run<'a> {
    actions: &'a [Action],
    has_leader: bool,
    /// Whether an earlier run has set up backups.
    has_backups: bool,
    creates_standby_site: bool,
    new_nodes: Vec<&'a NodeName>,
    /// Whether etcd cannot report or change its authentication until the plan has started its members.
    awaits_etcd: bool,
    lowers_connections: bool,
    /// Whether the roles wait for PgBouncer's new encryption. Otherwise they come first, because they may repair its login.
    defers_roles: bool,
}

impl Run<'_> {
    fn phase(&self, action: &Action) -> Phase {
        match &action.kind {
            ActionKind::Prepare { .. } => Phase::PrepareHosts,
            ActionKind::Clear { .. } => Phase::ClearRuntimeState,
            ActionKind::Stop { .. } => Phase::StopRetiredProxies,
            ActionKind::DisableAuth if self.awaits_etcd => Phase::DisableEtcdAuthAfterStart,
            ActionKind::DisableAuth => Phase::DisableEtcdAuth,
            ActionKind::Join { .. } => Phase::JoinEtcd,
            ActionKind::Compact => Phase::CompactEtcd,
            ActionKind::Resume => Phase::Resume,
            ActionKind::Bootstrap { .. } => Phase::Bootstrap,
            ActionKind::Sql | ActionKind::Unmanage if self.defers_roles => Phase::UpdateRolesLate,
            ActionKind::Sql | ActionKind::Unmanage => Phase::UpdateRoles,
            ActionKind::Reset { .. } => Phase::ResetParameters,
            ActionKind::CloseSessions { is_delayed: true, .. } => Phase::CloseDelayedSessions,
            ActionKind::CloseSessions { .. } => Phase::CloseSessions,
            ActionKind::Patch => Phase::PatchSettings,
            ActionKind::RestartDatabase { .. } | ActionKind::Switchover(_) => Phase::RestartPostgresql,
            ActionKind::CreateExtensions { .. } => Phase::CreateExtensions,
            ActionKind::Remove { .. } => Phase::RemoveObsolete,
            ActionKind::EnableAuth => Phase::EnableEtcdAuth,
            ActionKind::Start(change)
            | ActionKind::Write(change)
            | ActionKind::Reload(change)
            | ActionKind::Restart(change) => self.service_phase(change.component, action),
            ActionKind::Enable { component, .. } | ActionKind::ReloadTogether { component, .. } => {
                self.service_phase(*component, action)
            }
            ActionKind::RestartPatroni { .. } => self.service_phase(ComponentName::Patroni, action),
            ActionKind::Failover { .. }
            | ActionKind::Pause
            | ActionKind::Reinit { .. }
            | ActionKind::Reboot { .. }
            | ActionKind::ResumeReboot
            | ActionKind::Upgrade { .. }
            | ActionKind::UpgradeExtensions { .. }
            | ActionKind::UpdateExtensions { .. }
            | ActionKind::Restore { .. }
            | ActionKind::Leave { .. }
            | ActionKind::LeaveRole { .. }
            | ActionKind::Recover { .. } => Phase::Operation,
        }
    }

    fn service_phase(&self, component: ComponentName, action: &Action) -> Phase {
        let step = self.step(component, action);
        match component {
            ComponentName::Firewalld | ComponentName::Ufw | ComponentName::Nftables => {
                if !self.has_leader || !self.new_nodes.is_empty() {
                    Phase::OpenFirewalls
                } else {
                    self.early_port_phase().unwrap_or(Phase::CloseFirewalls)
                }
            }
            ComponentName::Etcd if action.verb() == Verb::Start => Phase::StartEtcd,
            ComponentName::Etcd => Phase::UpdateEtcd,
            // A restart of Patroni normally waits until all members run, but the start of a new node may depend on it.
            ComponentName::Patroni | ComponentName::Postgresql => {
                let adds_node = self.starts(component).any(|start| self.step(component, start) == Step::StartNewNode);
                if step == Step::Update && !adds_node { Phase::UpdatePatroni } else { Phase::StartPatroni(step) }
            }
            ComponentName::Haproxy if self.early_port_phase() == Some(Phase::UpdatePoolerEncryption) => {
                Phase::HaproxyBeforePooler(step)
            }
            ComponentName::Haproxy if self.lowers_connections && action.verb() == Verb::Reload => {
                Phase::LowerConnectionLimits
            }
            ComponentName::Haproxy => Phase::Haproxy(step),
            ComponentName::PgbouncerRw | ComponentName::PgbouncerRo => {
                if pooler::updates_login_early(action) {
                    if self.defers_roles { Phase::UpdatePoolerLoginLate } else { Phase::UpdatePoolerLogin }
                } else if action.rules.contains(&pgbouncer::SERVER_TLS) {
                    Phase::UpdatePoolerEncryption
                } else {
                    self.early_port_phase()
                        .filter(|_| action.rules.contains(&pgbouncer::UPSTREAM))
                        .unwrap_or(Phase::Pgbouncer)
                }
            }
            ComponentName::PostgresExporter => Phase::Exporter,
            ComponentName::Keepalived => Phase::Keepalived(step),
            ComponentName::Pgbackrest if self.creates_standby_site && step == Step::Start => Phase::ConnectStandbySite,
            // A running Patroni archives with `quorate-backup`, which needs the node program that Patroni's own action installs.
            ComponentName::Pgbackrest
                if self.has_backups
                    && step == Step::StartNewNode
                    && self.starts(ComponentName::Patroni).any(|start| start.node() == action.node()) =>
            {
                Phase::ConnectRepository
            }
            ComponentName::Pgbackrest => Phase::Backups(step),
        }
    }

    /// Returns the phase in which PgBouncer and the firewalls follow HAProxy's ports, if those must move early.
    fn early_port_phase(&self) -> Option<Phase> {
        let encrypts = |action: &Action| action.rules.contains(&pgbouncer::SERVER_TLS) && pooler::needs_haproxy(action);
        if self.actions.iter().any(encrypts) {
            return Some(Phase::UpdatePoolerEncryption);
        }
        let moves = |action: &Action| action.verb() == Verb::Reload && action.rules.contains(&rules::CLIENTS_PORTS);
        (self.lowers_connections && self.actions.iter().any(moves)).then_some(Phase::FollowPorts)
    }

    fn step(&self, component: ComponentName, action: &Action) -> Step {
        let is_new_node = || action.node().is_some_and(|node| self.new_nodes.contains(&node));
        match action.verb() {
            Verb::Start if self.has_leader && is_new_node() => Step::StartNewNode,
            Verb::Start => Step::Start,
            Verb::Write | Verb::Reload if self.has_leader && self.starts(component).next().is_some() => {
                Step::ReloadBeforeStart
            }
            _ => Step::Update,
        }
    }

    fn starts(&self, component: ComponentName) -> impl Iterator<Item = &Action> {
        self.actions.iter().filter(move |action| action.starts(component))
    }
}
