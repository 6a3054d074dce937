//! Settings of two components that must fit each other: data folders, times and connection limits.

use super::Context;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{get, parameters};

/// The key that restricts clients by address.
pub(super) const CLIENT_ALLOWLIST: &str = "haproxy.allow_from";
/// The reason why `pg_hba.conf` cannot do that.
pub(super) const PROXY_HIDES_CLIENTS: &str =
    "through HAProxy, PostgreSQL sees the address of a node and not that of the client";

/// Returns the YAML that sets [`CLIENT_ALLOWLIST`] to a list.
pub(super) fn allowlist_setting(list: &str) -> String {
    format!("haproxy: {{allow_from: {list}}}")
}

pub(super) fn check(context: &mut Context<'_>) {
    bare_durations(context);
    folders(context);
    leases(context);
    elections(context);
    connections(context);
}

/// Each daemon needs a data folder of its own.
fn folders(context: &mut Context<'_>) {
    let paths = ["postgresql.data_dir", "etcd.data_dir"];
    let Some(postgresql) = &context.cluster.postgresql.data_dir else { return };
    let etcd = &context.cluster.etcd.data_dir;
    if !context.known(&paths) || !(postgresql.starts_with(etcd) || etcd.starts_with(postgresql)) {
        return;
    }
    let problem = context
        .about(Code::PATH, &paths, "the data folders of etcd and PostgreSQL lie in each other".to_owned())
        .why("each daemon owns its folder, and initdb and a replica's copy want an empty one")
        .help("write two folders side by side, best on two disks");
    context.report(problem);
}

/// The leader's lease must outlast slow answers, and HAProxy's checks must end before it.
fn leases(context: &mut Context<'_>) {
    let timings = context.cluster.timings;
    let lease = ["timings.ttl", "timings.loop_wait", "timings.retry_timeout"];
    let needed = u64::from(timings.loop_wait) + 2 * u64::from(timings.retry_timeout);
    if needed > u64::from(timings.ttl) && context.known(&lease) {
        let title = format!(
            "the leader's lease is too short: loop_wait {} + 2 × retry_timeout {} = {needed} s, and ttl is {} s",
            timings.loop_wait, timings.retry_timeout, timings.ttl
        );
        let problem = context
            .about(Code::LEASE, &lease, title)
            .why("a leader whose DCS is slow for one round would lose its lease although it retries: a failover for nothing")
            .help(format!("write `ttl: {needed}s` or more, or shorten the other two"));
        context.report(problem);
    }
    let check = ["timings.check_interval", "timings.check_fall", "timings.ttl"];
    let noticed = u64::from(timings.check_interval) * u64::from(timings.check_fall);
    if noticed >= u64::from(timings.ttl) && context.known(&check) {
        let title = format!(
            "HAProxy notices a dead leader after check_interval {} × check_fall {} = {noticed} s, and ttl is {} s",
            timings.check_interval, timings.check_fall, timings.ttl
        );
        let problem = context
            .about(Code::LATE_CHECKS, &check, title)
            .why("another node leads by then, and clients are still sent to the dead one")
            .help("shorten `check_interval`, or lower `check_fall`; 2s and 3 are good values");
        context.report(problem);
    }
}

/// An election of etcd must take longer than late heartbeats, and end before Patroni gives up.
fn elections(context: &mut Context<'_>) {
    let timings = context.cluster.timings;
    let etcd = &context.cluster.etcd;
    let election = ["etcd.election_ms", "etcd.heartbeat_ms"];
    if etcd.election_ms < 5 * etcd.heartbeat_ms && context.known(&election) {
        let title =
            format!("etcd's election_ms {} is less than 5 heartbeats of {} ms", etcd.election_ms, etcd.heartbeat_ms);
        let problem = context
            .about(Code::ELECTION, &election, title)
            .why("etcd refuses to start: a few late heartbeats would begin an election")
            .help(format!("write `election_ms: {}`", 10 * etcd.heartbeat_ms));
        context.report(problem);
    }
    let both = ["etcd.election_ms", "timings.retry_timeout"];
    if u64::from(etcd.election_ms) >= 1000 * u64::from(timings.retry_timeout) && context.known(&both) {
        let title = format!(
            "an election of etcd takes {} ms or more, and Patroni gives up after {} s",
            etcd.election_ms, timings.retry_timeout
        );
        let problem = context
            .about(Code::ETCD_LEASE, &both, title)
            .why("each change of etcd's leader would make PostgreSQL's leader step down")
            .help("shorten `etcd.election_ms`, or lengthen `timings.retry_timeout` (and `ttl` with it)");
        context.report(problem);
    }
}

