//! Performs the actions of a plan in order: activates files, reloads and restarts services, and rolls back a change that fails.

pub(crate) mod activate;
mod change;
mod paused_restart;
mod remove;
mod rollback;
mod runtime;
mod update;
mod waves;
