//! keepalived: who holds the VIP, its check of HAProxy, its unit, its program.

mod health;
mod leader;
mod peers;
mod preflight;
mod releases;
mod route;
mod rules;
mod scripts;
mod service;

use std::net::IpAddr;

use serde::Serialize;

pub use leader::SCRIPT as LEADER_SCRIPT;
pub use peers::{dedicated_peers, unicast_peers};
pub use route::DIRECT_WRITE;

use self::scripts::Script;
use crate::cluster::{Cluster, ComponentName, Daemon, InstallMethod, Interface, NodeName, Preset, Version};
use crate::component::desired::{Account, Activation, Check, DesiredNode, File, LeftoverFile, Service};
use crate::component::firewall::Traffic;
use crate::component::haproxy::STOP_FILE;
use crate::component::inputs::{NodeInputs, RenderError};
use crate::component::parts::{self, directory};
use crate::component::routing::{Event, Routing, Step, StepRequest, StopOf};
use crate::component::templates::{TemplateError, Templates, embedded};
use crate::component::traits::{Health, HostChecks, Render, Rollout};
use crate::component::{Build, ChangeKind, Component, HealthWait, KeepsRunning, PreflightHost, Source, pgbouncer};
use crate::health::{Answers, ClusterState, Evidence, Finding, Scope};
use crate::message::{Message, msg, phrase};
use crate::platform::Platform;

/// Where keepalived's configuration lies.
pub const CONFIGURATION: &str = "/etc/keepalived/keepalived.conf";

/// The script that prevents a duplicate VIP when keepalived starts on a node without etcd.
pub const VIP_GUARD: &str = "/usr/local/sbin/quorate-vip-guard";

/// The service that holds the VIP.
pub(super) static COMPONENT: Component = Component {
    health: Some(&Keepalived),
    service: Some(&Keepalived),
    routing: Some(&Keepalived),
    host_checks: Some(&Keepalived),
    traffic: |_| vec![Traffic::Vrrp],
    version_option: Some("--version"),
    keeps_running: Some(KeepsRunning::Vip),
    known_bugs: releases::FAULTS,
    templates: embedded![
        "keepalived/keepalived.conf",
        "keepalived/keepalived.service",
        "keepalived/networkd.conf",
        "keepalived/quorate-check",
        "keepalived/quorate-check-leader",
        "keepalived/quorate-follow-leader.py",
        "keepalived/quorate-release",
        "keepalived/quorate-vip-guard"
    ],
    rules: rules::RULES,
    finding_kinds: health::KINDS,
    symptoms: &["host.configuration"],
    ..Component::new(ComponentName::Keepalived, &Keepalived)
};

struct Keepalived;