/// What HAProxy lets through must fit into PostgreSQL.
fn connections(context: &mut Context<'_>) {
    let haproxy = &context.cluster.haproxy;
    let (all, server) = (haproxy.max_connections, haproxy.server_max_connections);
    let in_haproxy = ["haproxy.max_connections", "haproxy.server_max_connections"];
    if let (Some(all), Some(server)) = (all, server)
        && all < server
        && context.known(&in_haproxy)
    {
        let problem = context
            .about(
                Code::CONNECTIONS,
                &in_haproxy,
                format!("HAProxy takes {all} connections in all, fewer than the {server} for one server"),
            )
            .why("the limit of the server could never be reached, and both ports share the total")
            .help(format!("write `max_connections: {}` or more: both ports and the checks", 2 * server + 10));
        context.report(problem);
    }
    if !context.known(&["postgresql.parameters"]) {
        return;
    }
    let mut written = parameters(get(Some(context.root), "postgresql")).iter();
    let span = written.find(|parameter| parameter.name.as_str() == "max_connections").map(|limit| limit.span);
    let (slots, reserved) =
        (context.cluster.postgresql.max_connections(), context.cluster.postgresql.reserved_connections());
    if let Some(span) = span.filter(|_| reserved >= slots) {
        let problem = Diagnostic::new(
            Code::CONNECTIONS,
            span,
            format!("PostgreSQL's {slots} connections are all reserved ({reserved})"),
        )
        .why("PostgreSQL refuses to start if nothing is left for clients")
        .help("raise `max_connections`, or lower what is reserved");
        context.report(problem);
        return;
    }
    let Some(server) = server.map(i64::from).filter(|_| context.known(&["haproxy.server_max_connections"])) else {
        return;
    };
    if server + reserved > slots {
        let title = format!(
            "HAProxy lets {server} clients through to a PostgreSQL that has {slots} connections, {reserved} of them reserved"
        );
        let problem = context.about(Code::CONNECTIONS, &["haproxy.server_max_connections"], title);
        let problem = match span {
            Some(span) => problem.also(span, "PostgreSQL's limit"),
            None => problem,
        };
        let problem = problem
            .why("the last clients would get \"too many connections\" instead of waiting in HAProxy's queue")
            .help(format!(
                "write `server_max_connections: {}` or less, or raise PostgreSQL's `max_connections`",
                slots - reserved
            ));
        context.report(problem);
    }
}

/// Each key, and the smallest bare number that gets a warning.
const BARE_DURATIONS: [(&str, u64); 5] = [
    ("haproxy.timeout_client", 1),
    ("haproxy.timeout_server", 1),
    ("haproxy.timeout_connect", 1),
    ("haproxy.timeout_queue", 1),
    ("timings.check_interval", 100),
];

/// Warns about durations without a unit, which HAProxy's own configuration would read differently.
fn bare_durations(context: &mut Context<'_>) {
    for (path, smallest) in BARE_DURATIONS {
        let Some(value) = context.value(path) else { continue };
        let Some(number) = value.text().and_then(|text| text.parse::<u64>().ok()).filter(|n| *n >= smallest) else {
            continue;
        };
        let help = match number / 1000 {
            0 => format!("write {number}s"),
            seconds => format!("write {seconds}s if you mean milliseconds, or {number}s"),
        };
        let title = format!("`{path}: {number}` has no unit, and means {number} seconds");
        let problem = Diagnostic::new(Code::UNIT, value.span, title)
            .why("in haproxy.cfg, a number without a unit means milliseconds")
            .help(help);
        context.report(problem.warning());
    }
}
