//! Chooses the node of a restore, and detects a conflict with another restore.

use serde::{Deserialize, Serialize};

use super::steps::{self, CHECKING_DATA, Node, Nodes};
use super::target::Target;
use super::{Restore, cleanup};
use crate::apply::ApplyError;
use crate::apply::operate::plan_operation;
use crate::backup::{BackupError, OtherRestore, Task};
use crate::cluster::NodeName;
use crate::host::Fleet;
use crate::message::{Phrase, msg, phrase};
use crate::observe::Events;
use crate::plan::Operation;
use crate::protocol::{CopyState, JobStatus, Resolution, RestorePurpose, RestoreStage, RestoreStep};
use crate::workflow::{Session, Stage, StageKind};

/// The restore that the operator has requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreRequest {
    /// The recovery target.
    pub target: Target,
    /// The timeline to follow, if it is not the one that the cluster was on at the target.
    pub timeline: Option<u32>,
    /// The options from which the target was computed.
    pub resolution: Option<Resolution>,
    /// The use of the copy.
    pub purpose: RestorePurpose,
    /// The node of a rehearsal, if it is not the leader.
    pub node: Option<NodeName>,
    /// Whether recovery may end at a damaged or missing segment before its target.
    pub accepts_loss: bool,
}

/// The purpose, the target, the timeline and the resolution of a restore. As a JSON array, it tells another run which restore a job performs.
#[derive(Serialize, Deserialize)]
struct JobKey(RestorePurpose, String, #[serde(default)] Option<u32>, #[serde(default)] Option<Resolution>);

fn is_same_limit(one: Option<&Resolution>, other: Option<&Resolution>) -> bool {
    one.and_then(|one| one.limit.as_ref()) == other.and_then(|other| other.limit.as_ref())
}

impl RestoreRequest {
    pub(super) fn task(&self) -> Task {
        match (&self.target, self.purpose) {
            (Target::Undo, _) => Task::Undo,
            (_, RestorePurpose::InPlace) => Task::RestoreInPlace,
            _ => Task::Restore,
        }
    }

    pub(super) fn job_key(&self) -> String {
        let key = JobKey(self.purpose, self.target.as_str().to_owned(), self.timeline, self.resolution.clone());
        let mut key = serde_json::json!(key);
        // The key must equal that of a job which an earlier release has started.
        while key.as_array_mut().and_then(|parts| parts.pop_if(|last| last.is_null())).is_some() {}
        key.to_string()
    }

    pub(super) fn is_work_of(&self, job: &JobStatus) -> bool {
        serde_json::from_str(&job.key).is_ok_and(|JobKey(purpose, target, timeline, resolution)| {
            (purpose, target.as_str(), timeline) == (self.purpose, self.target.as_str(), self.timeline)
                && is_same_limit(resolution.as_ref(), self.resolution.as_ref())
        })
    }

    pub(super) fn matches(&self, copy: &CopyState) -> bool {
        copy.target == self.target.as_str()
            && copy.timeline == self.timeline
            && copy.purpose == self.purpose
            && is_same_limit(copy.resolution.as_ref(), self.resolution.as_ref())
    }
}

/// Where a restore starts or continues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Start {
    /// The node that has the copy.
    pub(super) node: NodeName,
    /// The leader, unless the cluster has none.
    pub(super) leader: Option<NodeName>,
    /// Whether an earlier run of a restore in place has stopped the cluster.
    pub(super) is_stopped: bool,
}

/// Chooses the node. Unless it is a rehearsal, it also checks that the data of every node can be replaced.
pub(super) struct ChooseNode;

impl Stage<Restore> for ChooseNode {
    const NAME: &'static str = "choose-node";
    const KIND: StageKind = StageKind::Check;
    const TITLE: Option<Phrase> = Some(CHECKING_DATA);

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        let unreachable: Vec<_> = session.fleet.left_out().values().cloned().collect();
        restore.start = Some(match locate(session.fleet, &restore.request).await {
            // The missing node may be one of those that did not respond.
            Err(BackupError::NoLeader(_) | BackupError::NothingToUndo) if !unreachable.is_empty() => {
                Err(unreachable.into())
            }
            Err(BackupError::NothingToUndo) => Err(cleanup::explain_missing_undo(session.cluster, session.fleet).await),
            other => other,
        }?);
        Ok(())
    }
}

