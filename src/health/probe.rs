//! One host's answers in typed form.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::{CertificateFault, Database, Disk, Pools, Rejoin};
use crate::cluster::Pooler;
use crate::message::msg;

/// The result of one health query, or its error.
#[derive(Debug, Clone, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum QueryResult<T> {
    /// The answer.
    Ok(T),
    /// The question failed; the text says how.
    Error(String),
}

impl<T> QueryResult<T> {
    /// The answer, if there is one.
    pub const fn ok(&self) -> Option<&T> {
        match self {
            Self::Ok(value) => Some(value),
            Self::Error(_) => None,
        }
    }
}

/// Hardware addresses on the VIP's network.
#[derive(Debug, Clone, Deserialize, PartialEq, Eq)]
pub struct Claimants {
    /// Those of this host. It may answer for an address of its own by any of them.
    pub own: Vec<String>,
    /// Those that answer for the VIP.
    pub heard: Vec<String>,
}

/// The results of the health queries on one host. The queries for a service that it does not run have the error "not queried".
#[derive(Debug, Clone, Deserialize, PartialEq)]
pub struct Probe {
    /// `/health`: 200 only when a linearizable read succeeds.
    #[serde(default = "not_asked")]
    pub etcd_health: QueryResult<Http>,
    /// `/v3/maintenance/status`.
    #[serde(default = "not_asked")]
    pub etcd_status: QueryResult<Http>,
    /// `/v3/cluster/member/list`.
    #[serde(default = "not_asked")]
    pub etcd_members: QueryResult<Http>,
    /// `/v3/maintenance/alarm`.
    #[serde(default = "not_asked")]
    pub etcd_alarms: QueryResult<Http>,
    /// `/v3/auth/authenticate` with Patroni's password, without the token.
    #[serde(default = "not_asked")]
    pub etcd_login: QueryResult<Http>,
    /// Patroni's own view of its node.
    #[serde(default = "not_asked")]
    pub patroni: QueryResult<Http>,
    /// Whether Patroni listens on its port, but connections do not reach it. It is tested only if `patroni` has failed.
    #[serde(default = "not_asked")]
    pub patroni_blocked: QueryResult<bool>,
    /// Patroni's view of the cluster.
    #[serde(default = "not_asked")]
    pub patroni_cluster: QueryResult<Http>,
    /// Patroni's settings in the DCS.
    #[serde(default = "not_asked")]
    pub patroni_config: QueryResult<Http>,
    /// Patroni's `GET /history`: the timelines that have ended. It is queried together with `postgresql`, and if a replica does not stream.
    #[serde(default)]
    pub patroni_history: Option<QueryResult<Http>>,
    /// The state of the rewind or copy. Only a node that does not stream reports it.
    #[serde(default = "not_asked")]
    pub rejoin: QueryResult<Rejoin>,
    /// The variables of `/etc/os-release` on a database node.
    #[serde(default = "not_asked")]
    pub os_release: QueryResult<BTreeMap<String, String>>,
    /// The hold of a delayed replica, if it has one.
    #[serde(default)]
    pub replay_hold: Option<QueryResult<super::ReplayHold>>,
    /// The LSN at which the cluster has left the timeline of a delayed replica that has WAL after it.
    #[serde(default = "not_asked")]
    pub abandoned_wal: QueryResult<Option<String>>,
    /// The helper services of Patroni that do not run.
    #[serde(default = "not_asked")]
    pub stopped_helpers: QueryResult<Vec<String>>,
    /// The error of each script in Patroni's `pre_promote` that cannot be executed, by its path.
    #[serde(default)]
    pub unusable_guards: Option<QueryResult<BTreeMap<String, String>>>,
    /// `net.ipv4.tcp_retries2`.
    #[serde(default = "not_asked")]
    pub tcp_retries: QueryResult<u32>,
    /// HAProxy's `show stat`.
    #[serde(default = "not_asked")]
    pub haproxy: QueryResult<Vec<Stat>>,
    /// HAProxy's `show proc`: its processes, those among them that a reload has replaced.
    #[serde(default = "not_asked")]
    pub haproxy_processes: QueryResult<String>,
    /// Whether `quorate-haproxy-watch` is checking the old HAProxy processes.
    #[serde(default)]
    pub haproxy_watcher: Option<QueryResult<bool>>,
    /// The PgBouncer process for the leader.
    #[serde(default, rename = "pgbouncer-rw")]
    pub primary_pools: Option<QueryResult<Pools>>,
    /// The PgBouncer process for the replicas.
    #[serde(default, rename = "pgbouncer-ro")]
    pub replica_pools: Option<QueryResult<Pools>>,
    /// Whether the host holds the VIP.
    #[serde(default = "not_asked")]
    pub vip: QueryResult<bool>,
    /// Whether etcd's data directory has a write-ahead log.
    #[serde(default = "not_asked")]
    pub etcd_data: QueryResult<bool>,
    /// The disks with data.
    #[serde(default = "not_asked")]
    pub disks: QueryResult<Vec<Disk>>,
    /// What has become of the rules that close its ports, if it was asked.
    #[serde(default)]
    pub firewall: Option<QueryResult<Closed>>,
    /// Who answers for the VIP on its network.
    #[serde(default = "not_asked")]
    pub vip_claimants: QueryResult<Claimants>,
    /// Whether a connection from this host to the VIP succeeded; `None` if it was not tested.
    #[serde(default)]
    pub vip_reached: Option<QueryResult<bool>>,
    /// The peers of etcd that can't be reached from there, by their addresses.
    #[serde(default = "not_asked")]
    pub etcd_away: QueryResult<Vec<String>>,
    /// Why those who check them refuse the certificates that its services show, by service, if that was tried.
    #[serde(default = "not_asked")]
    pub shown: QueryResult<BTreeMap<String, CertificateFault>>,
    /// What its PostgreSQL says of itself, if it was asked.
    #[serde(default, deserialize_with = "database")]
    pub postgresql: Option<QueryResult<Database>>,
    /// The error of the last statement that failed in `postgresql` or `backups`. There is no value if none failed.
    #[serde(default = "not_asked")]
    pub failed_statement: QueryResult<String>,
    /// Whether a postmaster is running outside standby mode. It is queried together with `postgresql`, but needs no connection.
    #[serde(default = "not_asked")]
    pub runs_as_primary: QueryResult<bool>,
    /// What it says of its backups, if it was asked that alone.
    #[serde(default, deserialize_with = "database")]
    pub backups: Option<QueryResult<Database>>,
    /// Who changes it at this moment, as the lock has it: a [`Run`](super::Run), or nothing.
    #[serde(default = "not_asked")]
    pub holder: QueryResult<String>,
    /// The record of an unfinished workflow, if the host has one.
    #[serde(default = "not_asked")]
    pub workflow: QueryResult<Option<super::StoredWorkflow>>,
    /// The units' states; an error if they were not asked for.
    #[serde(default = "not_asked")]
    pub units: QueryResult<BTreeMap<String, Unit>>,
    /// SQL through the entry address, from the host that was asked for it.
    #[serde(default)]
    pub sql: Option<QueryResult<Sql>>,
    /// The same through PgBouncer.
    #[serde(default)]
    pub pooled_sql: Option<QueryResult<Sql>>,
    /// The write without a proxy.
    #[serde(default)]
    pub direct_sql: Option<QueryResult<Sql>>,
    /// The first fault of the backup repository, if the node checked it.
    #[serde(default)]
    pub repository: Option<QueryResult<Option<super::RepositoryFault>>>,
    /// The file systems of the WAL, the data directory and the tablespaces.
    #[serde(default)]
    pub file_systems: Option<QueryResult<Vec<super::DatabaseDisk>>>,
    /// The client sessions according to the process titles. They are listed only if the SQL query failed.
    #[serde(default)]
    pub sessions: Option<QueryResult<Vec<super::SessionGroup>>>,
    /// The failures and repeated messages in the daemons' logs.
    #[serde(default)]
    pub logs: Option<QueryResult<super::Logs>>,
    /// The state of the daemons that was set by hand.
    #[serde(default)]
    pub runtime: Option<QueryResult<super::Runtime>>,
    /// Whether each node could reload its configuration, start again and become the leader.
    #[serde(default)]
    pub startup: Option<QueryResult<super::Startup>>,
    /// Whether the programs of the services would start again.
    #[serde(default)]
    pub programs: Option<QueryResult<super::Programs>>,
    /// The logins of the applications' roles that have failed.
    #[serde(default)]
    pub logins: Option<QueryResult<Vec<super::RefusedLogin>>>,
    /// The client ports of the inventory on which nothing listens.
    #[serde(default)]
    pub closed_ports: Option<QueryResult<Vec<u16>>>,
    /// Whether an ordinary client can log in and commit.
    #[serde(default)]
    pub client: Option<QueryResult<super::ClientResult>>,
    /// The data that quorate or Patroni has set aside.
    #[serde(default)]
    pub set_aside: Option<QueryResult<super::SetAside>>,
    /// The members of the other site.
    #[serde(default)]
    pub site: Option<QueryResult<super::SiteAnswer>>,
}

