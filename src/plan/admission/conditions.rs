//! Derives the conditions of a cluster, and describes those that refuse a command or warn about it.

use std::collections::BTreeSet;

use super::{Command, Condition, Decision, decide};
use crate::cluster::{Cluster, Node, NodeName};
use crate::component::checks::site::conflict;
use crate::component::pgbackrest::FINISH_RESTORE;
use crate::health::{
    ClusterState, Finding, Level, MIXED_SYSTEMS, NodeRelease, SiteRole, UnfinishedWorkflow, WorkflowKind,
    is_standby_cluster,
};
use crate::message::{Message, ToMessage, msg};
use crate::plan::Unfinished;

/// The id of the finding about an unfinished workflow.
pub const WORKFLOW: &str = "change.workflow";

/// The result of the table for one command.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Admission {
    /// The reasons not to run it.
    pub refusals: Vec<Finding>,
    /// The warnings that are shown before the confirmation.
    pub warnings: Vec<Finding>,
}

impl Admission {
    /// Returns whether an unfinished workflow refuses the command. Other checks would only report the effects of that workflow.
    pub fn is_refused_by_workflow(&self) -> bool {
        self.refusals.iter().any(|refusal| refusal.id == WORKFLOW)
    }
}

/// The conditions of a cluster at one moment.
pub struct Conditions<'a> {
    cluster: &'a Cluster,
    state: &'a ClusterState,
    candidate: Option<&'a NodeName>,
    /// The conditions that hold.
    pub present: BTreeSet<Condition>,
}

impl Condition {
    /// Returns the condition of a cluster with this unfinished workflow.
    pub fn of_workflow(workflow: &UnfinishedWorkflow) -> Self {
        match workflow.kind() {
            Some(WorkflowKind::Restore) => Self::Restore,
            Some(WorkflowKind::Reboot) => Self::Reboot,
            Some(WorkflowKind::Upgrade) if workflow.awaits_finish() => Self::UpgradeAwaitsFinish,
            Some(WorkflowKind::Upgrade) => Self::Upgrade,
            Some(WorkflowKind::SiteSwitchover) => Self::SiteSwitchover,
            Some(WorkflowKind::Promotion) => Self::Promotion,
            Some(WorkflowKind::Rejoin) => Self::Rejoin,
            Some(WorkflowKind::Cutover) => Self::Cutover,
            Some(WorkflowKind::Adoption) if workflow.is_adopted() => Self::AdoptionAwaitsFinish,
            Some(WorkflowKind::Adoption) => Self::Adoption,
            Some(WorkflowKind::Crossover) => Self::Crossover,
            None => Self::NewerRelease,
        }
    }
}

const fn has_primary(state: &ClusterState) -> bool {
    state.leader.is_some() && !state.is_standby
}

fn delayed(cluster: &Cluster) -> Option<&Node> {
    cluster.database_nodes().find(|node| node.delay.is_some())
}

fn cascading(cluster: &Cluster) -> Option<&Node> {
    cluster.database_nodes().find(|node| node.tags.replicatefrom.is_some())
}

