//! Performs the actions of a plan in order: activates files, reloads and restarts services, and rolls back a change that fails.

pub(super) mod activate;
pub(super) mod change;
pub(super) mod remove;
