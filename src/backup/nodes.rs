//! Runs tasks of the node program on the database nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use super::error::{BackupError, ScriptFailure, Task};
use crate::cluster::{Cluster, NodeName};
use crate::host::{Fleet, Host, HostError, task_command};
use crate::message::{Phrase, ToMessage};
use crate::protocol::{BackupTask, TaskRequest, TaskResult};

/// The time limit of one task. A backup or a restore of a large database can take days.
pub const TIME_LIMIT: Duration = Duration::from_hours(168);

/// The result of a task on a host that has responded.
pub(crate) type Answer<T> = Result<T, ScriptFailure>;

/// Performs a task on one host.
pub(crate) async fn perform<T: DeserializeOwned>(
    host: &Host,
    task: Task,
    title: Phrase,
    request: &TaskRequest,
) -> Result<Answer<T>, HostError> {
    let output = host.run(&task_command(&host.name, title.to_message(), request).timeout(TIME_LIMIT)).await?;
    let failure = ScriptFailure::new(task, &host.name, title, &output.errors());
    Ok(match serde_json::from_slice(&output.stdout) {
        Ok(result) => read_result(result, failure),
        Err(error) if output.success() => Err(failure.with_error(&error.to_string())),
        Err(_) => Err(failure),
    })
}

/// Returns the value of a result, or adds its error to `failure`.
pub(crate) fn read_result<T>(result: TaskResult<T>, failure: ScriptFailure) -> Answer<T> {
    match result {
        TaskResult::Done(value) => Ok(value),
        TaskResult::Refused(notice) => Err(failure.with_reason(notice)),
        TaskResult::Failed(error) => Err(failure.with_error(&error)),
    }
}

/// The results of one task on the database nodes.
pub(super) struct Answers<T> {
    pub(super) by_node: BTreeMap<NodeName, Answer<T>>,
    /// Why the other nodes have no result.
    pub(super) unreachable: Vec<HostError>,
}

/// Performs a task on the database nodes. A check needs all of them, and the other tasks at least one.
pub(super) async fn on_all<T: DeserializeOwned>(
    cluster: &Cluster,
    title: Phrase,
    request: BackupTask,
) -> Result<Answers<T>, BackupError> {
    let (fleet, unreachable) = Fleet::connect_database_nodes(cluster).await?;
    let mut answers = Answers { by_node: BTreeMap::new(), unreachable: unreachable.into_values().collect() };
    let needs_all = request == BackupTask::Check;
    let task = match request {
        BackupTask::Check => Task::Check,
        BackupTask::PreviewExpiry => Task::Expire,
        _ => Task::Backup,
    };
    let request = TaskRequest::Backup(request);
    let hosts = fleet.hosts().filter(|_| !needs_all || answers.unreachable.is_empty());
    let results =
        join_all(hosts.map(async |host| (host.name.clone(), perform(host, task, title, &request).await))).await;
    fleet.close().await;
    for (node, result) in results {
        match result {
            Ok(answer) => drop(answers.by_node.insert(node, answer)),
            Err(error) => answers.unreachable.push(error),
        }
    }
    if answers.by_node.is_empty() || (needs_all && !answers.unreachable.is_empty()) {
        return Err(answers.unreachable.into());
    }
    Ok(answers)
}

/// Returns the result of each node, or the first failure.
pub(super) fn successful<T>(answers: BTreeMap<NodeName, Answer<T>>) -> Result<BTreeMap<NodeName, T>, BackupError> {
    answers.into_iter().map(|(node, answer)| Ok((node, answer?))).collect()
}
