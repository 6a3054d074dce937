//! Joins all answers into what one screen tells: who does what, where clients are led to, and what may still be lost.

use std::cmp::Reverse;

use super::loss;
use crate::cluster::{Cluster, ComponentName, Endpoint, EntryAddress, Node, NodeName, NodeRole};
use crate::component::checks::client;
use crate::component::traits::ServiceStatus;
use crate::component::{self, haproxy, patroni, pgbackrest};
use crate::health::{
    Answers, Clients, ClusterState, Configuration, Database, ExpectedState, Finding, Level, NamedRoute, NodeStatus,
    PooledPorts, Probe, Probes, QueryResult, Role, Route, Routes, Scope, Service, ServiceState, Status, Verdict,
    WAL_DISK, answers,
};
use crate::message::{Phrase, ToMessage, msg, phrase};

/// Findings about what is not asked here: settings need the secrets and the hosts' facts, and a row is written by `verify` alone.
/// [`add_logins`] reports the two ports instead.
const NOT_ASKED: [&str; 3] = ["patroni.settings", "sql.read", "sql.write"];

/// What to do first where most hosts are silent.
const CUT_OFF: Phrase = phrase!(
    "Check the network connection of the control machine before you change any host. On a slow connection, retry with `--timeout 30`."
);

/// Returns the entry address with a port, in the notation of a libpq URI: `HOST:PORT[,HOST:PORT]...`. An IPv6 address is in brackets.
pub fn entry_address(cluster: &Cluster, endpoint: Endpoint) -> String {
    entry_address_at(cluster, cluster.port(endpoint))
}

fn entry_address_at(cluster: &Cluster, port: u16) -> String {
    let with_port =
        |host: &String| if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    cluster.entry_hosts().iter().map(with_port).collect::<Vec<_>>().join(",")
}

/// Returns how the cluster is, by answers to questions that need no secret.
pub fn status(cluster: &Cluster, probes: &Probes) -> Status {
    let (answers, state) = (answers(probes), super::cluster_state(cluster, probes));
    let cluster = &*state.releases.applied_to(cluster);
    let routes = client_routes(cluster, &answers);
    let mut nodes: Vec<NodeStatus> =
        cluster.nodes.iter().map(|node| node_status(cluster, node, &answers, &state, routes.as_ref())).collect();
    let configuration = |name: &NodeName| answers.get(name)?.database()?.configuration.as_ref();
    // Patroni replaces a synchronous standby by a reload of the leader.
    let leader_reloads = state.leader.as_ref().and_then(configuration).is_none_or(Configuration::can_reload);
    let is_safe = |node: &NodeStatus| {
        leader_reloads
            && configuration(&node.node).is_none_or(Configuration::can_start)
            && answers.get(&node.node).is_none_or(|probe| component::checks::startup::programs_would_start(probe))
            && may_reboot(cluster, &state, &nodes, node)
    };
    let may_reboot: Vec<bool> = nodes.iter().map(is_safe).collect();
    nodes.iter_mut().zip(may_reboot).for_each(|(node, may)| node.may_reboot = may);
    let left = component::services().filter_map(|(_, service)| service.failure_tolerance(cluster, &answers, &state));
    let least = left.min_by_key(|(hosts, _)| *hosts).filter(|_| !answers.is_empty());
    let route = |port, to: &dyn Fn(&Routes<'_>, &str) -> bool| {
        let names = cluster.nodes.iter().chain(cluster.remote_nodes()).map(|node| &node.name);
        let led = |routes: &Routes<'_>| names.filter(|name| to(routes, name.as_str())).cloned().collect();
        Route { address: entry_address_at(cluster, port), nodes: routes.as_ref().map(led), served: None }
    };
    let findings = findings(cluster, probes, full(&nodes));
    let shut = |finding: &Finding| finding.level == Level::Down && component::finding_kind(finding.id).shuts_out;
    let mut status = Status {
        cluster: cluster.name.clone(),
        level: Level::Ok,
        run: answers.values().find_map(|probe| serde_json::from_str(probe.holder.ok()?).ok()),
        workflow: state.workflow.clone(),
        writes: route(cluster.port(Endpoint::Primary), &|routes, name| routes.primary.contains(&name)),
        reads: route(cluster.port(Endpoint::Replicas), &|routes, name| routes.replicas.contains(&name)),
        routes: cluster
            .named_routes()
            .map(|(name, named)| NamedRoute {
                name: name.to_owned(),
                route: route(named.port, &|routes, node| {
                    routes.named.get(name).is_some_and(|nodes| nodes.contains(&node))
                }),
            })
            .collect(),
        pooled: pooled_ports(cluster, &answers),
        sites: state.sites.clone(),
        migration: (state.is_standby && cluster.migrate.is_some())
            .then(|| component::checks::migration::stream(&answers, state.leader.as_ref()).unwrap_or_default()),
        zones: Vec::new(),
        releases: state.releases.rows(),
        blocked_commits: blocked_commits(cluster, &answers, &state),
        lets_in: (!answers.is_empty()).then(|| !findings.iter().any(shut)),
        can_lose: least.map(|(hosts, _)| hosts),
        limited_by: least.map_or(Phrase::EMPTY, |(_, why)| why),
        backup_seconds: state.leader.as_ref().and_then(|leader| pgbackrest::age_of_last(answers.get(leader)?)),
        lacks_backups: cluster.lacks_backups(),
        archive: state.leader.as_ref().and_then(|leader| pgbackrest::archive_status(cluster, leader, &answers)),
        resources: answers
            .iter()
            .filter_map(|(name, probe)| Some(((*name).clone(), probe.database()?.resources.clone()?)))
            .collect(),
        wal_disks: component::checks::resources::wal_disks(&answers),
        has_default_roles: cluster.has_default_roles(),
        services: super::services().filter(|service| cluster.running(*service).next().is_some()).collect(),
        nodes,
        findings,
    };
    add_logins(cluster, &answers, &state, &mut status);
    loss::fill(cluster, &answers, &state, leader_reloads, &mut status);
    // Before the cutover of a migration, the cluster serves only reads.
    let served = if status.migration.is_some() { status.reads.served } else { status.takes_writes() };
    let is_down = answers.is_empty() || served == Some(false);
    status.level = if is_down { Level::Down } else { Verdict::of(&status.findings).level() };
    let lacks_leader = status.routes_to_leader() == Some(false);
    advise(&mut status, probes, lacks_leader && state.paused);
    status
}

