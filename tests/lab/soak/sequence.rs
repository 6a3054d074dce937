//! A sequence as plain data: a cluster, and the steps that run on it. Its file has one step on each line.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A cluster and its steps.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Sequence {
    pub(super) cluster: Cluster,
    pub(super) steps: Vec<Step>,
}

/// The cluster that is installed before the first step.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cluster {
    pub(super) shape: Shape,
    pub(super) durability: Durability,
    pub(super) preset: Preset,
    /// Further keys of the inventory, each as `section.key`.
    #[serde(default)]
    pub(super) settings: serde_json::Map<String, Value>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Shape {
    /// Three identical nodes.
    Three,
    /// Five identical nodes.
    Five,
    /// Two database nodes, and one that runs only etcd.
    Witness,
    /// Three database nodes, and two proxies.
    Proxies,
    /// Three identical nodes without keepalived.
    NoVip,
    /// Three identical nodes with a VIP that follows the leader. The writers use no proxy.
    LeaderVip,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Durability {
    Sync,
    SyncStrict,
    Quorum,
    QuorumStrict,
    Async,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Preset {
    Fast,
    Normal,
    Safe,
}

impl Preset {
    /// Returns the lifetime of the leader lock, in seconds.
    pub(super) fn ttl(self) -> u64 {
        match self {
            Self::Fast => 20,
            Self::Normal => 30,
            Self::Safe => 60,
        }
    }

    /// Returns the seconds within which HAProxy closes a former leader's sessions, as `docs/concepts/failover.md` states them.
    pub(super) fn fencing_seconds(self) -> u64 {
        match self {
            Self::Fast => 11,
            Self::Normal => 15,
            Self::Safe => 19,
        }
    }
}

/// Selects a host when its step runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Node {
    Leader,
    /// A synchronous standby, or else the first replica.
    Standby,
    /// Another replica than `standby`, if there is one.
    Replica,
    /// The holder of the VIP, or else the first proxy.
    Proxy,
    EtcdLeader,
    /// A host's own name, or one that a step `name` has given it.
    #[serde(untagged)]
    Named(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Daemon {
    Etcd,
    Patroni,
    Postgresql,
    Haproxy,
    Pgbouncer,
    Keepalived,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Disk {
    Data,
    /// The disk that has the WAL. Without `postgresql.wal_dir`, that is the data disk.
    Wal,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum RepositoryFault {
    /// The hosts see an empty directory instead of the share.
    Unmounted,
    /// The share denies all access.
    Denied,
}

/// One line of a sequence.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
#[rustfmt::skip]
pub(super) enum Step {
    // Faults. Each lasts until it is healed.
    Kill { daemon: Daemon, node: Node },
    Stop { daemon: Daemon, node: Node },
    Freeze { daemon: Daemon, node: Node },
    Cut { node: Node },
    /// Drops the packets of one direction.
    CutLink { from: Node, to: Node },
    PowerOff { node: Node },
    Fill { disk: Disk, node: Node },
    FailRepository { how: RepositoryFault },
    /// Promotes a standby with `pg_promote()`.
    Promote { node: Node },
    /// Sends SIGKILL to the operation that `overlap` has left running.
    KillQuorate,
    /// Ends the faults of one host, or all faults.
    Heal { node: Option<Node> },

    // Operations. quorate may refuse any of them.
    /// Sets a key of the inventory, and applies it.
    Apply { key: String, value: Value },
    /// Makes this the only tag in the cluster, and applies it.
    Tag { node: Node, tag: String },
    /// Gives a secret a new value, and applies it.
    Password { secret: String },
    /// Sets several keys, gives several secrets new values, and applies all of that in one run.
    Change { keys: serde_json::Map<String, Value>, secrets: Vec<String> },
    Switchover { to: Option<Node> },
    Failover { node: Node },
    Reboot { node: Node },
    Reinit { node: Node },
    Remove { node: Node },
    /// Replaces the removed node with a new host. If that has happened before, adds the removed node again.
    Add,
    Pause,
    Resume,
    Backup,
    /// Restores the cluster to a recorded moment. 0 is the newest one, and the count wraps around.
    Restore { moment: usize },
    Undo,
    /// Leaves the next operation running once it has started this many of its own steps.
    Overlap { after: usize },

    // Waits and checks.
    Wait { seconds: u64 },
    /// Requires that clients can write while the faults last, if what is left of the cluster allows that.
    Write,
    /// Heals all faults, brings the cluster back to green, and looks for lost rows.
    Recover,
    /// Recovers, and tests everything that a green `verify` promises. `moment` is the target of the rehearsal, which is otherwise `--latest`.
    Check { moment: Option<usize> },

    // For sequences that are written by hand.
    /// Gives the selected host a name that later steps can use.
    Name { node: Node, r#as: String },
    /// Runs a statement as the superuser in the clients' database. It must succeed.
    Sql { node: Node, statement: String },
    /// Waits until a query returns true.
    Until { node: Node, query: String },
    /// Runs a script as root. It must succeed.
    Shell { node: Node, script: String },
    /// Requires an exit code of the last operation, and a text in its output.
    Expect { exit: i32, text: Option<String> },
}

impl Sequence {
    /// Reads the text of a sequence file.
    pub(super) fn parse(text: &str) -> Result<Self, serde_yaml::Error> {
        serde_yaml::from_str(text)
    }
}

impl fmt::Display for Sequence {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "cluster: {}\nsteps:", one_line(&self.cluster))?;
        self.steps.iter().try_for_each(|step| writeln!(out, "  - {step}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&one_line(self))
    }
}

/// Returns the fields of a value in YAML's flow style, except for those that are not set.
fn one_line(value: &impl Serialize) -> String {
    let fields = serde_yaml::to_value(value).expect("plain data");
    let field = |(key, value): (&serde_yaml::Value, &serde_yaml::Value)| {
        let key = key.as_str().expect("the name of a field");
        let is_word = |text: &&str| {
            text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
                && serde_yaml::from_str::<serde_yaml::Value>(text).is_ok_and(|read| read == *value)
        };
        match value.as_str().filter(is_word) {
            Some(word) => Some(format!("{key}: {word}")),
            None if value.is_null() && key != "value" => None,
            None => Some(format!("{key}: {}", serde_json::to_string(value).expect("plain data"))),
        }
    };
    format!("{{{}}}", fields.as_mapping().expect("fields").iter().filter_map(field).collect::<Vec<_>>().join(", "))
}

#[test]
fn texts_keep_their_meaning_in_a_file() {
    let values =
        ["4.1", "true", "", "a, b: {c}", "null", "12"].map(Value::from).into_iter().chain([Value::Null, 12.into()]);
    let mut sequence = super::draw::sequence(1, 0);
    sequence.steps.extend(values.map(|value| Step::Apply { key: "a.b".to_owned(), value }));
    sequence.steps.push(Step::Name { node: Node::Named("db02".to_owned()), r#as: "first".to_owned() });
    assert_eq!(Sequence::parse(&sequence.to_string()).unwrap(), sequence);
}

#[test]
fn a_misspelled_field_is_rejected_with_its_line() {
    let text = "cluster: {shape: three, durability: sync, preset: fast}\nsteps:\n  - {do: cut, nod: leader}\n";
    let error = Sequence::parse(text).unwrap_err().to_string();
    assert!(error.contains("unknown field `nod`") && error.contains("line 3"), "{error}");
}
