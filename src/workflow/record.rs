//! Reads and writes the record of a workflow on the connected hosts. `health::WorkflowRecord` is its format.

use std::collections::BTreeMap;

use super::{Recording, RunState, StageKind, Workflow};
use crate::apply::ApplyError;
use crate::apply::step::failure;
use crate::cluster::NodeName;
use crate::health::{StoredWorkflow, UnfinishedWorkflow, WorkflowRecord};
use crate::host::{Command, Fleet, split_answers};
use crate::message::{Message, msg};
use crate::observe::ObserveError;

fn command(title: Message) -> Command {
    Command::new("workflow", title, include_str!("record.sh"))
}

/// Returns the newest record. A host that is lost is an error only if `needs_all` is set.
pub(super) async fn read(fleet: &Fleet, needs_all: bool) -> Result<Option<UnfinishedWorkflow>, ApplyError> {
    Ok(UnfinishedWorkflow::newest(copies(fleet, needs_all).await?.values()))
}

/// Like [`read`], but returns the copy of each host that has one.
pub(super) async fn copies(fleet: &Fleet, needs_all: bool) -> Result<BTreeMap<NodeName, StoredWorkflow>, ApplyError> {
    let query = command(msg!("checking for an unfinished operation")).arg("read");
    let (outputs, lost) = split_answers(fleet.ask_all(|_| query.clone()).await);
    if needs_all && !lost.is_empty() {
        return Err(ObserveError::Hosts(lost.into_values().collect()).into());
    }
    let parse = |output: String| {
        let (age, text) = output.split_once('\n')?;
        Some(StoredWorkflow { age: age.parse().ok()?, text: text.to_owned() })
    };
    Ok(outputs.into_iter().filter_map(|(node, output)| Some((node, parse(output.text())?))).collect())
}

/// Updates the record before a stage runs.
pub(super) async fn begin_stage<W: Workflow>(
    workflow: &W,
    fleet: &Fleet,
    state: &RunState,
    name: &str,
    kind: StageKind,
) -> Result<(), ApplyError> {
    // The record then stays that of the point of no return, and a failure to write cannot stop the remaining stages.
    let is_final = !W::IS_REPEATABLE && state.has_passed_point_of_no_return.get();
    match (kind, workflow.recording()) {
        // If this fails, the driver tries again at the end.
        (StageKind::Closing, _) => drop(end::<W>(fleet, state).await),
        (StageKind::Check, _) | (_, None) => {}
        _ if is_final || state.keeps_other_record.get() => {}
        (_, Some(Recording { resume, cancel, valid_seconds, data })) => {
            state.sequence.set(state.sequence.get().saturating_add(1));
            state.owns_record.set(true);
            state.has_written_record.set(true);
            let record = WorkflowRecord {
                version: WorkflowRecord::VERSION,
                name: W::KIND.to_string(),
                stage: name.to_owned(),
                resume: (W::IS_REPEATABLE || kind != StageKind::PointOfNoReturn).then_some(resume),
                cancel,
                sequence: state.sequence.get(),
                valid_seconds,
                is_canceled: false,
                data,
            };
            write(fleet, &record).await?;
        }
    }
    Ok(())
}

/// Ends the record, if this run has written it or ends its workflow. An unreachable host keeps its copy, so a canceled record outranks that.
pub(super) async fn end<W: Workflow>(fleet: &Fleet, state: &RunState) -> Result<(), ApplyError> {
    if !state.owns_record.get() {
        return Ok(());
    }
    if fleet.left_out().is_empty() || W::STAYS_ON_SKIPPED_HOSTS {
        delete(fleet).await?;
    } else {
        let (version, sequence) = (WorkflowRecord::VERSION, state.sequence.get().saturating_add(1));
        write(fleet, &WorkflowRecord { version, sequence, is_canceled: true, ..WorkflowRecord::default() }).await?;
    }
    state.owns_record.set(false);
    Ok(())
}

/// Stores the record. One copy is enough: a full disk or a lost proxy must not stop a workflow while the cluster is down.
async fn write(fleet: &Fleet, record: &WorkflowRecord) -> Result<(), ApplyError> {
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
