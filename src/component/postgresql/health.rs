//! Judges what all PostgreSQL servers said of themselves.

use std::collections::BTreeMap;

use super::deviation::{ORDER, deviations, login_lines, roles};
use super::sessions::SESSION_LIMITS;
use super::{databases, extensions, sessions, slots};
use crate::cluster::{Cluster, NodeName};
use crate::component::{Ends, FindingKind, Names, parts, patroni};
use crate::health::{Answers, Database, Evidence, Finding, Scope, Told, Wanted};

pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new("postgresql.primary").shows_silence().names(Names::Nobody),
    FindingKind::new("postgresql.sessions").shuts_out().ends(Ends::ByItself),
    FindingKind::new("postgresql.overrides").ends(Ends::Never),
    FindingKind::new("tls.certificates").ends(Ends::Never),
    FindingKind::new(slots::PERMANENT).ends(Ends::ByItself),
    FindingKind::new(slots::RETENTION).ends(Ends::Never),
    FindingKind::new(extensions::ID).ends(Ends::Never),
    FindingKind::new(databases::UNUSABLE).ends(Ends::Never),
    FindingKind::new(databases::PREPARED).ends(Ends::Never),
    FindingKind::new("host.tcp").ends(Ends::Never),
    FindingKind::new("postgresql.program").ends(Ends::Never),
];

/// The number of roles and databases that one finding names.
const NAMED: usize = 10;

/// What each server is asked.
pub(super) const QUESTION: &str = include_str!("database.sql");

/// Judges what all servers said. Where none was asked, as while a cluster is made, there is nothing to say.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let Evidence { cluster, wanted, answers, leader, scope, .. } = *evidence;
    if scope < Scope::Everything {
        return Vec::new();
    }
    let told: BTreeMap<&NodeName, &Database> =
        answers.iter().filter_map(|(name, probe)| Some((*name, probe.postgresql.as_ref()?.ok()?))).collect();
    let silent = open(cluster, answers, leader);
    let Some(best) = leader.and_then(|leader| told.get(leader)).or_else(|| told.values().next()) else {
        return silent.into_iter().collect();
    };
    let judged = [
        primary(&told),
        parameters(cluster, wanted, answers, &told),
        sessions::judge(cluster, wanted, best, leader),
        hba(wanted, &told),
        role_findings(cluster, best),
    ];
    let of_slots = slots::permanent(cluster, &told, leader).into_iter().chain(slots::retention(cluster, &told));
    let of_contents = extensions::findings(&told, best).into_iter().chain(databases::findings(best));
    silent
        .into_iter()
        .chain(judged)
        .chain(of_contents)
        .chain(program(&told))
        .chain(of_slots)
        .chain(dead_peers(answers))
        .collect()
}

/// Reports the hosts on which the kernel needs more than about two minutes to detect a dead peer.
fn dead_peers(answers: &Answers<'_>) -> Option<Finding> {
    let slow = answers.iter().filter(|(_, probe)| probe.tcp_retries.ok().is_some_and(|retries| *retries > 8));
    let slow: Vec<&NodeName> = slow.map(|(name, _)| *name).collect();
    let nodes = parts::listed(slow.iter().copied());
    let text = format!(
        "net.ipv4.tcp_retries2 is above 8 on {nodes}, so the session of a dead client can hold its locks for many minutes"
    );
    (!slow.is_empty()).then(|| {
        Finding::degraded("host.tcp", "cluster", text).naming(&slow).remedy(
            "`quorate apply` installs /etc/sysctl.d/60-quorate.conf. If the value stays, run `sysctl --system` on the host and check which file overrides it",
        )
    })
}

/// Sessions that are open say nothing of new ones: a server may let nobody in any more while its manager is content. A look that asks nothing of
/// the database asks it of its backups.
fn open(cluster: &Cluster, answers: &Answers<'_>, leader: Option<&NodeName>) -> Option<Finding> {
    const ID: &str = "postgresql.sessions";
    let asked: BTreeMap<&NodeName, &Told<Database>> = answers
        .iter()
        .filter_map(|(name, probe)| Some((*name, probe.postgresql.as_ref().or(probe.backups.as_ref())?)))
        .collect();
    let (mut shut, mut named) = (Vec::new(), Vec::new());
    for (name, told) in &asked {
        if let Told::Error(reason) = told {
            let reason = reason.lines().next().unwrap_or_default();
            shut.push(format!("{name} lets no new session in: {reason}"));
            named.push(*name);
        }
    }
    if asked.is_empty() {
        return None;
    }
    Some(if shut.is_empty() {
        Finding::ok(ID, "cluster", format!("new sessions are let in on {}", parts::listed(asked.into_keys())))
    } else {
        let finding =
            if leader.is_some_and(|leader| named.contains(&leader)) { Finding::down } else { Finding::degraded };
        // "sorry, too many clients already", "remaining connection slots are reserved …".
        let full = shut.iter().any(|said| ["clients", "slots"].iter().any(|word| said.contains(word)));
        let timeout =
            SESSION_LIMITS.into_iter().find(|name| shut.iter().any(|said| said.contains(&name.replace('_', " "))));
        finding(ID, "cluster", shut.join("; ")).naming(named).remedy(if full {
            "`quorate psql -- -c 'SELECT usename, state, count(*) FROM pg_stat_activity GROUP BY 1, 2'` shows whose they are; a restart would cut off all".to_owned()
        } else if let Some(name) = timeout {
            remove_timeout(cluster, name)
        } else {
            "on that node: `journalctl -u patroni -n 50 --no-pager` has PostgreSQL's log too".to_owned()
        })
    })
}

