//! HAProxy: the routes to the leader and to the replicas, its unit, its program.

mod allowlist;
mod build;
mod chroot;
mod health;
mod lifecycle;
mod limits;
mod metrics;
mod named_routes;
mod outlook;
mod protocol;
mod read_routes;
mod releases;
mod routes;
mod routing;
mod rules;
mod servers;
mod service;
mod sessions;
mod sysctl;

use serde::Serialize;
use std::net::IpAddr;

pub use build::variant_script;
pub use health::{PORTS, restricted_reads};
pub use lifecycle::{LIFECYCLE_DROP_IN, STOP_FILE, WATCHER};
pub use limits::{Connections, Port, connections};
pub use named_routes::{LOGIN as ROUTE_LOGIN, logins as route_logins};
pub use outlook::emptied_routes;
pub use protocol::asks_as_patroni_speaks;
pub use read_routes::{check_route_ports, has_new_role};
pub use releases::missing_workaround;
pub use routes::{PRIMARY, routes, server_addresses};
pub use sysctl::{SYSCTL, SYSCTL_DROP_IN};

use self::servers::{Server, bracketed, server};
use crate::cluster::{
    Cluster, ComponentName, Daemon, InstallMethod, Monitoring, NodeName, Preset, ReplicaBalance, SecretName, Tls,
};
use crate::component::certificates;
use crate::component::desired::{Account, Activation, DesiredNode, File, LeftoverFile, Program, Service};
use crate::component::firewall::Traffic;
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::rules::Rule;
use crate::component::templates::{TemplateError, Templates, embedded};
use crate::component::traits::{Health, HostChecks, Render, Rollout};
use crate::component::{
    Build, ChangeKind, Component, HealthWait, KernelFault, PreflightHost, Sensitive, Source, pgbouncer,
};
use crate::health::{Answers, ClusterState, Evidence, Finding, Scope};
use crate::message::{msg, phrase};
use crate::platform::Platform;

/// Where HAProxy's configuration lies.
pub const CONFIGURATION: &str = "/etc/haproxy/haproxy.cfg";

/// Whom the certificates are from that Patroni shows to HAProxy's checks.
pub const AUTHORITY: &str = "/etc/haproxy/ca.pem";

/// Its socket for questions and commands, below its own folder in `/run`.
pub(super) const SOCKET: &str = "/run/haproxy/admin.sock";

/// The socket of its master process, which knows the processes that a reload has replaced.
pub(super) const MASTER_SOCKET: &str = "/run/haproxy/master.sock";

/// The proxy that routes clients to the leader and the replicas.
pub(super) static COMPONENT: Component = Component {
    health: Some(&Haproxy),
    service: Some(&Haproxy),
    routing: Some(&Haproxy),
    host_checks: Some(&Haproxy),
    traffic: |cluster| {
        let ports = cluster.routes().into_iter().map(|route| route.port);
        ports.chain(cluster.haproxy.health_port).map(Traffic::FromClients).collect()
    },
    version_option: Some("-v"),
    known_bugs: releases::FAULTS,
    recommended_releases: releases::RECOMMENDED,
    templates: embedded![
        "haproxy/haproxy.cfg",
        "haproxy/haproxy.service",
        "haproxy/lifecycle.conf",
        "haproxy/sysctl-drop-in.conf"
    ],
    rules: rules::RULES,
    finding_kinds: health::KINDS,
    symptoms: &["haproxy.routes", named_routes::SERVERS, "host.configuration"],
    ..Component::new(ComponentName::Haproxy, &Haproxy)
};

struct Haproxy;

