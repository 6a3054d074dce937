//! Actions on the members of the DCS: join, leave, recovery and maintenance.

pub(crate) mod client;
pub(super) mod gateway;
pub(super) mod leave;
pub(super) mod maintenance;
pub(crate) mod membership;
