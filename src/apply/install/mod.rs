//! Prepares the hosts without affecting running services: packages, builds, offline bundles, and staged files.

#[cfg(test)]
mod archive_tests;
pub(super) mod build;
pub(super) mod build_tools;
pub(super) mod bundle;
pub(super) mod check;
pub(super) mod forecast;
pub(super) mod openssl;
pub(super) mod packages;
pub(super) mod prepare;
pub(super) mod proxy;
#[cfg(test)]
mod script_tests;
pub(super) mod spread;
pub(super) mod supply;
pub(super) mod updates;
pub(super) mod upgrade;
#[cfg(test)]
mod upgrade_tests;
pub(super) mod validate;
