//! Sends the steps of a restore to the nodes.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use crate::apply::job;
use crate::backup::{BackupError, Task, nodes};
use crate::cluster::{NodeName, NodeRole};
use crate::host::{Fleet, Host};
use crate::message::{Phrase, phrase};
use crate::protocol::{JobState, JobStatus, RestoreState, RestoreStep, ServerRole, TaskRequest};

pub(super) const CHECKING_DATA: Phrase = phrase!("checking that the data directory can be replaced");
pub(super) const FORGETTING: Phrase = phrase!("deleting the data from before the restore");

/// The name of the job that restores the copy.
pub(super) const JOB: &str = "restore";

/// The state of a node, and its restore job.
#[derive(Debug, Clone)]
pub(super) struct Node {
    pub(super) state: RestoreState,
    pub(super) job: Option<JobStatus>,
}

impl Node {
    pub(super) fn running_job(&self) -> Option<&JobStatus> {
        self.job.as_ref().filter(|job| job.state == JobState::Running)
    }

    pub(super) fn is_leader(&self) -> bool {
        self.state.role == ServerRole::Leader
    }
}

pub(super) type Nodes = BTreeMap<NodeName, Node>;

/// Performs a step, and parses its result.
pub(super) async fn query<T: DeserializeOwned>(
    host: &Host,
    task: Task,
    title: Phrase,
    step: &RestoreStep,
) -> Result<T, BackupError> {
    Ok(nodes::perform(host, task, title, &TaskRequest::Restore(step.clone())).await??)
}

/// Performs a step that has no result.
pub(super) async fn perform(host: &Host, task: Task, title: Phrase, step: &RestoreStep) -> Result<(), BackupError> {
    query(host, task, title, step).await
}

/// Performs a step on all database nodes at once, and waits for all of them.
pub(super) async fn on_all(fleet: &Fleet, task: Task, title: Phrase, step: &RestoreStep) -> Result<(), BackupError> {
    join_all(fleet.with_role(NodeRole::Database).map(|host| perform(host, task, title, step)))
        .await
        .into_iter()
        .collect()
}

/// Reads the state of a node. The job is read first: if it ends in between, the state includes its work.
pub(super) async fn read(host: &Host, task: Task) -> Result<Node, BackupError> {
    let job = job::status(host, JOB).await?;
    let state = query(host, task, phrase!("reading the state of the restore"), &RestoreStep::Status).await?;
    Ok(Node { state, job })
}

/// Reads the state of all database nodes.
pub(super) async fn read_all(fleet: &Fleet, task: Task) -> Result<Nodes, BackupError> {
    let nodes = fleet.with_role(NodeRole::Database).map(async |host| Ok((host.name.clone(), read(host, task).await?)));
    join_all(nodes).await.into_iter().collect()
}

/// Returns the connection to a node.
pub(super) fn host<'a>(fleet: &'a Fleet, node: &NodeName) -> Result<&'a Host, BackupError> {
    let missing = || {
        fleet.left_out().get(node).map_or_else(|| BackupError::Unreachable(node.clone()), |error| error.clone().into())
    };
    fleet.host(node).ok_or_else(missing)
}
