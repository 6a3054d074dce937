//! Settings of two components that must fit each other: data folders, times and connection limits.

use std::path::Path;

use super::Context;
use crate::inventory::diagnostic::{Code, Diagnostic};
use crate::inventory::value::{get, parameters};
use crate::message::{Phrase, msg, phrase};

/// The key that restricts clients by address.
pub(super) const CLIENT_ALLOWLIST: &str = "haproxy.allow_from";
/// The reason why `pg_hba.conf` cannot do that.
pub(super) const PROXY_HIDES_CLIENTS: Phrase =
    phrase!("For connections through HAProxy, PostgreSQL sees the address of a node, not the address of the client.");

/// Returns the data directories that the inventory determines, or `None` if the value of one was rejected.
pub(super) fn data_directories<'a>(context: &Context<'a>) -> Option<Vec<&'a Path>> {
    let cluster = context.cluster;
    let directories = [Some(cluster.etcd.data_dir.as_path()), cluster.postgresql.data_dir.as_deref()];
    context.known(&["postgresql.data_dir", "etcd.data_dir"]).then(|| directories.into_iter().flatten().collect())
}

/// Returns the YAML that sets [`CLIENT_ALLOWLIST`] to a list.
pub(super) fn allowlist_setting(list: &str) -> String {
    format!("haproxy: {{allow_from: {list}}}")
}

pub(super) fn check(context: &mut Context<'_>) {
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
        .about(Code::PATH, &paths, msg!("the data directories of etcd and PostgreSQL overlap"))
        .why(msg!("Each service must own its data directory, and both initdb and the creation of a replica require an empty directory."))
        .help(msg!("Specify two separate directories, preferably on different disks."));
    context.report(problem);
}

/// The leader's lease must outlast slow answers, and HAProxy's checks must end before it.
fn leases(context: &mut Context<'_>) {
    let timings = context.cluster.timings;
    let lease = ["timings.ttl", "timings.loop_wait", "timings.retry_timeout"];
    let needed = u64::from(timings.loop_wait) + 2 * u64::from(timings.retry_timeout);
    if needed > u64::from(timings.ttl) && context.known(&lease) {
        let title = msg!(
            "`ttl` is too short: {ttl} s is less than loop_wait {loop_wait} + 2 × retry_timeout {retry_timeout} = {needed} s",
            loop_wait = timings.loop_wait,
            retry_timeout = timings.retry_timeout,
            ttl = timings.ttl
        );
        let problem = context
            .about(Code::LEASE, &lease, title)
            .why(msg!("If etcd responds slowly, the leader lock could expire while Patroni is still retrying, which causes an unnecessary failover."))
            .help(msg!("Set `ttl: {needed}s` or more, or reduce `loop_wait` or `retry_timeout`."));
        context.report(problem);
    }
    let check = ["timings.check_interval", "timings.check_fall", "timings.ttl"];
    let noticed = u64::from(timings.check_interval) * u64::from(timings.check_fall);
    if noticed >= u64::from(timings.ttl) && context.known(&check) {
        let title = msg!(
            "HAProxy would detect a failed leader too late: check_interval {interval} × check_fall {fall} = {noticed} s is not less than ttl {ttl} s",
            interval = timings.check_interval,
            fall = timings.check_fall,
            ttl = timings.ttl
        );
        let problem = context
            .about(Code::LATE_CHECKS, &check, title)
            .why(msg!("After a failover, HAProxy would still route clients to the failed leader."))
            .help(msg!("Reduce `check_interval` or `check_fall`. The recommended values are 2s and 3."));
        context.report(problem);
    }
}

