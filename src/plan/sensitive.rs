//! What of a plan is asked for by itself: see [`Sensitive`].

use std::collections::BTreeSet;

use super::{Hosts, Plan};
use crate::cluster::ComponentName;
use crate::cluster::hba::access_losses;
use crate::component::{self, Sensitive, changes};

/// Returns such changes of a running cluster, each once however many nodes it is on.
pub fn sensitive(plan: &Plan, hosts: &Hosts) -> BTreeSet<Sensitive> {
    let mut found = BTreeSet::new();
    let mut judge = |key: &str, from: &str, to: &str| {
        found.extend(component::all().flat_map(|component| component.rollout.sensitive(key, from, to)));
    };
    for (name, node) in &plan.nodes {
        for file in &node.files {
            let Some(live) = hosts.get(name).and_then(|host| host.live.get(&file.path)) else { continue };
            for (key, [from, to]) in changes(&file.path, live, file.content.expose()) {
                judge(&key, &from.join("\n"), &to.join("\n"));
            }
        }
    }
    for change in &plan.settings.changes {
        judge(&change.path, &change.from.to_string(), &change.to.to_string());
    }
    // `samenet` refers to the subnet of a database node.
    let databases = hosts.values().filter(|host| host.folders.contains_key(&ComponentName::Postgresql));
    let prefix = databases.chain(hosts.values()).find_map(|host| Some(host.facts.as_ref()?.prefix));
    let versions: BTreeSet<&[Vec<String>; 2]> = plan.hba.values().collect();
    let losses = versions.into_iter().flat_map(|[from, to]| access_losses(from, to, prefix));
    found.extend(losses.map(|loss| if plan.without_vip { loss.without_vip() } else { loss }).map(Sensitive::Access));
    let emptied = plan.actions.iter().filter_map(|action| action.switchover()?.unlogged.as_ref());
    found.extend(emptied.map(|tables| Sensitive::UnloggedTables(tables.count)));
    found.extend(plan.new_passwords.iter().cloned().map(Sensitive::Login));
    found
}
