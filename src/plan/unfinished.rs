//! The status line and the hint of an unfinished workflow. A workflow whose stages need other words supplies them in its own module.

use super::{adoption, major_upgrade, releases, site};
use crate::health::{UnfinishedWorkflow, WorkflowKind, WorkflowRecord};
use crate::message::{Message, msg};

/// The status line and the hint of an unfinished workflow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unfinished {
    /// Names the workflow and its stage.
    pub description: Message,
    /// Names the commands that continue and cancel it.
    pub hint: Message,
}

impl Unfinished {
    /// Describes a workflow.
    pub fn of(workflow: &UnfinishedWorkflow) -> Self {
        let usual = Self::interrupted(&workflow.record);
        let own = match workflow.kind() {
            Some(WorkflowKind::Adoption) => adoption::unfinished(workflow, usual),
            Some(WorkflowKind::Upgrade) => major_upgrade::unfinished(workflow, usual),
            Some(WorkflowKind::Crossover) => releases::unfinished(workflow, usual),
            Some(WorkflowKind::SiteSwitchover) => site::unfinished(workflow, usual),
            _ => usual,
        };
        if !workflow.is_newer() {
            return own;
        }
        let hint = msg!(
            "A newer release of quorate has started it. Use that release to continue it, or to run `quorate {cancel}`.",
            cancel = workflow.record.cancel
        );
        Self { hint, ..own }
    }

    fn interrupted(WorkflowRecord { name, stage, resume, cancel, .. }: &WorkflowRecord) -> Self {
        let hint = match resume {
            Some(resume) if cancel.is_empty() => {
                msg!("If it is no longer running, run `quorate {resume}` to continue it.")
            }
            Some(resume) => msg!(
                "If it is no longer running, run `quorate {resume}` to continue it, or `quorate {cancel}` to cancel it."
            ),
            None => msg!(
                "It may have passed its point of no return, so do not repeat it. If it is no longer running, run `quorate {cancel}` to clean up, then check the cluster's data."
            ),
        };
        Self { description: msg!("`quorate {name}` has not finished (stage: {stage})"), hint }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::StoredWorkflow;

    #[test]
    fn the_record_of_a_later_release_names_its_command() {
        let text = r#"{"version": 2, "name": "migrate", "cancel": "migrate cancel", "other": []}"#.to_owned();
        let hint = Unfinished::of(&UnfinishedWorkflow::newest(&[StoredWorkflow { age: 0, text }]).unwrap()).hint;
        assert!(hint.english().contains("that release to continue it, or to run `quorate migrate cancel`"));
    }
}
