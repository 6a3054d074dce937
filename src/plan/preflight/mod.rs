//! May a cluster be installed on these hosts? Every host, every check, each with its remedy. Pure.

mod changes;
mod data;
mod slots;
mod system;

pub(super) use changes::no_leader;
pub(super) use data::names;

use std::collections::BTreeMap;

use super::{Hosts, Plan, host};
use crate::cluster::{Cluster, ComponentName, Endpoint, Node, NodeName};
use crate::component::{self, Candidate, Desired, File};
use crate::health::{ClusterState, Finding, Level, Listener, Survey};
use crate::platform;

/// Clocks may differ by this before it is said.
const CLOCK_WARNING: f64 = 0.5;
/// Clocks may differ by this before the install is refused: leases and VRRP timestamps break.
const CLOCK_LIMIT: f64 = 2.0;
/// Free bytes that packages, programs, a build and the state of quorate need.
const NEEDED: [(&str, u64); 4] =
    [("/var/lib", 2 << 30), ("/var/lib/quorate", 16 << 20), ("/opt", 512 << 20), ("/var/tmp", 1 << 30)];
/// Free bytes that an empty database needs, and etcd's.
const DATABASE_NEEDED: u64 = 2 << 30;
const STORE_NEEDED: u64 = 512 << 20;
/// The order in which the checks of one host are told: from what it is to what it is set to.
const ORDER: [&str; 15] = [
    "os.supported",
    "net.interface",
    "net.address",
    "disk.space",
    "disk.sync",
    "net.ports",
    "net.vip",
    "net.vrrp",
    "net.firewall",
    "memory.shared_buffers",
    "clock.service",
    "kernel.settings",
    "host.ipc",
    "ssh.sessions",
    "host.watchdog",
];

/// All that the checks look at.
pub struct Preflight<'a> {
    /// The inventory.
    pub cluster: &'a Cluster,
    /// What was seen of each host.
    pub hosts: &'a Hosts,
    /// What each host shall hold, if it could be worked out.
    pub desired: Option<&'a Desired>,
    /// What is to be done, if it could be worked out.
    pub plan: Option<&'a Plan>,
    /// How the cluster stands, if it was asked.
    pub cluster_state: Option<&'a ClusterState>,
}

