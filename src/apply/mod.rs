//! Performs a plan on the hosts. It emits events and prints nothing.
//!
//! `phases.rs` lists the phases of `quorate apply`, and `operate.rs` those of an operator's request, such as a switchover. Both
//! perform the plan's actions through the dispatch in `rollout/activate.rs`.
//!
//! Imports go one way: `rollout` uses `install`, `database` and `members`; `database` and `members` use `wait`; all of them use
//! the shared files `service.rs`, `step.rs`, `job.rs`, `poll.rs`, `run.rs` and `error.rs`.

pub(crate) mod call;
pub(crate) mod client_hold;
pub mod connections;
pub(crate) mod database;
mod destroy;
mod drill;
mod error;
mod failure;
pub(crate) mod install;
pub(crate) mod job;
mod lock;
mod measure;
pub(crate) mod members;
pub(crate) mod operate;
pub(crate) mod other_runs;
mod packages_error;
mod phases;
pub(crate) mod poll;
mod reconnect;
pub(crate) mod record;
pub(crate) mod rollout;
pub(crate) mod routing;
pub(crate) mod run;
pub(crate) mod service;
pub(crate) mod step;
pub(crate) mod wait;

pub use destroy::{Destroyed, destroy};
pub use drill::{DrillOrder, DrillOutcome, drill};
pub use error::ApplyError;
pub use failure::{FailureKind, StepFailure};
pub use install::bundle::{BundleOrder, create_bundle};
pub use install::check::check;
pub use install::forecast::preview;
pub use operate::operate;
pub use packages_error::PackageFailure;
pub(crate) use phases::open_firewalls;
pub use phases::{Options, apply, apply_stages};
pub use reconnect::reconnect_pools;
pub use record::forget_old;
pub use run::Outcome;
