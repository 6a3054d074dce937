//! quorate: one inventory file to a running, verified, highly available PostgreSQL cluster.
//!
//! How one command works:
//!
//! ```text
//! inventory text ─▶ Cluster ─▶ Desired (files, packages, builds, services per node; DCS settings) ─┐
//! hosts ─▶ observe ─▶ one HostView each ───────────────────────────────────────────────────────────┴▶ Plan ─▶ apply ─▶ events ─▶ report
//!                                    └─▶ verify ─▶ findings ─▶ report
//! ```
//!
//! Who may import whom is a table in `ARCHITECTURE.md`; `tests/project/modules.rs` holds the code against it.

// The message macros name this crate by its absolute path.
extern crate self as quorate;

pub mod apply;
pub mod artifact;
pub mod backup;
pub mod cluster;
pub mod component;
pub mod existing;
pub mod health;
pub mod host;
pub mod inventory;
pub mod message;
pub mod observe;
pub mod plan;
pub mod platform;
pub mod protocol;
pub mod report;
pub mod selftest;
pub mod verify;
pub mod workflow;
