//! What is known of PostgreSQL's parameters, as data: what PostgreSQL itself says, and what quorate and Patroni make of it.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::cluster::quantity::ParameterDefinition;
use crate::message::{Phrase, phrase};

/// What each major version takes, as its own servers said: made by `scripts/parameters.sh`.
const TABLE: &str = include_str!("parameters.tsv");

/// A parameter as the major versions from `first` to `last` have it.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) name: &'static str,
    pub(super) first: u16,
    pub(super) last: u16,
    /// Whether only the whole server can have a value, and no role or database one of its own.
    pub(super) of_server: bool,
    /// Whether only a start of the server reads a new value.
    needs_restart: bool,
    pub(super) kind: Kind,
}

/// What a parameter takes.
#[derive(Debug, PartialEq)]
pub(super) enum Kind {
    /// On or off.
    Switch,
    /// Any text, as far as this table knows.
    Text,
    /// Nothing: it can be read and not set.
    Internal,
    /// A number in `unit` (none: `""`), both limits included.
    Number { whole: bool, unit: &'static str, least: f64, most: f64 },
    /// One of these words, which have commas between them.
    Word(&'static str),
}

/// The table's lines by parameter: an inventory may name thousands.
static LINES: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let mut lines: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for line in TABLE.lines() {
        lines.entry(line.split('\t').next().unwrap_or_default()).or_default().push(line);
    }
    lines
});

/// The rows of a parameter, oldest first; none if PostgreSQL has no such parameter, or only in a version that is not known yet.
pub(super) fn rows(name: &str) -> impl Iterator<Item = Row> {
    LINES.get(name).into_iter().flatten().copied().filter_map(row)
}

/// Returns whether some version of `PostgreSQL` has a parameter of that name which an inventory may set.
pub(in crate::inventory) fn is_parameter(name: &str) -> bool {
    let is_replaced = REPLACED.iter().any(|(one, _)| *one == name);
    (LINES.contains_key(name) || is_replaced) && !OWNED.iter().any(|(one, ..)| *one == name)
}

/// Returns the parameters of a major version, without those of extensions.
pub fn parameter_definitions(major: u16) -> impl Iterator<Item = ParameterDefinition> {
    let all = LINES.keys().flat_map(|name| rows(name)).filter(move |row| (row.first..=row.last).contains(&major));
    all.map(|row| {
        let (kind, unit) = match row.kind {
            Kind::Switch => ("bool", ""),
            Kind::Text | Kind::Internal => ("string", ""),
            Kind::Number { whole, unit, .. } => (if whole { "integer" } else { "real" }, unit),
            Kind::Word(_) => ("enum", ""),
        };
        ParameterDefinition { name: row.name, kind, unit, needs_restart: row.needs_restart }
    })
}

fn row(line: &'static str) -> Option<Row> {
    let mut fields = line.split('\t');
    let mut next = || fields.next();
    let (name, first, last) = (next()?, next()?.parse().ok()?, next()?.parse().ok()?);
    let context = next()?;
    let kind = match next()? {
        "bool" => Kind::Switch,
        "string" => Kind::Text,
        "internal" => Kind::Internal,
        "enum" => Kind::Word(next()?),
        number @ ("integer" | "real") => Kind::Number {
            whole: number == "integer",
            unit: next()?,
            least: next()?.parse().ok()?,
            most: next()?.parse().ok()?,
        },
        _ => return None,
    };
    Some(Row { name, first, last, of_server: context != "session", needs_restart: context == "start", kind })
}

/// All names that are known, to tell a misspelt one from one that is merely newer than this table.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    TABLE
        .lines()
        .filter_map(row)
        .map(|row| row.name)
        .chain(OWNED.iter().map(|(name, ..)| *name))
        .chain(REPLACED.iter().map(|(name, _)| *name))
}

/// The advice for a parameter that has no alternative.
pub(super) const REMOVE: Phrase = phrase!("Remove the parameter.");

/// The reason why the recovery target cannot be set.
pub(super) const RECOVERY_TARGET: Phrase =
    phrase!("Patroni manages the recovery settings, so that each replica follows the leader's timeline.");
