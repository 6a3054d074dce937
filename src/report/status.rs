//! A cluster on one screen: what is wrong and what to do first, then who does what, and where clients are led to.

use std::fmt::Write as _;

use super::findings::{rows, to_do};
use super::removal::size;
use super::routes::{named_route, route};
use super::{Style, plain, topology};
use crate::cluster::NodeRole;
use crate::health::{
    Clients, Finding, KeptData, Level, NodeStatus, PooledPorts, PoolerLoad, Role, SiteRole, SiteState, Sites, Status,
    age, trend,
};
use crate::message::{Message, Phrase, ToMessage, msg, phrase, plural};
use crate::plan::Unfinished;
use crate::report::columns::{Table, display_width};

/// The columns of a screen that does not say.
const SCREEN: usize = 80;
/// How many lines are shown beside the first cause.
const MORE: usize = 3;
/// Where the lines below a level's word begin.
const INDENT: usize = 6;
/// What leaves the table first where the screen is narrow.
const SPARED: [Column; 4] = [Column::Disk, Column::Timeline, Column::Clients, Column::Since];

/// The findings that say that WAL does not reach the archive.
const ARCHIVE_FAULTS: [&str; 3] = ["backup.archive", "backup.dropped", "backup.repository"];

/// The screen. For three nodes it has 20 lines at most, plus those about data that was set aside.
pub fn status(status: &Status, style: Style) -> String {
    let style = Style { width: Some(style.width.unwrap_or(SCREEN)), ..style };
    let mut text = String::new();
    let head = style.lines(INDENT, &style.translate(summary(status))).join("\n");
    let _ = writeln!(text, "{}  {}\n", style.level(status.level), style.strong(head.trim_start()));
    let causes = causes(&status.findings, style);
    if !causes.is_empty() {
        let _ = writeln!(text, "{causes}");
    }
    text.push_str(&table(status, style));
    let places = places(status);
    let names = Table::new(places.iter().map(|(name, _)| [style.translate(name)])).padded();
    for (name, (_, what)) in names.iter().zip(places) {
        let lines = style.lines(display_width(name), &style.translate(what)).join("\n");
        let _ = write!(text, "\n{name}{}", lines.trim_start());
    }
    text.push('\n');
    text
}

/// Where clients are led to, where somebody may work, and what there is to go back to, each under its name.
pub(super) fn places(status: &Status) -> Vec<(Phrase, Message)> {
    let spared = status.nodes.iter().filter(|node| node.may_reboot);
    let spared: Vec<&str> = spared.map(|node| node.node.as_str()).collect();
    let reboot = match spared.as_slice() {
        [] => msg!("no node is safe to reboot now"),
        names => msg!("safe to reboot, one at a time: {nodes}", nodes = names.join(", ")),
    };
    let last_backup = status.backup_seconds.map(|seconds| msg!("the last backup is {age} old", age = age(seconds)));
    let no_backups = status.lacks_backups.then(|| msg!("NO BACKUPS; set `backup.repository`, or `backup: none`"));
    let backup = last_backup.or(no_backups).map(|text| (phrase!("backup"), text));
    // What it restarts or pauses looks like a fault.
    let run = status.run.as_ref().map(|run| {
        let since = run.since.get(11..19).unwrap_or(&run.since);
        let text = msg!("{user}@{host} has been running \"quorate {command}\" since {since} UTC; wait for it to finish before you intervene", command = run.command, user = run.who, host = run.host);
        (phrase!("active"), text)
    });
    // A run that holds the cluster lock is known to be in progress.
    let workflow = status.workflow.as_ref().filter(|_| run.is_none()).map(|workflow| {
        let Unfinished { description, hint } = Unfinished::of(workflow);
        let text = msg!("{description}. {hint}");
        (phrase!("unfinished"), text.map_verbatim(&plain))
    });
    let releases = (!status.releases.is_empty()).then(|| crate::health::NodeRelease::describe(&status.releases));
    run.into_iter()
        .chain(workflow)
        .chain(topology::roles(status).map(|text| (phrase!("roles"), text)))
        .chain(status.sites.as_ref().map(|both| (phrase!("sites"), sites(both))))
        .chain(status.migration.map(|stream| (phrase!("migration"), stream.describe())))
        .chain(releases.map(|text| (phrase!("releases"), text.map_verbatim(&plain))))
        .chain([(WRITES, route(&status.writes)), (READS, route(&status.reads))])
        .chain(status.routes.iter().map(|one| (phrase!("route"), named_route(one))))
        .chain(status.pooled.as_ref().map(|ports| (phrase!("pooled"), pooled(ports))))
        .chain([(phrase!("reboot"), reboot)])
        .chain(topology::zone_losses(status).map(|text| (phrase!("zones"), text)))
        .chain(topology::losses(status).map(|text| (phrase!("loss"), text)))
        .chain(backup)
        .chain(backlog(status).map(|text| (phrase!("archive"), text)))
        .chain(set_aside(status).into_iter().map(|text| (phrase!("set aside"), text)))
        .collect()
}