impl Render for Haproxy {
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        let cluster = node.inputs.cluster;
        let haproxy = &cluster.haproxy;
        let version = node.version(Daemon::Haproxy);
        let connections = connections(node);
        let ports = [haproxy.primary_port, haproxy.replica_port, haproxy.stats_port];
        let optional_ports = [haproxy.health_port, cluster.metrics_port(ComponentName::Haproxy)];
        let unit = Unit {
            cluster: cluster.name.as_str(),
            node: &node.node.name,
            program: &node.program(Daemon::Haproxy),
            // HAProxy 2.6 and later fail to start with an invalid configuration, so they need no separate check.
            check_before_start: !version.at_least(2, 6),
            // These versions also accept the options of master-worker mode during a configuration check.
            master_check: version.at_least(2, 6),
            open_files: connections.global.saturating_mul(2).saturating_add(1000).max(65536),
            low_port: ports.into_iter().chain(optional_ports.into_iter().flatten()).any(|port| port < 1024),
            protection: parts::protection(node, ComponentName::Haproxy, &haproxy.unit),
        };
        let authority = if cluster.tls == Tls::Off {
            None
        } else {
            let text = certificates::authority(cluster, node.inputs.secrets)?;
            Some(File { mode: 0o644, ..parts::file(ComponentName::Haproxy, AUTHORITY, text, None, Activation::Reload) })
        };
        let configuration = configuration(node, templates)?;
        let chroot = chroot::chroot_directory(&configuration);
        let files = vec![
            File {
                group: "haproxy".to_owned(),
                mode: 0o640,
                ..parts::file(
                    ComponentName::Haproxy,
                    CONFIGURATION,
                    configuration,
                    Some(parts::check(&[&node.judge(Daemon::Haproxy), "-c", "-f", "{}"])),
                    Activation::Reload,
                )
            },
            parts::unit(node, ComponentName::Haproxy, templates.render("haproxy/haproxy.service", &unit)?),
        ];
        let mut desired = DesiredNode {
            packages: parts::packages(node, Daemon::Haproxy),
            accounts: vec![Account { name: "haproxy".to_owned(), home: "/var/lib/haproxy".to_owned() }],
            directories: vec![
                directory("/etc/haproxy", "root", "root", 0o755),
                // The chroot directory must be empty, and not writable by HAProxy.
                directory(chroot, "root", "root", 0o755),
            ],
            files: authority.into_iter().chain(files).collect(),
            programs: parts::program(node, Daemon::Haproxy, &["haproxy"]),
            services: vec![Service::of(ComponentName::Haproxy)],
            booleans: if node.method(Daemon::Haproxy) == InstallMethod::Package && node.facts.selinux {
                // SELinux confines only the packaged binary (haproxy_t). Without this boolean, it cannot use the cluster's ports.
                vec!["haproxy_connect_any".to_owned()]
            } else {
                Vec::new()
            },
            ..DesiredNode::default()
        };
        lifecycle::add(node, templates, &mut desired)?;
        sysctl::add(node, templates, &mut desired)?;
        Ok(desired)
    }

    fn build(&self, _: InstallMethod) -> Option<Build> {
        let smoke_test = &["sbin/haproxy", "-v"];
        Some(Build { script: build::PLAIN, from: Source::Archive, effort: 250, smoke_test })
    }

    fn traces(&self, _: &dyn Platform) -> Vec<LeftoverFile> {
        vec![LeftoverFile::File(STOP_FILE.to_owned())]
    }
}

