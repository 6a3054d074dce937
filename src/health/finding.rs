//! What a judgement says.

use std::collections::BTreeSet;
use std::fmt::Display;

use crate::cluster::exit;
use crate::message::{Message, msg};

/// How bad a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// As it shall be.
    Ok,
    /// Serving, but not as it shall be.
    Degraded,
    /// Not serving.
    Down,
}

impl Level {
    /// Returns the exit code of a command that judges.
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Degraded => exit::DEGRADED,
            Self::Down => exit::DOWN,
        }
    }
}

/// One judged fact, with a stable id.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Finding {
    /// Stable name of the check: `etcd.members`, `patroni.timeline` …
    pub id: &'static str,
    /// What it is about: a node, or the cluster.
    pub subject: String,
    /// How bad.
    pub level: Level,
    /// What was found.
    pub text: Message,
    /// What to do about it; empty when all is well.
    pub remedy: Message,
    /// The finding that this one follows from, by its id and subject: when that is fixed, this is too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follows: Option<String>,
    /// The nodes that the text names, so that nobody has to look for them there.
    #[serde(skip)]
    pub nodes: BTreeSet<String>,
    /// The service that does not run as it shall, if it is about one.
    #[serde(skip)]
    pub unit: Option<String>,
    /// A key for each fault that the finding reports, such as a parameter's name, if the other fields do not identify them.
    #[serde(skip)]
    pub faults: BTreeSet<String>,
    /// The replicas that explain the whole finding if all of them are unhealthy. Empty if it has another cause.
    #[serde(skip)]
    pub explaining_replicas: BTreeSet<String>,
}

impl Finding {
    /// All is well.
    pub fn ok(id: &'static str, subject: impl Display, text: Message) -> Self {
        Self {
            id,
            subject: subject.to_string(),
            level: Level::Ok,
            text,
            remedy: Message::default(),
            follows: None,
            nodes: BTreeSet::new(),
            unit: None,
            faults: BTreeSet::new(),
            explaining_replicas: BTreeSet::new(),
        }
    }

    /// Serving, but not as it shall be.
    pub fn degraded(id: &'static str, subject: impl Display, text: Message) -> Self {
        Self { level: Level::Degraded, ..Self::ok(id, subject, text) }
    }

    /// Not serving.
    pub fn down(id: &'static str, subject: impl Display, text: Message) -> Self {
        Self { level: Level::Down, ..Self::ok(id, subject, text) }
    }

    /// Adds nodes that the text names.
    #[must_use]
    pub fn naming<T: Display>(mut self, nodes: impl IntoIterator<Item = T>) -> Self {
        self.nodes.extend(nodes.into_iter().map(|node| node.to_string()));
        self
    }

    /// Adds the keys of the faults that it reports.
    #[must_use]
    pub fn with_faults<T: Display>(mut self, keys: impl IntoIterator<Item = T>) -> Self {
        self.faults.extend(keys.into_iter().map(|key| key.to_string()));
        self
    }

    /// Adds the replicas that explain the finding if all of them are unhealthy.
    #[must_use]
    pub fn explained_by<T: Display>(mut self, replicas: impl IntoIterator<Item = T>) -> Self {
        self.explaining_replicas.extend(replicas.into_iter().map(|replica| replica.to_string()));
        self
    }

    /// Returns whether two findings report the same faults. Their texts may differ, for example in a duration or an error message.
    pub fn has_same_faults(&self, other: &Self) -> bool {
        (self.id, &self.subject, self.level, &self.nodes, &self.unit, &self.faults)
            == (other.id, &other.subject, other.level, &other.nodes, &other.unit, &other.faults)
    }

    /// Adds what to do.
    #[must_use]
    pub fn remedy(mut self, remedy: Message) -> Self {
        self.remedy = remedy;
        self
    }
}

/// The sum of many findings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verdict {
    /// Findings that are as they shall be.
    pub ok: usize,
    /// Findings that are not, while the cluster serves.
    pub degraded: usize,
    /// Findings for which it does not serve.
    pub down: usize,
}

impl Verdict {
    /// Counts.
    pub fn of(findings: &[Finding]) -> Self {
        let count = |level| findings.iter().filter(|finding| finding.level == level).count();
        Self { ok: count(Level::Ok), degraded: count(Level::Degraded), down: count(Level::Down) }
    }

    /// The worst level.
    pub const fn level(self) -> Level {
        if self.down > 0 {
            Level::Down
        } else if self.degraded > 0 {
            Level::Degraded
        } else {
            Level::Ok
        }
    }
}

/// Formats a number of bytes in the unit that gives it two to four digits.
pub fn size(bytes: u64) -> String {
    let mut number = bytes;
    for unit in ["B", "KiB", "MiB", "GiB"] {
        if number < 10_000 {
            return format!("{number} {unit}");
        }
        number /= 1024;
    }
    format!("{number} TiB")
}

/// Says a number of seconds in its largest unit.
pub fn age(seconds: u64) -> Message {
    match seconds {
        0..60 => msg!("{seconds} s"),
        60..3600 => msg!("{minutes} min", minutes = seconds / 60),
        3600..172_800 => msg!("{hours} h", hours = seconds / 3600),
        _ => msg!("{days} d", days = seconds / 86_400),
    }
}
