//! The steps of a change of the operating system on one database node.

use serde::{Deserialize, Serialize};

/// One step. Each can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum ReleaseStep {
    /// Returns the [`Dependents`](crate::health::Dependents) of all databases.
    ListDependents,
    /// Returns the [`ServerActivity`].
    ListActivity,
    /// Changes `patroni.yml`, and reloads Patroni. The rest of the file stays, so no pending edit of the inventory is applied.
    SetStanding {
        /// The new section `tags`.
        tags: String,
        /// The lines to put before the rules in `pg_hba`. They replace those of an earlier step.
        closing_rules: String,
    },
    /// Returns whether PostgreSQL has loaded the closing rules, or their removal. A closed server also loses its clients.
    Enforce {
        /// Whether the rules are wanted.
        is_closed: bool,
    },
    /// Disables or enables subscriptions and scheduled jobs.
    SetWork {
        /// The subscriptions and jobs.
        work: Vec<BackgroundWork>,
        /// Whether they are enabled.
        is_enabled: bool,
    },
    /// Rebuilds the affected indexes on a side copy, and returns the [`Rebuilt`].
    Rehearse {
        /// The words of the [`TextRules`](crate::cluster::TextRules) that change.
        changed: Vec<String>,
    },
    /// Stores the mark of a crossover that has passed its point of no return.
    WriteMark {
        /// The mark.
        mark: RebuildMark,
    },
    /// Returns the last [`RebuildMark`] of this host, or null.
    ReadMark,
    /// Rebuilds the affected indexes, and returns the [`Rebuilt`]. Without a failure, it also refreshes the collation versions.
    Rebuild {
        /// The words of the [`TextRules`](crate::cluster::TextRules) that change.
        changed: Vec<String>,
    },
}

/// Says that the first `REINDEX` of a crossover may have run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebuildMark {
    /// Identifies the crossover.
    pub id: String,
    /// Whether this host has completed the rebuild as the leader.
    pub is_complete: bool,
}

/// The enabled subscriptions and the active jobs of `pg_cron` in one database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackgroundWork {
    /// The database.
    pub database: String,
    /// The names of the subscriptions.
    pub subscriptions: Vec<String>,
    /// The ids of the jobs.
    pub jobs: Vec<i64>,
}

/// What uses a server without logging in as a client.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerActivity {
    /// The work that a crossover holds.
    pub work: Vec<BackgroundWork>,
    /// The types of the other background workers that are connected to a database.
    pub workers: Vec<String>,
    /// The prepared transactions. Their locks would block a `REINDEX`.
    pub prepared: Vec<String>,
}

/// The result of a rebuild.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rebuilt {
    /// Its duration.
    pub milliseconds: u64,
    /// The indexes that could not be rebuilt.
    pub failures: Vec<IndexFailure>,
}

/// An index that could not be rebuilt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexFailure {
    /// Its database.
    pub database: String,
    /// Its qualified name.
    pub name: String,
    /// PostgreSQL's error.
    pub error: String,
}
