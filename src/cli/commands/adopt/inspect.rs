//! `quorate adopt inspect`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use quorate::cluster::{Cluster, ClusterName, EntryAddress, Node, NodeName, Secret, Ssh, exit};
use quorate::existing::{Existing, ExistingHost};
use quorate::health::{Finding, Level};
use quorate::host::Fleet;
use quorate::inventory::{self, AdoptionChoices};
use quorate::message::{Message, msg, phrase, plural};
use quorate::observe::{self, ObserveError};
use quorate::plan::adoption;
use quorate::report::table;
use serde_json::json;

use super::super::init;
use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::{files, help, output, signals, sudo};

/// An inventory whose first node is the model for the connections. Its addresses are reserved for documentation, and are never used.
const MODEL: &str = "cluster: pg\nvip: none\nnodes:\n  - {name: a, address: 192.0.2.1}\n  - {name: b, address: 192.0.2.2}\n  - {name: c, address: 192.0.2.3}\n";

/// Options of `adopt inspect`.
#[derive(Debug, Default, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Inspect {
    /// A host of the cluster, followed by any hosts that quorate cannot find, such as the empty hosts for a single server
    #[arg(value_name = "[NAME=]ADDRESS")]
    hosts: Vec<String>,
    /// The virtual IP address that clients connect to, or "none" if clients list all proxies
    #[arg(long, value_name = "ADDRESS", requires = "hosts")]
    vip: Option<String>,
    /// The IP address or DNS name of your own load balancer, instead of a VIP
    #[arg(long, value_name = "HOST", requires = "hosts")]
    balancer: Option<String>,
    /// The name of the cluster, for a server without Patroni (default: pg)
    #[arg(long, value_parser = ClusterName::new, requires = "hosts")]
    name: Option<ClusterName>,
    /// The SSH user: root, or a user with sudo privileges
    #[arg(long, value_name = "NAME", requires = "hosts")]
    user: Option<String>,
    /// The SSH private key file
    #[arg(long, value_name = "FILE", requires = "hosts")]
    key: Option<PathBuf>,
    /// An SSH configuration file to use instead of ~/.ssh/config
    #[arg(long, value_name = "FILE", requires = "hosts")]
    ssh_config: Option<PathBuf>,
    /// A file with the password of its superuser, if a login through the socket needs one
    #[arg(long, value_name = "FILE", requires = "hosts")]
    password_file: Option<PathBuf>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "This command finds the other hosts of the cluster, and writes the inventory and the secrets file. It never overwrites them, and changes nothing on the hosts. Without hosts, it repeats the checks with the existing inventory."
        )],
        &[
            ("quorate adopt inspect 192.168.13.45", phrase!("Read a Patroni cluster from one of its members")),
            (
                "quorate adopt inspect --vip 192.168.13.48 192.168.13.45 192.168.13.46 192.168.13.47",
                phrase!("Read a single server, and add two empty hosts"),
            ),
        ],
    )
}

fn usage(problem: Message) -> Failure {
    Failure::usage(problem, msg!("Run `quorate adopt inspect --help` for examples."))
}

/// Returns the addresses of an address or a DNS name. An alias of the SSH configuration has none.
fn addresses(host: &str) -> Vec<IpAddr> {
    host.parse().map_or_else(|_| inventory::resolve(host).unwrap_or_default(), |address| vec![address])
}

/// A host that has been read, with the name that the user has given it.
struct Visit {
    node: Node,
    name: Option<NodeName>,
    host: ExistingHost,
}

impl Inspect {
    /// Returns the section `ssh`. A path in the inventory is relative to its directory, so the paths become absolute.
    fn ssh(&self) -> Vec<(&'static str, String)> {
        let path = |path: &PathBuf| std::path::absolute(path).unwrap_or_else(|_| path.clone()).display().to_string();
        let all = [
            ("user", self.user.clone()),
            ("key", self.key.as_ref().map(path)),
            ("config", self.ssh_config.as_ref().map(path)),
        ];
        all.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
    }

