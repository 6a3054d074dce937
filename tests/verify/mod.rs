//! Health checks, on recorded probe responses.

mod applications;
mod archiving;
mod backup_health;
pub(crate) mod client;
mod direct;
pub(crate) mod findings;
mod logs;
mod pooler;
mod replication;
mod resources;
mod runtime;
mod sessions;
mod startup;
mod unreadable;
