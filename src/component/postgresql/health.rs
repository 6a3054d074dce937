//! Judges what all PostgreSQL servers said of themselves.

use std::collections::BTreeMap;

use super::deviation::{deviations, login_lines, roles};
use super::{Object, access, databases, extensions, logins, sessions, slots};
use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::component::{ClearedBy, FindingKind, Names, hints, parts, patroni};
use crate::health::{Answers, Database, Evidence, ExpectedState, Finding, QueryResult, Scope};
use crate::message::{Message, msg, plural};

pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new("postgresql.primary").shows_silence().names(Names::Nobody),
    FindingKind::new("postgresql.sessions").shuts_out().ends(ClearedBy::ByItself),
    FindingKind::new("postgresql.overrides").ends(ClearedBy::Never),
    FindingKind::new("tls.certificates").ends(ClearedBy::Never),
    FindingKind::new(slots::PERMANENT).ends(ClearedBy::ByItself),
    FindingKind::new(slots::UNREAD).ends(ClearedBy::Never),
    FindingKind::new(slots::undeclared::COPYING).ends(ClearedBy::ByItself).external(),
    FindingKind::new(slots::undeclared::UNPROTECTED).ends(ClearedBy::Never),
    FindingKind::new(slots::RETENTION).ends(ClearedBy::Never),
    FindingKind::new(slots::SKIPPED).ends(ClearedBy::Never),
    FindingKind::new(slots::cleanup::STRANDED).ends(ClearedBy::ByItself),
    FindingKind::new(extensions::ID).ends(ClearedBy::Never),
    FindingKind::new(logins::MD5).advice(),
    FindingKind::new(super::grants::ID).advice(),
    FindingKind::new(super::grants::EXCESS).advice(),
    FindingKind::new(access::ID).advice(),
    FindingKind::new(databases::UNUSABLE).ends(ClearedBy::Never),
    FindingKind::new(databases::PREPARED).ends(ClearedBy::Never),
    FindingKind::new(ARCHIVE_MODE).ends(ClearedBy::Never),
    FindingKind::new("host.tcp").ends(ClearedBy::Never),
    FindingKind::new("postgresql.program").ends(ClearedBy::Never),
];

const ARCHIVE_MODE: &str = "postgresql.archive_mode";

/// The number of roles and databases that one finding names.
const NAMED: usize = 10;

/// PostgreSQL's errors for a server without a free connection. psql does not print the SQLSTATE of a failed login.
const NO_FREE_CONNECTION: [&str; 2] = ["too many clients already", "remaining connection slots are reserved"];

/// PostgreSQL's errors for a timeout that can expire during a login, each with its parameter.
const LOGIN_TIMEOUTS: [(&str, &str); 3] = [
    ("due to lock timeout", "lock_timeout"),
    ("due to statement timeout", "statement_timeout"),
    ("due to transaction timeout", "transaction_timeout"),
];

/// What each server is asked.
pub(super) const QUESTION: &str = include_str!("database.sql");

/// Judges what all servers said. Where none was asked, as while a cluster is made, there is nothing to say.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let Evidence { cluster, wanted, leader, scope, .. } = *evidence;
    let answers = &evidence.answers_of(NodeRole::Database);
    if scope < Scope::Everything {
        return Vec::new();
    }
    let told: BTreeMap<&NodeName, &Database> =
        answers.iter().filter_map(|(name, probe)| Some((*name, probe.postgresql.as_ref()?.ok()?))).collect();
    let silent = open(cluster, answers, leader);
    let Some(best) = leader.and_then(|leader| told.get(leader)).or_else(|| told.values().next()) else {
        let leader = leader.and_then(|leader| answers.get(leader)?.database());
        return silent.into_iter().chain(leader.and_then(|leader| closed_databases(cluster, leader))).collect();
    };
    if evidence.is_standby {
        // The active site manages the roles, the databases and the permanent slots.
        let of_servers = [parameters(cluster, wanted, answers, &told), hba(wanted, &told)].into_iter();
        let of_hosts = program(&told).into_iter().chain(dead_peers(cluster, evidence.answers));
        return silent.into_iter().chain(of_servers).chain(of_hosts).chain(slots::retention(cluster, &told)).collect();
    }
    let judged = [
        primary(&told),
        parameters(cluster, wanted, answers, &told),
        sessions::judge(cluster, wanted, best, leader),
        hba(wanted, &told),
        role_findings(&roles(cluster, best)),
    ];
    let of_slots = slots::permanent(cluster, &told, leader).into_iter().chain(slots::retention(cluster, &told));
    let of_slots = of_slots.chain(slots::undeclared::findings(cluster, &told, leader));
    let of_contents = extensions::findings(&told, best).into_iter().chain(databases::findings(best));
    silent
        .into_iter()
        .chain(judged)
        .chain(access::finding(cluster, best))
        .chain(logins::md5_passwords(cluster, best))
        .chain(super::grants::finding(cluster, best))
        .chain(super::grants::excess(best))
        .chain(of_contents)
        .chain(program(&told))
        .chain(unused_archive_method(cluster, wanted))
        .chain(of_slots)
        .chain(slots::skipped_changes(&told))
        .chain(slots::cleanup::findings(cluster, answers, &told))
        .chain(dead_peers(cluster, evidence.answers))
        .collect()
}

