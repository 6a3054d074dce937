//! May a cluster be installed on these hosts? Every host, every check, each with its remedy. Pure.

mod address;
mod certificates;
mod changes;
mod data;
mod fapolicyd;
mod hardening;
mod limits;
mod migration;
mod mixed;
mod objects;
mod packages;
mod ports;
mod replicas;
mod shape;
mod site;
mod slots;
mod storage;
mod system;

pub use changes::no_leader;
pub(super) use data::names;
pub(super) use storage::missing_mount;

use std::collections::BTreeMap;

use super::admission::Command;
use super::{Hosts, Plan, host};
use crate::cluster::{AccessModes, Cluster, Node, NodeName, NodeRole};
use crate::component::{self, Desired, PreflightHost};
use crate::health::{ClusterState, Finding, Level, Survey};
use crate::message::{Message, Phrase, ToMessage, msg, phrase};
use crate::platform;

/// The hint for a cluster that has to be repaired first.
pub(super) const VERIFY_FIRST: Phrase = phrase!("Run `quorate verify` and fix the problems that it reports first.");
/// The hint for a host that does not have its node's address.
const CHECK_ADDRESS: Phrase = phrase!(
    "Check that this is the right host. A node's `address` is for traffic between the nodes; set `ssh.host` if you log in through another address."
);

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
const ORDER: [&str; 23] = [
    "os.supported",
    "os.release",
    "net.interface",
    "net.address",
    "disk.mount",
    "disk.space",
    "disk.sync",
    "net.ports",
    "net.vip",
    "net.vrrp",
    "net.firewall",
    "memory.shared_buffers",
    "clock.service",
    "kernel.settings",
    "kernel.sockets",
    "host.ipc",
    "ssh.sessions",
    "host.watchdog",
    "host.fapolicyd",
    "host.fips",
    "package.key",
    "package.available",
    "package.version",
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
    pub fn evaluate(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for node in &self.cluster.nodes {
            let Some(survey) = self.survey(node) else { continue };
            let host = PreflightHost {
                cluster: self.cluster,
                node,
                survey,
                firewall: self.desired.map_or(self.cluster.access_modes(AccessModes::NEW), |all| all.access).firewall,
                settings: self.desired.map(|desired| &desired.dcs),
                is_announced: self.cluster_state.is_some_and(|cluster_state| cluster_state.vip_holder.is_some()),
                checksums: self.hosts.get(&node.name).and_then(|host| Some(&host.state.as_ref()?.sums)),
            };
            let mut of_host = vec![
                self.system(node, survey),
                self.interface(node, survey),
                address::check(self.cluster, node, survey),
                Self::disk(node, survey),
                self.ports(node, survey),
                system::clock(node, survey),
                system::kernel(&host),
            ];
            of_host.extend(system::sessions(node, survey));
            of_host.extend(self.hosts.get(&node.name).and_then(|host| system::release(node, host)));
            of_host.extend(self.fapolicyd(node));
            of_host.extend(self.hardening(node, survey));
            of_host.extend(self.storage(&host));
            of_host.extend(certificates::check(&host));
            of_host.extend(self.packages_of(node));
            of_host.extend(
                component::all()
                    .filter(|component| node.runs(component.name))
                    .filter_map(|component| component.host_checks)
                    .flat_map(|checks| checks.preflight(&host)),
            );
            // A component that is not named there comes last.
            of_host.sort_by_key(|finding| ORDER.iter().position(|id| *id == finding.id).unwrap_or(ORDER.len()));
            findings.append(&mut of_host);
            findings.extend(self.data(node));
            findings.extend(self.changes(node));
            findings.extend(self.identity(node));
        }
        findings.extend(self.kept_version());
        findings.extend(self.clocks());
        findings.extend(self.mixed());
        findings.extend(self.site());
        findings.extend(self.migration());
        findings.extend(self.delayed_replicas());
        let admission = self.admission(Command::Apply);
        let moment = if admission.is_refused_by_workflow() { Vec::new() } else { self.moment() };
        findings.extend(admission.refusals.into_iter().chain(moment));
        findings.extend(self.members_and_objects());
        findings.extend(component::checks::runtime::report(self.plan.into_iter().flat_map(|plan| &plan.runtime)));
        if let Some(desired) = self.desired {
            findings.extend(super::bad_versions_planned(self.cluster, desired, self.hosts, self.cluster_state));
            findings.extend(super::untested_versions(self.cluster, desired, self.hosts));
        }
        findings
    }

    /// Returns the findings that follow from the change of the inventory, whatever the hosts are.
    pub fn of_change(&self) -> Vec<Finding> {
        let of_nodes =
            self.cluster.nodes.iter().flat_map(|node| self.changes(node).into_iter().chain(self.identity(node)));
        of_nodes.chain(self.site()).chain(self.delayed_replicas()).chain(self.members_and_objects()).collect()
    }

    fn members_and_objects(&self) -> Vec<Finding> {
        [
            self.taken_out(),
            self.shape(),
            self.moved(),
            self.objects(),
            self.slots(),
            self.limits(),
            self.tablespace_changes(),
        ]
        .concat()
    }

    /// Returns why a host can't hold the cluster at all, whatever is installed there.
    pub fn unfit(&self) -> Vec<Finding> {
        let nodes = self.cluster.nodes.iter().filter_map(|node| Some((node, self.survey(node)?)));
        let each = nodes.flat_map(|(node, survey)| {
            let facts = survey.facts(self.cluster.client_network(node));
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
        let refuse = |text: Message, remedy: Message| Finding::down("os.supported", &node.name, text).remedy(remedy);
        let use_supported = msg!("Use one of the supported systems: {systems}.", systems = platform::KNOWN);
        let Some(os) = &survey.os else {
            return refuse(msg!("the operating system is not supported: {name}", name = survey.os_name), use_supported);
        };
        let platform = match platform::of(os) {
            Ok(platform) => platform,
            Err(error) => return refuse(system::too_old(survey).unwrap_or_else(|| error.to_message()), use_supported),
        };
        if !survey.systemd {
            return refuse(
                msg!("this host was not booted with systemd"),
                msg!("Use a host that runs systemd, because quorate manages all services with it."),
            );
        }
        if crate::cluster::Arch::from_machine(&survey.machine).is_none() {
            return refuse(
                msg!("the architecture {machine} is not supported", machine = survey.machine),
                msg!("Use an amd64 or arm64 host."),
            );
        }
        let wanted = &self.cluster.postgresql;
        let offered = platform.postgresql_versions(wanted.packages);
        match wanted.version.filter(|_| node.has_role(NodeRole::Database)) {
            Some(version) if !offered.contains(&version) && !survey.postgresql.majors.contains(&version) => refuse(
                msg!(
                    "PostgreSQL {version} is not available for {os}; available versions: {versions}",
                    versions = Message::list(offered.iter().map(Message::verbatim))
                ),
                msg!("Set `postgresql.version` to an available version, or set `postgresql.packages: pgdg`."),
            ),
            _ => Finding::ok(
                "os.supported",
                &node.name,
                Message::verbatim(format!("{}, {}", survey.os_name, survey.machine)),
            ),
        }
    }

    fn interface(&self, node: &Node, survey: &Survey) -> Finding {
        let (network, is_candidate) = (self.cluster.client_network(node), self.cluster.vip_of(node).is_some());
        let own = survey.addresses.iter().find(|(_, address, _)| *address == node.address).map(|(name, ..)| name);
        match survey.facts(network) {
            Ok(facts) if !is_candidate => Finding::ok(
                "net.interface",
                &node.name,
                msg!("the node's address is on {interface}", interface = facts.interface),
            ),
            Ok(facts) if own.is_some_and(|own| own != facts.interface.as_str()) => {
                let own = own.map_or_default(String::as_str);
                let text = msg!(
                    "the VIP's subnet is on {interface}, but the node's address {address} is on {own}, so the nodes would not receive each other's VRRP advertisements",
                    interface = facts.interface,
                    address = node.address
                );
                Finding::down("net.interface", &node.name, text)
                    .remedy(msg!("Choose a VIP in the nodes' subnet, or use node addresses in the VIP's subnet."))
            }
            Ok(facts) => Finding::ok(
                "net.interface",
                &node.name,
                msg!(
                    "the VIP's subnet (/{prefix}) is on {interface}",
                    interface = facts.interface,
                    prefix = facts.prefix
                ),
            ),
            Err(_) if survey.os.is_none() => {
                Finding::ok("net.interface", &node.name, msg!("not checked: the operating system is not supported"))
            }
            Err(reason) if !is_candidate => {
                Finding::down("net.interface", &node.name, reason).remedy(CHECK_ADDRESS.to_message())
            }
            Err(reason) => {
                let fitting = survey.interface_for(network.address).map(|(name, _)| name.to_owned());
                let remedy = fitting.map_or_else(
                    || msg!("Choose a VIP in the nodes' subnet."),
                    |name| {
                        msg!("Set `interface: {name}`, or omit `interface` to have it detected from the VIP's subnet.")
                    },
                );
                Finding::down("net.interface", &node.name, reason).remedy(remedy)
            }
        }
    }

    fn disk(node: &Node, survey: &Survey) -> Finding {
        let mut needed = BTreeMap::from(NEEDED);
        let data =
            [(NodeRole::Database, &survey.database, DATABASE_NEEDED), (NodeRole::Voter, &survey.store, STORE_NEEDED)];
        for (_, folder, bytes) in data.into_iter().filter(|(role, ..)| node.has_role(*role)) {
            let most = needed.entry(folder).or_default();
            *most = bytes.max(*most);
        }
        needed.extend(survey.storage.directories.keys().map(|path| (path.as_str(), storage::NEEDED)));
        let short: Vec<Message> = needed
            .into_iter()
            .filter_map(|(folder, needed)| {
                let free = survey.disks.get(folder)?.free;
                (free < needed).then(|| {
                    msg!(
                        "{folder} has {free} MiB of free space, but {needed} MiB is required",
                        free = free >> 20,
                        needed = needed >> 20
                    )
                })
            })
            .collect();
        if short.is_empty() {
            Finding::ok("disk.space", &node.name, msg!("there is enough free space"))
        } else {
            Finding::down("disk.space", &node.name, Message::clauses(short))
                .remedy(msg!("Free up space, or mount a larger disk at that directory."))
        }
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
                // Adding zero turns a negative zero into a positive one.
                let seconds = format!("{:+.1}", (apart * 10.0).round() / 10.0 + 0.0);
                let text = msg!("the clock differs from the other hosts by {seconds} s");
                let remedy =
                    msg!("Synchronize the clocks of all hosts: install chrony, or run `timedatectl set-ntp true`.");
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
}

/// Returns a failed check if the program that reads the host's network state did not succeed.
fn failed_query(id: &'static str, node: &Node, survey: &Survey, program: &str) -> Option<Finding> {
    let code = survey.failed.get(program)?;
    let text = msg!("could not check the network: `{program}` failed with exit code {code}");
    let remedy = msg!(
        "Check that `{program}` works on the host. It is in the package iproute2 on Debian and Ubuntu, and iproute on RHEL."
    );
    Some(Finding::down(id, &node.name, text).remedy(remedy))
}
