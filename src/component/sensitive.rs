//! Changes that are easily made by mistake and hard to take back: whoever applies them is asked about each kind by itself.

use std::collections::BTreeSet;
use std::fmt;

use crate::cluster::hba::AccessLoss;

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
    /// Clients may log in with another password: the role.
    Login(String),
}

impl Sensitive {
    /// How many passwords the cluster itself logs in with. All of them change at once where somebody has another secrets file.
    pub const PASSWORDS: usize = 3;

    /// Returns whether all of those change.
    pub fn is_every_password(found: &BTreeSet<Self>) -> bool {
        found.iter().filter(|one| matches!(one, Self::Password(_))).count() == Self::PASSWORDS
    }
}

impl fmt::Display for Sensitive {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Durability(what) => write!(formatter, "commits wait for less ({what}): a crash may lose them"),
            Self::Access(loss) => loss.fmt(formatter),
            Self::Allowlist => {
                formatter.write_str("HAProxy will refuse new connections from clients outside `haproxy.allow_from`")
            }
            Self::NoLongerAllowed(networks) => write!(
                formatter,
                "HAProxy will refuse new connections from {networks}, except from addresses that `haproxy.allow_from` still lists"
            ),
            Self::UnloggedTables(1) => formatter.write_str("the switchover deletes all rows of 1 unlogged table"),
            Self::UnloggedTables(count) => {
                write!(formatter, "the switchover deletes all rows of {count} unlogged tables")
            }
            Self::Password(role) => write!(formatter, "the cluster's own role `{role}` gets another password"),
            Self::Login(role) => {
                write!(formatter, "the role `{role}` changes: if its password does, new logins need the new one")
            }
        }
    }
}