/// Returns the ports and the load of PgBouncer, if the cluster has it.
fn pooled_ports(cluster: &Cluster, answers: &Answers<'_>) -> Option<PooledPorts> {
    cluster.has_endpoint(Endpoint::PooledPrimary).then(|| PooledPorts {
        writes: entry_address(cluster, Endpoint::PooledPrimary),
        reads: entry_address(cluster, Endpoint::PooledReplicas),
        writes_served: None,
        reads_served: None,
        processes: crate::component::pgbouncer::loads(cluster, answers),
    })
}

/// Returns the answer of the leader's PostgreSQL. Without etcd, the members cannot name the leader, but its own Patroni still reports the role.
fn leader_database<'a>(answers: &Answers<'a>, state: &ClusterState) -> Option<&'a Database> {
    let leads = |probe: &&Probe| patroni::own(probe).is_some_and(|own| own.role == Role::Leader && own.works());
    let agreed = state.leader.as_ref().and_then(|leader| answers.get(leader).copied());
    agreed.or_else(|| answers.values().copied().find(leads))?.database()
}

/// Returns why the leader cannot commit, if a reason is known.
fn blocked_commits(cluster: &Cluster, answers: &Answers<'_>, state: &ClusterState) -> Option<Phrase> {
    let leader = leader_database(answers, state);
    // Patroni knows this even if PostgreSQL accepts no session. The leader also lists a standby that did not respond here.
    let lacks_standby = state.durability(cluster).is_strict()
        && state.leader.is_some()
        && state.streaming.is_empty()
        && leader.is_none_or(|leader| client::foreign_standbys(cluster, leader).is_empty());
    leader.and_then(client::blocked_commits).or(lacks_standby.then_some(client::NO_STANDBY))
}

/// Asks each daemon whether its ports serve clients.
fn add_logins(cluster: &Cluster, answers: &Answers<'_>, state: &ClusterState, status: &mut Status) {
    // The active site reports whether its leader can commit.
    let can_commit = state.is_standby || leader_database(answers, state).is_some_and(|leader| leader.commits.is_some());
    let logins = client::Logins { cluster, answers, can_commit };
    let verdicts: Vec<_> =
        component::services().flat_map(|(_, service)| service.serves_clients(&logins, status)).collect();
    for verdict in verdicts {
        let cause = status.findings.iter().find(|finding| Some(finding.id) == verdict.limit);
        let follows = cause.map(|cause| format!("{} {}", cause.id, cause.subject));
        status.findings.extend(verdict.finding.map(|finding| Finding { follows, ..finding }));
    }
}

