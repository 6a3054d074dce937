//! The status line and the hint of an unfinished adoption.

use serde::Deserialize;

use crate::health::UnfinishedWorkflow;
use crate::message::msg;
use crate::plan::Unfinished;

/// The part of the record's data that the status line depends on.
#[derive(Deserialize)]
struct Progress {
    is_prepared: bool,
}

pub(in crate::plan) fn unfinished(workflow: &UnfinishedWorkflow, usual: Unfinished) -> Unfinished {
    let (record, cancel) = (&workflow.record, &workflow.record.cancel);
    if workflow.is_adopted() {
        let hint = record.resume.as_ref().filter(|_| !cancel.is_empty()).map_or(usual.hint, |resume| {
            msg!("When your applications work, run `quorate {resume}`. To return to the old services, run `quorate {cancel}`. Until then, quorate refuses other changes to the cluster.")
        });
        return Unfinished {
            description: msg!("quorate has adopted the cluster, and the adoption waits to be finished"),
            hint,
        };
    }
    if !Progress::deserialize(&record.data).is_ok_and(|progress| progress.is_prepared) {
        return usual;
    }
    let description = msg!(
        "`quorate adopt` has not finished (stage: {stage}), so automatic failover may be off",
        stage = record.stage
    );
    Unfinished { description, ..usual }
}