/// Runs the preflight checks of the final plan, so that the restore is not refused after hours of preparation.
pub(super) struct Preflight;

impl Stage<Restore> for Preflight {
    const NAME: &'static str = "preflight";
    const KIND: StageKind = StageKind::Check;
    const TITLE: Option<Phrase> = Some(phrase!("running the preflight checks"));

    async fn is_complete(&self, restore: &Restore, _: &Session<'_>) -> Result<bool, BackupError> {
        Ok(restore.request.target == Target::Undo || restore.is_stopped())
    }

    async fn run(&self, restore: &mut Restore, session: &Session<'_>) -> Result<(), BackupError> {
        if !restore.can_confirm {
            return Err(ApplyError::NotApproved(msg!("confirmation is required, but no terminal is available")).into());
        }
        let (operation, (events, _unshown)) =
            (Operation::Restore(restore.request.target.as_str().to_owned()), Events::channel());
        Box::pin(plan_operation(session.context()?, session.fleet, &events, &operation)).await?;
        Ok(())
    }
}

async fn locate(fleet: &Fleet, request: &RestoreRequest) -> Result<Start, BackupError> {
    let nodes = steps::read_all(fleet, request.task()).await?;
    if let Some(node) = request.node.as_ref().filter(|node| fleet.host(node).is_some() && !nodes.contains_key(*node)) {
        return Err(BackupError::NotDatabaseNode(node.clone()));
    }
    let start = choose(&nodes, request)?;
    if request.purpose != RestorePurpose::Rehearsal && request.target != Target::Undo && !start.is_stopped {
        steps::on_all(fleet, Task::Restore, CHECKING_DATA, &RestoreStep::CheckReplaceable).await?;
        steps::on_all(fleet, Task::Restore, CHECKING_DATA, &RestoreStep::CheckNoBackup).await?;
    }
    Ok(start)
}

/// Returns the restore that a node is working on, or whose work it keeps for the run that was interrupted.
pub(super) fn claim(name: &NodeName, node: &Node) -> Option<OtherRestore> {
    let other = |JobKey(purpose, target, timeline, resolution), is_finished| OtherRestore {
        node: name.clone(),
        purpose,
        target,
        timeline,
        resolution,
        is_finished,
    };
    if let Some(job) = node.running_job() {
        return serde_json::from_str(&job.key).ok().map(|work| other(work, false));
    }
    let copy = node.state.copy.as_ref()?;
    let is_claimed = match copy.purpose {
        RestorePurpose::Scheduled => false,
        // Until the cluster is stopped, a restore in place has only a plan.
        RestorePurpose::InPlace => node.state.is_held || !node.state.has_data,
        RestorePurpose::Replace | RestorePurpose::Rehearsal => !copy.is_released,
    };
    is_claimed.then(|| {
        other(
            JobKey(copy.purpose, copy.target.clone(), copy.timeline, copy.resolution.clone()),
            copy.stage == RestoreStage::Recovered,
        )
    })
}