/// Renders `haproxy.cfg`, and checks that a custom template has not dropped the allowlist, an endpoint or IPv6.
fn configuration(node: &NodeInputs<'_>, templates: &Templates) -> Result<String, RenderError> {
    const TEMPLATE: &str = "haproxy/haproxy.cfg";
    let cluster = node.inputs.cluster;
    let haproxy = &cluster.haproxy;
    let version = node.version(Daemon::Haproxy);
    let stats_password = node.inputs.secret(&SecretName::HaproxyStats)?;
    let configuration = Configuration {
        cluster: cluster.name.as_str(),
        node: &node.node.name,
        address: bracketed(node.node.address),
        ipv6: cluster.is_ipv6(),
        rejects_chunked_requests: releases::CHUNK_SIZE_LOOP.is_in(version)
            && !parts::has_patches(node, Daemon::Haproxy),
        vip: cluster.vip().map(|vip| vip.address),
        nodes: cluster.nodes.iter().map(|node| node.address).collect(),
        allow_from: &haproxy.allow_from,
        connections: connections(node),
        timeout_connect: haproxy.timeout_connect,
        timeout_queue: haproxy.timeout_queue,
        timeout_client: haproxy.timeout_client,
        timeout_server: haproxy.timeout_server,
        check_interval: cluster.timings.check_interval,
        check_fall: cluster.timings.check_fall,
        check_rise: cluster.timings.check_rise,
        fast_check: cluster.timings.preset == Preset::Fast,
        init_state: version.at_least(3, 1),
        // If the leader is marked down during a connection attempt, HAProxy 2.6 closes the session, but 3.0 leaves it open.
        connecting_filter: version.at_least(2, 7),
        keepalive_times: version.at_least(2, 3),
        primary_port: haproxy.primary_port,
        replica_port: haproxy.replica_port,
        stats_port: haproxy.stats_port,
        health_port: haproxy.health_port,
        poolers: pgbouncer::listeners(cluster),
        metrics: metrics::Metrics::of(cluster),
        exporter_path: cluster.has_haproxy_exporter().then_some(Monitoring::EXPORTER_PATH),
        postgresql_port: cluster.postgresql.port,
        patroni_port: cluster.patroni.port,
        patroni_certified: cluster.patroni_is_certified(),
        patroni_turns: cluster.transition.api_keeps_scheme,
        authority: AUTHORITY,
        replica_fallback: haproxy.replica_fallback,
        balance_by_source: haproxy.replica_balance == ReplicaBalance::Source,
        replica_uri: read_routes::health_uri(cluster, &cluster.replica_route()),
        read_routes: read_routes::read_routes(node),
        monitor_uri: MONITOR_URI,
        leader_uri: LEADER_URI,
        servers: (2..).zip(cluster.database_nodes()).map(|(number, node)| server(number, node)).collect(),
        remote_servers: cluster.remote_database_nodes().map(|node| server(254, node)).collect(),
        stats_credentials: format!("{STATS_USER}:{stats_password}"),
    };
    let text = allowlist::enforced(templates.render(TEMPLATE, &configuration)?, &haproxy.allow_from)?;
    let binds: String = text.lines().filter(|line| line.trim_start().starts_with("bind ")).collect();
    check_route_ports(cluster, TEMPLATE, "read_routes", &binds)?;
    if haproxy.health_port.is_some_and(|port| !text.contains(&format!(":{port}"))) {
        let (key, variable) = ("haproxy.health_port", "health_port");
        return Err(TemplateError::Ignores { name: TEMPLATE, key, variable }.into());
    }
    if cluster.has_haproxy_exporter() && !text.contains(Monitoring::EXPORTER_PATH) {
        return Err(TemplateError::Ignores {
            name: TEMPLATE,
            key: "monitoring.haproxy_exporter",
            variable: "exporter_path",
        }
        .into());
    }
    if cluster.has_haproxy_exporter() && !version.at_least(2, 4) {
        let reason =
            msg!("`monitoring.haproxy_exporter` requires HAProxy 2.4 or later, but the selected version is {version}");
        return Err(RenderError::TooOld { node: node.node.name.clone(), reason });
    }
    if configuration.metrics.is_some_and(|metrics| !text.contains(&format!(":{}", metrics.port))) {
        return Err(TemplateError::Ignores { name: TEMPLATE, key: Monitoring::KEY, variable: "metrics" }.into());
    }
    if configuration.remote_servers.iter().any(|server| !text.contains(&server.address)) {
        return Err(TemplateError::Ignores { name: TEMPLATE, key: "site", variable: "remote_servers" }.into());
    }
    let binds = |address: &str| text.contains(&format!("{address}:{}", haproxy.primary_port));
    if cluster.is_ipv6() && binds("bind *") && !binds("]") && !binds("::") {
        return Err(TemplateError::OnlyIpv4 { name: TEMPLATE }.into());
    }
    Ok(text)
}

impl Rollout for Haproxy {
    fn sensitive(&self, key: &str, from: &str, to: &str) -> Vec<Sensitive> {
        allowlist::sensitive(key, from, to)
    }