const TRIGGER_FILE: Phrase =
    phrase!("Only Patroni may promote a replica. A trigger file could create a second leader.");

/// Parameters that are not the inventory's to set: name, who sets it, what to write instead.
pub(super) const OWNED: &[(&str, Phrase, Phrase)] = &[
    ("cluster_name", phrase!("Patroni sets this parameter to the name of the cluster."), REMOVE),
    ("config_file", phrase!("Patroni manages postgresql.conf."), REMOVE),
    (
        "data_directory",
        phrase!("Patroni passes the data directory to PostgreSQL."),
        phrase!("Set `postgresql.data_dir` instead."),
    ),
    (
        "external_pid_file",
        phrase!("Patroni finds the PostgreSQL process through postmaster.pid in the data directory."),
        REMOVE,
    ),
    ("hba_file", phrase!("Patroni manages pg_hba.conf."), phrase!("Add your rules to `postgresql.hba` instead.")),
    ("hosts_file", phrase!("Patroni manages pg_hosts.conf."), REMOVE),
    ("ident_file", phrase!("Patroni manages pg_ident.conf."), REMOVE),
    (
        "listen_addresses",
        phrase!("Patroni sets this parameter to the address of the node."),
        phrase!("Remove the parameter. PostgreSQL listens on `nodes[].address`."),
    ),
    (
        "port",
        phrase!("Patroni and HAProxy must be configured with the same port."),
        phrase!("Set `postgresql.port` instead."),
    ),
    ("primary_conninfo", phrase!("Patroni connects each replica to the current leader."), REMOVE),
    ("primary_slot_name", phrase!("Patroni creates and names the replication slots of the replicas."), REMOVE),
    ("promote_trigger_file", TRIGGER_FILE, REMOVE),
    ("recovery_target", RECOVERY_TARGET, REMOVE),
    ("recovery_target_action", RECOVERY_TARGET, REMOVE),
    ("recovery_target_lsn", RECOVERY_TARGET, REMOVE),
    ("recovery_target_name", RECOVERY_TARGET, REMOVE),
    ("recovery_target_time", RECOVERY_TARGET, REMOVE),
    ("recovery_target_timeline", RECOVERY_TARGET, REMOVE),
    ("recovery_target_xid", RECOVERY_TARGET, REMOVE),
    ("standby_mode", phrase!("Patroni decides which nodes are replicas."), REMOVE),
    (
        "synchronous_standby_names",
        phrase!(
            "Patroni selects the synchronous standbys. In synchronous mode, Patroni ignores your `synchronous_standby_names`. If synchronous mode is later disabled, your value could block all writes."
        ),
        phrase!("Set `durability` and `patroni.synchronous_node_count` instead."),
    ),
    ("trigger_file", TRIGGER_FILE, REMOVE),
];

/// Parameters that some or all versions no longer have, with what to write instead. Which version dropped them says [`rows`]; those without a row
/// were gone before the oldest that is supported.
pub(super) const REPLACED: &[(&str, Phrase)] = &[
    ("checkpoint_segments", phrase!("Set `max_wal_size` instead.")),
    ("default_with_oids", REMOVE),
    ("escape_string_warning", REMOVE),
    ("force_parallel_mode", phrase!("Set `debug_parallel_query` instead.")),
    ("io_workers", phrase!("Set `io_min_workers` and `io_max_workers` instead.")),
    (
        "old_snapshot_threshold",
        phrase!(
            "Remove the parameter. `idle_in_transaction_session_timeout` limits how long an idle session keeps a snapshot."
        ),
    ),
    ("replacement_sort_tuples", REMOVE),
    ("sql_inheritance", REMOVE),
    ("ssl_ecdh_curve", phrase!("Set `ssl_groups` instead.")),
    ("vacuum_defer_cleanup_age", phrase!("Set `hot_standby_feedback: on` instead.")),
    ("wal_keep_segments", phrase!("Set `wal_keep_size` instead, with 16MB for each segment.")),
];

