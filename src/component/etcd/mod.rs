//! etcd: the environment that names its cluster, its unit, its program.

mod auth;
mod findings;
mod health;
mod preflight;
mod releases;
mod rules;
mod service;
pub mod verb;
mod version_change;

use std::net::Ipv4Addr;

use serde::Serialize;

pub(super) use auth::TOKEN_KEY;
pub use auth::{can_log_in, has_users, prevents_auth};
pub(super) use releases::upgrade_hint;
pub use version_change::{before_version_change, intermediate_release, version_change_refusal};

use crate::cluster::{
    Arch, Cluster, ComponentName, Daemon, Endpoint, InstallMethod, Monitoring, NodeName, NodeRole, Tls, Version,
};
use crate::component::certificates::{self, Purpose};
use crate::component::desired::{Account, Activation, DesiredNode, File, Service};
use crate::component::firewall::Traffic;
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::templates::{TemplateError, Templates, embedded};
use crate::component::traits::{Health, HostChecks, Render, Rollout};
use crate::component::{Build, ChangeKind, Component, DataDirectory, HealthWait, PreflightHost, Source};
use crate::health::{Answers, ClusterState, Evidence, Finding, Scope, with_role};
use crate::message::{Message, msg, phrase};

/// Where etcd's settings lie.
pub const CONFIGURATION: &str = "/etc/etcd/etcd.env";

/// Where its unit lies.
const UNIT: &str = "/etc/systemd/system/etcd.service";

/// The `etcdctl` that knows the way; it comes before the program's own folder in root's path.
const CLIENT: &str = "/usr/local/sbin/etcdctl";

/// Where its certificates lie.
const CERTIFICATES: &str = "/etc/etcd/tls";

/// The socket of a release that takes no path.
const NUMBERED_SOCKET: &str = "client:0";

/// What must be well while its members change. An alarm does not hold a change up: the change may be what ends it.
const HEALTHY: &[&str] = &["etcd.health", "etcd.members", "etcd.leader"];

/// The DCS, which stores the leader lease.
pub(super) static COMPONENT: Component = Component {
    health: Some(&Etcd),
    service: Some(&Etcd),
    host_checks: Some(&Etcd),
    traffic: |cluster| vec![Traffic::FromNodes(cluster.etcd.client_port), Traffic::FromNodes(cluster.etcd.peer_port)],
    version_option: Some("--version"),
    data: Some(DataDirectory {
        path: |node| folder(node.inputs.cluster),
        search_paths: |cluster| vec![folder(cluster)],
        account: "etcd",
        finding: "data.etcd",
    }),
    known_bugs: releases::FAULTS,
    recommended_releases: releases::RECOMMENDED,
    templates: embedded!["etcd/etcd.env", "etcd/etcd.service", "etcd/etcdctl", "etcd/quorate-member"],
    rules: rules::RULES,
    finding_kinds: findings::KINDS,
    symptoms: &["etcd.health", "etcd.leader", "etcd.peers", "patroni.flags", "quorum.margin", "host.configuration"],
    ..Component::new(ComponentName::Etcd, &Etcd)
};

struct Etcd;

