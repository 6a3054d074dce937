//! One thing to be done to a cluster, as data: what preview shows is what apply does.

use std::collections::BTreeMap;

use serde::Serialize;

use super::Reason;
use crate::cluster::{ComponentName, NodeName, words};
use crate::component::{patroni, rules};
use crate::message::{Message, ToMessage};

words! {
    /// What an action does to clients, from nothing to the worst. The order is the order of a ceiling.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Impact {
        /// Nobody notices.
        #[default]
        None = "none",
        /// A daemon reads its files anew; no connection is lost.
        Reload = "reload",
        /// A member that does not lead restarts: reads on it are cut, or one voter is away for a moment.
        RestartReplica = "restart-replica",
        /// The leader or the VIP moves: one pause of seconds, and sessions there end.
        Switchover = "switchover",
        /// The leader restarts in place: one pause of seconds, and all its sessions end.
        RestartLeader = "restart-leader",
        /// Clients lose the service for longer, or must change themselves.
        Outage = "outage",
        /// Data is deleted.
        DestroysData = "destroys-data",
    }
}

words! {
    /// What kind of thing it is.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Verb {
        /// Packages, accounts, folders and programs are brought; nothing that serves is touched.
        Prepare = "prepare",
        /// Files go live that no running process has to read.
        Write = "write",
        /// A service is started, or enabled for the boot.
        Start = "start",
        /// A voter that has lost its data is taken out of etcd's members, added anew and started.
        Join = "join",
        /// The database is created.
        Bootstrap = "bootstrap",
        /// Roles and databases are made or changed, on the leader.
        Sql = "sql",
        /// Roles and databases that left the inventory are no longer managed. They are not dropped.
        Unmanage = "unmanage",
        /// etcd's database is made smaller, and its alarm ended.
        Compact = "compact",
        /// etcd's users are made, and it demands a login from then on.
        EnableAuth = "enable-auth",
        /// etcd demands no login any more, only a certificate.
        DisableAuth = "disable-auth",
        /// What `ALTER SYSTEM` has set over the inventory's values is taken back.
        Reset = "reset",
        /// A service reads its files anew.
        Reload = "reload",
        /// A service is restarted.
        Restart = "restart",
        /// Patroni's settings in the DCS are changed.
        Patch = "patch",
        /// Patroni is restarted on these nodes while the cluster is paused.
        PauseRestart = "pause-restart",
        /// A pause is ended: an operator's who asks for that, or one that a run of ours has left.
        Resume = "resume",
        /// The cluster is paused until somebody ends that.
        Pause = "pause",
        /// A replica's data is replaced by a copy of the leader's.
        Reinit = "reinit",
        /// Newer packages are installed; what runs goes on.
        Upgrade = "upgrade",
        /// PostgreSQL is restarted.
        RestartDatabase = "restart-database",
        /// The leader hands over to another member, and starts again as a replica.
        Switchover = "switchover",
        /// A replica leads where nobody did, whatever it may lack.
        Failover = "failover",
        /// A node's services stop for good, and the other members forget it.
        Leave = "leave",
        /// The last voter that has its data goes on without the others.
        Recover = "recover",
        /// The state of an earlier moment takes the place of the data on all nodes.
        Restore = "restore",
        /// Services and files that the inventory asks for no more are removed.
        Remove = "remove",
    }
}

/// A file that goes live with an action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveFile {
    /// Its path.
    pub path: String,
    /// Whether it keeps the date of the file that it replaces: nothing that a process reads differs, so none has to read it.
    pub keep_date: bool,
}

/// One thing to be done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Action {
    /// Stable name: `db01/haproxy/reload`.
    pub id: String,
    /// Where; none for what concerns the cluster as a whole.
    pub node: Option<NodeName>,
    /// Of which component.
    pub component: ComponentName,
    /// What.
    pub verb: Verb,
    /// Why: the keys that changed, or what is missing.
    pub why: Vec<Reason>,
    /// What it does to clients.
    pub impact: Impact,
    /// That in words.
    pub effect: Message,
    /// Whether the effect is one that clients can notice.
    #[serde(skip)]
    pub affects_clients: bool,
    /// Whether an operator's command asked for it, and not a difference from the inventory.
    #[serde(skip)]
    pub requested: bool,
    /// Whether it restarts a replica for the second time in one plan.
    #[serde(skip)]
    pub second_pass: bool,
    /// The replication slots that a switchover leaves behind on the old leader.
    #[serde(skip)]
    pub local_slots: Vec<String>,
    /// The rows of the table of changes that demand it.
    pub rules: Vec<&'static str>,
    /// Who shall lead after a switchover; if nobody is named, whoever fits then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<NodeName>,
    /// To which moment a restore goes, as PostgreSQL writes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moment: Option<String>,
    /// Which release of packages an upgrade brings, if that is not to be the newest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// The unlogged tables that a switchover empties.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unlogged: Option<UnloggedTables>,
    /// What goes live with it, by node.
    #[serde(skip)]
    pub parts: BTreeMap<NodeName, Part>,
}