impl Preflight<'_> {
    /// All findings, in the order of the nodes; level `down` means that the install is refused.
    pub fn judge(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for node in &self.cluster.nodes {
            let Some(survey) = self.survey(node) else { continue };
            let host = Candidate {
                cluster: self.cluster,
                node,
                survey,
                settings: self.desired.map(|desired| &desired.dcs),
                is_announced: self.cluster_state.is_some_and(|cluster_state| cluster_state.vip_holder.is_some()),
            };
            let mut of_host = vec![
                self.system(node, survey),
                self.interface(node, survey),
                Self::address(node, survey),
                Self::disk(node, survey),
                self.ports(node, survey),
                system::clock(node, survey),
                system::kernel(&host),
            ];
            of_host.extend(system::sessions(node, survey));
            of_host.extend(component::all().flat_map(|component| component.preflight(&host)));
            // A component that is not named there comes last.
            of_host.sort_by_key(|finding| ORDER.iter().position(|id| *id == finding.id).unwrap_or(ORDER.len()));
            findings.append(&mut of_host);
            findings.extend(self.data(node));
            findings.extend(self.changes(node));
            findings.extend(self.identity(node));
        }
        findings.extend(self.clocks());
        findings.extend(self.mixed());
        findings.extend(self.moment());
        findings.extend(self.taken_out());
        findings.extend(self.moved());
        findings.extend(self.slots());
        if let Some(desired) = self.desired {
            findings.extend(super::bad_versions_wanted(self.cluster, desired, self.cluster_state));
        }
        findings
    }

    /// Returns why a host can't hold the cluster at all, whatever is installed there.
    pub fn unfit(&self) -> Vec<Finding> {
        let nodes = self.cluster.nodes.iter().filter_map(|node| Some((node, self.survey(node)?)));
        let vip = &self.cluster.vip;
        let each = nodes.flat_map(|(node, survey)| {
            let facts = survey.facts(vip.address, node.interface.as_ref().or(vip.interface.as_ref()), vip.prefix);
            let interface = facts.is_err().then(|| self.interface(node, survey));
            [Some(self.system(node, survey)), interface].into_iter().flatten()
        });
        each.filter(|finding| finding.level == Level::Down).collect()
    }

    /// What a host is, if it could be asked.
    pub(super) fn survey(&self, node: &Node) -> Option<&Survey> {
        self.hosts.get(&node.name)?.survey.as_ref()
    }

    fn system(&self, node: &Node, survey: &Survey) -> Finding {
        let Some(os) = &survey.os else {
            return Finding::down(
                "os.supported",
                &node.name,
                format!("{} is no system that quorate knows", survey.os_name),
            )
            .remedy(format!("use {}", platform::KNOWN));
        };
        let platform = match platform::of(os) {
            Ok(platform) => platform,
            Err(error) => {
                return Finding::down("os.supported", &node.name, error.to_string())
                    .remedy(format!("use {}", platform::KNOWN));
            }
        };
        if !survey.systemd {
            return Finding::down("os.supported", &node.name, "systemd does not run this host")
                .remedy("quorate starts all services by systemd");
        }
        if crate::cluster::Arch::from_machine(&survey.machine).is_none() {
            return Finding::down(
                "os.supported",
                &node.name,
                format!("the architecture {} is not supported", survey.machine),
            )
            .remedy("use amd64 or arm64");
        }
        let wanted = &self.cluster.postgresql;
        let offered = platform.postgresql_versions(wanted.packages);
        match wanted.version {
            Some(version) if !offered.contains(&version) => {
                let offered: Vec<String> = offered.iter().map(ToString::to_string).collect();
                Finding::down(
                    "os.supported",
                    &node.name,
                    format!("{os} has no PostgreSQL {version}; it has {}", offered.join(", ")),
                )
                .remedy("set postgresql.version to one of those, or postgresql.packages: pgdg")
            }
            _ => Finding::ok("os.supported", &node.name, format!("{}, {}", survey.os_name, survey.machine)),
        }
    }

    fn interface(&self, node: &Node, survey: &Survey) -> Finding {
        let vip = &self.cluster.vip;
        let wanted = node.interface.as_ref().or(vip.interface.as_ref());
        let own = survey.addresses.iter().find(|(_, address, _)| *address == node.address).map(|(name, ..)| name);
        match survey.facts(vip.address, wanted, vip.prefix) {
            Ok(facts) if own.is_some_and(|own| own != facts.interface.as_str()) => {
                let own = own.map(String::as_str).unwrap_or_default();
                let text = format!(
                    "the VIP's subnet is on {}, and {} on {own}: there the nodes would not hear who has the VIP",
                    facts.interface, node.address
                );
                Finding::down("net.interface", &node.name, text).remedy(
                    "choose a VIP in the subnet of the nodes, or give the nodes' addresses in the subnet of the VIP",
                )
            }
            Ok(facts) => Finding::ok(
                "net.interface",
                &node.name,
                format!("{} carries the VIP's subnet, prefix {}", facts.interface, facts.prefix),
            ),
            Err(_) if survey.os.is_none() => Finding::ok("net.interface", &node.name, "not looked at"),
            Err(reason) => {
                let fitting = survey.interface_for(vip.address).map(|(name, _)| name.to_owned());
                let remedy = fitting.map_or_else(
                    || "choose a VIP in the subnet of the nodes".to_owned(),
                    |name| format!("write interface: {name}, or leave it out: it is found by the VIP's subnet"),
                );
                Finding::down("net.interface", &node.name, reason).remedy(remedy)
            }
        }
    }

    fn address(node: &Node, survey: &Survey) -> Finding {
        if survey.addresses.iter().any(|(_, address, _)| *address == node.address) {
            return Finding::ok("net.address", &node.name, format!("has {}", node.address));
        }
        let has: Vec<String> = survey
            .addresses
            .iter()
            .filter(|(name, ..)| name != "lo")
            .map(|(_, address, _)| address.to_string())
            .collect();
        Finding::down("net.address", &node.name, format!("it does not have the address {}; it has {}", node.address, has.join(", ")))
            .remedy("is this the right host? nodes: address is the address the hosts talk to each other on, ssh: host the one you log in to")
    }

    fn disk(node: &Node, survey: &Survey) -> Finding {
        let mut needed = BTreeMap::from(NEEDED);
        for (folder, bytes) in [(&survey.database, DATABASE_NEEDED), (&survey.store, STORE_NEEDED)] {
            let most = needed.entry(folder).or_default();
            *most = bytes.max(*most);
        }
        let short: Vec<String> = needed
            .into_iter()
            .filter_map(|(folder, needed)| {
                let free = survey.disks.get(folder)?.free;
                (free < needed).then(|| format!("{folder} has {} MiB free, {} are needed", free >> 20, needed >> 20))
            })
            .collect();
        if short.is_empty() {
            Finding::ok("disk.space", &node.name, "enough room")
        } else {
            Finding::down("disk.space", &node.name, short.join("; ")).remedy("make room, or mount a larger disk there")
        }
    }

    fn ports(&self, node: &Node, survey: &Survey) -> Finding {
        let cluster = self.cluster;
        let state = self.hosts.get(&node.name).and_then(|host| host.state.as_ref());
        // A host that has a cluster does not say who listens. Whether it is ours is in its state, which a look that ended early lacks.
        let unclear = |listener: &Listener| state.is_none() && listener.program.is_empty();
        let ours = |component: ComponentName| {
            let unit = component.unit();
            state
                .filter(|seen| seen.owner.as_deref() == Some(cluster.name.as_str()))
                .and_then(|seen| seen.units.get(&unit))
                // One that is just stopping, by a run that has broken off, has its port still.
                .is_some_and(|state| !matches!(&*state.active, "inactive" | "failed"))
        };
        let taken: Vec<String> = Endpoint::ALL
            .into_iter()
            .filter_map(|endpoint| {
                let port = cluster.port(endpoint);
                let for_what = match endpoint {
                    Endpoint::Postgresql => "postgres",
                    other => other.component().as_str(),
                };
                let listener = survey.listeners.iter().find(|listener| listener.port == port && !unclear(listener))?;
                if ours(endpoint.component()) && !self.comes_to(node, endpoint) {
                    return None;
                }
                let by = if listener.program.is_empty() {
                    "an unknown program".to_owned()
                } else {
                    listener.program.clone()
                };
                let pid = listener.pid.map_or_else(String::new, |pid| format!(" (pid {pid})"));
                Some(format!("port {port}, wanted for {for_what}, is taken by {by}{pid}"))
            })
            .collect();
        if taken.is_empty() {
            let looked = !survey.listeners.iter().any(unclear);
            let text = if looked { "all ports are free, or ours" } else { "not known yet whose services listen" };
            Finding::ok("net.ports", &node.name, text)
        } else {
            Finding::down("net.ports", &node.name, taken.join("; "))
                .remedy("stop that program, or give the component another port in the inventory")
        }
    }

    /// Whether a service that runs is to listen at a port that its present files do not name.
    fn comes_to(&self, node: &Node, endpoint: Endpoint) -> bool {
        let (Some(host), Some(wanted)) =
            (self.hosts.get(&node.name), self.desired.and_then(|desired| desired.nodes.get(&node.name)))
        else {
            return false;
        };
        let Some((state, unit)) =
            host.state.as_ref().and_then(|state| Some((state, state.units.get(&endpoint.component().unit())?)))
        else {
            return false;
        };
        let port = self.cluster.port(endpoint).to_string();
        let names = |text: &str| text.split(|letter: char| !letter.is_ascii_digit()).any(|number| number == port);
        let files = wanted.files.iter().filter(|file| file.component == endpoint.component());
        let mut of_port = files.filter(|file| names(file.content.expose())).peekable();
        // A file that is as wanted was not read here, and one that was edited since says nothing of what the service has.
        let is_new = |file: &File| {
            let live = host.live.get(&file.path).filter(|_| !super::missing::newer(file, state, unit));
            live.is_some_and(|text| !names(text))
        };
        of_port.peek().is_some() && of_port.all(is_new)
    }

    /// Returns how far each host's clock is from the others'.
    pub fn clocks(&self) -> Vec<Finding> {
        // What each host's clock is ahead of ours; the median is as good a truth as there is.
        let mut offsets: Vec<(&NodeName, f64)> =
            host::surveys(self.hosts).map(|(name, survey)| (name, survey.clock - survey.asked)).collect();
        offsets.sort_by(|a, b| a.1.total_cmp(&b.1));
        let median = offsets.get(offsets.len() / 2).map_or(0.0, |(_, offset)| *offset);
        offsets.sort_by_key(|(name, _)| *name);
        offsets
            .into_iter()
            .map(|(name, offset)| {
                let apart = offset - median;
                let text = format!("{apart:+.1} s from the other hosts");
                let remedy = "let a time service run on all hosts: install chrony, or `timedatectl set-ntp true`";
                if apart.abs() > CLOCK_LIMIT {
                    Finding::down("clock.offset", name, text).remedy(remedy)
                } else if apart.abs() > CLOCK_WARNING {
                    Finding::degraded("clock.offset", name, text).remedy(remedy)
                } else {
                    Finding::ok("clock.offset", name, text)
                }
            })
            .collect()
    }

    /// Returns that hosts run different systems or architectures, if they do: the C library sorts text, and an index that was sorted by another
    /// release's rules is corrupt on a replica, without a word.
    pub fn mixed(&self) -> Vec<Finding> {
        let mut systems: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for node in &self.cluster.nodes {
            let Some(survey) = self.survey(node) else { continue };
            let Some(os) = &survey.os else { continue };
            systems.entry(format!("{os} on {}", survey.machine)).or_default().push(node.name.as_str());
        }
        if systems.len() <= 1 {
            return Vec::new();
        }
        let list: Vec<String> =
            systems.iter().map(|(system, nodes)| format!("{} {system}", nodes.join(", "))).collect();
        vec![
            Finding::down("os.mixed", "cluster", format!("the nodes run different systems: {}", list.join("; ")))
                .remedy("use one release and one architecture for all nodes: each release's C library sorts text by its own rules, so that indexes made on one node are corrupt on another"),
        ]
    }
}
