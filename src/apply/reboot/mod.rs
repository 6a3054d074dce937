//! `quorate reboot`: reboots one host at a time, and continues after an interruption.

mod boot;
pub(super) mod host;
mod record;
pub(super) mod resume;