/// Parameters below whose least value Patroni silently uses its default: name, least, Patroni's default.
pub(super) const MINIMUM: &[(&str, i64, &str)] = &[
    ("max_connections", 25, "100"),
    ("max_locks_per_transaction", 32, "64"),
    ("max_prepared_transactions", 0, "0"),
    ("max_replication_slots", 4, "10"),
    ("max_wal_senders", 3, "10"),
    ("max_worker_processes", 2, "8"),
];

/// Parameters that Patroni hands to every member from the cluster's settings; for one node they have no effect.
pub(super) const CLUSTER_WIDE: &[&str] = &[
    "hot_standby",
    "max_connections",
    "max_locks_per_transaction",
    "max_prepared_transactions",
    "max_replication_slots",
    "max_wal_senders",
    "max_worker_processes",
    "track_commit_timestamp",
    "wal_keep_size",
    "wal_level",
    "wal_log_hints",
];

/// Parameters whose bare number is easily mistaken: name, the least number that is believed without a unit, and a typical value.
pub(super) const UNITS: &[(&str, i64, &str)] = &[
    ("archive_timeout", 60, "1min"),
    ("authentication_timeout", 10, "1min"),
    ("autovacuum_naptime", 5, "1min"),
    ("autovacuum_work_mem", 16_384, "512MB"),
    ("checkpoint_timeout", 300, "15min"),
    ("deadlock_timeout", 100, "1s"),
    ("effective_cache_size", 65_536, "16GB"),
    ("idle_in_transaction_session_timeout", 1_000, "2min"),
    ("idle_session_timeout", 1_000, "10min"),
    ("lock_timeout", 100, "10s"),
    ("logical_decoding_work_mem", 4_096, "128MB"),
    ("maintenance_work_mem", 16_384, "512MB"),
    ("max_slot_wal_keep_size", 256, "32GB"),
    ("max_wal_size", 256, "8GB"),
    ("min_wal_size", 64, "1GB"),
    ("shared_buffers", 16_384, "4GB"),
    ("statement_timeout", 1_000, "30s"),
    ("temp_buffers", 512, "32MB"),
    ("transaction_timeout", 1_000, "2min"),
    ("wal_buffers", 128, "16MB"),
    ("wal_keep_size", 16, "4GB"),
    ("wal_receiver_timeout", 1_000, "1min"),
    ("wal_sender_timeout", 1_000, "1min"),
    ("work_mem", 1_024, "32MB"),
];

/// Like [`UNITS`], but a smaller number gets only a warning.
pub(super) const DOUBTFUL_UNITS: &[(&str, i64, &str)] = &[
    ("client_connection_check_interval", 100, "10s"),
    ("gin_pending_list_limit", 256, "4MB"),
    ("idle_replication_slot_timeout", 300, "1d"),
    ("log_rotation_age", 10, "1d"),
    ("log_rotation_size", 1_024, "100MB"),
    ("log_startup_progress_interval", 100, "10s"),
    ("max_standby_archive_delay", 1_000, "30s"),
    ("max_standby_streaming_delay", 1_000, "30s"),
    ("tcp_keepalives_idle", 1, "1min"),
    ("tcp_keepalives_interval", 1, "10s"),
    ("tcp_user_timeout", 1_000, "30s"),
    ("temp_file_limit", 16_384, "16GB"),
    ("wal_receiver_status_interval", 1, "10s"),
    ("wal_retrieve_retry_interval", 100, "5s"),
    ("wal_summary_keep_time", 60, "10d"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_is_a_row_and_versions_follow_each_other() {
        let lines: Vec<&str> = TABLE.lines().filter(|line| !line.starts_with('#')).collect();
        let rows: Vec<Row> = lines.iter().copied().filter_map(row).collect();
        assert!(rows.len() == lines.len() && rows.len() > 350, "{} of {} lines are rows", rows.len(), lines.len());
        for pair in rows.windows(2) {
            let [a, b] = pair else { continue };
            assert!(a.first <= a.last && (a.name < b.name || a.name == b.name && a.last < b.first), "{a:?} {b:?}");
        }
        for (name, ..) in UNITS.iter().chain(DOUBTFUL_UNITS) {
            assert!(
                super::rows(name).all(|row| matches!(row.kind, Kind::Number { unit, .. } if !unit.is_empty())),
                "{name}"
            );
        }
    }
}
