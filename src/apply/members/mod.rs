//! Actions on the members of the DCS: join, leave, recovery and maintenance.

pub(super) mod client;
pub(super) mod gateway;
pub(super) mod leave;
pub(super) mod maintenance;
pub(super) mod membership;
