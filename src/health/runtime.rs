//! The state of the running daemons that no file shows, such as a server that was put into maintenance through HAProxy's socket.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::cluster::{ComponentName, NodeName};
use crate::message::{Message, msg};

/// The result of `runtime.py`. A part is `None` if the host does not run the service, or the service did not respond.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Runtime {
    /// The processes that a signal has stopped.
    pub stopped: Vec<StoppedProcess>,
    /// Whether HAProxy has run long enough for keepalived's check to succeed.
    pub haproxy_has_settled: bool,
    /// The settings of the running HAProxy that differ from its configuration file.
    pub haproxy: Option<Vec<HaproxySetting>>,
    /// The sessions that old HAProxy workers have kept since a reload.
    pub old_sessions: Option<Vec<ServerSessions>>,
    /// The addresses of the PostgreSQL servers to which this proxy cannot connect.
    #[serde(default)]
    pub unreachable_servers: Vec<String>,
    /// keepalived's view of the VIP.
    pub vrrp: Option<Vrrp>,
    /// The tags in `patroni.yml`.
    pub patroni_tags: Option<BTreeMap<String, String>>,
    /// etcd's users and roles.
    pub etcd_users: Option<EtcdUsers>,
}

/// The sessions on one server of an HAProxy backend.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct ServerSessions {
    /// The backend.
    pub backend: String,
    /// The server.
    pub server: String,
    /// Their number.
    pub sessions: u64,
    /// Whether the backend routes new clients to the server.
    #[serde(skip)]
    pub is_up: bool,
}

/// A process in the state that SIGSTOP causes. systemd still reports its service as active.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct StoppedProcess {
    /// The name of its component.
    pub service: String,
    /// The name of the process.
    pub program: String,
    /// The process id.
    pub pid: u32,
}

/// A setting of HAProxy whose running value is not the configured one.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct HaproxySetting {
    /// The frontend or backend, or `None` for a global setting.
    pub proxy: Option<String>,
    /// The server, or `None` for a setting of the frontend.
    pub server: Option<String>,
    /// The name in HAProxy's runtime API, such as `state` or `weight`.
    pub name: String,
    /// The running value.
    pub found: String,
    /// The configured value.
    pub wanted: String,
}

/// The VRRP instance of the VIP, from keepalived's own dump.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Vrrp {
    /// `MASTER`, `BACKUP` or `FAULT`.
    pub state: String,
    /// Whether the host had the VIP at the time of the dump.
    pub has_vip: bool,
    /// The running priority, before any weights.
    pub priority: u32,
    /// The priority in `keepalived.conf`.
    pub configured_priority: Option<u32>,
    /// The tracked files whose value is not 0.
    pub raised_files: Vec<String>,
    /// Whether a tracked script fails.
    pub script_fails: bool,
    /// Whether that is the check of the route to the leader.
    #[serde(default)]
    pub lacks_leader: bool,
    /// Why the check of a VIP that follows the leader gets no response from Patroni.
    #[serde(default)]
    pub leader_check_error: Option<String>,
    /// The scripts in `keepalived.conf` that the running process has dropped.
    #[serde(default)]
    pub disabled_scripts: Vec<String>,
}

/// The users and roles of etcd.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct EtcdUsers {
    /// All users.
    pub users: Vec<String>,
    /// All roles.
    pub roles: Vec<String>,
    /// The roles of Patroni's user.
    pub granted_roles: Vec<String>,
    /// The permissions of Patroni's role, each as `TYPE KEY RANGE_END`.
    pub permissions: Vec<String>,
}

/// A state of a running daemon that the inventory does not describe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuntimeDifference {
    /// The node whose daemon has it. For a state of the whole cluster, this is the node that reported it.
    pub node: NodeName,
    /// The daemon.
    pub component: ComponentName,
    /// The name of the setting, such as `server primary/db02 state`.
    pub name: String,
    /// The running value.
    pub found: String,
    /// The expected value.
    pub wanted: String,
    /// The description, which names the node.
    pub text: Message,
    /// How it is cleared.
    pub repair: RuntimeRepair,
    /// The event that this difference would prevent.
    pub prevents: Option<Prevented>,
}

/// How a [`RuntimeDifference`] is cleared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RuntimeRepair {
    /// `apply` reloads the daemon.
    Reload,
    /// `apply` runs this program with its arguments on the node.
    Command(Vec<String>),
    /// As [`Self::Command`], but a node gives up the VIP as a result.
    ReleaseVip(Vec<String>),
    /// `apply` recreates etcd's users at the end of the run.
    RecreateUsers,
    /// As [`Self::RecreateUsers`], but Patroni may be locked out, so `apply` disables authentication first.
    RestorePermissions,
    /// Only the operator can decide. The text has the command.
    Manual(Message),
}

/// An event that a [`RuntimeDifference`] would make fail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Prevented {
    /// The proxy would not route writes to this node.
    RoutingTo(String),
    /// The proxy routes no writes at all.
    Routing,
    /// The node would not take the VIP.
    HoldingVip,
    /// The replica does not replay WAL.
    Replay,
}

impl RuntimeDifference {
    /// Returns whether `quorate apply` leaves it to the operator.
    pub const fn is_manual(&self) -> bool {
        matches!(self.repair, RuntimeRepair::Manual(_))
    }

    /// Returns the hint.
    pub fn remedy(&self) -> Message {
        match &self.repair {
            RuntimeRepair::Manual(hint) => hint.clone(),
            RuntimeRepair::Reload => msg!(
                "Run `quorate apply`, or `systemctl reload {service}` on {node}, to return to the configured state.",
                service = self.component,
                node = self.node
            ),
            _ => msg!("Run `quorate apply` to clear this state."),
        }
    }
}
