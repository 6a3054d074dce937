//! The settings of PostgreSQL, as the inventory gives them or by default: see [`super::Cluster`].

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::{Encoding, Extension, HbaRule, Identifier, LocaleProvider, ObjectName, SecretSource, Slot, words};

/// PostgreSQL's settings; all of them reach it through Patroni.
#[derive(Debug, Clone, PartialEq)]
pub struct Postgresql {
    /// The major version; by default the operating system's own.
    pub version: Option<u16>,
    /// Where the packages come from.
    pub packages: PackageSource,
    /// A mirror of the PostgreSQL project's archive: the address that stands for the family's part of it.
    pub repository: Option<String>,
    /// The port it listens on.
    pub port: u16,
    /// The data folder; by default the family's place for it.
    pub data_dir: Option<PathBuf>,
    /// The directory that contains `pg_wal`, if that is not the data directory.
    pub wal_dir: Option<PathBuf>,
    /// Tablespaces to create.
    pub tablespaces: Vec<super::Tablespace>,
    /// Parameters for the whole cluster; what is not set here is derived from the smallest node's memory.
    pub parameters: BTreeMap<Identifier, ParameterValue>,
    /// Lines of `pg_hba.conf`, between those that the cluster itself needs and those that let HAProxy's clients in.
    pub hba: Vec<HbaRule>,
    /// Whether the rules for passwords also accept roles whose password is stored as an MD5 hash.
    pub md5_passwords: bool,
    /// The locale as written; [`Postgresql::cluster_locale`] applies the defaults.
    pub locale: Option<String>,
    /// The encoding as written.
    pub encoding: Option<Encoding>,
    /// The locale provider as written.
    pub locale_provider: Option<LocaleProvider>,
    /// The addresses and networks whose clients connect to PostgreSQL without a proxy.
    pub direct_from: Vec<String>,
    /// Roles to create.
    pub roles: Vec<Role>,
    /// Roles that keep their login when they leave `roles`.
    pub unmanaged_roles: Vec<ObjectName>,
    /// Databases to create.
    pub databases: Vec<Database>,
    /// Extensions to install on every database node, besides those that the databases list.
    pub extensions: Vec<Extension>,
    /// Permanent replication slots.
    pub slots: Vec<Slot>,
}

impl Postgresql {
    /// Returns a whole number among the cluster's parameters.
    pub fn number(&self, name: &str) -> Option<i64> {
        self.parameters.iter().find(|(known, _)| known.as_str() == name)?.1.whole()
    }

    /// Returns `max_connections` as it will be: what the inventory says, or quorate's own value.
    pub fn max_connections(&self) -> i64 {
        self.number("max_connections").unwrap_or(MAX_CONNECTIONS)
    }

    /// Returns the authentication method for the passwords of clients. With `md5`, a role that has a SCRAM password still uses SCRAM.
    pub const fn password_method(&self) -> &'static str {
        if self.md5_passwords { "md5" } else { "scram-sha-256" }
    }

    /// Returns `max_replication_slots` if the inventory sets it.
    pub fn max_replication_slots(&self) -> Option<i64> {
        self.number("max_replication_slots")
    }

    /// Returns how many connections are kept for superusers (3 by PostgreSQL's own default) and for roles with
    /// `pg_use_reserved_connections`.
    pub fn reserved_connections(&self) -> i64 {
        self.number("superuser_reserved_connections").unwrap_or(3) + self.number("reserved_connections").unwrap_or(0)
    }

    /// Returns the connections of one server that are left to clients. Replication does not count.
    pub fn client_connections(&self) -> u32 {
        let left = self.max_connections() - self.reserved_connections() - MANAGEMENT_CONNECTIONS;
        u32::try_from(left.max(1)).unwrap_or(u32::MAX)
    }
}

impl super::Cluster {
    /// Returns how many connections one proxy may open to a server through the primary port, and through all others. The slots
    /// are not divided among the proxies, because clients that list all of them use the first one that responds.
    pub fn connection_shares(&self) -> (u32, u32) {
        let slots = self.haproxy.server_max_connections.unwrap_or_else(|| self.postgresql.client_connections());
        let reads = (slots / 4).max(1);
        (slots.saturating_sub(reads).max(1), reads)
    }
}

/// The connections that Patroni and a monitor hold on a node.
const MANAGEMENT_CONNECTIONS: i64 = 5;

/// `max_connections` where the inventory does not say. Both ports of HAProxy share what it leaves to clients.
const MAX_CONNECTIONS: i64 = 200;

/// The default of `max_replication_slots` for up to five database nodes.
pub const MAX_REPLICATION_SLOTS: i64 = 10;

/// The superuser that Patroni works as.
pub const SUPERUSER: &str = "postgres";
/// The role that replicas stream as.
pub const REPLICATION_ROLE: &str = "replicator";
/// The role that `pg_rewind` connects as.
pub const REWIND_ROLE: &str = "rewind_user";
/// The role that the verifier writes and reads its probe row as.
pub const PROBE_ROLE: &str = "quorate_probe";

/// Parameters that PostgreSQL runs as a command. Patroni's own file names them all, so that nobody can set them by way of the DCS.
pub const COMMAND_PARAMETERS: [&str; 5] =
    ["archive_cleanup_command", "archive_command", "recovery_end_command", "restore_command", "ssl_passphrase_command"];

