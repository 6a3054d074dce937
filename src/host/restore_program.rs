//! The command that performs one step of a restore.
//!
//! A step runs in a process of its own, because it changes its user and its mount namespace. It receives its source code on standard
//! input, so a restore also works on a node that an earlier release has set up.

use std::time::Duration;

use serde_json::json;

use super::Command;
use crate::cluster::NodeName;
use crate::message::Message;
use crate::protocol::RestoreStep;
use crate::protocol::sources::{BACKUP_MODULES, LOADER, RESTORE_ENTRY, RESTORE_MODULES};

/// The time limit of a step. Checkpoints and deletions take longer in a larger database.
const STEP_LIMIT: Duration = Duration::from_secs(86_400);

/// Checks the interpreter before it reads any input, so that `start-node.sh` can try the next one.
const START_UP: &str = r#"
import sys
try:
    assert sys.version_info >= (3, 9)
    import json
except (AssertionError, ImportError):
    sys.exit(94)
program = json.load(sys.stdin)
exec(program["loader"])
sys.meta_path.insert(0, Loader(dict(program["sources"])))
from quorate_node import restore_step
sys.exit(restore_step.main(program["request"]))"#;

/// Returns the command for a step. It prints its result as JSON. Its input is a JSON object, whose field `request` has the step.
pub fn restore_command(node: &NodeName, title: Message, step: &RestoreStep) -> Command {
    let sources: Vec<_> =
        [("quorate_node", "")].iter().chain(BACKUP_MODULES).chain(RESTORE_MODULES).chain(RESTORE_ENTRY).collect();
    let program = json!({"loader": LOADER, "sources": sources, "request": {"node": node, "step": step}});
    let command = Command::new("restore", title, include_str!("start-node.sh")).args([START_UP, "restore", "step"]);
    command.stdin(program.to_string()).timeout(STEP_LIMIT)
}
