//! Runs commands on hosts as steps, which are the units of progress and failure that the user sees.

use futures_util::future::join_all;

use super::error::ApplyError;
use super::failure::{FailureKind, StepFailure};
use crate::host::{Command, Fleet, Host, Output};
use crate::message::{Message, msg};
use crate::observe::Events;
use crate::plan::Action;

/// Fails if a signal has asked the run to stop.
pub(crate) fn stop_if_requested(events: &Events) -> Result<(), ApplyError> {
    events.wished_end().map_or(Ok(()), |code| Err(ApplyError::Stopped(code)))
}

/// Returns the title of a step that waits.
pub(crate) fn waiting_for(until: &Message) -> Message {
    msg!("waiting for {until}")
}

/// Runs one command on a host as a step; an exit code other than 0 is a failure of the step.
pub(crate) async fn step(events: &Events, host: &Host, command: Command) -> Result<Output, ApplyError> {
    events
        .step(host.name.as_str(), command.step.clone(), async {
            let output = host.run(&command).await.map_err(ApplyError::Lost)?;
            if output.success() {
                Ok(output)
            } else {
                Err(ApplyError::Step(Box::new(failure(host, &command, &output))))
            }
        })
        .await
}

/// Describes a failed command, with the last lines of its standard output and then its standard error.
pub(crate) fn failure(host: &Host, command: &Command, output: &Output) -> StepFailure {
    let said = last_lines(&format!("{}\n{}", output.text(), output.errors()));
    StepFailure {
        host: host.name.to_string(),
        step: command.step.clone(),
        kind: FailureKind::Exit,
        code: output.code,
        said,
    }
}

/// Returns the last 20 lines that are not blank.
pub(crate) fn last_lines(text: &str) -> String {
    let all: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    all.get(all.len().saturating_sub(20)..).unwrap_or_default().join("\n")
}

/// Runs the same work on all hosts at once, waits for all, and reports the first failure in the order of names.
pub(super) async fn on_all<'a, F>(fleet: &'a Fleet, work: impl Fn(&'a Host) -> F) -> Result<(), ApplyError>
where
    F: Future<Output = Result<(), ApplyError>> + 'a,
{
    on_hosts(fleet.hosts(), work).await
}

/// Like [`on_all`], for some of the hosts.
pub(super) async fn on_hosts<'a, F>(
    hosts: impl Iterator<Item = &'a Host>,
    work: impl Fn(&'a Host) -> F,
) -> Result<(), ApplyError>
where
    F: Future<Output = Result<(), ApplyError>> + 'a,
{
    join_all(hosts.map(work)).await.into_iter().collect()
}

/// Describes an action for the progress display.
pub(crate) fn label(action: &Action) -> Message {
    let description = action.description();
    action.node().map_or_else(|| description.clone(), |node| msg!("{node}: {description}"))
}