/// Describes the role of each site, and the lag between them.
fn sites(sites: &Sites) -> Message {
    let describe = |site: &SiteState| {
        let role = site.role.map_or_else(|| msg!("unknown"), |role| role.to_message());
        msg!("{site} ({role})", site = site.name)
    };
    Message::clauses([Message::list([&sites.own, &sites.other].map(describe))].into_iter().chain(sites.lag()))
}

/// Describes the pooled ports, and the load of all proxies together.
fn pooled(ports: &PooledPorts) -> Message {
    let total = |count: fn(&PoolerLoad) -> u64| ports.processes.iter().map(count).sum::<u64>();
    msg!(
        "writes at {writes}, reads at {reads} (clients: {clients}, waiting: {waiting}, server connections: {servers})",
        writes = ports.writes,
        reads = ports.reads,
        clients = total(|load| load.clients),
        waiting = total(|load| load.waiting),
        servers = total(|load| load.servers)
    )
}

/// Describes the data that was set aside. A list that may be incomplete says so.
fn set_aside(status: &Status) -> Vec<Message> {
    let kept = status.nodes.iter().flat_map(|node| node.set_aside.iter().flatten());
    let mut lines: Vec<Message> = kept.map(KeptData::text).collect();
    let has_data = !lines.is_empty();
    for node in &status.nodes {
        if let Some(error) = &node.set_aside_error {
            lines.push(msg!("unknown on {node}: {error}", node = node.node));
        } else if has_data && !node.answers {
            lines.push(msg!("unknown on {node}, which did not respond", node = node.node));
        }
    }
    lines.iter().map(|line| line.map_verbatim(&plain)).collect()
}

/// Describes the archive backlog, unless it is empty.
fn backlog(status: &Status) -> Option<Message> {
    let archive = status.archive?;
    let mut text = Vec::new();
    if archive.segments > 0 {
        text.push(plural!(
            archive.segments,
            "{count} WAL segment ({size}) has been waiting to be archived for {age}",
            "{count} WAL segments ({size}) are waiting to be archived, the oldest for {age}",
            size = size(archive.bytes),
            age = age(archive.oldest_seconds)
        ));
        text.push(trend(archive.growth_bytes_per_minute));
    }
    if archive.former_leader_segments > 0 {
        text.push(plural!(
            archive.former_leader_segments,
            "{count} segment is waiting on a former leader",
            "{count} segments are waiting on a former leader"
        ));
    }
    // A backlog that needs attention is also a finding, with its remedy.
    let is_harmless = !archive.failing && !status.findings.iter().any(|finding| ARCHIVE_FAULTS.contains(&finding.id));
    let verdict = is_harmless.then(|| msg!("this WAL is archived automatically, so no action is needed"));
    (!text.is_empty()).then(|| Message::clauses(text.into_iter().chain(verdict)))
}

const WRITES: Phrase = phrase!("writes");
const READS: Phrase = phrase!("reads");