fn choose(nodes: &Nodes, request: &RestoreRequest) -> Result<Start, BackupError> {
    let find = |test: &dyn Fn(&Node) -> bool| nodes.iter().find(|(_, node)| test(node)).map(|(name, _)| name.clone());
    let (leader, is_stopped) = (find(&Node::is_leader), nodes.values().any(|node| node.state.is_held));
    let mut continued = None;
    for other in nodes.iter().filter_map(|(name, node)| claim(name, node)) {
        let node = nodes.get(&other.node);
        let is_same = other.purpose == request.purpose
            && other.target == request.target.as_str()
            && other.timeline == request.timeline
            && is_same_limit(other.resolution.as_ref(), request.resolution.as_ref());
        // The leader's data is already overwritten, so after a failure the operator may try another target.
        let is_retry = request.purpose == RestorePurpose::InPlace
            && node.is_some_and(|node| {
                let is_released = node.state.copy.as_ref().is_some_and(|copy| copy.is_released);
                is_released && !node.state.has_data && node.running_job().is_none()
            });
        if (is_same || is_retry) && request.node.as_ref().is_none_or(|name| *name == other.node) {
            continued = Some(other.node);
        } else {
            return Err(BackupError::OtherRestore(Box::new(other)));
        }
    }
    let node = match continued.or_else(|| request.node.clone()) {
        Some(node) if !is_stopped || request.purpose == RestorePurpose::InPlace => node,
        _ if is_stopped => return Err(BackupError::StillHeld),
        _ if request.target == Target::Undo => {
            find(&|node| node.state.has_previous_data).ok_or(BackupError::NothingToUndo)?
        }
        _ => leader.clone().ok_or(BackupError::NoLeader(Task::Restore))?,
    };
    if request.purpose != RestorePurpose::Rehearsal && !is_stopped && request.target != Target::Undo {
        match &leader {
            None => return Err(BackupError::NoLeader(Task::Restore)),
            Some(leader) if *leader != node => return Err(BackupError::NotLeader(node)),
            Some(_) => {}
        }
    }
    Ok(Start { node, leader, is_stopped })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::{RestoreState, ServerRole};

    fn name(text: &str) -> NodeName {
        NodeName::new(text).unwrap()
    }

    /// db01 is the leader, and `change` edits the state of db01 and db02.
    fn chosen(
        purpose: RestorePurpose,
        change: impl Fn(&mut RestoreState, &mut RestoreState),
    ) -> Result<String, String> {
        let state = |role| RestoreState {
            role,
            has_data: true,
            can_start: true,
            has_previous_data: false,
            is_held: false,
            copy: None,
        };
        let (mut first, mut second) = (state(ServerRole::Leader), state(ServerRole::Replica));
        change(&mut first, &mut second);
        let nodes = [("db01", first), ("db02", second)].map(|(node, state)| (name(node), Node { state, job: None }));
        let start = choose(
            &nodes.into(),
            &RestoreRequest {
                target: Target::Latest,
                timeline: None,
                resolution: None,
                purpose,
                node: None,
                accepts_loss: false,
            },
        );
        start.map(|start| start.node.to_string()).map_err(|error| error.to_string())
    }

    #[allow(clippy::unnecessary_wraps, reason = "it is assigned to an optional field")]
    fn copy(target: &str, purpose: RestorePurpose, is_released: bool) -> Option<CopyState> {
        Some(CopyState {
            expected_loss: None,
            target: target.to_owned(),
            timeline: None,
            resolution: None,
            purpose,
            stage: RestoreStage::Planned,
            is_released,
            is_running: false,
        })
    }

    #[test]
    fn the_work_of_an_interrupted_restore_is_never_overwritten() {
        use RestorePurpose::{Rehearsal, Replace, Scheduled};
        let with = |purpose, copy: Option<CopyState>| chosen(purpose, |leader, _| leader.copy.clone_from(&copy));
        assert_eq!(with(Replace, copy("latest", Replace, false)).unwrap(), "db01");
        assert_eq!(with(Replace, copy("noon", Replace, false)).unwrap_err(), "another restore is unfinished on db01");
        assert!(with(Rehearsal, copy("latest", Replace, false)).is_err());
        assert!(
            with(Replace, copy("latest", Replace, false).map(|copy| CopyState { timeline: Some(2), ..copy })).is_err()
        );
        assert!(with(Replace, copy("noon", Replace, true)).is_ok());
        assert!(with(Replace, copy("latest", Scheduled, false)).is_ok());
    }

    #[test]
    fn only_a_rehearsal_continues_on_a_former_leader() {
        let on_replica = |purpose| chosen(purpose, |_, replica| replica.copy = copy("latest", purpose, false));
        assert_eq!(on_replica(RestorePurpose::Rehearsal).unwrap(), "db02");
        assert!(on_replica(RestorePurpose::Replace).unwrap_err().contains("db02, which is not the leader"));
    }

    #[test]
    fn a_stopped_cluster_accepts_only_its_restore_in_place() {
        let stopped = |purpose, copy: Option<CopyState>| {
            chosen(purpose, |first, second| {
                (first.role, first.is_held, second.role, second.is_held) =
                    (ServerRole::Stopped, true, ServerRole::Stopped, true);
                (second.has_data, second.copy) = (false, copy.clone());
            })
        };
        let in_place = RestorePurpose::InPlace;
        assert_eq!(stopped(in_place, copy("latest", in_place, false)).unwrap(), "db02");
        assert_eq!(stopped(in_place, copy("noon", in_place, true)).unwrap(), "db02");
        assert!(stopped(in_place, copy("noon", in_place, false)).is_err());
        assert!(stopped(RestorePurpose::Replace, copy("latest", in_place, true)).is_err());
        assert!(stopped(in_place, None).unwrap_err().contains("keeps Patroni stopped"));
    }
}
