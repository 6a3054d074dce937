//! The lab tests: the real binary against real systemd hosts. They need root, and `scripts/test.sh` runs them with cargo-nextest.
//!
//! `shards/` lists the tests, `safety/` has the invariants that they all check, and `base.rs` has the labs that they start from.
//! `soak/` runs random sequences, and the other modules have the scenarios.

#![allow(
    clippy::expect_used,
    clippy::format_collect,
    clippy::panic,
    clippy::print_stderr,
    clippy::unwrap_used,
    reason = "a test ends by panicking, and says on standard error what takes long"
)]

mod base;
#[path = "../../benches/outages.rs"]
mod benchmarks;
mod bundle;
mod change;
mod destroy;
mod dist;
mod faults;
mod forecast;
mod hardened;
mod harness;
mod host;
mod install;
mod name;
mod packages;
mod past;
mod pgdg;
mod power;
mod rhel;
mod rhel_outdated;
mod rhel_packages;
mod rhel_repository;
mod safety;
mod self_test;
mod shards;
mod smoke;
mod soak;
mod status;
mod times;
mod topology;
mod ubuntu;
mod variants;
