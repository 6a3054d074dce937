//! Changes that are easily made by mistake and hard to take back: whoever applies them is asked about each kind by itself.

use std::collections::BTreeSet;

use super::postgresql::ExtensionUse;
use crate::cluster::hba::AccessLoss;
use crate::message::{Message, ToMessage, msg, plural};

/// Such a change.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sensitive {
    /// Commits wait for less than before: the setting, what it was and what it becomes.
    Durability(String),
    /// A change of `pg_hba.conf` affects clients that can connect now.
    Access(AccessLoss),
    /// HAProxy starts to restrict clients by address.
    Allowlist,
    /// These networks are removed from HAProxy's allowlist.
    NoLongerAllowed(String),
    /// A switchover empties this many unlogged tables.
    UnloggedTables(usize),
    /// The cluster itself logs in with another password: the role.
    Password(&'static str),
    /// Clients must log in with another password: the role.
    Login(String),
    /// PgBouncer starts to reset the session state after each transaction.
    PoolReset,
    /// These roles have left the inventory, and lose their login.
    RemovedRoles(Vec<String>),
    /// `connect` starts to restrict a database.
    Connect {
        /// The database.
        database: String,
        /// The roles that lose access to it.
        roles: Vec<String>,
    },
    /// A database of the last generation no longer exists, and is created empty.
    DroppedDatabase(String),
    /// An extension of the last generation no longer exists, and is created with empty tables.
    DroppedExtension(ExtensionUse),
    /// No node of an installed cluster has its data, and a new cluster is created.
    LostData,
}

impl Sensitive {
    /// How many passwords the cluster itself logs in with. All of them change at once where somebody has another secrets file.
    pub const PASSWORDS: usize = 3;

    /// Returns whether something that held data is created empty, which hides the loss. Only a confirmation or `--yes` approves that.
    pub const fn hides_loss(&self) -> bool {
        matches!(self, Self::DroppedDatabase(_) | Self::DroppedExtension(_) | Self::LostData)
    }

    /// Returns whether all of those change.
    pub fn is_every_password(found: &BTreeSet<Self>) -> bool {
        found.iter().filter(|one| matches!(one, Self::Password(_))).count() == Self::PASSWORDS
    }
}

impl ToMessage for Sensitive {
    fn to_message(&self) -> Message {
        match self {
            Self::Durability(change) => {
                msg!("durability is reduced ({change}): a crash or failover can lose committed transactions")
            }
            Self::Access(loss) => loss.to_message(),
            Self::Allowlist => msg!("HAProxy will reject new connections from clients outside `haproxy.allow_from`"),
            Self::NoLongerAllowed(networks) => msg!(
                "HAProxy will reject new connections from {networks}, except from addresses that `haproxy.allow_from` still lists"
            ),
            Self::UnloggedTables(tables) => plural!(
                *tables,
                "the switchover deletes all rows of {count} unlogged table",
                "the switchover deletes all rows of {count} unlogged tables"
            ),
            Self::Password(role) => msg!("the password of the cluster's internal role `{role}` changes"),
            Self::Login(role) => {
                msg!("new connections as `{role}` need the new password; the old password stops working at once")
            }
            Self::PoolReset => msg!(
                "pooled clients lose their session state after each transaction, and Go's lib/pq needs `binary_parameters=yes`"
            ),
            Self::RemovedRoles(roles) => {
                msg!(
                    "these roles can no longer log in, and their sessions are terminated: {roles}",
                    roles = roles.join(", ")
                )
            }
            Self::Connect { database, roles } => {
                msg!(
                    "these roles lose their sessions, and can no longer connect to database {database}: {roles}",
                    roles = roles.join(", ")
                )
            }
            Self::DroppedDatabase(name) => {
                msg!("database {name} no longer exists, and would be replaced by an empty one")
            }
            Self::DroppedExtension(extension) => {
                msg!(
                    "{object} no longer exists, and would be created without its data",
                    object = extension.to_message()
                )
            }
            Self::LostData => {
                msg!("no node has the data of this cluster any more, and it would be replaced by an empty cluster")
            }
        }
    }
}
