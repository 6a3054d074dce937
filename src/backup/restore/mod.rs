//! The workflow of a restore. Each function is one stage, so that the caller can ask for confirmation between two of them:
//!
//! 1. [`locate`] chooses the node, and refuses a restore that conflicts with another one or could not be completed.
//! 2. [`restore_copy`] restores a copy as a job on that node, while the cluster keeps running. A restore in place calls [`plan_in_place`]
//!    and [`restore_in_place`] instead, which stops the cluster.
//! 3. [`RestoredCopy::inspect`] checks the copy and runs the `--show` query. [`invalidated_slots`] lists the slots whose clients
//!    cannot continue.
//! 4. [`crate::apply::operate`] replaces the data on all nodes, under the cluster lock.
//! 5. [`RestoredCopy::discard`] deletes an unused copy, or [`RestoredCopy::keep`] keeps it for another attempt.
//!
//! Every stage can be interrupted and repeated. Only [`cancel`] and [`forget`] delete the work of another run.

mod choice;
mod cleanup;
mod copy;
mod in_place;
mod job;
mod slots;
mod steps;

pub use choice::{Order, Start, locate};
pub use cleanup::{Canceled, cancel, explain_missing_undo, forget};
pub use copy::{KeptCopy, RestoredCopy, restore_copy};
pub use in_place::{plan_in_place, restore_in_place};
pub use slots::{InvalidatedSlot, LISTING_SLOTS, invalidated_slots};
pub use steps::{CHECKING_DATA, DISCARDING, FORGETTING, KEEPING};