/// Unlogged tables that contain data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnloggedTables {
    /// How many there are.
    pub count: usize,
    /// The first of them, as `database.schema.table`.
    pub tables: Vec<String>,
}

/// What goes live on one node with an action.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Part {
    /// Files.
    pub files: Vec<LiveFile>,
    /// Links to programs that change with it: (link, target).
    pub links: Vec<(String, String)>,
}

impl Part {
    /// Returns whether nothing goes live with it.
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.links.is_empty()
    }
}

impl Action {
    /// An action without reasons yet.
    pub fn new(node: Option<&NodeName>, component: ComponentName, verb: Verb, impact: Impact) -> Self {
        let place = node.map_or("cluster", NodeName::as_str);
        Self {
            id: format!("{place}/{component}/{}", verb.as_str()),
            node: node.cloned(),
            component,
            verb,
            why: Vec::new(),
            impact,
            effect: rules::NOTHING.text.to_message(),
            affects_clients: false,
            requested: false,
            second_pass: false,
            local_slots: Vec::new(),
            rules: Vec::new(),
            to: None,
            moment: None,
            release: None,
            unlogged: None,
            parts: BTreeMap::new(),
        }
    }

    /// Adds a reason.
    #[must_use]
    pub fn because(mut self, why: impl Into<Reason>) -> Self {
        self.why.push(why.into());
        self
    }

    /// Sets an effect that clients can notice.
    #[must_use]
    pub fn effect(self, effect: Message) -> Self {
        Self { effect, affects_clients: true, ..self }
    }

    /// Sets an effect that explains why clients notice nothing.
    #[must_use]
    pub fn harmless_effect(self, effect: Message) -> Self {
        Self { effect, affects_clients: false, ..self }
    }

    /// Returns whether Patroni reports a pending restart before this action. It does not for a restart that an operator requested, nor
    /// for an option in the server's environment.
    pub fn expects_pending_restart(&self) -> bool {
        !self.requested && self.why.iter().any(|why| why.key.as_deref() != Some(patroni::SENDER_TIMEOUT))
    }

    /// Returns whether it is one of these actions, or what is left of one: a service that was to be started runs by now, and only its change
    /// is to be confirmed.
    pub(super) fn is_left_of(&self, approved: &[Self]) -> bool {
        let what = |one: &Self| (one.id.clone(), one.impact, one.effect.clone(), one.to.clone(), one.moment.clone());
        // With files, the reasons are what differs in them, or states that pass; without, they are all that it is about.
        let reasons = |other: &Self| !self.parts.is_empty() || self.why.iter().all(|why| other.why.contains(why));
        let same = |other: &Self| what(self) == what(other) && self.parts == other.parts && reasons(other);
        let left = |other: &Self| {
            let part_of = |(node, part)| other.parts.get(node) == Some(part);
            self.verb == Verb::Write && self.component == other.component && self.parts.iter().all(part_of)
        };
        approved.iter().any(|other| same(other) || (!self.parts.is_empty() && left(other)))
    }

    /// Returns whether clients may notice it.
    pub fn is_noticed(&self) -> bool {
        self.impact > Impact::Reload || (self.impact == Impact::Reload && self.affects_clients)
    }
}

/// The sum of a plan.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Summary {
    /// How many actions.
    pub actions: usize,
    /// How many files.
    pub files: usize,
    /// How many reloads.
    pub reloads: usize,
    /// How many restarts, of services and of PostgreSQL.
    pub restarts: usize,
    /// How many switchovers.
    pub switchovers: usize,
    /// The worst of their impacts.
    pub impact: Impact,
    /// How long writes are expected to pause, in seconds, from and to: as measured in the lab on small databases.
    pub write_pause_s: Option<(u32, u32)>,
}

impl Summary {
    /// Sums actions up.
    pub fn of(actions: &[Action]) -> Self {
        let count = |verbs: &[Verb]| actions.iter().filter(|action| verbs.contains(&action.verb)).count();
        let impact = actions.iter().map(|action| action.impact).max().unwrap_or_default();
        let pauses =
            actions.iter().filter(|action| matches!(action.impact, Impact::Switchover | Impact::RestartLeader)).count();
        let pauses = u32::try_from(pauses).unwrap_or(u32::MAX);
        Self {
            actions: actions.len(),
            files: actions.iter().flat_map(|action| action.parts.values()).map(|part| part.files.len()).sum(),
            reloads: count(&[Verb::Reload]),
            restarts: count(&[Verb::Restart, Verb::RestartDatabase, Verb::PauseRestart]),
            switchovers: count(&[Verb::Switchover]),
            impact,
            write_pause_s: (pauses > 0).then(|| (pauses, pauses.saturating_mul(6))),
        }
    }
}