impl Render for Keepalived {
    fn desired(&self, node: &NodeInputs<'_>, templates: &Templates) -> Result<DesiredNode, RenderError> {
        let cluster = node.inputs.cluster;
        let Some(vip) = cluster.vip_of(node.node) else { return Ok(DesiredNode::default()) };
        let keepalived = &cluster.keepalived;
        let candidates = cluster.vip_candidates().count();
        let rank = cluster.vip_candidates().take_while(|other| other.name != node.node.name).count();
        let version = node.version(Daemon::Keepalived);
        let fast_check = cluster.timings.preset == Preset::Fast;
        let configuration = Configuration {
            cluster: cluster.name.as_str(),
            node: &node.node.name,
            interface: node.interface,
            router_id: keepalived.router_id,
            priority: priority(rank, candidates),
            advert_interval: cluster.timings.advert_interval,
            fast_check,
            follows_leader: cluster.leader_vip().is_some(),
            stop_file: tracks_stop_file(node).then_some(STOP_FILE),
            address: node.node.address,
            peers: peers::addresses(cluster, node.node),
            dedicated_peers: peers::dedicated(cluster),
            placeholder_peer: candidates == 1,
            vip: vip.address,
            ipv6: cluster.is_ipv6(),
            prefix: node.prefix,
            python: node.system_python(),
        };
        let script = Script::new(cluster, node.node, vip.address);
        let unit = Unit {
            cluster: cluster.name.as_str(),
            node: &node.node.name,
            program: &node.program(Daemon::Keepalived),
            reports_readiness: version.at_least(2, 2),
            notify_all: version < Version::new(2, 2, 8),
            // A source build supports only VRRP, and does not have this option.
            vrrp_only: node.method(Daemon::Keepalived) == InstallMethod::Package,
            protection: parts::protection(node, ComponentName::Keepalived, &keepalived.unit),
        };
        let file =
            |path, text, check, activation| parts::file(ComponentName::Keepalived, path, text, check, activation);
        // The scripts contain HAProxy's ports, so they go live with HAProxy's files. They must exist before keepalived checks its configuration.
        let helper = |name: &str| {
            let (path, text) =
                (format!("/usr/libexec/keepalived/{name}"), templates.render(&format!("keepalived/{name}"), &script)?);
            let check = Some(parts::check(&["/bin/bash", "-n", "{}"]));
            Ok::<_, RenderError>(File {
                mode: 0o755,
                ..parts::file(ComponentName::Haproxy, &path, text, check, Activation::None)
            })
        };
        let (folder, member_only) = parts::member_only(node, ComponentName::Keepalived, templates)?;
        let mut desired = DesiredNode {
            packages: parts::packages(node, Daemon::Keepalived),
            accounts: vec![Account { name: SCRIPT_USER.to_owned(), home: "/nonexistent".to_owned() }],
            directories: vec![
                directory("/etc/keepalived", "root", "root", 0o755),
                directory("/usr/libexec", "root", "root", 0o755),
                directory("/usr/libexec/keepalived", "root", "root", 0o755),
                folder,
            ],
            files: vec![
                helper("quorate-release")?,
                file(
                    CONFIGURATION,
                    configuration.render(templates)?,
                    Some(test(&node.judge(Daemon::Keepalived), version)),
                    Activation::Reload,
                ),
                parts::unit(node, ComponentName::Keepalived, templates.render("keepalived/keepalived.service", &unit)?),
                member_only,
            ],
            programs: parts::program(node, Daemon::Keepalived, &["keepalived"]),
            services: vec![Service::of(ComponentName::Keepalived)],
            ..DesiredNode::default()
        };
        let checks = if configuration.follows_leader {
            vec![leader::check_script(node, templates)?]
        } else {
            vec![helper("quorate-check")?, helper("quorate-check-leader")?]
        };
        desired.files.splice(..0, checks);
        check_scripts(cluster, &desired)?;
        add_host_files(node, templates, &configuration, &mut desired)?;
        Ok(desired)
    }

    fn build(&self, _: InstallMethod) -> Option<Build> {
        let smoke_test = &["sbin/keepalived", "--version"];
        let script = include_str!("../../../templates/build/keepalived.sh");
        Some(Build { script, from: Source::Archive, effort: 60, smoke_test })
    }

    fn traces(&self, _: &dyn Platform) -> Vec<LeftoverFile> {
        vec![LeftoverFile::WithFolders(PROTOCOLS.to_owned())]
    }
}

/// Returns whether keepalived tracks HAProxy's stop file. A single candidate would only lose the VIP for longer after a quick restart
/// of HAProxy, and `SELinux` does not allow a packaged keepalived to read the file.
fn tracks_stop_file(node: &NodeInputs<'_>) -> bool {
    let is_confined = node.method(Daemon::Keepalived) == InstallMethod::Package && node.facts.selinux;
    node.inputs.cluster.proxy_vip().is_some() && node.inputs.cluster.vip_candidates().count() > 1 && !is_confined
}