impl<'a> Conditions<'a> {
    /// Derives the conditions. `candidate` is the node that a failover would promote.
    pub fn of(cluster: &'a Cluster, state: &'a ClusterState, candidate: Option<&'a NodeName>) -> Self {
        let (workflow, own_site) = (state.workflow.as_ref(), state.sites.as_ref().map(|sites| &sites.own));
        let other_site = state.sites.as_ref().map(|sites| &sites.other);
        // A host that was off when its site became active again still has its fence. That must not prevent a failover.
        let is_sole_writer = candidate.is_some() && other_site.is_some_and(|site| site.is(SiteRole::Standby));
        let is_fenced = own_site.is_some_and(|site| site.is(SiteRole::Fenced)) && !is_sole_writer;
        // A fence or a hold explains why no member responds.
        let is_role_known = state.settings.is_some() || own_site.is_some_and(|site| site.role.is_some());
        let is_standby = state.settings.as_ref().is_some_and(is_standby_cluster);
        let (has_site, migrates) = (cluster.site.is_some(), cluster.migrate.is_some());
        let has_lost_delay = |name: &NodeName| cluster.node(name).is_none_or(|node| node.delay.is_none());
        let of_cluster = [
            (Condition::SecondSite, has_site),
            (Condition::StandbySite, has_site && is_standby),
            (Condition::Fenced, is_fenced),
            (Condition::UnknownRole, cluster.can_be_standby() && !is_role_known && state.held.is_empty()),
            (Condition::Migration, migrates),
            (Condition::FollowsSource, migrates && is_standby),
            (Condition::UndeclaredStandby, !cluster.can_be_standby() && is_standby),
            (Condition::DelayedReplica, delayed(cluster).is_some()),
            (Condition::CascadingReplica, cascading(cluster).is_some()),
            (Condition::Maintenance, state.paused),
            (Condition::StoppedForRestore, !state.held.is_empty()),
            (Condition::MixedReleases, state.releases.are_mixed()),
            (Condition::HeldReplica, !state.replay_holds.is_empty()),
            (Condition::HeldReplicaAffected, state.replay_holds.iter().any(has_lost_delay)),
        ];
        // During a major upgrade, maintenance mode and the held nodes are its own, and no edit of the inventory has been applied.
        let is_upgrading = workflow.is_some_and(UnfinishedWorkflow::is_upgrade);
        let of_cluster = of_cluster.into_iter().filter(|(_, holds)| *holds && !is_upgrading);
        let mut present: BTreeSet<Condition> = of_cluster.map(|(condition, _)| condition).collect();
        present.extend(workflow.map(Condition::of_workflow));
        present.extend(workflow.filter(|workflow| workflow.is_newer()).map(|_| Condition::NewerRelease));
        // A hold only prevents the next start. Until Patroni stops, its standby keeps streaming.
        let is_kept_stopped = |node: &&NodeName| state.held.contains(*node) && state.mute.contains(*node);
        present.extend(candidate.filter(is_kept_stopped).map(|_| Condition::HeldCandidate));
        let has_writer = has_primary(state) || other_site.is_some_and(|site| site.has_primary);
        if present.contains(&Condition::SiteSwitchover) && !has_writer {
            present.insert(Condition::NoPrimarySite);
        }
        Self { cluster, state, candidate, present }
    }

    /// Looks a command up in the table.
    pub fn admit(&self, command: Command) -> Admission {
        let findings = |decision, level| {
            let conditions = self.present.iter().filter(|condition| decide(command, **condition) == decision);
            let described = conditions.filter_map(|condition| self.describe(*condition, command));
            let mut findings: Vec<Finding> = described.map(|finding| Finding { level, ..finding }).collect();
            findings.dedup();
            findings
        };
        Admission {
            refusals: findings(Decision::Refuse, Level::Down),
            warnings: findings(Decision::Warn, Level::Degraded),
        }
    }

    /// Puts the unfinished workflow first among the refusals of a command if the cluster accepts no writes. Its hint names the
    /// command that restores them.
    pub fn name_way_out(&self, refusals: &mut Vec<Finding>) {
        if let Some(workflow) = self.workflow().filter(|_| !refusals.is_empty() && !has_primary(self.state)) {
            refusals.retain(|refusal| *refusal != workflow);
            refusals.insert(0, workflow);
        }
    }

    fn workflow(&self) -> Option<Finding> {
        let Unfinished { description, hint } = Unfinished::of(self.state.workflow.as_ref()?);
        Some(Finding::down(WORKFLOW, "cluster", description).remedy(hint))
    }

