//! Prepares the hosts without affecting running services: packages, builds, offline bundles, and staged files.

#[cfg(test)]
mod archive_tests;
pub(super) mod build;
mod build_job;
mod build_tools;
pub(super) mod bundle;
pub(super) mod check;
pub(crate) mod forecast;
mod openssl;
pub(crate) mod os_update;
mod packages;
pub(crate) mod prepare;
pub(super) mod programs;
mod proxy;
#[cfg(test)]
mod script_tests;
mod spread;
pub(super) mod supply;
mod updates;
pub(super) mod upgrade;
#[cfg(test)]
mod upgrade_tests;
mod validate;