    /// Reads the named hosts, and then the hosts that their configuration names, until there are no more.
    fn visit(&self, context: &Context, password: Option<&Secret>) -> Result<Vec<Visit>, Failure> {
        let ssh: BTreeMap<_, _> = self.ssh().into_iter().collect();
        let mut model = inventory::parse(&format!("{MODEL}ssh: {}\n", json!(ssh)), &context.inventory)?;
        let template = model.nodes.first().cloned().ok_or_else(|| usage(msg!("the inventory has no nodes")))?;
        let (mut visits, mut tried, mut pending) = (Vec::<Visit>::new(), BTreeSet::new(), self.hosts.clone());
        while !pending.is_empty() {
            let mut names = Vec::new();
            model.nodes.clear();
            for word in &pending {
                let (name, address) =
                    word.split_once('=').map_or((None, word.as_str()), |(name, address)| (Some(name), address));
                let host = init::address(address).map_err(usage)?.to_string();
                let (label, _) = init::node(&host.replace(':', "_"), address)
                    .or_else(|_| init::node(&format!("host{}", tried.len()), address))
                    .map_err(usage)?;
                names
                    .push(name.map(|name| init::node(name, address)).transpose().map_err(usage)?.map(|(name, _)| name));
                tried.insert(host.clone());
                model.nodes.push(Node { name: label, ssh: Ssh { host, ..template.ssh.clone() }, ..template.clone() });
            }
            // Another SSH configuration has its own known hosts.
            if self.ssh_config.is_none() {
                let keys = signals::block_on(async { Ok(init::pinned(context, &model).await) })?;
                model.nodes.iter_mut().for_each(|node| node.ssh.host_key = keys.get(&node.name).cloned());
            }
            let hosts =
                context.step(phrase!("reading the hosts"), observe::existing::read_nodes(&model.nodes, password))?;
            for ((node, name), mut host) in model.nodes.iter().cloned().zip(names).zip(hosts) {
                // Of a host's addresses, the one that the user has named comes first.
                let given = addresses(&node.ssh.host);
                host.addresses.sort_by_key(|address| !given.contains(address));
                if visits.iter().all(|visit| {
                    visit.host.host_name != host.host_name
                        || !visit.host.addresses.iter().all(|one| host.has_address(*one))
                }) {
                    visits.push(Visit { node, name, host });
                }
            }
            pending = Existing::of(visits.iter().map(|visit| visit.host.clone()).collect()).missing_hosts();
            pending.retain(|host| !tried.contains(host));
        }
        Ok(visits)
    }

    /// Returns the entry address for a cluster without keepalived.
    fn entry(&self, existing: &Existing) -> Result<EntryAddress, Message> {
        match (
            init::entry(self.vip.as_deref(), self.balancer.as_deref(), &inventory::Hosts::default())?,
            existing.vip(),
        ) {
            (Some(EntryAddress::Vip(vip)), Some((old, _))) if vip.address == old => Ok(EntryAddress::Vip(vip)),
            (Some(_), Some((old, _))) => Err(msg!("keepalived already manages the VIP {old}, which adoption keeps")),
            (Some(entry), None) => Ok(entry),
            (None, _) if existing.has_members() => Ok(EntryAddress::Proxies),
            (None, _) => Err(msg!("a server without Patroni requires `--vip` or `--balancer`")),
        }
    }

    /// Reads the hosts, and writes the inventory and the secrets file.
    fn create_inventory(&self, context: &Context) -> Result<(), Failure> {
        init::refuse_existing_files(context).map_err(|mut failure| {
            failure
                .hints
                .push(msg!("To repeat the checks with that inventory, run `quorate adopt inspect` without hosts."));
            failure
        })?;
        let password = self.password_file.as_deref().map(files::password).transpose()?;
        let visits = named(self.visit(context, password.as_ref())?);
        let mut existing = Existing::of(visits.iter().map(|visit| visit.host.clone()).collect());
        let unreadable = adoption::undescribable(&existing);
        if !unreadable.is_empty() {
            // Each finding has its own hint.
            return Err(Failure { hints: Vec::new(), ..ObserveError::Refused(unreadable).into() });
        }
        let entry = self.entry(&existing).map_err(usage)?;
        let mut roles = existing.roles(false).into_iter();
        existing.hosts.retain(|host| {
            let is_needed = roles.next().is_some_and(|roles| !roles.is_empty()) || !host.services.is_empty();
            if !is_needed {
                context
                    .warning(msg!("{host} runs no part of the cluster, and is not in the inventory", host = host.name));
            }
            is_needed
        });
        let choices = AdoptionChoices {
            name: self.name.as_ref().map_or("pg", ClusterName::as_str).to_owned(),
            entry,
            ssh: self.ssh(),
            ssh_of_nodes: visits.iter().map(|visit| (visit.host.name.clone(), own_ssh(&existing, visit))).collect(),
        };
        let imported = inventory::describe(&existing, &choices, &context.inventory).map_err(|errors| {
            let mut failure = Failure::from(errors);
            failure.hints =
                vec![msg!("No inventory can describe this cluster. Change it first, or use `quorate migrate`.")];
            failure
        })?;
        let secrets = inventory::existing_secrets(&existing, &imported.cluster, password.as_ref())?;
        init::create_files(context, &imported.text, &secrets)?;
        if imported.left_out > 0 {
            context.warning(plural!(
                imported.left_out,
                "{count} entry is only a comment there, after `Left out` and the reason",
                "{count} entries are only comments there, each after `Left out` and the reason"
            ));
        }
        Ok(())
    }
}

