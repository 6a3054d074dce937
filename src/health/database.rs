//! What a PostgreSQL says of itself: the typed answer to `database.sql`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Archive, Available, Contents, Guc, Objects, Prepared, Replication, Verifier, plain};

/// The number of unlogged tables that are kept by name.
const NAMED_TABLES: usize = 20;

/// All that one PostgreSQL says of itself: the answer to `database.sql`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Database {
    /// Whether it is a standby.
    pub in_recovery: bool,
    /// Whether another program has taken the place of the one that it runs.
    pub replaced: bool,
    /// What it runs with.
    pub parameters: BTreeMap<String, Guc>,
    /// What `ALTER SYSTEM` has set, as it was written. It counts above all files.
    pub system: BTreeMap<String, String>,
    /// What databases and roles were given of their own.
    pub own: Vec<Own>,
    /// Of the roles asked for, what they may do: in the order in which `component::postgresql` asks.
    pub roles: BTreeMap<String, Vec<bool>>,
    /// The roles that each of those roles is a direct member of.
    pub memberships: BTreeMap<String, BTreeSet<String>>,
    /// The connection limits of those roles that have one.
    pub connection_limits: BTreeMap<String, u32>,
    /// Of the databases asked for, their owners.
    pub databases: BTreeMap<String, String>,
    /// The encoding and the locale of every database, on the primary.
    pub locales: BTreeMap<String, DatabaseLocale>,
    /// The password verifiers of those roles, on the primary. They are removed once they have been compared with the secrets.
    pub verifiers: BTreeMap<String, Verifier>,
    /// The roles whose password differs from their secret.
    pub wrong_passwords: BTreeSet<String>,
    /// The cluster's own roles that lack a privilege in the database `postgres`.
    pub lacks_privileges: BTreeSet<String>,
    /// The databases that accept no connections.
    pub closed: BTreeSet<String>,
    /// The databases whose owner lacks the CONNECT privilege.
    pub closed_to_owner: BTreeSet<String>,
    /// The databases that were asked for and do not grant CONNECT to PUBLIC, each with the roles that have the privilege.
    pub restricted: BTreeMap<String, BTreeSet<String>>,
    /// The databases that have `connect` and still grant CONNECT to PUBLIC, each with the roles that have no other grant.
    pub public: BTreeMap<String, Vec<String>>,
    /// The databases on which quorate has revoked CONNECT from PUBLIC.
    pub revoked: BTreeSet<String>,
    /// The databases that an interrupted `DROP DATABASE` left invalid.
    pub invalid: BTreeSet<String>,
    /// The prepared transactions, if there are any.
    pub prepared: Option<Prepared>,
    /// The extensions and libraries on the host.
    pub available: Option<Available>,
    /// The objects in its databases, on the primary.
    pub contents: Contents,
    /// The first unlogged tables that have data, as `database.schema.table`.
    pub unlogged: Vec<String>,
    /// The number of all such tables.
    pub unlogged_count: usize,
    /// The lines of its `pg_hba.conf` that count.
    pub hba: Vec<String>,
    /// Why it does not take that file, and the number of the line.
    pub refused: Option<(String, String)>,
    /// The transaction that is open for longest.
    pub oldest: Option<Transaction>,
    /// The transactions that are older than three seconds, the oldest first. Only a cluster with PgBouncer reports them.
    pub long_transactions: Vec<Transaction>,
    /// What it knows of its backups, if it was asked.
    pub archive: Archive,
    /// The tablespaces by name, on the primary.
    pub tablespaces: BTreeMap<String, super::ExistingTablespace>,
    /// The tablespace of each database that was asked for, on the primary.
    pub default_tablespaces: BTreeMap<String, String>,
    /// Its replication slots and the state of its WAL.
    pub replication: Replication,
    /// The result of `startup.sql`.
    pub configuration: Option<super::Configuration>,
    /// The result of `resources.sql`.
    pub resources: Option<super::Resources>,
    /// The result of `sessions.sql`.
    pub sessions: Option<super::OpenSessions>,
    /// The result of `commits.sql`.
    pub commits: Option<super::Commits>,
    /// The result of `migration.sql`.
    pub source_stream: Option<super::SourceStream>,
    /// The roles that can log in and whose password is stored as an MD5 hash, on the primary.
    pub md5_roles: BTreeSet<String>,
}

