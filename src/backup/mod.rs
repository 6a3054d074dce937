//! The workflows of `quorate backup` and `quorate restore`. They run pgBackRest on the nodes, through the scripts in
//! `templates/pgbackrest/`, and print nothing.
//!
//! A restore has these steps. Each is a separate call, so that the caller can still clean up after it has interrupted one:
//! 1. [`check_replaceable`] refuses a restore that could not be completed.
//! 2. [`restore_copy`] restores a copy next to the leader's data directory, while the cluster keeps running.
//! 3. [`RestoredCopy::inspect`] checks the copy and runs the `--show` query.
//! 4. [`crate::apply::operate`] replaces the data on all nodes, under the cluster lock.
//! 5. [`RestoredCopy::discard`] deletes an unused copy, or [`RestoredCopy::keep`] keeps it for another attempt.

mod error;
mod inspection;
mod list;
mod nodes;
mod restore;
mod script;
mod take;
mod target;
mod texts;

pub use error::{BackupError, ScriptFailure, Task};
pub use inspection::{Checks, INSPECTING, Inspection, PreparedTransaction, QueryResult};
pub use list::{BackupSet, READING, list};
pub use nodes::TIME_LIMIT;
pub use restore::{
    CHECKING_DATA, DISCARDING, FORGETTING, KEEPING, KeptCopy, RESTORING, RestoredCopy, check_replaceable,
    discard_unfinished, forget, restore_copy,
};
pub use take::{CHECKING, Checked, TAKING, Taken, check, take, warnings};
pub use target::Target;
