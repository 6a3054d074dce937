//! The operating system releases of the database nodes, and the objects of the databases that depend on them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::cluster::{Cluster, Duty, Libraries, NodeName, Os, Standing, TextRules};
use crate::message::{Message, msg};

/// The id of the finding about database nodes with different systems.
pub const MIXED_SYSTEMS: &str = "os.mixed";

/// The id of the findings about a crossover.
pub const CROSSOVER: &str = "os.crossover";

/// The releases of the database nodes. A node that did not respond is in none of the maps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Releases {
    /// The system of each node.
    pub systems: BTreeMap<NodeName, Os>,
    /// The standing with which each Patroni is running.
    pub running: BTreeMap<NodeName, Standing>,
    /// The standing that each node must have. Only an observation during a change of release has them.
    pub decided: BTreeMap<NodeName, Standing>,
    /// The libraries of each node. Only an observation during a change of release has them.
    pub libraries: BTreeMap<NodeName, Libraries>,
    /// The nodes whose PostgreSQL still runs with libraries that have been replaced.
    pub restart_due: BTreeSet<NodeName>,
    /// What depends on the libraries, if a server has said so.
    pub dependents: Option<Dependents>,
}

/// A kind of object whose content is computed with rules for text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DependentKind {
    /// An index, which `REINDEX` repairs.
    Index,
    /// The partition key of a table.
    Partitioning,
    /// A check constraint.
    Constraint,
    /// A generated column, or one of the type `tsvector`.
    Column,
    /// A database that accepts no connections, so that its objects are unknown.
    Database,
}

/// One such object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependent {
    /// Its database.
    pub database: String,
    /// Its kind.
    pub kind: DependentKind,
    /// Its qualified name.
    pub name: String,
    /// The estimated size of an index.
    pub bytes: u64,
    /// The rules that it depends on.
    pub rules: BTreeSet<TextRules>,
    /// Whether one of its collations has another version than the recorded one.
    pub is_stale: bool,
}

/// All that depends on rules for text, in all databases.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependents {
    /// The sort orders of the databases and their columns.
    pub orders: BTreeSet<TextRules>,
    /// Whether one of them has another version than the recorded one.
    pub has_stale_order: bool,
    /// The objects.
    pub objects: Vec<Dependent>,
}

impl Dependents {
    /// Returns whether a query can have another result, or an index another content, if these rules change.
    pub fn depend_on(&self, changed: &BTreeSet<TextRules>) -> bool {
        !self.orders.is_disjoint(changed) || self.objects.iter().any(|object| !object.rules.is_disjoint(changed))
    }

    /// Returns the objects that depend on these rules, or are stale already.
    pub fn affected<'a>(&'a self, changed: &'a BTreeSet<TextRules>) -> impl Iterator<Item = &'a Dependent> + Clone {
        self.objects.iter().filter(|object| object.is_stale || !object.rules.is_disjoint(changed))
    }

    /// Returns whether PostgreSQL itself knows of a changed collation.
    pub fn are_stale(&self) -> bool {
        self.has_stale_order || self.objects.iter().any(|object| object.is_stale)
    }
}

impl Dependent {
    /// Names the first objects, and counts the others.
    pub fn labels<'a>(objects: impl Iterator<Item = &'a Self> + Clone) -> Message {
        const NAMED: usize = 20;
        let names = Message::list(objects.clone().take(NAMED).map(Self::label));
        let more = objects.count().saturating_sub(NAMED);
        if more > 0 { msg!("{names} (and {more} more)") } else { names }
    }

    /// Names the object with its database.
    pub fn label(&self) -> Message {
        let (name, database) = (&self.name, &self.database);
        match self.kind {
            DependentKind::Index => msg!("index {name} in database {database}"),
            DependentKind::Partitioning => msg!("the partition bounds of {name} in database {database}"),
            DependentKind::Constraint => msg!("constraint {name} in database {database}"),
            DependentKind::Column => msg!("the stored values of {name} in database {database}"),
            DependentKind::Database => msg!("database {database}, which accepts no connections"),
        }
    }
}

/// One node in `quorate status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NodeRelease {
    /// Its name.
    pub node: NodeName,
    /// Its release, such as `debian-13`.
    pub release: String,
    /// The value of its tag `os_change`.
    pub restriction: Option<String>,
}

impl Releases {
    /// Returns whether the nodes run more than one release.
    pub fn are_mixed(&self) -> bool {
        self.systems.values().map(ToString::to_string).collect::<BTreeSet<_>>().len() > 1
    }

    /// Returns whether a change of release keeps Patroni from promoting a node.
    pub fn restricts(&self, node: &NodeName) -> bool {
        self.running.get(node).is_some_and(Standing::is_restricted)
    }

    /// Returns the cluster with the tags that its Patronis are running with.
    pub fn applied_to<'a>(&self, cluster: &'a Cluster) -> Cow<'a, Cluster> {
        let mut cluster = Cow::Borrowed(cluster);
        for (name, standing) in self.running.iter().filter(|(_, standing)| standing.duty != Duty::Full) {
            for node in cluster.to_mut().nodes.iter_mut().filter(|node| node.name == *name) {
                node.tags = standing.applied_to(&node.tags);
            }
        }
        cluster
    }

    /// Returns a row for each node, unless no change of release is in progress.
    pub fn rows(&self) -> Vec<NodeRelease> {
        let is_changing = self.are_mixed() || self.running.values().any(|standing| standing.duty != Duty::Full);
        let row = |(node, os): (&NodeName, &Os)| NodeRelease {
            node: node.clone(),
            release: os.to_string(),
            restriction: self.running.get(node).and_then(Standing::duty_tag),
        };
        self.systems.iter().filter(|_| is_changing).map(row).collect()
    }
}

impl NodeRelease {
    /// Names the release of each node, and its restriction.
    pub fn describe(rows: &[Self]) -> Message {
        Message::clauses(rows.iter().map(|Self { node, release, restriction }| {
            match Standing::of_tags(restriction.as_deref(), None).duty {
                Duty::Full => msg!("{node} runs {release}"),
                Duty::Prepared(on) if on == *release => msg!("{node} runs {release}, and is prepared for its upgrade"),
                Duty::Prepared(_) => msg!("{node} runs {release}, and waits for `quorate apply`"),
                Duty::Restricted => msg!("{node} runs {release}, serves no reads and is not promoted automatically"),
                Duty::Closed => msg!("{node} runs {release}, and rejects clients"),
                Duty::Outgoing => msg!("{node} runs {release}, and serves no reads as a replica"),
            }
        }))
    }
}
