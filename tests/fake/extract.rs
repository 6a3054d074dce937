//! The steps of an extraction. A job does its work when it receives its input.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate::cluster::{NodeName, sha256};
use quorate::host::Command;
use quorate::host::journal::{Record, records};
use quorate::protocol::{ExtractStep, TaskRequest};
use serde_json::{Value, json};

use super::{World, task_of};

#[derive(Debug, Clone, Default)]
pub(crate) struct Extractions {
    /// The nodes that have a dump.
    pub(crate) dumps: BTreeSet<NodeName>,
    pub(crate) recoveries: usize,
    /// The new databases.
    pub(crate) created: Vec<String>,
    /// The kind of a step, or the id of a command, that fails.
    pub(crate) failing: Option<&'static str>,
    pub(crate) journal: Vec<Record>,
    /// The name of the database in the dump.
    working_name: Option<String>,
    outputs: BTreeMap<String, String>,
}

fn step_of(command: &Command) -> Option<ExtractStep> {
    let TaskRequest::Extract(request) = task_of(&Command { id: "task", ..command.clone() })? else { return None };
    Some(request.step)
}

impl Extractions {
    fn perform(&mut self, name: &NodeName, step: ExtractStep) -> String {
        if self.failing.is_some_and(|kind| json!(step)["kind"] == kind) {
            return json!({"failed": "the row of Ann is invalid"}).to_string();
        }
        let result = match step {
            ExtractStep::Dump(request) => {
                self.recoveries += 1;
                self.dumps.insert(name.clone());
                self.working_name = request.working_name;
                let needs = self.working_name.as_ref().map(|_| json!({"roles": [], "tablespaces": {}}));
                let file = json!({"name": "dump", "bytes": 4, "sha256": sha256(b"rows")});
                json!({"directory": "/kept", "files": [file], "tables": [], "notes": [], "needs": needs, "subject": request.subject})
            }
            ExtractStep::Load { working_name, name: database, .. } => {
                assert!(self.dumps.contains(name) && self.working_name == Some(working_name));
                self.created.push(database);
                Value::Null
            }
            ExtractStep::Survey { .. } => json!([]),
            ExtractStep::PrepareLoad { .. } => json!({"directory": "/kept", "locations": {}}),
            ExtractStep::Discard => json!(self.dumps.remove(name)),
            _ => Value::Null,
        };
        json!({"done": result}).to_string()
    }
}

impl World {
    pub(super) fn extract_command(&mut self, name: &NodeName, command: &Command) -> Option<(i32, String, Duration)> {
        let state = &mut self.extractions;
        let job = command.args.first().filter(|job| job.starts_with("extract"));
        let text = match command.id {
            id if state.failing == Some(id) => return Some((1, String::new(), Duration::ZERO)),
            "task" => state.perform(name, step_of(command)?),
            "job-input" => {
                let (job, output) = (job?.clone(), state.perform(name, step_of(command)?));
                state.outputs.insert(job, output);
                String::new()
            }
            "job-output" => state.outputs[job?].clone(),
            "read-dump" => state.dumps.get(name).map_or_default(|_| "rows".to_owned()),
            "write-dump" => {
                state.dumps.insert(name.clone());
                String::new()
            }
            "journal" if command.args.last()? == "extractions" => {
                state.journal.extend(records(&String::from_utf8_lossy(&command.stdin)));
                String::new()
            }
            _ => return None,
        };
        Some((0, text, Duration::ZERO))
    }
}