/// The remedy for a timeout that ends every session during its login. The lock file of the socket names the process and its data directory.
fn remove_timeout(cluster: &Cluster, name: &str) -> String {
    let port = cluster.postgresql.port;
    let command = format!(
        r#"{{ read -r pid; read -r data; }} </var/run/postgresql/.s.PGSQL.{port}.lock && sed -i '/^{name}/d' "$data"/postgresql*.conf && kill -HUP "$pid""#
    );
    format!(
        "{name} is too short for a login. Remove it on each of these nodes with `{command}`, and from the DCS if `patronictl show-config` lists it"
    )
}

/// A manager that hangs leaves its database as it was: only the servers themselves know who takes writes.
fn primary(told: &BTreeMap<&NodeName, &Database>) -> Finding {
    const ID: &str = "postgresql.primary";
    let writable: Vec<&NodeName> =
        told.iter().filter(|(_, database)| !database.in_recovery).map(|(name, _)| *name).collect();
    match writable.as_slice() {
        [] => Finding::degraded(ID, "cluster", "no server that answers takes writes")
            .remedy("`patronictl list` on a node shows who leads"),
        [one] => Finding::ok(ID, one, format!("{one} alone takes writes")),
        many => Finding::down(ID, "cluster", format!("{} take writes at the same time", parts::listed(many.iter().copied()))).naming(many).remedy(
            "on the one that does not lead: `systemctl restart patroni`; what was written there since is lost to the others",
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
    let text = format!("PostgreSQL still runs the former program on {nodes}, though its package was upgraded");
    let finding = Finding::degraded("postgresql.program", first, text).naming(&replaced);
    Some(finding.remedy(format!("`quorate restart {names}` starts the installed one, replicas first")))
}

fn parameters(
    cluster: &Cluster,
    wanted: Wanted<'_>,
    answers: &Answers<'_>,
    told: &BTreeMap<&NodeName, &Database>,
) -> Finding {
    const ID: &str = "postgresql.parameters";
    if wanted.dcs.is_null() {
        return Finding::ok(ID, "cluster", "not compared: they depend on a host that could not be asked");
    }
    let mut wrong = Vec::new();
    for (name, database) in told {
        let probe = answers.get(name);
        let live = probe.and_then(|probe| probe.patroni_config.ok()).filter(|http| http.status == 200);
        let waits = probe.and_then(|probe| patroni::own(probe)).is_some_and(|own| own.pending_restart);
        for one in deviations(cluster, name, wanted.dcs, live.map(|http| &http.body), database, waits) {
            let by = if one.by_system { " (by ALTER SYSTEM)" } else { "" };
            wrong.push(format!("{name} has {} = {}{by}, the inventory {}", one.name, one.running, one.wanted));
        }
    }
    if wrong.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            format!("{} run with what the inventory says", parts::listed(told.keys().copied())),
        );
    }
    Finding::degraded(ID, "cluster", wrong.join("; ")).remedy("`quorate apply` puts the inventory's values back")
}

fn hba(wanted: Wanted<'_>, told: &BTreeMap<&NodeName, &Database>) -> Finding {
    const ID: &str = "postgresql.hba";
    let wrong: Vec<String> = told
        .iter()
        .filter_map(|(name, database)| Some((name, login_lines(wanted.hba, database)?)))
        .map(|(name, lines)| match lines {
            (None, Some(less)) => format!("{name} lacks `{less}`"),
            (Some(more), None) => format!("{name} has `{more}`, which the inventory does not have"),
            (Some(more), Some(less)) => format!("{name} has `{more}` in place of `{less}`"),
            (None, None) => format!("{name} has `{}` in place of `{}`", ORDER.0, ORDER.1),
        })
        .collect();
    let refused = told.iter().filter_map(|(name, database)| Some((name, database.refused.as_ref()?)));
    let refused: Vec<String> =
        refused.map(|(name, (line, error))| format!("{name} refuses line {line} ({error})")).collect();
    if !refused.is_empty() {
        let text = format!(
            "pg_hba.conf: {}: the former lines count as long as PostgreSQL runs, and it would not start again",
            refused.join("; ")
        );
        return Finding::degraded(ID, "cluster", text)
            .remedy("correct that line in the inventory's `postgresql.hba`, then `quorate apply`");
    }
    if wrong.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            format!("who may log in is as the inventory says on {}", parts::listed(told.keys().copied())),
        );
    }
    Finding::degraded(ID, "cluster", format!("pg_hba.conf: {}", wrong.join("; ")))
        .remedy("`quorate apply` puts the inventory's lines back")
}

fn role_findings(cluster: &Cluster, database: &Database) -> Finding {
    const ID: &str = "postgresql.roles";
    let all = roles(cluster, database);
    let mut wrong: Vec<String> = all.iter().take(NAMED).map(|(name, text)| format!("{name} {text}")).collect();
    wrong.extend((all.len() > NAMED).then(|| format!("{} more roles and databases differ", all.len() - NAMED)));
    if wrong.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            "the roles and databases match the inventory, and the passwords match the secrets",
        );
    }
    Finding::degraded(ID, "cluster", wrong.join("; ")).remedy("`quorate apply` makes them as the inventory says")
}