impl Probe {
    /// Reads the probe's output.
    ///
    /// # Errors
    /// What is not as the probe writes it.
    pub fn parse(output: &[u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(output)
    }

    /// Returns the result of the query for a PgBouncer process, if the host was asked for it.
    pub const fn pooler(&self, pooler: Pooler) -> Option<&QueryResult<Pools>> {
        match pooler {
            Pooler::Primary => self.primary_pools.as_ref(),
            Pooler::Replicas => self.replica_pools.as_ref(),
        }
    }

    /// Returns the pools of a PgBouncer process that has responded.
    pub fn pools(&self, pooler: Pooler) -> Option<&Pools> {
        self.pooler(pooler)?.ok()
    }

    /// Returns PostgreSQL's answer to the full query, or else to the shorter one of `status`.
    pub fn database(&self) -> Option<&Database> {
        self.postgresql.as_ref().or(self.backups.as_ref())?.ok()
    }
}

fn not_asked<T>() -> QueryResult<T> {
    QueryResult::Error(msg!("not queried").english().to_owned())
}

/// What has become of the rules that close a host's ports.
#[derive(Debug, Clone, Copy, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub enum Closed {
    /// They are loaded.
    Loaded,
    /// They lie there, and the kernel does not have them.
    Gone,
    /// There are none: another firewall runs there, or they are still to come.
    None,
}