impl Render for Etcd {
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        let cluster = node.inputs.cluster;
        let etcd = &cluster.etcd;
        let version = node.version(Daemon::Etcd);
        let data_dir = etcd.data_dir.to_string_lossy().into_owned();
        let certificates = cluster.tls != Tls::Off || cluster.transition.etcd_accepts_both;
        // Tokens are needed even if the inventory disables authentication, because only etcd's root user can disable it.
        let tokens = certificates && auth::enforces_roles(version);
        let client_url = cluster.url(Endpoint::EtcdClient, node.node);
        let environment = Environment {
            cluster: cluster.name.as_str(),
            node: &node.node.name,
            // A package gets patch releases without quorate, and the file must not differ after each of them.
            version: match node.method(Daemon::Etcd) {
                InstallMethod::Package => Version::of_two(version.major(), version.minor()).to_string(),
                InstallMethod::Source | InstallMethod::Release => version.to_string(),
            },
            data_dir: data_dir.clone(),
            peer_url: cluster.url(Endpoint::EtcdPeer, node.node),
            listen_client_urls: listen_client_urls(cluster, &client_url, version),
            client_url,
            metrics_url: cluster.metrics_address(ComponentName::Etcd, node.node).map(|at| format!("http://{at}")),
            certificates,
            tokens,
            etcdctl: format!("{}ctl", node.program(Daemon::Etcd)),
            initial_cluster: cluster
                .voters()
                .map(|member| format!("{}={}", member.name, cluster.url(Endpoint::EtcdPeer, member)))
                .collect::<Vec<_>>()
                .join(","),
            heartbeat_ms: etcd.heartbeat_ms,
            election_ms: etcd.election_ms,
            quota_bytes: etcd.quota,
            // etcd 3.7 rejects the experimental flags, and 3.5 does not support feature gates.
            feature_gates: version.at_least(3, 6),
            unsupported_arch: node.facts.arch == Arch::Arm64 && !version.at_least(3, 5),
        };
        let unit = Unit {
            cluster: cluster.name.as_str(),
            node: &node.node.name,
            program: &node.program(Daemon::Etcd),
            data_dir: &data_dir,
            // The unit has no access to home directories, unless the data directory is in one.
            data_at_home: ["/home", "/root", "/run/user"].iter().any(|home| etcd.data_dir.starts_with(home)),
            client_address: cluster.address(Endpoint::EtcdClient, node.node),
            ipv6: cluster.is_ipv6(),
            socket: certificates,
            mounts_certificates: certificates
                && node.method(Daemon::Etcd) == InstallMethod::Package
                && node.platform.packages_upstream_release(Daemon::Etcd),
            tokens,
            link_socket: (certificates && !version.at_least(3, 6)).then_some([NUMBERED_SOCKET, Endpoint::ETCD_SOCKET]),
            protection: parts::protection(node, ComponentName::Etcd, &etcd.unit),
        };
        let mut links = vec!["etcd", "etcdctl"];
        if version.at_least(3, 5) {
            links.push("etcdutl");
        }
        let mut directories = vec![
            directory("/etc/etcd", "root", "root", 0o755),
            // etcd warns, and some versions refuse, if others could read its data.
            directory("/var/lib/etcd", "etcd", "etcd", 0o700),
            directory(&data_dir, "etcd", "etcd", 0o700),
        ];
        // The data directory may be /var/lib/etcd itself.
        directories.dedup();
        let member = Member {
            cluster: cluster.name.as_str(),
            node: &node.node.name,
            endpoints: cluster.voters().map(|one| cluster.url(Endpoint::EtcdClient, one)).collect::<Vec<_>>().join(","),
            peer: cluster.address(Endpoint::EtcdPeer, node.node),
            ipv6: cluster.is_ipv6(),
        };
        let script =
            |path, text| File { mode: 0o755, ..parts::file(ComponentName::Etcd, path, text, None, Activation::None) };
        let mut files = vec![
            script(CLIENT, templates.render("etcd/etcdctl", &environment)?),
            script(parts::MEMBER, templates.render("etcd/quorate-member", &member)?),
        ];
        if certificates {
            directories.push(directory(CERTIFICATES, "root", "etcd", 0o750));
            files.extend(keys(node, tokens)?);
        }
        let environment = environment.render(templates)?;
        files.push(File {
            group: "etcd".to_owned(),
            mode: 0o640,
            ..parts::file(ComponentName::Etcd, CONFIGURATION, environment, None, Activation::Restart)
        });
        files.push(parts::unit(node, ComponentName::Etcd, templates.render("etcd/etcd.service", &unit)?));
        Ok(DesiredNode {
            packages: parts::packages(node, Daemon::Etcd),
            accounts: vec![Account { name: "etcd".to_owned(), home: "/var/lib/etcd".to_owned() }],
            directories,
            files,
            programs: parts::program(node, Daemon::Etcd, &links),
            services: vec![Service { version: Some(node.version(Daemon::Etcd)), ..Service::of(ComponentName::Etcd) }],
            ..DesiredNode::default()
        })
    }

    fn build(&self, method: InstallMethod) -> Option<Build> {
        let smoke_test = &["bin/etcd", "--version"];
        Some(if method == InstallMethod::Release {
            let script = include_str!("../../../templates/build/etcd-release.sh");
            Build { script, from: Source::Release, effort: 5, smoke_test }
        } else {
            let script = include_str!("../../../templates/build/etcd.sh");
            Build { script, from: Source::Modules, effort: 230, smoke_test }
        })
    }
}

impl Rollout for Etcd {
    fn changed_last<'a>(&self, cluster_state: &'a ClusterState) -> Option<&'a NodeName> {
        cluster_state.voters.leader.as_ref()
    }

    fn gate_after_start(&self) -> Option<HealthWait> {
        Some(HealthWait::new(phrase!("all etcd members to join and elect a leader"), Scope::Voters, HEALTHY, 60))
    }

    fn gate_after_change(&self, _: ChangeKind) -> HealthWait {
        HealthWait::new(phrase!("all etcd members to be healthy"), Scope::Voters, HEALTHY, 60)
    }
}

impl Health for Etcd {
    fn fill_state(&self, cluster: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
        health::fill_state(cluster, &with_role(cluster, answers, NodeRole::Voter), cluster_state);
    }

