//! Looks at hosts: what they are, what they have, and what the cluster on them says. Changes nothing.
//!
//! All commands look through this module. [`observe`] gives one [`HostView`](crate::plan::HostView) for each host, and the plan that
//! follows; [`verify`] judges the same look, [`removal_view()`] asks what `destroy` would take away, and [`survey`] what one
//! host is; [`Watch`] asks again and again. What a run waits for between two changes is asked here too (`probe`).

mod access;
mod admission;
mod archive_mode;
mod assumed;
mod certificates;
mod collect;
mod damage;
mod detours;
mod error;
mod event;
pub mod existing;
mod fitness;
mod healthy;
mod held_secrets;
mod history;
mod inventories;
mod logins;
pub mod logs;
mod observation;
mod outdated;
mod pace;
pub(crate) mod probe;
pub mod psql;
mod release;
pub(crate) mod releases;
mod removal_view;
mod renewal;
mod retained;
mod rollback;
mod run_context;
mod site;
pub mod source;
pub(crate) mod startup;
mod state;
mod surveys;
mod tls;
mod watch;

pub(crate) use admission::{admit, admit_in, brief_state};
pub use assumed::AssumedCluster;
pub use certificates::certificates;
pub(crate) use collect::observe_with;
pub use collect::{Extent, all_or_error, observe, verify};
pub use error::ObserveError;
pub(crate) use error::REPORT;
pub(crate) use event::millis;
pub use event::{Event, Events, Moved, StopSwitch, Transfer};
pub use healthy::wait_until_healthy;
pub use held_secrets::held_secrets;
pub use history::{History, history, key_changes};
pub use inventories::Inventories;
pub use observation::Observation;
pub use outdated::{Outdated, UndoneChange, differing_keys};
pub use pace::pause_after;
pub use removal_view::{RemovalView, removal_view};
pub use rollback::{RollbackError, RollbackTarget};
pub use run_context::{Operator, RunContext};
pub use site::site_state;
pub use surveys::survey;
pub use watch::Watch;