/// Reports an `archive_command` or `archive_library` that never runs, because the cluster runs without the archiver.
fn unused_archive_method(cluster: &Cluster, wanted: ExpectedState<'_>) -> Option<Finding> {
    let name = cluster.method_without_archive_mode()?;
    (!wanted.dcs.is_null() && !super::enables_archiving(wanted.dcs)).then(|| {
        let text = msg!("no WAL is archived: the inventory sets `{name}`, but the cluster runs with `archive_mode: off`");
        Finding::degraded(ARCHIVE_MODE, "cluster", text).remedy(msg!(
            "Set both `archive_mode: on` and `{name}` in `postgresql.parameters`, and run `quorate apply`. The change needs a rolling restart."
        ))
    })
}

/// Reports the database nodes and proxies on which the kernel needs more than about two minutes to detect a dead peer.
fn dead_peers(cluster: &Cluster, answers: &Answers<'_>) -> Option<Finding> {
    let is_database = |name: &NodeName| cluster.has_role(name, NodeRole::Database);
    let hosts = answers.iter().filter(|(name, _)| is_database(name) || cluster.has_role(name, NodeRole::Proxy));
    let slow = hosts.filter(|(_, probe)| probe.tcp_retries.ok().is_some_and(|retries| *retries > 8));
    let slow: Vec<&NodeName> = slow.map(|(name, _)| *name).collect();
    let nodes = parts::listed(slow.iter().copied());
    let text = msg!(
        "net.ipv4.tcp_retries2 is above 8 on {nodes}, so the session of a dead client can hold its locks for many minutes"
    );
    let remedy = if slow.iter().all(|name| is_database(name)) {
        msg!(
            "Run `quorate apply` to install /etc/sysctl.d/60-quorate.conf. If the value does not change, run `sysctl --system` on the host and check which file overrides it."
        )
    } else {
        msg!(
            "Run `quorate apply` to install the setting in /etc/sysctl.d. If the value does not change, run `sysctl --system` on the host and check which file overrides it."
        )
    };
    (!slow.is_empty()).then(|| Finding::degraded("host.tcp", "cluster", text).naming(&slow).remedy(remedy))
}

