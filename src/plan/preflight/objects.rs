//! Rejects roles and databases that the cluster's PostgreSQL cannot provide as the inventory describes them.

use crate::cluster::PREDEFINED_ROLES;
use crate::component::postgresql::{changed_cluster_locale, changed_database_locales};
use crate::health::Finding;
use crate::message::{Message, msg};
use crate::plan::Preflight;

impl Preflight<'_> {
    pub(super) fn objects(&self) -> Vec<Finding> {
        self.unsupported().into_iter().chain(self.changed_locales()).collect()
    }

    fn changed_locales(&self) -> Vec<Finding> {
        let Some(leader) = self.cluster_state.and_then(|state| state.databases.get(state.leader.as_ref()?)) else {
            return Vec::new();
        };
        let refuse = |text: Message, remedy: Message| Finding::down("change.locale", "cluster", text).remedy(remedy);
        let of_cluster = changed_cluster_locale(self.cluster, leader).map(|text| {
            refuse(text, msg!("These settings cannot be changed after initdb. Restore their previous values, and set them for a new database in `postgresql.databases` instead. Then copy the data with `pg_dump` and `pg_restore`."))
        });
        let of_databases = changed_database_locales(self.cluster, leader).into_iter().take(10).map(|text| {
            refuse(text, msg!("These settings cannot be changed after a database is created. Restore their previous values. To migrate, add a database with another name and the new settings, then copy the data with `pg_dump` and `pg_restore`."))
        });
        of_cluster.into_iter().chain(of_databases).collect()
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
        let icu = postgresql.locales().any(|locale| locale.icu.is_some()).then_some(("locale_provider: icu", 15));
        let missing: Vec<Message> = features
            .chain(icu)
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