/// Gives each host its name in the inventory, and puts the database hosts first. A member of Patroni keeps its name.
fn named(mut visits: Vec<Visit>) -> Vec<Visit> {
    visits.sort_by_key(|visit| {
        (visit.host.server_ports.is_empty(), visit.host.member.as_ref().map(|_| visit.host.member_name()))
    });
    let mut taken = BTreeSet::new();
    for (visit, number) in visits.iter_mut().zip(1..) {
        let member = visit.host.member.as_ref().map(|_| visit.host.member_name());
        let own = Some(visit.host.host_name.clone()).filter(|name| name != "localhost");
        let names = [member, visit.name.as_ref().map(NodeName::to_string), own, Some(format!("db{number:02}"))];
        let name =
            names.into_iter().flatten().filter_map(|name| NodeName::new(&name).ok()).find(|name| !taken.contains(name));
        visit.host.name = name.unwrap_or_else(|| visit.node.name.clone());
        taken.insert(visit.host.name.clone());
    }
    visits
}

/// Returns the keys of a node's own section `ssh`. The VIP moves, so it is never the SSH host.
fn own_ssh(existing: &Existing, visit: &Visit) -> Vec<(&'static str, String)> {
    let ssh = &visit.node.ssh;
    let is_vip = existing.vip().is_some_and(|(vip, _)| addresses(&ssh.host).contains(&vip));
    let is_address = existing.address(&visit.host).is_some_and(|address| address.to_string() == ssh.host);
    let host = (!is_vip && !is_address).then(|| ("host", ssh.host.clone()));
    host.into_iter().chain(ssh.host_key.clone().map(|key| ("host_key", key))).collect()
}

/// Compares the hosts with the inventory, as `adopt` does.
fn review(context: &Context, cluster: &Cluster) -> Result<Vec<Finding>, Failure> {
    let secrets = Context::secrets(cluster)?;
    sudo::ready(cluster)?;
    context.step(phrase!("comparing the hosts with the inventory"), async {
        let (fleet, unreachable) = Fleet::connect(cluster).await?;
        let existing = if unreachable.is_empty() {
            observe::existing::read(&fleet, cluster, &secrets).await
        } else {
            Err(ObserveError::Hosts(unreachable.into_values().collect()))
        };
        fleet.close().await;
        existing.map(|existing| adoption::findings(&existing, cluster))
    })
}

/// Writes the inventory of a running cluster, and lists what stands in the way of its adoption.
pub(super) fn run(context: &Context, options: &Inspect) -> Result<ExitCode, Failure> {
    context.begin_json("adopt")?;
    let is_new = !options.hosts.is_empty();
    if is_new {
        options.create_inventory(context)?;
    } else if !context.inventory.exists() {
        return Err(usage(msg!("name a host of the cluster")));
    }
    let findings = review(context, &context.cluster()?)?;
    let is_refused = findings.iter().any(adoption::is_obstacle);
    let losses = findings.iter().filter(|finding| finding.level == Level::Down && !adoption::is_obstacle(finding));
    let consents: BTreeSet<&str> = losses.map(|finding| finding.id).collect();
    if context.json {
        let mut lines = context.json_lines("adopt")?;
        for finding in &findings {
            lines.record("finding", finding)?;
        }
        lines.closing("result", &json!({"changed": is_new, "consents": consents}))?;
    } else {
        output::print(&table(&findings, true, context.out));
        if is_refused {
            context.hint(msg!("Remove the obstacles, then run `quorate adopt inspect` without hosts. To write the inventory again, delete both files first."));
        } else if consents.is_empty() {
            context.next("adopt");
        } else {
            context.hint(msg!(
                "Nothing prevents the adoption. Avoid or accept each loss above, then run `quorate adopt`."
            ));
        }
    }
    Ok(if is_refused { ExitCode::from(exit::REFUSED) } else { ExitCode::SUCCESS })
}