/// An HTTP answer.
#[derive(Debug, Clone, Deserialize, PartialEq)]
pub struct Http {
    /// The status code.
    pub status: u16,
    /// Whether it came by TLS.
    #[serde(default)]
    pub secure: bool,
    /// The decoded body; null when it was no JSON.
    #[serde(rename = "text", deserialize_with = "decoded")]
    pub body: Value,
}

/// Parses the rows of a server. An invalid row makes this answer unknown, and leaves the host's other answers intact.
fn database<'a, D: serde::Deserializer<'a>>(told: D) -> Result<Option<QueryResult<Database>>, D::Error> {
    Ok(Option::<QueryResult<String>>::deserialize(told)?.map(|told| match told {
        QueryResult::Ok(rows) => {
            Database::parse(&rows).map_or_else(|error| QueryResult::Error(error.to_string()), QueryResult::Ok)
        }
        QueryResult::Error(error) => QueryResult::Error(error),
    }))
}

/// The probe hands a body on as it is: to decode it here costs the host nothing.
fn decoded<'a, D: serde::Deserializer<'a>>(text: D) -> Result<Value, D::Error> {
    Ok(serde_json::from_str(&String::deserialize(text)?).unwrap_or(Value::Null))
}

impl Http {
    /// Returns whether the request succeeded and its body is a JSON object. Any other body must not be read as an empty one.
    pub fn is_readable(&self) -> bool {
        self.status == 200 && self.body.is_object()
    }

    /// A field of the body as text; etcd writes 64-bit numbers as strings and leaves zero fields out.
    pub fn text(&self, field: &str) -> String {
        match self.body.pointer(field) {
            Some(Value::String(text)) => text.clone(),
            Some(Value::Null) | None => "0".to_owned(),
            Some(other) => other.to_string(),
        }
    }
}

/// One row of HAProxy's `show stat`.
#[derive(Debug, Clone, Deserialize, PartialEq, Eq)]
pub struct Stat {
    /// The proxy.
    pub pxname: String,
    /// The server, or `FRONTEND`/`BACKEND`.
    pub svname: String,
    /// `UP`, `DOWN`, `UP 1/3` …
    pub status: String,
    /// `L7OK`, `L7STS` …; begins with `* ` while a check runs.
    pub check_status: String,
    /// The HTTP status of the last check.
    pub check_code: String,
    /// `address:port`.
    pub addr: String,
    /// Seconds since it last went up or down.
    #[serde(default)]
    pub lastchg: String,
    /// Sessions at this moment.
    #[serde(default)]
    pub scur: String,
    /// The limit of sessions; empty without one.
    #[serde(default)]
    pub slim: String,
    /// Sessions that wait for a free slot.
    #[serde(default)]
    pub qcur: String,
}

/// A unit's state.
#[derive(Debug, Clone, Deserialize, PartialEq, Eq)]
pub struct Unit {
    /// `ActiveState`, after [`active_state`].
    #[serde(deserialize_with = "read_active_state")]
    pub active: String,
    /// `UnitFileState`.
    pub enabled: String,
    /// `NRestarts`.
    pub restarts: u32,
    /// Whether a restore in place or a major upgrade keeps the unit stopped.
    #[serde(default)]
    pub is_held: bool,
}

/// Returns `active` for a unit that reloads, as `systemctl is-active` counts it. A timer or an operator can start a reload at any time.
pub fn active_state(reported: &str) -> &str {
    if matches!(reported, "reloading" | "refreshing") { "active" } else { reported }
}

fn read_active_state<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    String::deserialize(deserializer).map(|reported| active_state(&reported).to_owned())
}

/// What SQL through the entry address found.
#[derive(Debug, Clone, Deserialize, PartialEq, Eq)]
pub struct Sql {
    /// The server behind the primary port.
    pub primary: Server,
    /// Milliseconds from connecting to the commit.
    #[serde(default)]
    pub write_ms: Option<u64>,
    /// The server behind the replica port.
    #[serde(default)]
    pub replica: Option<Server>,
    /// Why nobody could be asked behind the replica port.
    #[serde(default)]
    pub read_error: Option<String>,
    /// Whether the row that was written was read there.
    #[serde(default)]
    pub seen: bool,
    /// Milliseconds from connecting there until the row was seen.
    #[serde(default)]
    pub read_ms: Option<u64>,
    /// The server behind each port of `haproxy.routes`, by its name.
    #[serde(default)]
    pub routes: std::collections::BTreeMap<String, QueryResult<Server>>,
}

/// A PostgreSQL server, by its own word.
#[derive(Debug, Clone, Deserialize, PartialEq, Eq)]
pub struct Server {
    /// `pg_is_in_recovery()`.
    pub in_recovery: bool,
    /// `inet_server_addr()`.
    pub address: String,
    /// `server_version`.
    pub version: String,
}
