//! All tests that need neither root nor hosts, in one program: it is linked once, and its tests share the cores.
//!
//! One of them: `cargo test --test offline render::`. `UPDATE=1 cargo test --test offline inventory::` rewrites what is recorded.

mod common;
mod fake;

mod applications;
mod apply_fake;
mod artifacts_fake;
mod backup_health;
mod bundle;
mod certificates;
mod change_fake;
mod change_gates;
mod change_moments;
mod cli;
mod destroy_fake;
mod destroy_scripts;
mod difference;
mod documents;
mod firewall;
mod hba_rules;
mod host_answers;
mod host_away;
mod host_files;
mod interface;
mod inventory;
mod json_records;
mod lab_program;
mod leave;
mod modules;
mod new_component;
mod operations;
mod packaging;
mod plan;
mod plan_costs;
mod plan_shown;
mod preflight;
mod redeploy;
mod remedies;
mod removal;
mod render;
mod replication;
mod rollback;
mod rules;
mod secrets;
mod seed;
mod seed_commands;
mod selinux;
mod shell;
mod status;
mod systemd;
mod tiny;
mod translations;
mod values;
mod verify;
mod versions;