/// An election of etcd must take longer than late heartbeats, and end before Patroni gives up.
fn elections(context: &mut Context<'_>) {
    let timings = context.cluster.timings;
    let etcd = &context.cluster.etcd;
    let election = ["etcd.election_ms", "etcd.heartbeat_ms"];
    if etcd.election_ms < 5 * etcd.heartbeat_ms && context.known(&election) {
        let title = msg!(
            "the etcd election timeout ({election} ms) is less than 5 times the heartbeat interval ({heartbeat} ms)",
            election = etcd.election_ms,
            heartbeat = etcd.heartbeat_ms
        );
        let problem = context
            .about(Code::ELECTION, &election, title)
            .why(msg!(
                "etcd does not start with such a short election timeout, because a few late heartbeats would trigger an election."
            ))
            .help(msg!("Set `{setting}`.", setting = format!("election_ms: {}", 10 * etcd.heartbeat_ms)));
        context.report(problem);
    }
    let both = ["etcd.election_ms", "timings.retry_timeout"];
    if u64::from(etcd.election_ms) >= 1000 * u64::from(timings.retry_timeout) && context.known(&both) {
        let title = msg!(
            "the etcd election timeout ({election} ms) is not shorter than Patroni's `retry_timeout` ({retry_timeout} s)",
            election = etcd.election_ms,
            retry_timeout = timings.retry_timeout
        );
        let problem = context
            .about(Code::LONG_ELECTION, &both, title)
            .why(msg!("Patroni could demote the PostgreSQL leader each time etcd elects a new etcd leader."))
            .help(msg!("Reduce `etcd.election_ms`, or increase both `timings.retry_timeout` and `timings.ttl`."));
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
                msg!("`haproxy.max_connections` ({all}) is less than `haproxy.server_max_connections` ({server})"),
            )
            .why(msg!("HAProxy's `max_connections` is the total for the primary port and the replica port, so the connection limit for one server could never be reached."))
            .help(msg!("Set `max_connections: {total}` or more, which covers the primary port, the replica port and the health checks.", total = 2 * server + 10));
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
            msg!("`max_connections` ({slots}) must be greater than the number of reserved connections ({reserved})"),
        )
        .why(msg!("PostgreSQL does not start if all connection slots are reserved."))
        .help(msg!(
            "Increase `max_connections`, or reduce `superuser_reserved_connections` or `reserved_connections`."
        ));
        context.report(problem);
        return;
    }
    let Some(server) = server.map(i64::from).filter(|_| context.known(&["haproxy.server_max_connections"])) else {
        return;
    };
    if server + reserved > slots {
        let title = msg!(
            "HAProxy allows {server} connections to each server, but PostgreSQL has {slots} connection slots, of which {reserved} are reserved"
        );
        let problem = context.about(Code::CONNECTIONS, &["haproxy.server_max_connections"], title);
        let problem = match span {
            Some(span) => problem.also(span, msg!("PostgreSQL's connection limit")),
            None => problem,
        };
        let problem = problem
            .why(msg!("PostgreSQL would reject the excess clients with \"too many clients\" before HAProxy starts to queue them."))
            .help(msg!(
                "Set `server_max_connections: {available}` or less, or increase PostgreSQL's `max_connections`.",
                available = slots - reserved
            ));
        context.report(problem);
    } else if context.cluster.proxy_vip().is_none() && context.known(&["nodes"]) {
        shared_connections(context, server, slots - reserved);
    }
}

/// Without a VIP, all proxies serve clients at the same time and share PostgreSQL's `available` connections.
fn shared_connections(context: &mut Context<'_>, per_proxy: i64, available: i64) {
    let Ok(proxies) = i64::try_from(context.cluster.proxies().count()) else { return };
    let total = per_proxy * proxies;
    if total > available {
        let title = msg!(
            "the {proxies} proxies allow {total} connections to each server, but PostgreSQL has only {available} for clients"
        );
        let problem = context
            .about(Code::CONNECTIONS, &["haproxy.server_max_connections"], title)
            .why(msg!("`server_max_connections` applies to each proxy. Without a VIP, clients can use all proxies at the same time, and PostgreSQL would reject the excess clients."))
            .help(msg!(
                "Set `server_max_connections: {available}` or less, or increase PostgreSQL's `max_connections`.",
                available = (available / proxies).max(1)
            ));
        context.report(problem.warning());
    }
}
