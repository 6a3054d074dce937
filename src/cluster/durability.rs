//! The replication modes, and the choice of the default.

use std::collections::BTreeSet;

use super::{Cluster, InstallMethod, Node, Readers, Version, words};

words! {
    /// The replication mode, which determines when a commit is acknowledged.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Durability {
        /// Asynchronous replication. A failover can lose the latest commits.
        Async = "async",
        /// Commits wait for the synchronous standby, if one is available.
        Sync = "sync",
        /// Like `Sync`, but commits block while no synchronous standby is available.
        SyncStrict = "sync-strict",
        /// Quorum commit: any standby can confirm a commit (Patroni 4.0 and later).
        Quorum = "quorum",
        /// Like `Quorum`, but commits block while no standby is available.
        QuorumStrict = "quorum-strict",
    }
}

impl Durability {
    /// Returns whether that version of Patroni has it; `synchronous_mode: quorum` came with 4.0.
    pub fn is_known_to(self, patroni: Version) -> bool {
        !self.is_quorum() || patroni.at_least(4, 0)
    }

    /// Returns whether any standby can confirm a commit.
    pub const fn is_quorum(self) -> bool {
        matches!(self, Self::Quorum | Self::QuorumStrict)
    }

    /// Returns whether commits wait while there is no standby.
    pub const fn is_strict(self) -> bool {
        matches!(self, Self::SyncStrict | Self::QuorumStrict)
    }

    /// Returns the mode of Patroni's dynamic configuration, as quorate writes it.
    pub fn of_settings(settings: &serde_json::Value) -> Option<Self> {
        let (mode, is_strict) = (settings.get("synchronous_mode")?, settings["synchronous_mode_strict"] == true);
        Some(match (mode == "quorum", is_strict) {
            _ if mode == false => Self::Async,
            (false, false) => Self::Sync,
            (false, true) => Self::SyncStrict,
            (true, false) => Self::Quorum,
            (true, true) => Self::QuorumStrict,
        })
    }
}

impl Cluster {
    /// Returns the mode of an inventory without `durability`. It is strict if a spare standby exists.
    pub fn default_durability(&self) -> Durability {
        let synchronous: Vec<&Node> = self.database_nodes().filter(|node| !node.tags.nosync).collect();
        match synchronous.len() {
            ..3 => Durability::Sync,
            // A quorum has the shorter outages. But its failover needs every standby, which more nodes make less likely.
            3 if self.has_reliable_quorum() && self.are_interchangeable(&synchronous) => Durability::QuorumStrict,
            _ => Durability::SyncStrict,
        }
    }

    /// Patroni 4 can promote a quorum standby that lacks a commit. The version of a package is not known from the inventory.
    fn has_reliable_quorum(&self) -> bool {
        let is_pinned = self.patroni.install != Some(InstallMethod::Package);
        self.patroni.version.map_or(is_pinned, |version| version.at_least(5, 0))
    }

    /// Returns whether nothing in the inventory depends on which of these nodes confirms a commit.
    fn are_interchangeable(&self, nodes: &[&Node]) -> bool {
        let mut zones = BTreeSet::new();
        let is_plain = |node: &Node| !node.tags.nofailover && node.tags.sync_priority.is_none();
        nodes.iter().all(|node| is_plain(node) && node.zone.as_ref().is_none_or(|zone| zones.insert(zone)))
            && !self.haproxy.routes.iter().any(|route| matches!(route.to, Readers::Sync | Readers::Async))
    }
}
