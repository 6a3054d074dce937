//! Waits for the cluster to reach a state.

pub(super) mod health;
pub(super) mod progress;
