//! What a look at the hosts adds to the proof of a cluster: whether they are as the inventory says, and whether their disks last.

use super::{Hosts, Plan, Verb, host};
use crate::cluster::{ComponentName, NodeName, shell_path};
use crate::component::parts;
use crate::health::Finding;
use crate::message::{Message, msg};

/// How many things to do are named.
const NAMED: usize = 4;

/// Judges it.
pub fn drift_findings(plan: &Plan, hosts: &Hosts) -> Vec<Finding> {
    additions(hosts).into_iter().chain(mounts(hosts)).chain([configuration(plan, hosts), room(hosts)]).collect()
}

/// Reports the missing disks of the WAL directory and the tablespaces. The other nodes can still serve clients.
fn mounts(hosts: &Hosts) -> Vec<Finding> {
    let directories = host::surveys(hosts)
        .flat_map(|(name, survey)| survey.storage.directories.iter().map(move |(path, found)| (name, path, found)));
    let missing = directories.filter_map(|(name, path, found)| super::preflight::missing_mount(name, path, found));
    missing.map(|finding| Finding { level: crate::health::Level::Degraded, ..finding }).collect()
}

/// A unit that a file beside it changes does not run what its own file says.
fn additions(hosts: &Hosts) -> Option<Finding> {
    let units =
        host::states(hosts).flat_map(|(name, node)| node.units.iter().map(move |(unit, state)| (name, unit, state)));
    let changed: Vec<(&NodeName, &String, &String)> =
        units.filter_map(|(name, unit, state)| Some((name, unit, state.additions.first()?))).collect();
    let (node, unit, path) = changed.first()?;
    let texts =
        changed.iter().map(|(name, unit, path)| msg!("{unit} on {name} is overridden by the drop-in file {path}"));
    let (file, disabled) = (shell_path(path), shell_path(format!("{path}.disabled")));
    // The unit's own file, newer than its process, makes the next run restart it in the right order.
    let remove = msg!(
        "If all nodes need this change, move it into a template (see `quorate render --help`). Otherwise run `mv {file} {disabled} && touch /etc/systemd/system/{unit}` on that node, then run `quorate apply` to restart the service safely."
    );
    let postgresql = (**unit == ComponentName::Patroni.unit())
        .then(|| msg!("PostgreSQL keeps the limits and the environment that it started with until you run `quorate restart {node}`."));
    let remedy = Message::sentences([remove].into_iter().chain(postgresql));
    Some(Finding::degraded("host.units", node, Message::clauses(texts)).remedy(remedy))
}

fn configuration(plan: &Plan, hosts: &Hosts) -> Finding {
    const ID: &str = "host.configuration";
    // A role or database that is no longer managed is no difference on any host.
    if plan.actions.iter().all(|action| action.verb() == Verb::Unmanage && action.risks.is_empty())
        && plan.refused.is_empty()
    {
        return Finding::ok(
            ID,
            "cluster",
            msg!(
                "files, programs and services match the inventory on {nodes}",
                nodes = parts::listed(host::states(hosts).map(|(name, _)| name))
            ),
        );
    }
    let refused = plan
        .refused
        .iter()
        .map(|one| (msg!("{node}: {change}", node = one.node, change = one.key), Some(one.node.to_string())));
    let actions = plan.actions.iter().map(|action| {
        let why = action.why.first();
        let what = action.description();
        let what = action.node().map_or_else(|| what.clone(), |node| msg!("{what} on {node}"));
        let text = why.map_or_else(|| what.clone(), |why| msg!("{what} ({why})"));
        // An action on the whole cluster names the node that its first reason is about.
        let node = action.node().map(ToString::to_string);
        (text, node.or_else(|| why?.node.clone()))
    });
    let (all, nodes): (Vec<Message>, Vec<Option<String>>) = refused.chain(actions).take(NAMED).unzip();
    let (names, more) = (Message::list(all), (plan.refused.len() + plan.actions.len()).saturating_sub(NAMED));
    let changes = if more > 0 { msg!("{names} (and {more} more)") } else { names };
    Finding::degraded(ID, "cluster", msg!("the cluster differs from the inventory; pending changes: {changes}"))
        .naming(nodes.into_iter().flatten())
        .remedy(msg!("Run `quorate plan` to review the changes and `quorate apply` to apply them."))
}

fn room(hosts: &Hosts) -> Finding {
    const ID: &str = "host.room";
    let mut short = Vec::new();
    for (name, survey) in host::surveys(hosts) {
        let folders = survey.storage.directories.keys().chain([&survey.database, &survey.store]);
        for folder in folders.collect::<std::collections::BTreeSet<_>>() {
            let Some(disk) = survey.disks.get(folder).filter(|disk| disk.is_short()) else { continue };
            let percent = disk.free * 100 / disk.total.max(1);
            short.push(msg!(
                "{name} has only {free} MiB ({percent}%) of free space in {folder}",
                free = disk.free >> 20
            ));
        }
    }
    if short.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            msg!(
                "the data disks have enough free space on {nodes}",
                nodes = parts::listed(host::surveys(hosts).map(|(name, _)| name))
            ),
        );
    }
    Finding::degraded(ID, "cluster", Message::clauses(short))
        .remedy(msg!("Free up space or enlarge the disk. PostgreSQL stops when its disk is full."))
}