    /// Returns the reason and the next step. It is `None` only for a condition that does not hold.
    fn describe(&self, condition: Condition, command: Command) -> Option<Finding> {
        let cluster = self.cluster;
        let (site, other_site) = (cluster.site_name(), cluster.other_site_name());
        let (id, text, hint) = match condition {
            Condition::SecondSite => (
                "change.site",
                msg!("a standby site cannot follow a major upgrade"),
                msg!(
                    "Destroy the standby site, remove `site` from the inventory of the active site, and apply the change there. Then create the standby site again."
                ),
            ),
            Condition::StandbySite => (
                "change.site",
                msg!("{site} is the standby site"),
                msg!("Run this command with the inventory of the active site, {other_site}."),
            ),
            Condition::Fenced => return Some(Finding { id: "change.site", ..conflict(self.state.sites.as_ref()?)? }),
            Condition::UnknownRole => (
                if cluster.site.is_some() { "change.site" } else { "change.migration" },
                msg!("no Patroni member reports whether this cluster is active or a standby"),
                crate::plan::preflight::VERIFY_FIRST.to_message(),
            ),
            Condition::Migration => (
                "change.migration",
                msg!("the migration is not finished"),
                msg!("Run `quorate migrate cutover`, then remove `migrate` from the inventory and apply that."),
            ),
            Condition::FollowsSource => (
                "change.migration",
                msg!("the migration is not finished"),
                msg!("Run this command after `quorate migrate cutover`."),
            ),
            Condition::UndeclaredStandby => (
                "change.standby",
                msg!(
                    "this cluster is a standby cluster, and would be promoted because its inventory has neither `site` nor `migrate`"
                ),
                msg!(
                    "Restore that section. If `standby_cluster` was added to Patroni's configuration by mistake, add `--ignore change.standby`."
                ),
            ),
            Condition::DelayedReplica => return Some(replica(delayed(cluster)?, command)),
            Condition::CascadingReplica => return Some(replica(cascading(cluster)?, command)),
            Condition::Maintenance => {
                // These commands need a healthy cluster, and report the mode under the id of its health check.
                let needs_health = matches!(command, Command::Drill | Command::MajorUpgrade | Command::RehearseUpgrade);
                (
                    if needs_health { "patroni.flags" } else { "change.paused" },
                    msg!(
                        "the cluster is in maintenance mode (paused), so Patroni neither fails over nor stops PostgreSQL"
                    ),
                    msg!("Confirm that the maintenance is finished, then run `quorate resume`."),
                )
            }
            Condition::StoppedForRestore => {
                ("change.refused", msg!("a restore in place keeps Patroni stopped"), FINISH_RESTORE.to_message())
            }
            Condition::HeldCandidate => (
                WORKFLOW,
                msg!("{node} is kept stopped, and its data may be outdated or incomplete", node = self.candidate?),
                self.workflow().map_or_else(|| FINISH_RESTORE.to_message(), |workflow| workflow.remedy),
            ),
            Condition::HeldReplica | Condition::HeldReplicaAffected => {
                let node = self.state.replay_holds.first()?;
                (
                    "change.replica",
                    msg!("the delayed replica {node} is held for an extraction, and would lose its earlier state"),
                    msg!("When you have extracted the data, run `quorate extract --release {node}`."),
                )
            }
            Condition::MixedReleases => return Some(mixed_releases(self.state)),
            Condition::Restore
            | Condition::Crossover
            | Condition::Reboot
            | Condition::Upgrade
            | Condition::UpgradeAwaitsFinish
            | Condition::SiteSwitchover
            | Condition::Promotion
            | Condition::Rejoin
            | Condition::Cutover
            | Condition::Adoption
            | Condition::AdoptionAwaitsFinish
            | Condition::NewerRelease
            | Condition::NoPrimarySite => return self.workflow(),
        };
        Some(Finding::down(id, "cluster", text).remedy(hint))
    }
}

/// Describes a cluster with two releases, and the next step to one.
pub fn mixed_releases(state: &ClusterState) -> Finding {
    let text =
        msg!("the database nodes run two releases: {nodes}", nodes = NodeRelease::describe(&state.releases.rows()));
    Finding::degraded(MIXED_SYSTEMS, "cluster", text).remedy(crate::plan::releases::next_step(state))
}

/// Describes the effect of a major upgrade or of a restore on a delayed or cascading replica.
fn replica(node: &Node, command: Command) -> Finding {
    let node = &node.name;
    let (text, hint): (Message, Message) = if command == Command::MajorUpgrade {
        (
            msg!("{node} is a delayed or cascading replica, which cannot follow a major upgrade"),
            msg!(
                "With the current version in the inventory, remove `delay` and `replicatefrom`, and apply that. Add them again after the upgrade."
            ),
        )
    } else {
        (
            msg!("the restore also replaces the data of every delayed replica, such as {node}"),
            msg!("If you need the earlier state that such a replica still has, copy it first."),
        )
    };
    Finding::down("change.replica", node, text).remedy(hint)
}