/// Checks that each server accepts new connections. It may reject them while Patroni's open session still works. Without the database
/// query, the backup query shows whether logins work.
fn open(cluster: &Cluster, answers: &Answers<'_>, leader: Option<&NodeName>) -> Option<Finding> {
    const ID: &str = "postgresql.sessions";
    let asked: BTreeMap<&NodeName, &QueryResult<Database>> = answers
        .iter()
        .filter_map(|(name, probe)| Some((*name, probe.postgresql.as_ref().or(probe.backups.as_ref())?)))
        .collect();
    let errors: BTreeMap<&NodeName, &str> = asked
        .iter()
        .filter_map(|(name, told)| match told {
            QueryResult::Ok(_) => None,
            QueryResult::Error(error) => Some((*name, error.lines().next().unwrap_or_default())),
        })
        .collect();
    if asked.is_empty() {
        return None;
    }
    if errors.is_empty() {
        return Some(Finding::ok(
            ID,
            "cluster",
            msg!("PostgreSQL is accepting connections on {nodes}", nodes = parts::listed(asked.into_keys())),
        ));
    }
    let reported = |text: &str| errors.values().any(|error| error.contains(text));
    let remedy = if NO_FREE_CONNECTION.into_iter().any(reported) {
        msg!(
            "See `postgresql.connections` for the client that has the most sessions. A restart would disconnect all clients."
        )
    } else if let Some((_, parameter)) = LOGIN_TIMEOUTS.into_iter().find(|(error, _)| reported(error)) {
        remove_timeout(cluster, parameter)
    } else {
        hints::patroni_log()
    };
    let text = errors.iter().map(|(name, error)| msg!("{name} is not accepting connections: {error}"));
    let finding =
        if leader.is_some_and(|leader| errors.contains_key(leader)) { Finding::down } else { Finding::degraded };
    Some(finding(ID, "cluster", Message::clauses(text)).naming(errors.keys()).remedy(remedy))
}

/// The remedy for a timeout that ends every session during its login. The lock file of the socket names the process and its data directory.
fn remove_timeout(cluster: &Cluster, name: &str) -> Message {
    let port = cluster.postgresql.port;
    let command = format!(
        r#"{{ read -r pid; read -r data; }} </var/run/postgresql/.s.PGSQL.{port}.lock && sed -i '/^{name}/d' "$data"/postgresql*.conf && kill -HUP "$pid""#
    );
    msg!(
        "The timeout {name} is too short for a login to complete. Remove the parameter on each of these nodes with `{command}`. If `patronictl show-config` lists it, remove it from Patroni's dynamic configuration too."
    )
}

/// A manager that hangs leaves its database as it was: only the servers themselves know who takes writes.
fn primary(told: &BTreeMap<&NodeName, &Database>) -> Finding {
    const ID: &str = "postgresql.primary";
    let writable: Vec<&NodeName> =
        told.iter().filter(|(_, database)| !database.in_recovery).map(|(name, _)| *name).collect();
    match writable.as_slice() {
        [] => Finding::degraded(ID, "cluster", msg!("none of the responding PostgreSQL servers accepts writes"))
            .remedy(hints::list_members()),
        [node] => Finding::ok(ID, node, msg!("only {node} accepts writes")),
        many => Finding::down(ID, "cluster", msg!("split brain: {nodes} accept writes at the same time", nodes = parts::listed(many.iter().copied()))).naming(many).remedy(
            msg!("Find the leader with `patronictl list`, then run `systemctl restart patroni` on the node that is NOT the leader. Transactions committed on that node since the split are lost."),
        ),
    }
}

/// A package that was upgraded leaves the server with its former program, and with that one's faults.
fn program(told: &BTreeMap<&NodeName, &Database>) -> Option<Finding> {
    let replaced: Vec<&NodeName> =
        told.iter().filter(|(_, database)| database.replaced).map(|(name, _)| *name).collect();
    let first = replaced.first()?;
    let names = replaced.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(" ");
    let nodes = parts::listed(replaced.iter().copied());
    let text = msg!("PostgreSQL is still running the old binary on {nodes}, although its package was upgraded");
    let finding = Finding::degraded("postgresql.program", first, text).naming(&replaced);
    Some(finding.remedy(msg!("Run `quorate restart {names}` to start the installed version, replicas first.")))
}