/// The settings that a database was created with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatabaseLocale {
    /// PostgreSQL's name of the encoding.
    pub encoding: String,
    /// `LC_COLLATE`.
    pub collate: String,
    /// `LC_CTYPE`.
    pub ctype: String,
    /// `libc`, `icu` or `builtin`.
    pub provider: String,
    /// The locale of a provider other than `libc`.
    pub locale: String,
}

/// An open transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    /// For how many seconds it is open.
    pub seconds: u64,
    /// The process id of its session.
    pub pid: String,
    /// Whose it is.
    pub role: String,
}

/// A parameter that sessions of one database, one role or both begin with.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Own {
    /// The database; empty for all.
    pub database: String,
    /// The role; empty for all.
    pub role: String,
    /// The parameter's name.
    pub name: String,
    /// Its value there.
    pub value: String,
}

impl Database {
    /// Parses the output of `database.sql`, which has one JSON array per row.
    ///
    /// # Errors
    /// A row is invalid. Skipping it would report a standby as a primary, or its slots as absent.
    pub fn parse(answer: &str) -> Result<Self, serde_json::Error> {
        let mut database = Self::default();
        for line in answer.lines().filter(|line| line.starts_with('[')) {
            let row: Vec<Value> = serde_json::from_str(line)?;
            let mut fields = row.iter().map(field_text);
            let kind = fields.next().unwrap_or_default();
            let mut field = || fields.next().unwrap_or_default();
            match kind.as_str() {
                "server" => database.in_recovery = field() == "true",
                "program" => database.replaced = field() == "true",
                "parameter" => database.parameters.extend(Guc::of(fields)),
                "system" => drop(database.system.insert(field().to_lowercase(), field())),
                "own" => {
                    let (database_name, role, setting) = (field(), field(), field());
                    let (name, value) = setting.split_once('=').unwrap_or((&setting, ""));
                    let (name, value) = (name.to_lowercase(), value.to_owned());
                    database.own.push(Own { database: database_name, role, name, value });
                }
                "role" => {
                    let name = field();
                    database.roles.insert(name, fields.map(|word| word == "true").collect());
                }
                "member" => _ = database.memberships.entry(field()).or_default().insert(field()),
                "connection_limit" => _ = database.connection_limits.insert(field(), field().parse().unwrap_or(0)),
                "database" => drop(database.databases.insert(field(), field())),
                "locale" => {
                    let [name, encoding, collate, ctype, provider, locale] = std::array::from_fn(|_| field());
                    database.locales.insert(name, DatabaseLocale { encoding, collate, ctype, provider, locale });
                }
                "verifier" => drop(database.verifiers.insert(field(), Verifier::new(field()))),
                "lacks_privileges" => _ = database.lacks_privileges.insert(field()),
                "closed" => _ = database.closed.insert(field()),
                "closed_to_owner" => _ = database.closed_to_owner.insert(field()),
                "restricted" => _ = database.restricted.insert(field(), serde_json::from_str(&field())?),
                "public" => _ = database.public.insert(field(), serde_json::from_str(&field())?),
                "revoked" => _ = database.revoked.insert(field()),
                "invalid" => _ = database.invalid.insert(field()),
                "prepared" => {
                    let mut number = || field().parse().unwrap_or(0);
                    database.prepared = Some(Prepared { count: number(), oldest: number() });
                }
                "available" => database.available = serde_json::from_str(&field()).ok(),
                "connectable" => database.contents.total = field().split_whitespace().count(),
                "contents" => database.add_contents(field(), &field()),
                "grants" => drop(database.contents.grants.insert(field(), serde_json::from_str(&field())?)),
                "excess_grants" => _ = database.contents.excess_grants.insert(field(), serde_json::from_str(&field())?),
                "scan_failed" => drop(database.contents.failed.insert(field(), field())),
                "replication" => database.replication = serde_json::from_str(&field())?,
                "commits" => database.commits = Some(serde_json::from_str(&field())?),
                "source_stream" => database.source_stream = Some(serde_json::from_str(&field())?),
                "sessions" => database.sessions = Some(serde_json::from_str(&field())?),
                "md5" => _ = database.md5_roles.insert(field()),
                "resources" => database.resources = Some(serde_json::from_str(&field())?),
                "configuration" => database.configuration = Some(serde_json::from_str(&field())?),
                "tablespace" => {
                    let (name, owner, location) = (field(), field(), field());
                    database.tablespaces.insert(name, super::ExistingTablespace { owner, location });
                }
                "default_tablespace" => drop(database.default_tablespaces.insert(field(), field())),
                "hba" => database
                    .hba
                    .extend(Some(field()).filter(|line| !line.ends_with(crate::cluster::Standing::CLOSING_MARK))),
                "refused" => database.refused = Some((field(), field())),
                "transaction" => {
                    let seconds = field().parse().unwrap_or(0);
                    database.oldest = Some(Transaction { seconds, pid: field(), role: field() });
                }
                "long_transaction" => {
                    let seconds = field().parse().unwrap_or(0);
                    database.long_transactions.push(Transaction { seconds, pid: field(), role: field() });
                }
                _ => database.archive.add_row(&kind, field),
            }
        }
        Ok(database)
    }
}