/// Returns the headline: the availability of reads and writes, and the number of host failures that the cluster tolerates.
pub(super) fn summary(status: &Status) -> Message {
    let own_site = status.sites.as_ref().map(|sites| &sites.own);
    let cluster =
        &own_site.map_or_else(|| status.cluster.to_string(), |site| format!("{} ({})", status.cluster, site.name));
    let is_shut = status.lets_in == Some(false) && status.blocked_commits.is_none();
    if is_shut && status.routes_to_leader() == Some(true) {
        return msg!("{cluster} is serving existing sessions, but NEW CONNECTIONS are queued or rejected");
    }
    let Some(writes) = status.takes_writes() else {
        return match status.silent_leader().filter(|_| !status.is_cut_off()) {
            _ if status.routes_to_leader() == Some(true) => {
                msg!("{cluster}: status unknown; it has a leader, but the write port could not be tested")
            }
            Some(node) => msg!("{cluster}: status unknown; writes are routed to {node}, which did not respond"),
            None if status.nodes.iter().all(|node| !node.answers) => {
                msg!("{cluster}: status unknown; no host responded")
            }
            None if status.most_hosts_are_silent() => {
                msg!("{cluster}: status unknown; most hosts did not respond, but they may still be serving clients")
            }
            None if status.is_cut_off() => {
                msg!("{cluster}: status unknown; most etcd hosts did not respond, but they may still have a quorum")
            }
            None if status.has_vip() => {
                msg!("{cluster}: status unknown; could not determine which node the VIP routes to")
            }
            None => msg!("{cluster}: status unknown; could not determine which node HAProxy routes to"),
        };
    };
    let pooled = status.pooled.as_ref().map_or([Some(true); 2], |ports| [ports.writes_served, ports.reads_served]);
    let state = match (writes, status.reads.served) {
        (true, _) if pooled[0] == Some(false) => {
            msg!("{cluster} accepts direct connections, but NO WRITES through the pooled port")
        }
        (true, _) if pooled[0].is_none() => {
            msg!("{cluster} accepts direct connections, but the pooled write port could not be tested")
        }
        (true, Some(true)) if pooled[1] != Some(true) => {
            msg!("{cluster} is serving writes, but a login through the pooled read port failed")
        }
        (true, Some(true)) if own_site.is_some_and(|site| site.is(SiteRole::Standby)) => {
            msg!("{cluster} is the standby site: it is serving reads, and forwards writes")
        }
        (true, Some(true)) => msg!("{cluster} is serving writes and reads"),
        (true, Some(false)) => msg!("{cluster} is serving writes, but no node serves the read port"),
        (true, None) => msg!("{cluster} is serving writes, but the read port could not be tested"),
        (false, Some(true)) if status.migration.is_some() => {
            msg!("{cluster} is serving reads, and accepts writes after `quorate migrate cutover`")
        }
        (false, Some(true)) => msg!("{cluster} is serving reads, but NO WRITES"),
        (false, Some(false)) => msg!("{cluster} is DOWN"),
        (false, None) => msg!("{cluster} is serving NO WRITES, and the read port could not be tested"),
    };
    let reason = status.limited_by;
    let detail = match status.can_lose.unwrap_or_default() {
        ..0 if !writes => reason.to_message(),
        _ if !writes => Message::default(),
        ..0 => msg!("writes MAY STOP at any moment: {reason}"),
        0 => msg!("it cannot tolerate a host failure: {reason}"),
        hosts => plural!(hosts, "it can tolerate {count} host failure", "it can tolerate {count} host failures"),
    };
    Message::clauses([state, status.blocked_commits.map_or(detail, |reason| reason.to_message())])
}

/// What was found, with whom it is about if its text does not say that.
pub(super) fn told(finding: &Finding, subjects: &Message, style: Style) -> String {
    let text = plain(&style.translate(&finding.text));
    let says = finding.subject == "cluster" || text.contains(&finding.subject);
    if says { text } else { format!("{}: {text}", style.translate(subjects)) }
}

/// The first cause in full, and a line for each of some others. What follows from them is left out: it goes with them.
fn causes(findings: &[Finding], style: Style) -> String {
    let mut text = String::new();
    let rows = rows(findings.iter().filter(|finding| finding.follows.is_none()));
    for (at, (finding, subjects)) in rows.iter().enumerate() {
        let what = told(finding, subjects, style);
        let word = style.level(finding.level);
        if at == 0 {
            let _ = writeln!(text, "{word}  {}", style.lines(INDENT, &what).join("\n").trim_start());
            if !finding.remedy.is_empty() {
                text.push_str(&to_do(&finding.remedy, style));
            }
        } else if at < MORE {
            // With room for the mark of what is left out.
            let lines = Style { width: style.width.map(|width| width - 2), ..style }.lines(INDENT, &what);
            let first = lines.first().map_or("", |line| line.trim_start());
            let _ = writeln!(text, "{word}  {first}{}", if lines.len() > 1 { " …" } else { "" });
        } else {
            let more = plural!(
                rows.len() - at,
                "{count} more problem; run `quorate verify` to list all",
                "{count} more problems; run `quorate verify` to list all"
            );
            let _ = writeln!(text, "{}", style.lines(INDENT, &style.translate(more)).join("\n"));
            break;
        }
    }
    text
}

/// A column of the table of nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Column {
    Node,
    /// The service of the component with this name.
    Service(&'static str),
    Timeline,
    Lag,
    Clients,
    Disk,
    Since,
}

impl ToMessage for Column {
    fn to_message(&self) -> Message {
        match self {
            Self::Node => msg!("NODE"),
            Self::Service(component) => Message::verbatim(component.to_uppercase()),
            // The abbreviation of `patronictl list`.
            Self::Timeline => Message::verbatim("TL"),
            Self::Lag => msg!("LAG"),
            Self::Clients => msg!("CLIENTS"),
            Self::Disk => msg!("DISK"),
            Self::Since => msg!("SINCE"),
        }
    }
}

