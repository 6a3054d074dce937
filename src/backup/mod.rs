//! The workflows of `quorate backup` and `quorate restore`. They run the code in `node/quorate_node/backup/` on the nodes, and print
//! nothing. `restore/mod.rs` lists the stages of a restore.

mod error;
mod info;
mod inspection;
mod list;
mod nodes;
mod restore;
mod script;
mod set_aside;
mod take;
mod target;
mod texts;

pub use error::{BackupError, CONTINUES, OtherRestore, STILL_STOPPED, ScriptFailure, Task};
pub use inspection::{Checks, INSPECTING, Inspection, PreparedTransaction, QueryResult};
pub use list::{BackupSet, READING, list};
pub use nodes::TIME_LIMIT;
pub use restore::{
    CHECKING_DATA, Canceled, DISCARDING, FORGETTING, InvalidatedSlot, KEEPING, KeptCopy, LISTING_SLOTS, Order,
    RestoredCopy, Start, cancel, explain_missing_undo, forget, invalidated_slots, locate, plan_in_place, restore_copy,
    restore_in_place,
};
pub use set_aside::{FINDING, set_aside_on};
pub use take::{CHECKING, Checked, TAKING, Taken, check, take, warnings};
pub use target::Target;

pub use crate::protocol::RestorePurpose;