/// A field as text in one line, for people too: nothing where it is null.
fn field_text(value: &Value) -> String {
    let text = if value.is_null() { String::new() } else { plain(value) };
    text.replace(|letter: char| letter.is_control() && letter != '\t', " ")
}

impl Database {
    /// Records the result of `contents.sql` in one database.
    fn add_contents(&mut self, name: String, json: &str) {
        match serde_json::from_str::<Objects>(json) {
            Ok(objects) => {
                let room = NAMED_TABLES.saturating_sub(self.unlogged.len());
                self.unlogged.extend(objects.unlogged.iter().take(room).map(|table| format!("{name}.{table}")));
                self.unlogged_count += objects.unlogged_count;
                self.contents.scanned.insert(name, objects);
            }
            Err(error) => drop(self.contents.failed.insert(name, error.to_string())),
        }
    }

    /// Returns whether a role other than a superuser has the CONNECT privilege on a database.
    pub fn may_connect(&self, role: &str, database: &str) -> bool {
        self.restricted.get(database).is_none_or(|roles| roles.contains(role))
    }

    /// Whether only a start of the server takes a new value of this parameter over.
    pub fn needs_start(&self, parameter: &str) -> bool {
        self.parameters.get(parameter).is_some_and(|guc| guc.postmaster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Any role may give itself settings, with ends of lines in them.
    #[test]
    fn what_a_role_has_written_is_no_answer_of_the_server() {
        let rows = r#"["server", true]
["own", null, "app", "application_name=x\n[\"server\", false]\n[\"own\", null, \"postgres\", \"work_mem=1\"]"]"#;
        let database = Database::parse(rows).unwrap();
        assert!(database.in_recovery);
        let [own] = &database.own[..] else { panic!("{:?}", database.own) };
        assert_eq!((own.role.as_str(), own.database.as_str(), own.name.as_str()), ("app", "", "application_name"));
        assert!(own.value.starts_with("x [") && !own.value.contains('\n'), "{own:?}");
        // A log's prefix may have tabs.
        let prefix =
            r#"["parameter", "log_line_prefix", "\t%m", null, "string", "sighup", "configuration file", "%m"]"#;
        assert_eq!(Database::parse(prefix).unwrap().parameters["log_line_prefix"].setting, "\t%m");
    }
}
