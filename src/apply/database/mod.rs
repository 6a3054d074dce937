//! Actions on PostgreSQL and Patroni: switchover, restart, reinitialization, restore, roles, settings and maintenance mode.

pub(super) mod backlog;
pub(super) mod bootstrap;
mod candidate;
pub(super) mod extensions;
pub(super) mod pause;
mod promotion;
pub(super) mod reinit;
pub(super) mod restart;
pub(super) mod restore;
pub(super) mod roles;
pub(super) mod server;
pub(super) mod settings;
pub(super) mod sql;
pub(super) mod switchover;
mod synchronous;
