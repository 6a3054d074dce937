//! The commands of `quorate backup`, and the errors that they share with restores. They run the code in `node/quorate_node/backup/`
//! on the nodes, and print nothing.

mod error;
mod expire;
mod info;
mod list;
pub(crate) mod nodes;
pub(crate) mod set_aside;
mod take;

pub use crate::protocol::{Mistake, MistakeKind, Mistakes};
pub use error::{BackupError, CONTINUES, OtherRestore, STILL_STOPPED, ScriptFailure, Task};
pub use expire::{EXPIRING, PlannedExpiry, expire, plan_expiry};
pub use list::{BackupSet, READING, list};
pub use nodes::TIME_LIMIT;
pub use set_aside::{FINDING, set_aside_on};
pub use take::{CHECKING, Checked, TAKING, Taken, check, take, warnings};