fn parameters(
    cluster: &Cluster,
    wanted: ExpectedState<'_>,
    answers: &Answers<'_>,
    told: &BTreeMap<&NodeName, &Database>,
) -> Finding {
    const ID: &str = "postgresql.parameters";
    if wanted.dcs.is_null() {
        return Finding::ok(
            ID,
            "cluster",
            msg!("the PostgreSQL parameters were not checked: the expected values depend on an unreachable host"),
        );
    }
    let (mut wrong, mut faults) = (Vec::new(), Vec::new());
    for (name, database) in told {
        let probe = answers.get(name);
        let live = probe.and_then(|probe| probe.patroni_config.ok()).filter(|http| http.is_readable());
        let waits = probe.and_then(|probe| patroni::own(probe)).is_some_and(|own| own.pending_restart);
        for one in deviations(cluster, name, wanted.dcs, live.map(|http| &http.body), database, waits) {
            let (parameter, running, wanted) = (one.name, one.running, one.wanted);
            faults.push(format!("{name}/{parameter}"));
            wrong.push(if one.by_system {
                msg!("{name} has {parameter} = {running} from ALTER SYSTEM (expected: {wanted})")
            } else {
                msg!("{name} has {parameter} = {running} (expected: {wanted})")
            });
        }
    }
    if wrong.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            msg!(
                "the PostgreSQL parameters match the inventory on {nodes}",
                nodes = parts::listed(told.keys().copied())
            ),
        );
    }
    Finding::degraded(ID, "cluster", Message::clauses(wrong)).with_faults(faults).remedy(msg!(
"Run `quorate apply` to restore the expected parameter values. To keep a changed value, add it to the inventory first."
    ))
}

fn hba(wanted: ExpectedState<'_>, told: &BTreeMap<&NodeName, &Database>) -> Finding {
    const ID: &str = "postgresql.hba";
    let differences = told.iter().filter_map(|(name, database)| Some((name, login_lines(wanted.hba, database)?)));
    let faults = differences.clone().map(|(name, lines)| format!("{name}/{lines:?}"));
    let wrong: Vec<Message> = differences
        .map(|(name, lines)| match lines {
            (None, Some(missing)) => msg!("pg_hba.conf on {name} lacks the rule `{missing}`"),
            (Some(extra), None) => msg!("pg_hba.conf on {name} has the rule `{extra}`, which is not in the inventory"),
            (Some(extra), Some(missing)) => msg!("pg_hba.conf on {name} has the rule `{extra}` instead of `{missing}`"),
            (None, None) => msg!("pg_hba.conf on {name} has its rules in a different order than the inventory"),
        })
        .collect();
    let refused = told.iter().filter_map(|(name, database)| Some((name, database.refused.as_ref()?)));
    let errors = Message::clauses(refused.clone().map(|(name, (line, error))| msg!("line {line} on {name}: {error}")));
    if !errors.is_empty() {
        let text = msg!(
            "pg_hba.conf is invalid ({errors}); PostgreSQL keeps using the previous rules, and would fail to restart"
        );
        return Finding::degraded(ID, "cluster", text)
            .with_faults(refused.map(|(name, (line, _))| format!("{name}/{line}")))
            .remedy(msg!("Correct the rule in `postgresql.hba` in the inventory, then run `quorate apply`."));
    }
    if wrong.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            msg!("pg_hba.conf matches the inventory on {nodes}", nodes = parts::listed(told.keys().copied())),
        );
    }
    Finding::degraded(ID, "cluster", Message::clauses(wrong)).with_faults(faults).remedy(msg!(
        "Run `quorate apply` to restore the inventory's rules. To keep a rule, add it to `postgresql.hba` first."
    ))
}

/// Reports the databases that accept no connections. The query of `status` shows no other fault of a role or database.
fn closed_databases(cluster: &Cluster, leader: &Database) -> Option<Finding> {
    let names = cluster.postgresql.databases.iter().map(|database| database.name.as_str());
    let closed = names.filter(|name| leader.closed.contains(*name));
    let all: BTreeMap<_, _> = closed.map(|name| (Object::Database(name).key(), logins::closed(name))).collect();
    (!all.is_empty()).then(|| role_findings(&all))
}

/// Summarizes the faults of roles and databases, which are given by [`Object::key`].
fn role_findings(all: &BTreeMap<String, Message>) -> Finding {
    const ID: &str = "postgresql.roles";
    let mut wrong: Vec<Message> = all.values().take(NAMED).cloned().collect();
    wrong.extend((all.len() > NAMED).then(|| {
        plural!(all.len() - NAMED, "{count} more role or database differs", "{count} more roles or databases differ")
    }));
    if wrong.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            msg!("the roles and databases match the inventory, and the passwords match the secrets"),
        );
    }
    Finding::degraded(ID, "cluster", Message::clauses(wrong))
        .with_faults(all.keys())
        .remedy(msg!("Run `quorate apply` to repair the roles and databases."))
}
