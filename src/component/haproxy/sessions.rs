//! HAProxy's sessions: whether its ports still take clients, and the processes that a reload has left to finish theirs.

use crate::cluster::{ClientRoute, Cluster, NodeName};
use crate::health::{Answers, Finding, Probe, QueryResult, ServerSessions, Stat};
use crate::message::{Message, msg, plural};

/// Former processes on one host from which on it is said: each holds some ten megabytes for as long as its last session lasts.
const MANY: usize = 20;

/// The id of the finding about old processes without a watcher.
pub(super) const UNWATCHED: &str = "haproxy.watcher";

/// A number that HAProxy told; an empty field is none.
fn number(text: &str) -> u64 {
    text.parse().unwrap_or(0)
}

/// The row of a section's own port.
fn port<'a>(stats: &'a [Stat], section: &str) -> Option<&'a Stat> {
    stats.iter().find(|row| row.pxname == section && row.svname == "FRONTEND")
}

/// How many clients wait for a free connection to a section's servers, all of which have as many as they may.
fn queued(stats: &[Stat], section: &str) -> Option<u64> {
    let of_section = || stats.iter().filter(|row| row.pxname == section);
    let waiting = of_section().find(|row| row.svname == "BACKEND").map(|row| number(&row.qcur))?;
    let is_up = |row: &&Stat| !["FRONTEND", "BACKEND"].contains(&row.svname.as_str()) && row.status.starts_with("UP");
    let servers: Vec<&Stat> = of_section().filter(is_up).collect();
    let is_full = |row: &&Stat| number(&row.slim) > 0 && number(&row.scur) >= number(&row.slim);
    (waiting > 0 && !servers.is_empty() && servers.iter().all(is_full)).then_some(waiting)
}

/// How many processes a reload has replaced that still have sessions, by the master's table.
fn former(table: &str) -> usize {
    let rows = table.lines().skip_while(|line| !line.starts_with("# old workers")).skip(1);
    rows.take_while(|line| !line.starts_with('#')).filter(|line| !line.trim().is_empty()).count()
}

/// Judges the client ports of every HAProxy together: a port without a free connection answers nobody, however well its servers are.
pub(super) fn judge(cluster: &Cluster, answers: &Answers<'_>) -> Option<Finding> {
    const ID: &str = "haproxy.sessions";
    let (mut clients, mut full, mut entry_is_full) = (Vec::new(), Vec::new(), false);
    for route in cluster.routes() {
        let (section, port_number) = (route.section.as_str(), route.port);
        // A full route of `haproxy.routes` leaves the cluster's own two ports open.
        let is_essential = route.name.is_none();
        let rows = answers.iter().filter_map(|(name, probe)| Some((name, probe, port(probe.haproxy.ok()?, section)?)));
        let (mut sessions, mut full_proxies) = (0, 0);
        for (name, probe, row) in rows {
            let (now, limit) = (number(&row.scur), number(&row.slim));
            sessions += now;
            let waiting = probe
                .haproxy
                .ok()
                .and_then(|stats| queued(stats, section).or_else(|| queued(stats, &route.leader_backend()?)));
            if limit > 0 && now >= limit {
                full.push(msg!("port {port_number} on {name} is at its connection limit ({now} of {limit})"));
                entry_is_full |= is_essential && probe.vip.ok() == Some(&true);
                full_proxies += 1;
            } else if let Some(waiting) = waiting {
                full.push(plural!(
                    waiting,
                    "{count} client of port {port_number} on {name} is queued for a free database connection",
                    "{count} clients of port {port_number} on {name} are queued for a free database connection"
                ));
            }
        }
        // Without a VIP, clients can use any proxy.
        entry_is_full |= is_essential && cluster.proxy_vip().is_none() && full_proxies == cluster.proxies().count();
        clients.push(msg!("{sessions} on port {port_number}"));
    }
    if !full.is_empty() {
        let text = msg!("new clients get no response: {reasons}", reasons = Message::clauses(full));
        let finding = if entry_is_full { Finding::down } else { Finding::degraded };
        return Some(finding(ID, "cluster", text).remedy(
            msg!("Reduce the size of the clients' connection pools, or increase `postgresql.parameters.max_connections` in the inventory and run `quorate apply`. HAProxy's limits are derived from that parameter."),
        ));
    }
    let finishing: Vec<(&NodeName, usize)> = answers
        .iter()
        .filter_map(|(name, probe)| Some((*name, former(probe.haproxy_processes.ok()?))))
        .filter(|(_, processes)| *processes > 0)
        .collect();
    if finishing.iter().any(|(_, processes)| *processes >= MANY) {
        let counts = finishing.iter().map(|(name, processes)| msg!("{processes} on {name}"));
        let text = msg!(
            "many old HAProxy processes from earlier reloads still have open sessions: {counts}",
            counts = Message::list(counts)
        );
        return Some(Finding::degraded(ID, "cluster", text).remedy(
            msg!("Set a maximum connection lifetime in the clients' connection pools. An old HAProxy process exits when its last session closes."),
        ));
    }
    let mut text = vec![msg!("client connections: {counts}", counts = Message::list(clients))];
    if !finishing.is_empty() {
        let processes: usize = finishing.iter().map(|(_, processes)| processes).sum();
        text.push(plural!(
            processes,
            "{count} old HAProxy process still serves sessions from before a reload",
            "{count} old HAProxy processes still serve sessions from before a reload"
        ));
    }
    let asked = answers.values().any(|probe| probe.haproxy.ok().is_some());
    asked.then(|| Finding::ok(ID, "cluster", Message::clauses(text)))
}