words! {
    /// Where PostgreSQL's packages come from.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum PackageSource {
        /// The distribution's own archive.
        Distribution = "distribution",
        /// The PostgreSQL project's archive; where no repository of a host offers the packages, quorate sets it up.
        Pgdg = "pgdg",
    }
}

/// A PostgreSQL parameter's value, as written in the inventory.
#[derive(Debug, Clone, PartialEq, serde::Serialize)]
#[serde(into = "serde_json::Value")]
pub enum ParameterValue {
    /// `on`, `off`, `true`, `false`, `yes`, `no`.
    Bool(bool),
    /// A whole number.
    Integer(i64),
    /// A number with a fraction.
    Float(f64),
    /// Text, units included: `512MB`.
    Text(String),
}

impl std::fmt::Display for ParameterValue {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Bool(value) => formatter.write_str(if *value { "on" } else { "off" }),
            Self::Integer(value) => value.fmt(formatter),
            Self::Float(value) => value.fmt(formatter),
            Self::Text(value) => value.fmt(formatter),
        }
    }
}

impl From<ParameterValue> for serde_json::Value {
    fn from(value: ParameterValue) -> Self {
        match value {
            // PostgreSQL and Patroni both speak `on`/`off`; a YAML boolean would reach it as `True`.
            ParameterValue::Bool(_) => Self::from(value.to_string()),
            ParameterValue::Integer(value) => Self::from(value),
            ParameterValue::Float(value) => Self::from(value),
            ParameterValue::Text(value) => Self::from(value),
        }
    }
}

/// A role of PostgreSQL.
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "the attributes of a role are independent switches")]
pub struct Role {
    /// Its name.
    pub name: ObjectName,
    /// May log in. A role that may not has no password.
    pub login: bool,
    /// The roles whose privileges it inherits.
    pub member_of: Vec<ObjectName>,
    /// The number of its concurrent connections to one server. Without it, a limit that was set with SQL is kept.
    pub connection_limit: Option<i32>,
    /// May create databases.
    pub createdb: bool,
    /// May create roles.
    pub createrole: bool,
    /// May open replication connections and use replication slots.
    pub replication: bool,
    /// What its sessions begin with in place of the server's own values.
    pub parameters: BTreeMap<Identifier, ParameterValue>,
    /// Where its password is read from; its [`super::SecretName`] is `Role(name)`.
    pub password: SecretSource,
}

/// A database.
#[derive(Debug, Clone, PartialEq)]
pub struct Database {
    /// Its name.
    pub name: ObjectName,
    /// The locale as written; [`Postgresql::database_locale`] applies the defaults.
    pub locale: Option<String>,
    /// The encoding as written.
    pub encoding: Option<Encoding>,
    /// The locale provider as written.
    pub locale_provider: Option<LocaleProvider>,
    /// The role that owns it.
    pub owner: ObjectName,
    /// The roles that may connect, besides the owner and the roles in `grants`. Without the key, every role may.
    pub connect: Option<Vec<ObjectName>>,
    /// The roles that can read or write its tables.
    pub grants: Vec<super::Grant>,
    /// The extensions to create in it.
    pub extensions: Vec<String>,
    /// The tablespace in which it is created. Without one, its tablespace is not checked.
    pub tablespace: Option<ObjectName>,
    /// What sessions in it begin with in place of the server's own values; a role's win over them.
    pub parameters: BTreeMap<Identifier, ParameterValue>,
}

/// The elements of a parameter that is a list of names, `search_path` above all; `None` for every other one. PostgreSQL takes each by itself
/// (`guc.h`, `GUC_LIST_QUOTE`): the whole list as one text would be one name.
pub fn elements(parameter: &str, value: &str) -> Option<Vec<String>> {
    const LISTS: [&str; 4] =
        ["local_preload_libraries", "search_path", "session_preload_libraries", "temp_tablespaces"];
    if !LISTS.contains(&parameter) {
        return None;
    }
    // Names of SQL are folded where no quotes stand around them; those of files are not.
    let folds = !parameter.ends_with("_libraries");
    let (mut all, mut name, mut quoted) = (Vec::new(), String::new(), false);
    for letter in value.chars() {
        match letter {
            '"' => quoted = !quoted,
            ',' if !quoted => all.push(std::mem::take(&mut name)),
            ' ' if !quoted => {}
            _ if folds && !quoted => name.push(letter.to_ascii_lowercase()),
            _ => name.push(letter),
        }
    }
    all.push(name);
    Some(all.into_iter().filter(|name| !name.is_empty()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_names_is_read_as_postgresql_does() {
        let read = |text| elements("search_path", text).unwrap();
        assert_eq!(read(r#""$user", public"#), ["$user", "public"]);
        assert_eq!(read(r#""a, b",c"#), ["a, b", "c"]);
        assert_eq!(read(r#""""#), [""; 0]);
        assert_eq!(read(r#"Sales, "Sales""#), ["sales", "Sales"]);
        assert_eq!(elements("session_preload_libraries", "A").unwrap(), ["A"]);
        assert_eq!(elements("work_mem", "4MB"), None);
    }
}