    fn summary(&self, cluster_state: &ClusterState) -> Vec<(&'static str, String)> {
        vec![
            ("the leader of etcd", parts::names(cluster_state.voters.leader.as_ref())),
            ("who serves etcd", parts::names(&cluster_state.voters.serving)),
        ]
    }

    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        let answers = &evidence.answers_of(NodeRole::Voter);
        findings::findings(&Evidence { answers, ..*evidence })
    }
}

impl HostChecks for Etcd {
    fn preflight(&self, host: &PreflightHost<'_>) -> Vec<Finding> {
        vec![preflight::sync_write(host)]
    }
}

/// Returns the hint for a cluster in which too few members have their data to form a quorum.
pub fn recovery_hint(survivor: &str) -> Message {
    msg!(
        "Run `quorate etcd recover --survivor {survivor}`, then run `quorate apply` to add the other etcd members again."
    )
}

pub(super) fn folder(cluster: &Cluster) -> String {
    cluster.etcd.data_dir.display().to_string()
}

#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a condition of the template")]
struct Environment<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    version: String,
    data_dir: String,
    peer_url: String,
    client_url: String,
    listen_client_urls: String,
    metrics_url: Option<String>,
    certificates: bool,
    tokens: bool,
    etcdctl: String,
    initial_cluster: String,
    heartbeat_ms: u32,
    election_ms: u32,
    quota_bytes: u64,
    feature_gates: bool,
    unsupported_arch: bool,
}

impl Environment<'_> {
    /// Renders `etcd.env`, and checks that a custom template has not dropped the metrics endpoint.
    fn render(&self, templates: &Templates) -> Result<String, TemplateError> {
        const TEMPLATE: &str = "etcd/etcd.env";
        let text = templates.render(TEMPLATE, self)?;
        if self.metrics_url.as_ref().is_some_and(|url| !text.contains(url)) {
            return Err(TemplateError::Ignores { name: TEMPLATE, key: Monitoring::KEY, variable: "metrics_url" });
        }
        Ok(text)
    }
}

#[derive(Serialize)]
struct Member<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    endpoints: String,
    peer: String,
    ipv6: bool,
}

#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a condition of the template")]
struct Unit<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    program: &'a str,
    data_dir: &'a str,
    data_at_home: bool,
    client_address: String,
    ipv6: bool,
    socket: bool,
    /// Whether a package owns `/etc/etcd`, and can close it to the account.
    mounts_certificates: bool,
    tokens: bool,
    /// The socket that etcd makes, and the name by which it is asked for.
    link_socket: Option<[&'static str; 2]>,
    #[serde(flatten)]
    protection: parts::Protection<'a>,
}

/// Where etcd takes its clients: with a certificate by the network, and root of the node by a socket. While a cluster turns to that, or back, it takes
/// those that show none too.
fn listen_client_urls(cluster: &Cluster, url: &str, version: Version) -> String {
    let local = cluster.url_at(Endpoint::EtcdClient, Ipv4Addr::LOCALHOST.into());
    // 3.4 and the first of 3.5 take a socket only as HOST:PORT, which they make in the folder that they run in; the unit links to it.
    let socket = format!("unix://{}", if version.at_least(3, 6) { Endpoint::ETCD_SOCKET } else { NUMBERED_SOCKET });
    if cluster.transition.etcd_accepts_both {
        format!("{url},{},{local},{socket}", url.replacen("http:", "https:", 1))
    } else if cluster.tls == Tls::Off {
        format!("{url},{local}")
    } else {
        format!("{url},{socket}")
    }
}

/// A member's certificates and keys.
fn keys(node: &NodeInputs, tokens: bool) -> Result<Vec<File>, RenderError> {
    let (cluster, secrets) = (node.inputs.cluster, node.inputs.secrets);
    let of_root = |path: &str, text, activation| parts::file(ComponentName::Etcd, path, text, None, activation);
    let file = |path: &str, text, activation| File {
        group: "etcd".to_owned(),
        mode: 0o640,
        ..of_root(path, text, activation)
    };
    let mut files = vec![
        file(&format!("{CERTIFICATES}/ca.pem"), certificates::authority(cluster, secrets)?, Activation::Restart),
        // Read at each handshake.
        file(Purpose::Etcd.path(), certificates::of_node(node, Purpose::Etcd)?, Activation::None),
    ];
    if tokens {
        files.push(file(auth::TOKEN_KEY, certificates::token_key(secrets)?, Activation::Restart));
        files.push(of_root(auth::ROOT_CERTIFICATE, certificates::of_node(node, Purpose::EtcdRoot)?, Activation::None));
    }
    Ok(files)
}