/// Returns the servers of a proxy's ports for reads, with their sessions.
pub(super) fn read_servers(probe: &Probe) -> impl Iterator<Item = ServerSessions> {
    let rows = probe.haproxy.ok().into_iter().flatten();
    let current =
        rows.filter(|row| !["FRONTEND", "BACKEND"].contains(&row.svname.as_str())).map(|row| ServerSessions {
            backend: row.pxname.clone(),
            server: row.svname.clone(),
            sessions: number(&row.scur),
            is_up: row.status.starts_with("UP"),
        });
    let old = probe.runtime.as_ref().and_then(|runtime| runtime.ok()?.old_sessions.clone()).unwrap_or_default();
    current.chain(old).filter(|one| one.backend == ClientRoute::REPLICAS || one.backend.starts_with("route-"))
}

/// Returns a warning for each proxy that has old processes, but no running watcher.
pub(super) fn unwatched(answers: &Answers<'_>) -> Vec<Finding> {
    let proxies = answers.iter().filter(|(_, probe)| {
        matches!(probe.haproxy_watcher, Some(QueryResult::Ok(false)))
            && probe.haproxy_processes.ok().is_some_and(|table| former(table) > 0)
    });
    let warning = |name: &NodeName| {
        let text = msg!(
            "quorate-haproxy-watch is not checking the old HAProxy processes on {name}, so their sessions could stay on a former leader"
        );
        Finding::degraded(UNWATCHED, name, text).remedy(msg!(
            "Run `systemctl reload haproxy` on {name} to start it. If the warning remains, run `quorate apply`."
        ))
    };
    proxies.map(|(name, _)| warning(name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processes_that_a_reload_replaced_are_counted() {
        let table = "#<PID>          <type>          <reloads>       <uptime>        <version>\n\
                     100             master          2               0d00h01m00s     3.0.11\n# workers\n\
                     130             worker          0               0d00h00m10s     3.0.11\n# old workers\n\
                     110             worker          2               0d00h01m00s     3.0.11\n\
                     120             worker          1               0d00h00m30s     3.0.11\n# programs\n\n";
        assert_eq!(former(table), 2);
        assert_eq!(former("# workers\n130 worker\n"), 0);
    }
}