/// Adds the files that only some hosts need: the guard on a node without etcd, and the drop-in for systemd-networkd.
fn add_host_files(
    node: &NodeInputs<'_>,
    templates: &Templates,
    configuration: &Configuration<'_>,
    desired: &mut DesiredNode,
) -> Result<(), RenderError> {
    let file = |path: &str, text, check| parts::file(ComponentName::Keepalived, path, text, check, Activation::None);
    if !node.node.runs(ComponentName::Etcd) {
        let text = templates.render("keepalived/quorate-vip-guard", configuration)?;
        let check = parts::check(&["/bin/bash", "-n", "{}"]);
        desired.files.push(File { mode: 0o755, ..file(VIP_GUARD, text, Some(check)) });
    }
    if let Some(network_file) = &node.facts.network_file {
        // systemd-networkd reads the drop-in file when it restarts or reloads, so nothing has to be restarted now.
        let drop_ins = format!("/etc/systemd/network/{network_file}.d");
        let parents = ["/etc/systemd/network", &drop_ins];
        desired.directories.extend(parents.map(|path| directory(path, "root", "root", 0o755)));
        let text = templates.render("keepalived/networkd.conf", configuration)?;
        desired.files.push(File { mode: 0o644, ..file(&format!("{drop_ins}/60-quorate.conf"), text, None) });
    }
    Ok(())
}

/// Checks that custom templates of the scripts know all client ports.
fn check_scripts(cluster: &Cluster, desired: &DesiredNode) -> Result<(), RenderError> {
    if let Some(release) = desired.files.iter().find(|file| file.path.ends_with("/quorate-release")) {
        super::haproxy::check_route_ports(
            cluster,
            "keepalived/quorate-release",
            "route_ports",
            release.content.expose(),
        )?;
        if cluster.leader_vip().is_some()
            && !release.content.expose().contains(&format!(":{}", cluster.postgresql.port))
        {
            let (name, variable) = ("keepalived/quorate-release", "direct_port");
            return Err(TemplateError::Ignores { name, key: "vip.follows", variable }.into());
        }
    }
    if let Some(check) = desired.files.iter().find(|file| file.path.ends_with("/quorate-check")) {
        pgbouncer::check_template(
            "keepalived/quorate-check",
            "pooler_port_files",
            check.content.expose(),
            &cluster.poolers().map(pgbouncer::port_file).collect::<Vec<_>>(),
        )?;
    }
    Ok(())
}

impl Rollout for Keepalived {
    fn changed_last<'a>(&self, cluster_state: &'a ClusterState) -> Option<&'a NodeName> {
        cluster_state.vip_holder.as_ref()
    }

    fn gate_after_change(&self, _: ChangeKind) -> HealthWait {
        HealthWait::new(
            phrase!("exactly one node to hold the VIP"),
            Scope::Everything,
            &["vip.holder", leader::HOLDS_VIP, "units"],
            30,
        )
    }
}

impl Health for Keepalived {
    fn fill_state(&self, cluster: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
        cluster_state.cannot_take_vip = leader::without_keepalived(cluster, answers);
        let mut holders = answers.iter().filter(|(_, probe)| probe.vip.ok() == Some(&true));
        cluster_state.vip_holder = match (holders.next(), holders.next()) {
            (Some((name, _)), None) => Some((*name).clone()),
            _ => None,
        };
    }

    fn summary(&self, cluster_state: &ClusterState) -> Vec<(&'static str, String)> {
        vec![("the holder of the VIP", parts::names(cluster_state.vip_holder.as_ref()))]
    }

    fn findings(&self, evidence: &Evidence<'_>) -> Vec<Finding> {
        health::findings(evidence)
    }
}

impl HostChecks for Keepalived {
    fn preflight(&self, host: &PreflightHost<'_>) -> Vec<Finding> {
        let Some(vip) = host.cluster.vip_of(host.node) else { return Vec::new() };
        vec![preflight::vip(host, vip.address), preflight::vrrp(host)]
    }
}

impl Routing for Keepalived {
    fn ports(&self, _: &Cluster) -> Vec<u16> {
        Vec::new()
    }

