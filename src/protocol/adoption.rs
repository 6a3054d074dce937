//! The steps of `quorate adopt` on one host.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One of the two sets of files and units that a host has during an adoption.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Side {
    /// Those that quorate has found.
    Old,
    /// quorate's own.
    New,
}

impl Side {
    /// Returns the other side.
    #[must_use]
    pub const fn other(self) -> Self {
        match self {
            Self::Old => Self::New,
            Self::New => Self::Old,
        }
    }
}

/// A service that changes sides as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the name is that of the daemon")]
pub enum AdoptedService {
    Etcd,
    Patroni,
    Haproxy,
    Keepalived,
}

/// One step. Each can be repeated, and continues if quorate disconnects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum AdoptionStep {
    /// Returns the [`AdoptionStatus`], or null on a host that has no files of an adoption.
    Status,
    /// Saves the old files, and lets postgres log in through the socket.
    KeepOld {
        /// The host's part. It is stored there for the later steps.
        plan: Box<HostAdoption>,
    },
    /// Saves the staged files and the old dynamic configuration.
    KeepNew,
    /// Changes the keys in a side's DCS, and returns the [`StoreKeys`] from before the change.
    Store {
        /// The side.
        side: Side,
        /// The change.
        change: StoreChange,
    },
    /// Keeps the primary's `synchronous_standby_names` as it is, whatever Patroni writes.
    PinStandbys,
    /// Returns that parameter to Patroni.
    UnpinStandbys,
    /// Starts the stopped PostgreSQL with its last command line.
    StartPrimary,
    /// Stops a service of either side.
    Stop {
        /// The service.
        service: AdoptedService,
    },
    /// Stops a service, puts the files of a side in place, and starts that side's units.
    Switch {
        /// The service.
        service: AdoptedService,
        /// The side.
        to: Side,
        /// Whether the start waits until no host answers for the VIP.
        awaits_release: bool,
    },
    /// Returns the [`Sessions`] of the running PostgreSQL.
    Sessions,
    /// Removes the traces of the adoption from a host whose services are on the old side.
    Discard,
    /// Ends the way back.
    Finish,
}

/// A change of the keys in a DCS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum StoreChange {
    /// No change.
    Read,
    /// Enables maintenance mode.
    Pause,
    /// Writes the side's configuration with `pause`, in the form that the other side's Patroni can also use.
    Share,
    /// Writes that configuration, and the keys `initialize` and `sync`.
    Seed {
        /// The value of `sync`.
        sync: Value,
        /// The running primary. The leader key of another member is deleted.
        primary: Option<String>,
        /// Whether a host is left out, and may return with the other side's Patroni.
        has_absent_hosts: bool,
    },
    /// Writes the side's configuration without `pause`.
    Resume,
}

/// The keys of the cluster in a DCS.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreKeys {
    /// Whether the configuration has `pause`.
    pub is_paused: bool,
    /// The holder of the leader lock.
    pub leader: Option<String>,
    /// The value of `sync`.
    pub sync: Value,
    /// For each member, whether its HA loop is in maintenance mode.
    pub members: BTreeMap<String, bool>,
    /// The members whose Patroni can query its PostgreSQL, or sees it start.
    pub running: Vec<String>,
}

/// One host's part of an adoption.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostAdoption {
    /// All four services, also those that neither side has on this host.
    pub services: Vec<ServiceAdoption>,
    /// The host's PostgreSQL, unless it has none.
    pub server: Option<AdoptedServer>,
    /// The units that would start PostgreSQL without Patroni.
    pub masked_units: Vec<String>,
    /// The directories whose owner and mode quorate sets.
    pub directories: Vec<String>,
    /// The data directory of quorate's etcd.
    pub etcd_directory: String,
    /// The host and port of Patroni's REST API.
    pub patroni_address: String,
    /// The VIP, if the cluster has one.
    pub vip: Option<String>,
    /// The dynamic configuration of the new side.
    pub settings: Value,
}

/// Both sides of one service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceAdoption {
    /// The service.
    pub service: AdoptedService,
    /// The units that run it now.
    pub old_units: Vec<String>,
    /// quorate's unit.
    pub unit: String,
    /// quorate's files. Without any, the new side does not run the service on this host.
    pub files: Vec<String>,
    /// The links to quorate's programs, each with its target.
    pub links: BTreeMap<String, String>,
}

/// The PostgreSQL that keeps running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptedServer {
    /// Its data directory.
    pub data_directory: String,
    /// The directory of its programs.
    pub programs: String,
    /// Its port.
    pub port: u16,
    /// The old place of `postgresql.conf`.
    pub config_file: String,
    /// The old place of `pg_hba.conf`.
    pub hba_file: String,
    /// The old place of `pg_ident.conf`.
    pub ident_file: String,
    /// The units that run a server without Patroni.
    pub old_units: Vec<String>,
    /// The interpreter of quorate's Patroni.
    pub python: String,
    /// The slots that quorate's Patroni creates for the members.
    pub member_slots: Vec<String>,
}

/// How far a host has come.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptionStatus {
    /// The services that at least one side runs on this host.
    pub services: BTreeMap<AdoptedService, ServiceSides>,
    /// The host's PostgreSQL, unless it has none.
    pub server: Option<ServerState>,
    /// Whether the Patroni of either side is running.
    pub is_patroni_running: bool,
    /// Whether that Patroni has not read a configuration with `pause`.
    pub is_patroni_unpaused: bool,
    /// Whether the host has the VIP.
    pub has_vip: bool,
}

/// The sides of one service on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceSides {
    /// The side whose files are in place; `None` between the two.
    pub current: Option<Side>,
    /// The sides that run the service on this host.
    pub runs_on: Vec<Side>,
}

/// The state of a PostgreSQL, by its files and processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerState {
    /// Whether its postmaster is running.
    pub is_running: bool,
    /// Whether it is a primary, or would start as one.
    pub is_primary: bool,
}

/// The connections of a PostgreSQL.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sessions {
    /// The host from which it streams.
    pub source: Option<String>,
    /// The addresses of its clients.
    pub clients: Vec<String>,
}
