//! Sends the steps of an upgrade to the nodes.

use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use crate::apply::job::{self, Job};
use crate::apply::step::{failure, last_lines};
use crate::apply::{ApplyError, FailureKind, StepFailure, call};
use crate::backup::TIME_LIMIT;
use crate::cluster::{NodeName, NodeRole};
use crate::health::Finding;
use crate::host::{Command, Fleet, Host, task_command};
use crate::message::{Message, ToMessage, msg};
use crate::observe::{Events, ObserveError};
use crate::plan::{UpgradePhase, UpgradeStates};
use crate::protocol::{JobState, TaskRequest, TaskResult, UpgradeStep};
use crate::workflow::Session;

/// The job that runs `pg_upgrade` on the leader.
pub(super) const UPGRADE_JOB: &str = "upgrade";
/// The job of a rehearsal.
pub(super) const REHEARSAL_JOB: &str = "upgrade-rehearsal";

fn command(host: &Host, title: &Message, step: &UpgradeStep) -> Command {
    task_command(&host.name, title.clone(), &TaskRequest::Upgrade(step.clone())).timeout(TIME_LIMIT)
}

/// Parses the output of a step. A refusal of a check says that the cluster is unchanged.
fn parse<T: DeserializeOwned>(
    host: &Host,
    title: &Message,
    step: &UpgradeStep,
    output: &[u8],
) -> Result<T, ApplyError> {
    let node = &host.name;
    match serde_json::from_slice(output).map_err(|error| call::unreadable(title, &error.to_string()))? {
        TaskResult::Done(result) => Ok(result),
        TaskResult::Refused(notice) => {
            let (reason, hint) = (notice.to_message(), notice.hint().unwrap_or_default());
            Err(if matches!(step, UpgradeStep::Status | UpgradeStep::Prepare { .. } | UpgradeStep::Rehearse { .. }) {
                refuse(Finding::down("upgrade.check", node, reason).remedy(hint))
            } else {
                ApplyError::ServiceDefect { problem: msg!("{node}: {reason}"), hint }
            })
        }
        TaskResult::Failed(error) => {
            let (host, step, said) = (node.to_string(), title.clone(), last_lines(&error));
            Err(ApplyError::Step(Box::new(StepFailure { host, step, kind: FailureKind::Exit, code: 1, said })))
        }
    }
}

pub(super) fn refuse(finding: Finding) -> ApplyError {
    ObserveError::Refused(vec![finding]).into()
}

/// Fails if any of the findings is not ignored.
pub(super) fn permit(session: &Session<'_>, mut findings: Vec<Finding>) -> Result<(), ApplyError> {
    let ignored = session.context()?.ignored;
    findings.retain(|finding| !ignored.contains(finding.id));
    if findings.is_empty() { Ok(()) } else { Err(ObserveError::Refused(findings).into()) }
}

async fn send<T: DeserializeOwned>(host: &Host, title: &Message, step: &UpgradeStep) -> Result<T, ApplyError> {
    let command = command(host, title, step);
    let output = host.run(&command).await.map_err(ApplyError::Lost)?;
    if !output.success() {
        return Err(ApplyError::Step(Box::new(failure(host, &command, &output))));
    }
    parse(host, title, step, &output.stdout)
}

/// Performs a step on one node, shows it, and returns its result.
pub(super) async fn query<T: DeserializeOwned>(
    events: &Events,
    host: &Host,
    title: Message,
    step: &UpgradeStep,
) -> Result<T, ApplyError> {
    let value: serde_json::Value =
        events.step(host.name.as_str(), title.clone(), Box::pin(send(host, &title, step))).await?;
    serde_json::from_value(value).map_err(|error| call::unreadable(&title, &error.to_string()))
}

/// Performs a step on several nodes at once, and waits for all of them.
pub(super) async fn perform<'a>(
    events: &Events,
    hosts: impl IntoIterator<Item = &'a Host>,
    title: Message,
    step: &UpgradeStep,
) -> Result<(), ApplyError> {
    let steps = hosts.into_iter().map(|host| query::<serde_json::Value>(events, host, title.clone(), step));
    join_all(steps).await.into_iter().try_for_each(|result| result.map(drop))
}

/// Performs a step as a job, or attaches to that job.
pub(super) async fn run_job<T: DeserializeOwned>(
    events: &Events,
    host: &Host,
    name: &str,
    title: Message,
    step: &UpgradeStep,
) -> Result<T, ApplyError> {
    let job = Job {
        name: name.to_owned(),
        key: name.to_owned(),
        command: command(host, &title, step),
        keeps_processes: false,
    };
    let work = async { parse(host, &title, step, &Box::pin(job.run(events, host, |_, _| {})).await?) };
    events.step(host.name.as_str(), title.clone(), work).await
}

pub(super) fn databases(fleet: &Fleet) -> impl Iterator<Item = &Host> + Clone {
    fleet.with_role(NodeRole::Database)
}

/// Returns the database nodes except one.
pub(super) fn others<'a>(fleet: &'a Fleet, node: &'a NodeName) -> impl Iterator<Item = &'a Host> + Clone {
    databases(fleet).filter(move |host| host.name != *node)
}

pub(super) async fn read_all(fleet: &Fleet) -> Result<UpgradeStates, ApplyError> {
    let title = &msg!("reading the state of the upgrade");
    let states = databases(fleet)
        .map(async |host| Ok((host.name.clone(), Box::pin(send(host, title, &UpgradeStep::Status)).await?)));
    join_all(states).await.into_iter().collect()
}

/// Reads the states, and decides the phase. The jobs are read first: if one ends in between, the state includes its work.
pub(super) async fn read_phase(fleet: &Fleet) -> Result<(UpgradeStates, UpgradePhase), ApplyError> {
    let mut is_upgrading = false;
    for status in join_all(databases(fleet).map(|host| job::status(host, UPGRADE_JOB))).await {
        is_upgrading |= status?.is_some_and(|job| job.state == JobState::Running);
    }
    let states = read_all(fleet).await?;
    let phase = UpgradePhase::of(&states, is_upgrading);
    Ok((states, phase))
}

/// Terminates a job on all database nodes, and deletes its files.
pub(super) async fn forget_job(fleet: &Fleet, name: &str) -> Result<(), ApplyError> {
    join_all(databases(fleet).map(|host| job::forget(host, name))).await.into_iter().collect()
}

/// Returns the refusal of a command that does not suit the phase. `command` does.
pub(super) fn continue_with(command: &str) -> ApplyError {
    let text = msg!("another command of the major upgrade has not finished");
    refuse(Finding::down("change.workflow", "cluster", text).remedy(msg!("Run `quorate {command}` first.")))
}
