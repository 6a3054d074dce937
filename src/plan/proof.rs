//! What a look at the hosts adds to the proof of a cluster: whether they are as the inventory says, and whether their disks last.

use super::{Hosts, Plan, Verb, host};
use crate::cluster::{NodeName, shell_path};
use crate::component::parts;
use crate::health::Finding;

/// How many things to do are named.
const NAMED: usize = 4;

/// Judges it.
pub fn proof(plan: &Plan, hosts: &Hosts) -> Vec<Finding> {
    additions(hosts).into_iter().chain([configuration(plan, hosts), room(hosts)]).collect()
}

/// A unit that a file beside it changes does not run what its own file says.
fn additions(hosts: &Hosts) -> Option<Finding> {
    let units =
        host::states(hosts).flat_map(|(name, node)| node.units.iter().map(move |(unit, state)| (name, unit, state)));
    let changed: Vec<(&NodeName, &String, &String)> =
        units.filter_map(|(name, unit, state)| Some((name, unit, state.additions.first()?))).collect();
    let (node, unit, path) = changed.first()?;
    let texts: Vec<String> =
        changed.iter().map(|(name, unit, path)| format!("{unit} on {name} is changed by {path}")).collect();
    let (file, disabled) = (shell_path(path), shell_path(format!("{path}.disabled")));
    // The unit's own file, newer than its process, makes the next run restart it in the right order.
    Some(Finding::degraded("host.units", node, texts.join("; ")).remedy(format!(
        "if all nodes need this change, put it into a template (`quorate render --help`); if not, on that node: `mv {file} {disabled} && touch /etc/systemd/system/{unit}`, then `quorate apply` restarts it in the right order"
    )))
}

fn configuration(plan: &Plan, hosts: &Hosts) -> Finding {
    const ID: &str = "host.configuration";
    // A role or database that is no longer managed is no difference on any host.
    if plan.actions.iter().all(|action| action.verb == Verb::Unmanage) && plan.refused.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            format!(
                "files, programs and services are as the inventory says on {}",
                parts::listed(host::states(hosts).map(|(name, _)| name))
            ),
        );
    }
    let refused = plan.refused.iter().map(|one| (format!("{}: {}", one.node, one.key), Some(one.node.to_string())));
    let actions = plan.actions.iter().map(|action| {
        let why = action.why.first();
        let text = why.map_or_else(|| action.id.clone(), |why| format!("{} ({why})", action.id));
        // An action on the whole cluster names the node that its first reason is about.
        let node = action.node.as_ref().map(ToString::to_string);
        (text, node.or_else(|| why?.node.clone()))
    });
    let (all, nodes): (Vec<String>, Vec<Option<String>>) = refused.chain(actions).take(NAMED).unzip();
    let more = (plan.refused.len() + plan.actions.len()).saturating_sub(NAMED);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    Finding::degraded(ID, "cluster", format!("differs from the inventory: {}{more}", all.join(", ")))
        .naming(nodes.into_iter().flatten())
        .remedy("`quorate plan` shows what is to be done, `quorate apply` does it")
}

fn room(hosts: &Hosts) -> Finding {
    const ID: &str = "host.room";
    let mut short = Vec::new();
    for (name, survey) in host::surveys(hosts) {
        for folder in std::collections::BTreeSet::from([&survey.database, &survey.store]) {
            let Some(disk) = survey.disks.get(folder).filter(|disk| disk.is_short()) else { continue };
            let percent = disk.free * 100 / disk.total.max(1);
            short.push(format!("{name} has {} MiB free at {folder}, {percent} %", disk.free >> 20));
        }
    }
    if short.is_empty() {
        return Finding::ok(
            ID,
            "cluster",
            format!("the disks with data have room on {}", parts::listed(host::surveys(hosts).map(|(name, _)| name))),
        );
    }
    Finding::degraded(ID, "cluster", short.join("; ")).remedy(
        "make room or a larger disk: PostgreSQL stops when its disk is full. `du -xsh /var/lib/postgresql/*/*/pg_wal` on the node shows whether it is WAL",
    )
}
