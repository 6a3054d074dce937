//! Actions on PostgreSQL and Patroni: switchover, restart, reinitialization, restore, roles, settings and maintenance mode.

pub(crate) mod backlog;
pub(super) mod bootstrap;
mod candidate;
pub(crate) mod extensions;
pub(crate) mod pause;
mod promotion;
pub(super) mod reinit;
pub(super) mod restart;
pub(crate) mod roles;
pub(crate) mod server;
pub(super) mod sessions;
pub(super) mod settings;
pub(crate) mod shutdown;
pub(crate) mod source;
pub(crate) mod sql;
pub(crate) mod standing;
pub(crate) mod switchover;
mod synchronous;
mod termination;
