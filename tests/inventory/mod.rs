//! The inventory module from outside: the corpus of valid and broken inventories, the generated files, hostile text,
//! secrets.
//!
//! `UPDATE=1 cargo test --test offline inventory::` rewrites what is recorded: read the diff before you commit it.

mod addresses;
mod as_written;
mod causes;
pub(crate) mod corpus;
mod direct;
mod effects;
mod encodings;
mod every_key;
mod generated;
mod hostile;
mod import;
mod japanese;
mod leaks;
mod notation;
mod replicas;
mod routes;
mod secrets;
mod sites;
mod topologies;
