//! Health checks, on recorded probe responses.

mod applications;
mod archiving;
mod backup_health;
pub(crate) mod findings;
mod replication;
mod unreadable;
