//! What the preflight says of data that is there: this cluster's, another's, or gone. Pure.

use crate::cluster::{ComponentName, Node, NodeName, NodeRole};
use crate::component::{self, DataFolders, etcd};
use crate::health::{Finding, Voters};
use crate::message::{Message, Phrase, ToMessage, msg, phrase, plural};
use crate::plan::{HostView, Preflight, shape};

/// The hint for a directory that is in the way.
pub(super) const MOVE_DATA_AWAY: Phrase = phrase!(
    "Move the data away manually, or set another directory in the inventory. `quorate apply` never deletes data."
);

impl Preflight<'_> {
    /// Data that is there already and is not this cluster's.
    pub(in crate::plan) fn data(&self, node: &Node) -> Vec<Finding> {
        let Some(HostView { state: Some(seen), folders, .. }) = self.hosts.get(&node.name) else { return Vec::new() };
        let cluster = self.cluster.name.as_str();
        let mut findings = Vec::new();
        if let Some(other) = seen.owner.as_deref().filter(|owner| *owner != cluster) {
            // That explains its services and its data too.
            let text = msg!("the host belongs to the cluster {other}, but the inventory describes {cluster}");
            return vec![Finding::down("data.owner", &node.name, text).remedy(msg!(
                "Check that the inventory and the host are the right ones. A cluster cannot be renamed, and a host can belong to only one cluster."
            ))];
        }
        if seen.owner.is_none() && self.has_our_units(node) {
            let text = msg!(
                "the host has this cluster's systemd units, but /var/lib/quorate does not record which cluster the host belongs to"
            );
            return vec![Finding::down("data.owner", &node.name, text).remedy(msg!(
                "Check whether a disk should be mounted at /var/lib/quorate. If that directory is permanently lost, run `mkdir -p -m 0700 /var/lib/quorate && echo {cluster} >/var/lib/quorate/cluster` on that host."
            ))];
        }
        // The database first: it is what people ask for.
        for (component, folder) in folders.iter().rev().filter(|(component, _)| node.runs(**component)) {
            let Some(id) = component::of(*component).data.map(|data| data.finding) else { continue };
            let ours = shape::owns(self.cluster, seen, *component);
            findings.push(if seen.mounts.contains(folder) && !ours {
                Finding::down(id, &node.name, msg!("{folder} is a mount point and contains `lost+found`"))
                    .remedy(msg!("A data directory must be empty at first. Set a subdirectory such as {folder}/data in the inventory."))
            } else if seen.data.contains(folder) && !ours {
                self.unmanaged_data(id, node, *component, folder)
            } else {
                Finding::ok(id, &node.name, msg!("the {component} data directory contains no data from outside this cluster", component = component.title()))
            });
        }
        findings.extend(self.others(node, folders));
        let cluster_state = self.cluster_state.cloned().unwrap_or_default();
        let is_new = cluster_state.voters.removed.contains(&node.name);
        if !is_new && crate::plan::voters::lost(self.cluster, self.hosts).contains(&node.name) {
            let folder = folders.get(&ComponentName::Etcd).map_or("", String::as_str);
            findings.push(self.lost_voter(node, folder, &cluster_state.voters));
        }
        let firewall = ComponentName::Firewalld.unit();
        // A distribution's own unit that only starts others is active after each boot, also where it has none to start.
        let listeners = self.survey(node).map_or_default(|survey| survey.listeners.as_slice());
        let serves = listeners.iter().any(|listener| listener.program == "postgres");
        let masked = self.desired.and_then(|desired| desired.nodes.get(&node.name)).map(|wanted| &wanted.masked);
        let idle = |unit: &String, pid: u32| pid == 0 && !serves && masked.is_some_and(|masked| masked.contains(unit));
        let foreign: Vec<&str> = seen
            .units
            .iter()
            .filter(|(unit, _)| **unit != firewall)
            .filter(|(unit, state)| {
                let ours = self
                    .component_of(node, unit)
                    .map_or(seen.owner.is_some(), |component| shape::owns(self.cluster, seen, component));
                // The unit of the package is never quorate's, even on a node of this cluster.
                let ours = ours && **unit != crate::component::pgbouncer::PACKAGE_UNIT;
                !ours && matches!(state.active.as_str(), "active" | "activating") && !idle(unit, state.pid)
            })
            .map(|(unit, _)| unit.as_str())
            .collect();
        findings.push(if foreign.is_empty() {
            Finding::ok("units.conflict", &node.name, msg!("no conflicting service is running"))
        } else {
            let text = plural!(
                foreign.len(),
                "{units} is already running and is not managed by quorate",
                "{units} are already running and are not managed by quorate",
                units = foreign.join(", ")
            );
            Finding::down("units.conflict", &node.name, text).remedy(msg!(
                "Move the workload of these services to another host, then run `systemctl disable --now {units}` on that host.",
                units = foreign.join(" ")
            ))
        });
        findings
    }

    /// Refuses a data directory that is not empty. A host of this cluster that gains a role may have had that role before.
    pub(super) fn unmanaged_data(
        &self,
        id: &'static str,
        node: &Node,
        component: ComponentName,
        folder: &str,
    ) -> Finding {
        let state = self.hosts.get(&node.name).and_then(|host| host.state.as_ref());
        let gains_role = state.is_some_and(|state| {
            state.owner.as_deref() == Some(self.cluster.name.as_str()) && !shape::owns(self.cluster, state, component)
        });
        let move_away = MOVE_DATA_AWAY.to_message();
        let Some(role) = component.role().filter(|_| gains_role) else {
            let text = msg!("{folder} contains data that does not belong to this cluster");
            return Finding::down(id, &node.name, text).remedy(move_away);
        };
        let text = msg!("the inventory adds the role `{role}` to this node, but {folder} already contains data");
        let former =
            msg!("If the node had this role before, the data is its outdated copy, and the node will get a new one.");
        Finding::down(id, &node.name, text).remedy(Message::sentences([former, move_away]))
    }

    /// Returns the component that runs a unit on a node. The masked units are the distribution's PostgreSQL services.
    fn component_of(&self, node: &Node, unit: &str) -> Option<ComponentName> {
        let wanted = self.desired?.nodes.get(&node.name)?;
        let is_masked = wanted.masked.iter().any(|masked| masked == unit);
        let service = wanted.services.iter().find(|service| service.unit == unit);
        service.map(|service| service.component).or(is_masked.then_some(ComponentName::Postgresql))
    }

    /// The nodes that have a component's data, and those of which nobody knows; and how many are a majority. A host that the survivor counts no more
    /// among the members has only what it had before it was taken out.
    fn holders(&self, of: ComponentName, survivor: Option<&NodeName>) -> (Vec<&NodeName>, Vec<&NodeName>, usize) {
        let voters = self.cluster_state.map(|state| &state.voters);
        let counts = |name: &&NodeName| voters.zip(survivor).is_none_or(|(voters, member)| voters.counts(member, name));
        let has = |name: &NodeName| self.hosts.get(name).and_then(|host| host.has_data(of));
        let names = || self.cluster.running(of).map(|node| &node.name).filter(counts);
        let listed = voters.zip(survivor).and_then(|(voters, member)| voters.lists.get(member));
        (
            names().filter(|name| has(name) == Some(true)).collect(),
            names().filter(|name| has(name).is_none()).collect(),
            listed.map_or(self.cluster.quorum(), |list| list.len() / 2 + 1),
        )
    }

    /// A voter without its data. As long as a majority has its own, they take it in anew.
    fn lost_voter(&self, node: &Node, folder: &str, voters: &Voters) -> Finding {
        const ID: &str = "data.lost";
        let text = msg!("this etcd member has lost its data: {folder} is empty");
        // Whose log goes furthest, where they say so.
        let survivor = self.holders(ComponentName::Etcd, None).0.into_iter().max_by_key(|name| voters.logs.get(*name));
        let (holders, unknown, majority) = self.holders(ComponentName::Etcd, survivor);
        if !voters.serving.is_empty() || holders.len() >= majority {
            return Finding::degraded(ID, &node.name, text)
                .remedy(msg!("Run `quorate apply` to add the member to etcd again."));
        }
        let text =
            Message::clauses([text, msg!("too few other members have their data, so etcd cannot form a quorum")]);
        let recover = survivor.map_or_else(
            || msg!("Restore the etcd data directory of one member from a backup."),
            |survivor| etcd::recovery_hint(survivor.as_str()),
        );
        Finding::down(ID, &node.name, text).remedy(if holders.len() + unknown.len() >= majority {
            msg!("Recover {nodes} first. If that is not possible: {recover}", nodes = names(unknown))
        } else {
            recover
        })
    }

    /// Says why a voter must not go on without the others, if their data is there or its own is not.
    pub(in crate::plan) fn not_lost(&self, survivor: &NodeName) -> Option<Finding> {
        let (holders, _, majority) = self.holders(ComponentName::Etcd, Some(survivor));
        if !holders.contains(&survivor) {
            let text = msg!("no {component} data was found on {survivor}", component = ComponentName::Etcd.title());
            let remedy =
                msg!("Choose a node that still has its data: {nodes}.", nodes = names(holders.iter().copied()));
            return Some(Finding::down("change.candidate", survivor, text).remedy(remedy));
        }
        (holders.len() >= majority).then(|| {
            let text = msg!("a majority of the etcd members still have their data: {nodes}", nodes = names(holders.iter().copied()));
            let remedy = msg!("Run `quorate apply` to start these etcd members. If they are already running, `quorate verify` shows why they cannot reach each other.");
            Finding::down("change.quorum", "cluster", text).remedy(remedy)
        })
    }

    /// Whether the host has units that are, byte by byte, those that this cluster would give it.
    fn has_our_units(&self, node: &Node) -> bool {
        let wanted = self.desired.and_then(|desired| desired.nodes.get(&node.name));
        let seen = self.hosts.get(&node.name).and_then(|host| Some(&host.state.as_ref()?.sums));
        wanted.zip(seen).is_some_and(|(wanted, sums)| {
            let units = wanted.files.iter().filter(|file| file.path.starts_with("/etc/systemd/system/"));
            units.into_iter().any(|file| sums.get(&file.path) == Some(&file.content.sha256()))
        })
    }

    /// Data of a cluster that was built by hand, whether it runs or was stopped: its files would be overwritten, and its database forgotten.
    fn others(&self, node: &Node, own: &DataFolders) -> Option<Finding> {
        const ID: &str = "data.others";
        let survey = self.survey(node)?;
        let role = |path: &str| if path.starts_with("/var/lib/etcd") { NodeRole::Voter } else { NodeRole::Database };
        let others = survey.others.iter().map(String::as_str).filter(|path| node.has_role(role(path)));
        let others: Vec<&str> = others.filter(|path| !own.values().any(|folder| folder == path)).collect();
        if others.is_empty() {
            return Some(Finding::ok(ID, &node.name, msg!("the host has no data of another cluster")));
        }
        let text = msg!("the host has data of another cluster: {paths}", paths = others.join(", "));
        Some(Finding::down(ID, &node.name, text).remedy(msg!(
            "To take that cluster over, begin with `quorate adopt inspect`. If the data is no longer needed, remove it, or add `--ignore data.others` to install next to it."
        )))
    }
}

/// Returns some nodes as they stand in a sentence.
pub(in crate::plan) fn names<'a>(names: impl IntoIterator<Item = &'a NodeName>) -> String {
    component::parts::listed(names)
}
