//! The two binaries, run without hosts.

mod commands;
mod connection;
mod drill;
mod former;
mod json_records;
mod lab_program;
mod remedies;
mod slips;
mod yes;
