//! What the hosts of a cluster say of its health, in typed form, and what a judgement of it looks like. Pure.
//!
//! Each component judges its own part of the answers (`component/<name>/health.rs`); `verify` puts the questions and joins the findings.

mod archive;
mod certificate;
mod client;
mod cluster_state;
mod contents;
mod database;
pub mod drill;
mod finding;
mod guc;
mod logs;
mod migration;
mod normalized;
mod pools;
mod probe;
mod releases;
mod replication;
mod repository;
mod resources;
mod runtime;
mod sessions;
mod set_aside;
mod site;
mod startup;
mod status;
mod storage;
mod survey;
mod verifier;
mod wal_position;
mod workflow;

use std::collections::{BTreeMap, BTreeSet};

pub use archive::{Archive, ArchiveStatus, Backlog, FileSystem, Note, trend};
pub use certificate::{Certificate, CertificateFault};
pub use client::*;
pub use cluster_state::{ClusterState, Login, Voters};
pub use contents::{Available, Contents, Objects, Prepared};
pub use database::{Database, DatabaseLocale, Own, Transaction};
pub use finding::{Finding, Level, Verdict, age, size};
pub use guc::{Guc, plain, truth};
pub use logs::*;
pub use migration::{Control, MigrationHosts, ServerHost, ServerHosts, SourceStream};
pub use pools::{PoolerSetting, Pools};
pub use probe::{Claimants, Closed, Http, Probe, QueryResult, Server, Sql, Stat, Unit, active_state};
pub use releases::{CROSSOVER, Dependent, DependentKind, Dependents, MIXED_SYSTEMS, NodeRelease, Releases};
pub use replication::{Rejoin, RejoinFailure, ReplayHold, Replication, SlotClient, SlotState};
pub use repository::{RepositoryFault, RepositoryFaultKind};
pub use resources::*;
pub use runtime::*;
pub use sessions::{BarredSessions, OpenSessions};
pub use set_aside::{KeptData, SetAside, SetAsideData, SetAsideKind};
pub use site::*;
pub use startup::*;
pub use status::{
    Clients, LossEffect, NamedRoute, NodeStatus, PooledPorts, PoolerLoad, Role, Route, Routes, Run, Service,
    ServiceState, Status, ZoneStatus,
};
pub use storage::{ExistingTablespace, Storage, StorageContent, StorageDirectory};
pub use survey::{AddressFault, Disk, FileFault, Firewalls, Kernel, Listener, Survey};
pub use verifier::Verifier;
pub use wal_position::WalPosition;
pub use workflow::{
    ADOPTION_FINISHES, AWAITS_FINISH, REBOOT_VALID_SECONDS, StoredWorkflow, UnfinishedWorkflow, WorkflowKind,
    WorkflowRecord,
};

use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::message::{Message, msg};

/// What every node of a cluster said; `Err` says why one could not be asked.
pub type Probes = BTreeMap<NodeName, Result<Probe, Silence>>;

/// Why a host gave no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Silence {
    /// What kept us out.
    pub reason: Message,
    /// What to do about it.
    pub remedy: Message,
    /// Whether `reason` already says which host it is about.
    pub names_host: bool,
}

impl From<Message> for Silence {
    /// For an answer that makes no sense: the host can be reached, so somebody can look there.
    fn from(reason: Message) -> Self {
        let remedy = msg!("Log in to the host over SSH and check its state, then run the same command again.");
        Self { reason, remedy, names_host: false }
    }
}

/// What the nodes said that could be asked.
pub type Answers<'a> = BTreeMap<&'a NodeName, &'a Probe>;

/// Returns the nodes' answers without those that gave none.
pub fn answers(probes: &Probes) -> Answers<'_> {
    probes.iter().filter_map(|(name, probe)| Some((name, probe.as_ref().ok()?))).collect()
}

/// Returns the answers of the nodes that have a role.
pub fn with_role<'a>(cluster: &Cluster, answers: &Answers<'a>, role: NodeRole) -> Answers<'a> {
    answers.iter().filter(|(name, _)| cluster.has_role(name, role)).map(|(name, probe)| (*name, *probe)).collect()
}

/// How much is judged: each level includes those above it. While a cluster is being started, the gates ask for a low one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// etcd's members, their leader and their health.
    Voters,
    /// One leader, and it bootstrapped with the wanted settings.
    Leader,
    /// All members of Patroni: roles, states, timelines.
    Members,
    /// HAProxy's routes too.
    Routes,
    /// Everything, with VIP, SQL and margin.
    Everything,
}

/// The rendered settings that the health checks expect, in addition to the inventory.
#[derive(Debug, Clone, Copy)]
pub struct ExpectedState<'a> {
    /// The settings that the DCS shall hold; null while they depend on a host that could not be asked.
    pub dcs: &'a serde_json::Value,
    /// The lines of `pg_hba.conf`.
    pub hba: &'a [String],
}

/// All that a component's findings are made from.
#[derive(Debug, Clone, Copy)]
pub struct Evidence<'a> {
    /// The inventory.
    pub cluster: &'a Cluster,
    /// What else the answers are held against.
    pub wanted: ExpectedState<'a>,
    /// What the hosts said.
    pub answers: &'a Answers<'a>,
    /// The hosts that could not be asked: down, or out of our reach alone.
    pub silent: &'a BTreeSet<&'a NodeName>,
    /// The leader on which all that answered agree.
    pub leader: Option<&'a NodeName>,
    /// Whether this is a standby cluster, whose leader is no primary.
    pub is_standby: bool,
    /// How much is judged.
    pub scope: Scope,
}

impl<'a> Evidence<'a> {
    /// Returns the answers of the nodes that have a role.
    pub fn answers_of(&self, role: NodeRole) -> Answers<'a> {
        with_role(self.cluster, self.answers, role)
    }

    /// Returns the nodes that have a role and could not be queried.
    pub fn silent_of(&self, role: NodeRole) -> BTreeSet<&'a NodeName> {
        self.silent.iter().copied().filter(|name| self.cluster.has_role(name, role)).collect()
    }
}

/// What PostgreSQL is asked: a gate that asks several times a second needs none of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OfDatabase {
    /// Nothing.
    #[default]
    Nothing,
    /// How its backups are, where there are any: what needs no secret.
    Backups,
    /// That, and what it runs with.
    Everything,
}

/// How much a host is asked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "independent selections")]
pub struct Asked<'a> {
    /// The parts of the daemons' logs that a probe reads.
    pub logs: OfLogs,
    /// Whether systemd is asked for the units' states.
    pub units: bool,
    /// What PostgreSQL is asked.
    pub database: OfDatabase,
    /// Whether the primary's databases are scanned for extensions and unlogged tables.
    pub contents: bool,
    /// Whether the queries are left out that serve only for findings, and cannot change the actions of a plan.
    pub only_plan: bool,
    /// Whether the network is asked too: etcd's peers whether they can be reached, and everybody who answers for the VIP.
    pub network: bool,
    /// Whether a database node logs in through the entry address, without a secret of the control machine.
    pub login: bool,
    /// Whether the programs of the services get a quick test. `contents` includes a thorough one.
    pub programs: bool,
    /// Whether the data that was set aside is listed.
    pub set_aside: bool,
    /// Whether clients are waiting for the command, so that a slow host must not delay it.
    pub is_urgent: bool,
    /// Seconds that each single question may take, if that is less than a gate gives.
    pub limit: Option<u32>,
    /// A text to write and read through the entry address. Only a database node does that.
    pub token: Option<&'a str>,
}
