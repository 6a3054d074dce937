//! All tests that need neither root nor hosts. They are one program, so it is linked once and its tests share the cores.
//!
//! Each directory is named after the module of `src/` that it tests. To run one file: `cargo test --test offline component::render::`.

mod common;
mod fake;

mod apply;
mod cli;
mod compat;
mod component;
mod existing;
mod inventory;
mod observe;
mod plan;
mod platform;
mod project;
mod report;
mod verify;
mod workflow;