/// Puts the finding first that leads to the next step, and takes care that this step makes nothing worse. `paused`: nobody takes over for that.
fn advise(status: &mut Status, probes: &Probes, paused: bool) {
    let cut_off = status.is_cut_off();
    let silent: Vec<&str> = probes.iter().filter(|(_, probe)| probe.is_err()).map(|(name, _)| name.as_str()).collect();
    status.findings.sort_by_key(|finding| (place(finding, paused), Reverse(finding.level)));
    for finding in &mut status.findings {
        match finding.id {
            // Whoever restarts hosts that serve makes the outage that he fears.
            "host.answers" if cut_off => finding.remedy = CUT_OFF.to_message(),
            // A leader that is only cut off, from here and from etcd, goes on in a pause.
            "patroni.flags" if paused && !silent.is_empty() => {
                finding.remedy = msg!(
                    "First make sure that each unreachable host ({nodes}) is powered off, because it could still accept writes. Then run `quorate resume{options}`.",
                    nodes = silent.join(", "),
                    options = super::without(silent.iter())
                );
            }
            "units" if is_stopped_for_reboot(finding, &status.nodes, probes) => {
                finding.remedy = msg!(
                    "If you stopped keepalived to reboot {node}, reboot now: keepalived starts at boot. Otherwise, run `quorate apply{options}` to start it.",
                    node = finding.subject,
                    options = super::without(silent.iter())
                );
            }
            _ => {}
        }
    }
}

/// Returns whether a finding shows the step of the reboot runbook that moves the VIP: keepalived was stopped, and the node can be rebooted.
fn is_stopped_for_reboot(finding: &Finding, nodes: &[NodeStatus], probes: &Probes) -> bool {
    let unit = ComponentName::Keepalived.unit();
    let node = nodes.iter().find(|node| node.may_reboot && node.node.as_str() == finding.subject);
    let state = node.and_then(|node| probes.get(&node.node)?.as_ref().ok()?.units.ok()?.get(&unit));
    finding.unit.as_ref() == Some(&unit)
        && state.is_some_and(|state| state.active == "inactive" && state.enabled == "enabled")
}

/// The disks that are about to stop PostgreSQL.
fn full(nodes: &[NodeStatus]) -> Option<Finding> {
    let full = nodes.iter().filter(|node| node.disk_is_short);
    let names: Vec<&str> = full.map(|node| node.node.as_str()).collect();
    (!names.is_empty()).then(|| {
        Finding::degraded(
            "host.room",
            "cluster",
            msg!("a data disk has less than 10% free space on {nodes}", nodes = names.join(", ")),
        )
        .naming(&names)
        .remedy(msg!("Free up space or enlarge the disk. PostgreSQL stops when its disk is full."))
    })
}

/// The place of a finding: hosts, services and disks first, in which the rest may show. If nobody takes over in a pause, that comes before all.
fn place(finding: &Finding, paused: bool) -> u8 {
    match finding.id {
        _ if finding.follows.is_some() => 5,
        "patroni.flags" if paused => 0,
        "site.roles" | "postgresql.primary" => 0,
        id if id == "service.failure" || (id == "units" && finding.unit.is_some()) => 1,
        haproxy::PORTS => 1,
        "host.answers" => 2,
        "host.room" | WAL_DISK => 3,
        _ => 4,
    }
}

/// What is wrong.
fn findings(cluster: &Cluster, probes: &Probes, full: Option<Finding>) -> Vec<Finding> {
    if probes.values().all(Result::is_err) {
        return super::silent(probes);
    }
    let wanted = ExpectedState { dcs: &serde_json::Value::Null, hba: &[] };
    let mut findings = super::evaluate(cluster, wanted, probes, Scope::Everything);
    findings.retain(|finding| finding.level != Level::Ok && !NOT_ASKED.contains(&finding.id));
    let mut findings = super::fold(cluster, findings);
    findings.extend(full);
    findings
}

/// Returns the routes of the HAProxy that clients reach. They are empty if clients reach none, and `None` if that is unknown.
fn client_routes<'a>(cluster: &Cluster, answers: &Answers<'a>) -> Option<Routes<'a>> {
    // A host that did not respond may still serve clients.
    let no_routes = |role| cluster.with_role(role).all(|node| answers.contains_key(&node.name)).then(Routes::default);
    let mut running = cluster.proxies().filter_map(|node| haproxy::routes(cluster, answers.get(&node.name)?));
    match cluster.entry {
        EntryAddress::Vip(_) if cluster.proxy_vip().is_some() => {
            match answers.values().find(|probe| probe.vip.ok() == Some(&true)) {
                Some(holder) => haproxy::routes(cluster, holder),
                None => no_routes(NodeRole::VipCandidate),
            }
        }
        // The balancer's health check prefers a proxy that has a primary.
        EntryAddress::Balancer(_) => {
            running.min_by_key(|routes| routes.primary.is_empty()).or_else(|| no_routes(NodeRole::Proxy))
        }
        EntryAddress::Vip(_) | EntryAddress::Proxies => running.next().or_else(|| no_routes(NodeRole::Proxy)),
    }
}