    /// The master process executes the new program, and the old workers keep their sessions.
    fn version_reload(&self, running: &str, wanted: &Program) -> Option<&'static Rule> {
        let from = parts::program_version(ComponentName::Haproxy, running).filter(|from| from.at_least(2, 6))?;
        let gains_patches = wanted.has_patches() && !running.contains(parts::WITH_PATCHES);
        let is_newer = from < wanted.version || (from == wanted.version && gains_patches);
        rules::RULES.iter().find(|rule| rule.id == rules::UPDATE && is_newer)
    }

    fn changed_last<'a>(&self, cluster_state: &'a ClusterState) -> Option<&'a NodeName> {
        cluster_state.vip_holder.as_ref()
    }

    fn gate_after_start(&self) -> Option<HealthWait> {
        Some(
            HealthWait::new(
                phrase!("HAProxy to route to the leader and the replicas"),
                Scope::Routes,
                &["haproxy"],
                60,
            )
            .patient(),
        )
    }

    fn gate_after_change(&self, moment: ChangeKind) -> HealthWait {
        let gate = HealthWait::new(
            phrase!("HAProxy to route to the leader and the replicas"),
            Scope::Routes,
            &["haproxy"],
            30,
        );
        HealthWait { own_answer: moment == ChangeKind::Reloaded, ..gate }
    }
}

impl Health for Haproxy {
    fn fill_state(&self, _: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
        cluster_state.read_servers = answers.values().flat_map(|probe| sessions::read_servers(probe)).collect();
    }

    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        health::findings(evidence)
    }
}

impl HostChecks for Haproxy {
    fn kernel_faults(&self, host: &PreflightHost<'_>) -> Vec<KernelFault> {
        let short = host.survey.kernel.somaxconn.filter(|length| *length < SOMAXCONN_LEAST);
        let fault = |length: u64| KernelFault {
            text: msg!(
                "net.core.somaxconn is {length}: in a burst of new connections, the kernel drops some before HAProxy accepts them"
            ),
            line: "net.core.somaxconn=4096".to_owned(),
            fatal: false,
        };
        short.map(fault).into_iter().collect()
    }
}

/// Returns the keys of `haproxy.cfg` whose values quorate computes, because the inventory does not set them.
pub fn derived_keys(cluster: &Cluster) -> impl Iterator<Item = String> {
    let total = cluster.haproxy.max_connections.is_none().then(|| "global maxconn".to_owned());
    cluster.routes().into_iter().map(|route| format!("listen {} maxconn", route.section)).chain(total)
}

/// The path that HAProxy answers by itself on its statistics port: it serves.
pub const MONITOR_URI: &str = "/quorate-alive";

/// The path on that port whose status is 503 while HAProxy has no leader.
pub const LEADER_URI: &str = "/quorate-leader";

/// The user of the statistics page.
pub const STATS_USER: &str = "quorate";

/// A burst of new connections waits in a queue of this length; below that, the kernel refuses some.
const SOMAXCONN_LEAST: u64 = 1024;

#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "what a release knows, and a switch of the inventory")]
struct Configuration<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    /// The address of this node, as [`bracketed`] writes it.
    address: String,
    ipv6: bool,
    rejects_chunked_requests: bool,
    vip: Option<IpAddr>,
    /// The addresses of all nodes, which the allowlist always admits.
    nodes: Vec<IpAddr>,
    allow_from: &'a [String],
    connections: Connections,
    timeout_connect: u32,
    timeout_queue: u32,
    timeout_client: u32,
    timeout_server: u32,
    check_interval: u32,
    check_fall: u32,
    check_rise: u32,
    fast_check: bool,
    init_state: bool,
    connecting_filter: bool,
    keepalive_times: bool,
    primary_port: u16,
    replica_port: u16,
    stats_port: u16,
    health_port: Option<u16>,
    poolers: Vec<pgbouncer::Listener>,
    metrics: Option<metrics::Metrics<'a>>,
    postgresql_port: u16,
    patroni_port: u16,
    patroni_certified: bool,
    patroni_turns: bool,
    authority: &'static str,
    replica_fallback: bool,
    balance_by_source: bool,
    replica_uri: String,
    read_routes: Vec<read_routes::ReadRoute<'a>>,
    monitor_uri: &'static str,
    leader_uri: &'static str,
    servers: Vec<Server<'a>>,
    /// The database nodes of the other site.
    remote_servers: Vec<Server<'a>>,
    stats_credentials: String,
    /// The path of HAProxy's own exporter, if it is enabled.
    exporter_path: Option<&'static str>,
}

#[derive(Serialize)]
struct Unit<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    program: &'a str,
    check_before_start: bool,
    master_check: bool,
    open_files: u32,
    low_port: bool,
    #[serde(flatten)]
    protection: parts::Protection<'a>,
}
