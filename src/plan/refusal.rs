//! Changes that can't be made at once: those that are refused, and those that take several steps.

use crate::cluster::{ComponentName, NodeName, Version};
use crate::message::{Message, Phrase};

/// A change that no re-deploy makes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// Where.
    pub node: NodeName,
    /// The keys that changed: `patroni.yml: scope`.
    pub key: Message,
    /// The row of the table of changes.
    pub rule: &'static str,
    /// Why it is refused and what to do instead, in complete sentences.
    pub instead: Phrase,
    /// The version to go to first, where another one can't be reached in one step.
    pub by_way_of: Option<IntermediateStage>,
}

/// A state that a change must pass through before it can reach the inventory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum IntermediateStage {
    /// Another version.
    Version {
        /// What goes there.
        component: ComponentName,
        /// The version to go to first.
        first: Version,
        /// The version that is asked for.
        then: Version,
    },
    /// Connections with a certificate and without one, until every Patroni shows one.
    Certificates,
    /// HAProxy's checks with TLS and without, until every Patroni has turned.
    Checks,
    /// The cluster's own roles show PostgreSQL a certificate that nobody demands, until all of them do, or no server asks for it any more.
    Logins,
    /// No replica checks the leader's certificate until every PostgreSQL shows one of the cluster.
    Servers,
    /// Both authorities are trusted, since certificates of another secret are to come.
    Authorities,
    /// All nodes show certificates of the new authority, and still trust the former one.
    NewCertificates,
}