/// A cell with its column, and how bad it is.
pub(super) type Cell = (Column, Message, Level);

fn table(status: &Status, style: Style) -> String {
    let rows: Vec<Vec<Cell>> = status.nodes.iter().map(|node| cells(status, node)).collect();
    let columns: Vec<Column> = rows.iter().take(1).flatten().map(|(column, ..)| *column).collect();
    let painted = |(_, text, level): Cell| {
        let text = plain(&style.translate(text));
        match level {
            Level::Ok => text,
            Level::Degraded => style.warning(text),
            Level::Down => style.bad(text),
        }
    };
    let head: Vec<String> = columns.iter().map(|column| style.strong(style.translate(*column))).collect();
    let mut table =
        Table::new([head].into_iter().chain(rows.into_iter().map(|row| row.into_iter().map(painted).collect())));
    // Narrow gaps are used only if they save all columns.
    if !table.fits(style.width) {
        table.gap = 1;
        table.gap = if table.fits(style.width) { 1 } else { 2 };
    }
    let spared: Vec<usize> = SPARED.iter().filter_map(|spared| columns.iter().position(|one| one == spared)).collect();
    table.narrowed(style.width, &spared).lines().join("\n") + "\n"
}

/// Returns a node's row. `?` marks an unknown value, and `-` one that does not apply to the node.
pub(super) fn cells(status: &Status, node: &NodeStatus) -> Vec<Cell> {
    use Level::{Degraded, Down, Ok};
    let known = |value: Option<Message>| value.map_or((Message::verbatim("?"), Degraded), |text| (text, Ok));
    let lag = match node.lag_bytes {
        _ if node.role == Some(Role::Leader) || node.is_delayed => (Message::verbatim("-"), Ok),
        Some(0) => (Message::verbatim(0), Ok),
        lag => known(lag.map(|bytes| Message::verbatim(size(bytes)))),
    };
    let clients = match node.clients {
        Some(Clients::Nobody) => (msg!("none"), if node.is_delayed { Ok } else { Degraded }),
        told => known(told.map(|clients| if clients == Clients::Writes { WRITES } else { READS }.to_message())),
    };
    let (disk, told) = known(node.disk_percent.map(|percent| Message::verbatim(format!("{percent}%"))));
    let disk = (disk, if node.disk_is_short { Down } else { told });
    let mut row = vec![(Column::Node, (Message::verbatim(&node.node), Ok))];
    let only_if = |applies: bool, cell| if applies { cell } else { (Message::verbatim("-"), Ok) };
    let first = node.services.first().map(|service| service.component);
    for component in status.services.iter().copied() {
        let service = node.service(component);
        let does = match service.and_then(|service| service.does.as_ref()) {
            Some(does) => {
                (does.label.map_or_else(|| Message::verbatim(&does.word), |label| label.to_message()), does.level)
            }
            None if first == Some(component) => (msg!("no answer"), Down),
            None => (Message::verbatim("?"), Down),
        };
        let (column, cell) = (Column::Service(component.program()), only_if(service.is_some(), does));
        // The two PgBouncer processes share a column, which shows the worse state.
        match row.last_mut().filter(|(last, _)| *last == column) {
            Some((_, other)) if cell.1 > other.1 => *other = cell,
            Some(_) => {}
            None => row.push((column, cell)),
        }
    }
    let has_database = node.has_role(NodeRole::Database);
    row.extend([
        (Column::Timeline, only_if(has_database, known(node.timeline.map(Message::verbatim)))),
        (Column::Lag, only_if(has_database, lag)),
        (Column::Clients, only_if(has_database, clients)),
        (Column::Disk, only_if(node.roles.iter().any(|role| role.holds_data()), disk)),
        (Column::Since, only_if(has_database, known(node.since_seconds.map(age)))),
    ]);
    row.into_iter().map(|(column, (text, level))| (column, text, level)).collect()
}

/// Returns what has become of the nodes between two looks, a line for each.
pub fn changes(before: &Status, now: &Status) -> Vec<Message> {
    let mut changes = Vec::new();
    for (earlier, node) in before.nodes.iter().zip(&now.nodes) {
        for ((column, old, _), (_, new, _)) in cells(before, earlier).into_iter().zip(cells(now, node)) {
            // What changes all the time is on the screen itself.
            if old != new && ![Column::Lag, Column::Disk, Column::Since].contains(&column) {
                let change = msg!("{node} {column}: {old} → {new}", node = node.node);
                changes.push(change.map_verbatim(&plain));
            }
        }
    }
    changes
}
