//! The lab tests. Each file is one shard: `make test-full SHARD=NAME`. `make test` runs `basic`.
//!
//! CONTRIBUTING.md says which shard covers which directories.

pub(crate) mod adoption;
mod backup;
mod basic;
mod changes;
mod clients;
mod databases;
mod debian;
mod diagnosis;
mod etcd;
mod extract;
mod failover;
mod install;
mod interruptions;
mod migration;
mod mistakes;
pub(crate) mod newest;
pub(crate) mod next_release;
mod pooler;
mod power;
mod release;
mod replicas;
mod restore;
mod rhel;
mod routes;
mod security;
mod sequences;
pub(crate) mod sites;
mod soak;
mod topology;
pub(crate) mod upgrade;
mod workload;
