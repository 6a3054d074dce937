//! Rejects roles and databases that the cluster's PostgreSQL cannot provide as the inventory describes them.

use crate::cluster::PREDEFINED_ROLES;
use crate::health::Finding;
use crate::message::{Message, msg};
use crate::plan::Preflight;

impl Preflight<'_> {
    pub(super) fn objects(&self) -> Vec<Finding> {
        self.unsupported().into_iter().collect()
    }

    /// The major version can depend on the operating system, so the inventory's rules cannot check this.
    fn unsupported(&self) -> Option<Finding> {
        let hosts = self.cluster.database_nodes().filter_map(|node| self.hosts.get(&node.name));
        // The version is 0 for a host that did not respond.
        let version = hosts.map(|host| host.postgresql).max().filter(|version| *version > 0)?;
        let postgresql = &self.cluster.postgresql;
        let is_used =
            |name: &str| postgresql.roles.iter().flat_map(|role| &role.member_of).any(|group| group.as_str() == name);
        let features = PREDEFINED_ROLES.into_iter().filter(|(name, _)| is_used(name));
        let missing: Vec<Message> = features
            .filter(|(_, since)| version < *since)
            .map(|(feature, since)| {
                msg!("`{feature}` needs PostgreSQL {since} or later, but the cluster has {version}")
            })
            .collect();
        (!missing.is_empty()).then(|| {
            Finding::down("postgresql.supported", "cluster", Message::clauses(missing)).remedy(msg!(
                "Remove the value from the inventory. For a new cluster, you can set a later `postgresql.version` instead."
            ))
        })
    }
}
