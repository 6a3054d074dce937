//! Actions on PostgreSQL and Patroni: switchover, restart, reinitialization, roles, settings and maintenance mode.

pub(super) mod candidate;
pub(super) mod pause;
pub(super) mod restart;
pub(super) mod settings;
pub(super) mod switchover;