    /// keepalived needs no request. A VIP on a proxy stays there, and the check of the leader moves one that follows it.
    fn request(&self, _: &Cluster, _: Step<'_>) -> Option<StepRequest> {
        None
    }

    fn effects(&self, cluster: &Cluster, event: Event) -> Vec<Message> {
        let moves = cluster.leader_vip().is_some() && event == Event::Stop(StopOf::Leader);
        Vec::from_iter(
            moves.then(|| msg!("the VIP follows a new leader, which terminates the sessions through it on every port")),
        )
    }

    fn holds_entry_address(&self) -> bool {
        true
    }
}

/// The account that the check runs as.
pub const SCRIPT_USER: &str = "keepalived_script";

/// The file in which keepalived tells `ip` the number that it marks its addresses with; it makes the folders above it too.
const PROTOCOLS: &str = "/etc/iproute2/rt_addrprotos.d/keepalived.conf";

#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "these are the variables of a template")]
struct Configuration<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    interface: &'a Interface,
    router_id: u8,
    priority: u8,
    advert_interval: u32,
    /// Whether the VIP is released within a second after HAProxy has stopped.
    fast_check: bool,
    follows_leader: bool,
    /// The file that makes keepalived release the VIP as soon as HAProxy has stopped.
    stop_file: Option<&'static str>,
    address: IpAddr,
    peers: Vec<IpAddr>,
    dedicated_peers: Vec<IpAddr>,
    placeholder_peer: bool,
    vip: IpAddr,
    ipv6: bool,
    prefix: u8,
    python: &'static str,
}

impl Configuration<'_> {
    /// Renders `keepalived.conf`, and checks that a custom template keeps an IPv6 VIP from becoming a source address.
    fn render(&self, templates: &Templates) -> Result<String, TemplateError> {
        const TEMPLATE: &str = "keepalived/keepalived.conf";
        let text = templates.render(TEMPLATE, self)?;
        if self.follows_leader && !text.contains(leader::SCRIPT) {
            return Err(TemplateError::Ignores { name: TEMPLATE, key: "vip.follows", variable: "follows_leader" });
        }
        // keepalived sets `preferred_lft 0` by default only for a /128.
        if self.ipv6 && !text.contains(" preferred_lft 0") && !text.contains(&format!("{}/128", self.vip)) {
            return Err(TemplateError::OnlyIpv4 { name: TEMPLATE });
        }
        Ok(text)
    }
}

#[derive(Serialize)]
struct Unit<'a> {
    cluster: &'a str,
    node: &'a NodeName,
    program: &'a str,
    reports_readiness: bool,
    notify_all: bool,
    vrrp_only: bool,
    #[serde(flatten)]
    protection: parts::Protection<'a>,
}

/// A node's VRRP priority: the first candidate has the highest, 150, 100, 50 for three nodes. VRRP has room for 1 to
/// 254; the steps are as wide as that allows.
pub fn priority(index: usize, nodes: usize) -> u8 {
    let step = 254_usize.checked_div(nodes).unwrap_or(50).clamp(1, 50);
    u8::try_from(step * nodes.saturating_sub(index).max(1)).unwrap_or(254)
}

/// Whether `keepalived -t` kills itself when a script runs as another account than root (keepalived issue 2617; 2.1 and 2.2.8
/// do not).
fn dies_testing(version: Version) -> bool {
    version.at_least(2, 2) && version < Version::new(2, 2, 8)
}

/// keepalived's own test of its file; where it would kill itself, of a copy that differs in the scripts' account alone.
fn test(program: &str, version: Version) -> Check {
    if !dies_testing(version) {
        return parts::check(&[program, "-t", "-f", "{}"]);
    }
    let script = format!(
        "copy=$(mktemp -p /run) && sed 's/^\\( *script_user\\) .*/\\1 root/' \"$1\" >\"$copy\" && {program} -t -f \"$copy\"; \
         result=$?; rm -f \"$copy\"; exit $result"
    );
    parts::check(&["/bin/sh", "-c", &script, "quorate", "{}"])
}