fn node_status(
    cluster: &Cluster,
    node: &Node,
    answers: &Answers<'_>,
    state: &ClusterState,
    led: Option<&Routes<'_>>,
) -> NodeStatus {
    let name = node.name.as_str();
    let probe = answers.get(&node.name).copied();
    let own = probe.and_then(patroni::own);
    let disks = probe.and_then(|probe| probe.disks.ok()).map_or(&[][..], Vec::as_slice);
    let is_read =
        |routes: &Routes<'_>| routes.named.values().chain([&routes.replicas]).any(|nodes| nodes.contains(&name));
    let clients = |routes: &Routes<'_>| match (routes.primary.contains(&name), is_read(routes)) {
        (true, _) => Clients::Writes,
        (false, true) => Clients::Reads,
        (false, false) => Clients::Nobody,
    };
    // A router that was restarted knows less of the past than the others.
    let since = answers.values().filter_map(|probe| haproxy::routes(cluster, probe)?.since.get(name).copied()).max();
    let set_aside = probe.and_then(|probe| probe.set_aside.as_ref());
    NodeStatus {
        node: node.name.clone(),
        roles: node.roles.clone(),
        answers: probe.is_some(),
        services: services(node, probe, state),
        works: own.as_ref().is_some_and(patroni::LocalStatus::works),
        is_delayed: own.as_ref().is_some_and(patroni::LocalStatus::is_delayed),
        role: own.as_ref().map(|own| own.role),
        timeline: own.and_then(|own| own.timeline),
        lag_bytes: state.lag.get(&node.name).copied(),
        clients: led.filter(|_| node.has_role(NodeRole::Database)).map(clients),
        vip: probe.and_then(|probe| probe.vip.ok().copied()),
        disk_percent: disks.iter().map(|disk| disk.percent()).max(),
        disk_is_short: disks.iter().any(|disk| disk.is_short()),
        since_seconds: since,
        may_reboot: false,
        if_lost: None,
        set_aside: set_aside.and_then(QueryResult::ok).map(|found| found.unused(node)),
        set_aside_error: match set_aside {
            Some(QueryResult::Error(error)) => Some(error.clone()),
            Some(QueryResult::Ok(_)) | None => None,
        },
    }
}

/// What each service of a node does, by its unit, and if that runs by its own word.
fn services(node: &Node, probe: Option<&Probe>, state: &ClusterState) -> Vec<Service> {
    let status = |component: ComponentName, service: &dyn ServiceStatus| {
        let probe = probe?;
        let stopped = match &probe.units {
            QueryResult::Ok(units) => units.get(&component.unit()).is_some_and(|unit| unit.active != "active"),
            QueryResult::Error(_) => false,
        };
        Some(if stopped { ServiceState::DOWN } else { service.status(node, probe, state) })
    };
    let own = component::services().filter(|(component, _)| node.runs(*component));
    own.map(|(component, service)| Service { component, does: status(component, service) }).collect()
}

/// Whether writes go on while a node reboots, and another replica has their data if the cluster has a second one.
fn may_reboot(cluster: &Cluster, state: &ClusterState, nodes: &[NodeStatus], node: &NodeStatus) -> bool {
    let keeps_entry = match cluster.proxy_vip() {
        Some(_) => node.vip == Some(false),
        None => !node.has_role(NodeRole::Proxy) || loss::has_other_entry(cluster, nodes, &[node]),
    };
    let spared = node.answers && node.role != Some(Role::Leader) && keeps_entry;
    let may_run_alone = cluster.database_nodes().count() == 2 && !state.durability(cluster).is_strict();
    let voters = state.voters.serving.iter().filter(|name| **name != node.node).count();
    let others = || nodes.iter().filter(|other| other.node != node.node && other.works);
    // One that is far behind is no synchronous standby until it has caught up.
    let is_near = |other: &NodeStatus| state.lacks.get(&other.node).is_some_and(|lag| *lag <= patroni::NEAR);
    let follows = |other: &NodeStatus| other.role != Some(Role::Leader) && is_near(other);
    // A paused cluster does not start PostgreSQL after a boot; if etcd is full, no other standby can be chosen meanwhile.
    spared
        // Its copy would begin anew.
        && !state.copying.contains(&node.node)
        && !state.paused
        && !state.voters.full
        && voters >= state.voters.quorum(cluster)
        && others().any(|other| other.role == Some(Role::Leader))
        && (!node.has_role(NodeRole::Database) || may_run_alone || others().any(follows))
}
