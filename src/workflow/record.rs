//! Reads and writes the record of a workflow on the connected hosts. `health::WorkflowRecord` is its format.

use crate::apply::ApplyError;
use crate::apply::step::failure;
use crate::health::{StoredWorkflow, UnfinishedWorkflow, WorkflowRecord};
use crate::host::{Command, Fleet, split_answers};
use crate::message::{Message, msg};
use crate::observe::ObserveError;

fn command(title: Message) -> Command {
    Command::new("workflow", title, include_str!("record.sh"))
}

/// Returns the newest record. A host that is lost is an error only if `needs_all` is set.
pub(super) async fn read(fleet: &Fleet, needs_all: bool) -> Result<Option<UnfinishedWorkflow>, ApplyError> {
    let query = command(msg!("checking for an unfinished operation")).arg("read");
    let (outputs, lost) = split_answers(fleet.ask_all(|_| query.clone()).await);
    if needs_all && !lost.is_empty() {
        return Err(ObserveError::Hosts(lost.into_values().collect()).into());
    }
    let parse = |output: String| {
        let (age, text) = output.split_once('\n')?;
        Some(StoredWorkflow { age: age.parse().ok()?, text: text.to_owned() })
    };
    let copies: Vec<StoredWorkflow> = outputs.values().filter_map(|output| parse(output.text())).collect();
    Ok(UnfinishedWorkflow::newest(&copies))
}

/// Stores the record. One copy is enough: a full disk or a lost proxy must not stop a workflow while the cluster is down.
pub(super) async fn write(fleet: &Fleet, record: &WorkflowRecord) -> Result<(), ApplyError> {
    let text = serde_json::to_string(record).map_err(|error| ApplyError::Bug(Message::verbatim(error)))?;
    let results = on_all(fleet, &command(msg!("saving the progress of the operation")).args(["write", &text])).await;
    if results.iter().any(Result::is_ok) { Ok(()) } else { results.into_iter().collect() }
}

/// Deletes all copies.
pub(super) async fn delete(fleet: &Fleet) -> Result<(), ApplyError> {
    on_all(fleet, &command(msg!("removing the record of the operation")).arg("delete")).await.into_iter().collect()
}

async fn on_all(fleet: &Fleet, command: &Command) -> Vec<Result<(), ApplyError>> {
    let results = fleet.hosts().map(async |host| {
        let output = host.run(command).await.map_err(ApplyError::Lost)?;
        if output.success() { Ok(()) } else { Err(ApplyError::Step(Box::new(failure(host, command, &output)))) }
    });
    futures_util::future::join_all(results).await
}
