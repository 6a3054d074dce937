//! Changes of the inventory that no re-deploy makes, and moments at which none should. Part of the preflight.

mod readiness;

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::cluster::{Cluster, ComponentName, Node, NodeName, NodeRole, Version};
use crate::component::{patroni, routing, rules};
use crate::health::{ClusterState, Finding, UnfinishedWorkflow};
use crate::message::{Message, ToMessage, msg};
use crate::plan::admission::{Admission, Command, Condition, Conditions};
use crate::plan::operation::guards::silent_leader_hint;
use crate::plan::queries::rollback_timer;
use crate::plan::{Action, ActionKind, FileChanges, HostView, Origin, Plan, Preflight, Verb, shape};

impl Preflight<'_> {
    /// Changes that the table of changes refuses, each with what to do instead.
    pub(in crate::plan) fn changes(&self, node: &Node) -> Vec<Finding> {
        let refused = self.plan.map_or_default(|plan| plan.refused.as_slice());
        // `identity` explains a major upgrade.
        let is_upgrade = |rule: &str| rule == "patroni.identity" && self.raised_version(node).is_some();
        let here = refused.iter().filter(|refusal| refusal.node == node.name && !is_upgrade(refusal.rule));
        let serving = self.cluster_state.map(|state| &state.voters.serving);
        let is_away = node.has_role(NodeRole::Voter)
            && serving.is_some_and(|serving| !serving.is_empty() && !serving.contains(&node.name));
        // A disk of before, perhaps from an image: its store would have forgotten how it voted.
        let is_older = is_away
            && refused
                .iter()
                .all(|refusal| refusal.node == node.name && refusal.rule != crate::component::rules::LOST_KEY);
        here.map(|refusal| {
            let text = msg!("cannot apply this change to an existing cluster: {change}", change = refusal.key);
            Finding::down("change.refused", &node.name, text).remedy(if is_older {
                msg!(
                    "Only this host has a different value for this setting. If the file was edited there, restore the inventory's value. If the host was restored from an older image, run `quorate node remove {node}`, then `quorate apply`.",
                    node = node.name
                )
            } else {
                Message::sentences([refusal.instead.to_message(), msg!("To cancel the change, restore the previous value in the inventory.")])
            })
        })
        .collect()
    }

    /// Returns the major version that a node runs and that of the inventory, if the latter is higher.
    fn raised_version(&self, node: &Node) -> Option<(u16, u16)> {
        let host = self.hosts.get(&node.name)?;
        let programs = host.state.as_ref()?.identity.get("bin_dir")?;
        let running = programs.split(|c: char| !c.is_ascii_digit()).find_map(|digits| digits.parse().ok())?;
        (running < host.postgresql).then_some((running, host.postgresql))
    }

    /// Another data folder, another release or another place in etcd for a database that is there already: Patroni would not
    /// notice before its next start, and then begin a second database or find no programs for the first.
    pub(in crate::plan) fn identity(&self, node: &Node) -> Option<Finding> {
        if let Some((from, to)) = self.raised_version(node) {
            let is_first = self
                .cluster
                .nodes
                .iter()
                .find(|one| self.raised_version(one).is_some())
                .is_some_and(|first| first.name == node.name);
            let text = msg!(
                "the inventory raises PostgreSQL from {from} to {to}; this is a major upgrade, which stops all servers for a short time, so `apply` never starts it"
            );
            let hint = msg!(
                "Run `quorate upgrade --major --rehearse` to test the upgrade and to predict the pause, then `quorate upgrade --major`. To stay on this version, set `postgresql.version: {from}`."
            );
            let workflow = self.cluster_state.and_then(|state| state.workflow.as_ref());
            return (is_first && !workflow.is_some_and(UnfinishedWorkflow::is_upgrade))
                .then(|| Finding::down("change.identity", "cluster", text).remedy(hint));
        }
        let live = &self.hosts.get(&node.name)?.state.as_ref()?.identity;
        let files = &self.desired?.nodes.get(&node.name)?.files;
        let file = files.iter().find(|file| file.path == patroni::CONFIGURATION)?;
        let wanted = crate::plan::queries::identity(file.content.expose());
        let is_new = self.cluster_state.is_some_and(|state| state.lacks_patroni(&node.name));
        let changed: Vec<Message> = wanted
            .iter()
            .filter(|(key, _)| !is_new || *key != "name")
            .filter_map(|(key, wanted)| Some((key, wanted, live.get(key).filter(|live| *live != wanted)?)))
            .map(|(key, wanted, live)| {
                msg!("the inventory requires {key} {wanted}, but the database was created with {live}")
            })
            .collect();
        (!changed.is_empty()).then(|| {
            Finding::down("change.identity", &node.name, Message::clauses(changed)).remedy(msg!(
                "Restore the previous value of `postgresql.version`, `postgresql.data_dir` or `patroni.namespace`. quorate cannot move a database or lower its major version."
            ))
        })
    }

    /// Refuses to create an empty cluster of another major version beside the data that `destroy --keep-data` has kept.
    pub(in crate::plan) fn kept_version(&self) -> Option<Finding> {
        let hosts = || self.cluster.database_nodes().filter_map(|node| self.hosts.get(&node.name));
        let kept = hosts().filter_map(|host| host.survey.as_ref()?.postgresql.of_kept_data).max()?;
        let wanted = hosts().find(|host| host.state.is_some())?.postgresql;
        if kept == wanted || hosts().any(|host| host.has_data(ComponentName::Postgresql) == Some(true)) {
            return None;
        }
        let text = msg!(
            "the inventory requires PostgreSQL {wanted}, but `destroy --keep-data` has kept data of PostgreSQL {kept}"
        );
        Some(Finding::down("change.identity", "cluster", text).remedy(msg!(
            "Set `postgresql.version: {kept}`. Then `quorate apply` reinstalls the cluster with that data, and `quorate destroy` deletes it."
        )))
    }

    /// Looks a command up in the admission table. A plan that changes no service is always admitted.
    pub fn admission(&self, command: Command) -> Admission {
        let Some((plan, state)) = self.plan.zip(self.cluster_state).filter(|(plan, _)| changes_services(plan)) else {
            return Admission::default();
        };
        let candidate = plan.actions.iter().find_map(|action| match &action.kind {
            ActionKind::Failover { to } => Some(to),
            _ => None,
        });
        let mut conditions = Conditions::of(self.cluster, state, candidate);
        let replacing = plan.actions.iter().filter(|action| matches!(action.verb(), Verb::Reinit | Verb::Leave));
        if replacing.filter_map(Action::node).any(|node| state.replay_holds.contains(node)) {
            conditions.present.insert(Condition::HeldReplicaAffected);
        }
        // `apply` ends the maintenance mode that an interrupted run has left. `resume` needs etcd, so its repair comes first.
        let resumes = plan.actions.iter().any(|action| action.verb() == Verb::Resume);
        if resumes || plan.serving().all(|action| repairs_etcd(state, action)) {
            conditions.present.remove(&Condition::Maintenance);
        }
        conditions.admit(command)
    }

    /// Refuses to change a cluster piece by piece that could not lose one voter more.
    pub fn moment(&self) -> Vec<Finding> {
        let (Some(plan), Some(cluster_state)) = (self.plan, self.cluster_state) else { return Vec::new() };
        // An operator ends a pause whatever else is wrong: without a leader, it is what keeps another one from taking over.
        let resumes_only =
            plan.actions.iter().all(|action| action.verb() == Verb::Resume && action.origin == Origin::Operator);
        if resumes_only || !changes_services(plan) {
            return Vec::new();
        }
        // Without a majority, none of the rest could be as it should.
        if let [Action { kind: ActionKind::Recover { survivor }, .. }] = plan.actions.as_slice() {
            return self.not_lost(survivor).into_iter().collect();
        }
        // Nor where the hosts of the leader and its standby are lost.
        if plan.actions.iter().any(|action| action.verb() == Verb::Failover) {
            return Vec::new();
        }
        let of_silent = |action: &Action| repairs_etcd(cluster_state, action);
        if plan.serving().all(of_silent) {
            return Vec::new();
        }
        let mut findings = readiness::refusals(self.cluster, plan, cluster_state);
        findings.extend(self.unknown_units(plan));
        let away: Vec<&NodeName> = crate::plan::left_out(self.cluster, self.hosts).collect();
        let shuts_out = self.shuts_out(plan, cluster_state);
        // A cluster that only has to be started is, as far as it goes.
        let only_starts = crate::plan::voters::exists(self.cluster, self.hosts)
            && plan
                .serving()
                .all(|action| action.verb() == Verb::Start && action.parts().into_values().all(FileChanges::is_empty));
        let needed = |name: &&NodeName| {
            needed(self.cluster, name, plan, cluster_state, shuts_out, only_starts).or_else(|| self.undecided(name))
        };
        findings.extend(away.iter().filter_map(needed));
        // What takes a member out judges the others by itself, and a pause stops nobody.
        let harmless = |verb| matches!(verb, Verb::Start | Verb::Join | Verb::Leave | Verb::Pause);
        let starting = plan.actions.iter().any(|action| harmless(action.verb()) || of_silent(action));
        let (voters, quorum) = (cluster_state.voters.serving.len(), cluster_state.voters.quorum(self.cluster));
        let stops = |action: &Action| action.verb() == Verb::Restart && action.component() == Some(ComponentName::Etcd);
        // Without a host that stays away, what stops no voter can be done all the same.
        let harmless = !away.is_empty() && voters >= quorum && !plan.actions.iter().any(stops);
        // Those that start or join here do so before others stop.
        let coming = |action: &&Action| action.starts(ComponentName::Etcd) || of_silent(action);
        let spare = voters + plan.actions.iter().filter(coming).count() > quorum;
        // Without a majority, all that can start does, and then the others.
        let one_too_many = voters >= quorum && !spare && plan.actions.iter().any(stops);
        if voters <= quorum && !starting && !harmless || one_too_many {
            let text = msg!("too few etcd members are healthy for a safe change (healthy: {voters}, quorum: {quorum})");
            let remedy = if cluster_state.voters.unstarted {
                msg!(
                    "An etcd member was added but never started. Run `quorate node remove NAME` to remove it, which lowers the quorum."
                )
            } else {
                msg!("Recover the unavailable etcd members first.")
            };
            findings.push(Finding::down("change.quorum", "cluster", text).remedy(remedy));
        }
        // A Patroni that is refused the login which it has already can't lead before this.
        let lets_in =
            plan.actions.iter().any(|action| action.verb() == Verb::DisableAuth) && !plan.touches(rules::LOGS_IN);
        let store = ComponentName::Etcd;
        if cluster_state.failsafe && !lets_in && !plan.actions.iter().any(|action| action.starts(store)) {
            let text = msg!("Patroni is in failsafe mode because it cannot reach etcd");
            let remedy = msg!("Run `systemctl status {service}` on the nodes.", service = store.as_str());
            findings.push(Finding::down("change.failsafe", "cluster", text).remedy(remedy));
        }
        if cluster_state.leader.is_none() && !starting && !lets_in && plan.bootstrap.is_none() {
            findings.push(no_leader());
        }
        findings
    }

    /// Refuses to start services whose state is unknown. If they are running, a start would replace their files without a rollback.
    fn unknown_units(&self, plan: &Plan) -> Vec<Finding> {
        let starts =
            |name| plan.actions.iter().any(|action| action.verb() == Verb::Start && action.node() == Some(name));
        let unknown = self.hosts.iter().filter(|(name, host)| host.lacks_unit_states() && starts(*name));
        let finding = |(name, _): (&NodeName, _)| {
            Finding::down("host.answers", name, msg!("systemd did not report the state of the services"))
                .remedy(msg!("Run `systemctl status` on the node to check that systemd responds."))
        };
        unknown.map(finding).collect()
    }

    /// Returns whether a member that is away now could not talk to the others behind this change: they demand certificates then, or run another
    /// minor release.
    fn shuts_out(&self, plan: &Plan, cluster_state: &ClusterState) -> bool {
        let line = |version: Version| (version.major(), version.minor());
        let programs = self.desired.iter().flat_map(|desired| desired.nodes.values()).flat_map(|node| &node.programs);
        let mut wanted = programs.filter(|program| program.component == ComponentName::Etcd);
        let running = || cluster_state.voters.versions.values();
        let does = |rule: &str| plan.actions.iter().any(|action| action.rules.contains(&rule));
        does(rules::DEMANDS_CERTIFICATES)
            || wanted.any(|program| {
                let changes = rules::of_program(program.component).is_some_and(|rule| does(rule.id));
                changes && running().any(|version| line(*version) != line(program.version))
            })
    }

    /// Refuses an inventory that lacks nodes which still belong to the cluster: they vote, and the others would tell them no more who has the VIP,
    /// so that they would take it.
    pub(in crate::plan) fn taken_out(&self) -> Vec<Finding> {
        let Some(cluster_state) = self.cluster_state else { return Vec::new() };
        // A Patroni member that is neither a VRRP peer nor a server of HAProxy was never a node of the inventory.
        let peers = self.hosts.values().filter_map(HostView::outdated_vrrp_peers).flatten();
        let peers: BTreeSet<IpAddr> = peers.chain(self.hosts.values().flat_map(shape::outdated_servers)).collect();
        let was_peer = |address: &str| address.parse().is_ok_and(|address| peers.contains(&address));
        let ours = |name: &str| self.cluster.nodes.iter().any(|node| node.name.as_str() == name);
        let listed = cluster_state.listed.iter().filter(|(name, address)| !ours(name) && was_peer(address));
        let listed: BTreeSet<&String> = listed.map(|(name, _)| name).collect();
        let finding = |name: &String| {
            let text = msg!("{name} is still a member of the cluster, but is missing from the inventory");
            let remedy = if listed.contains(name) {
                msg!("Add the node to the inventory again, then run `quorate node remove {name}` to remove it safely.")
            } else {
                msg!(
                    "If the host is permanently lost, run `quorate node remove {name}`. Otherwise add the node to the inventory again."
                )
            };
            Finding::down("change.refused", name, text).remedy(remedy)
        };
        // A node that has only lost the role `etcd` is reported with the other changes of roles.
        let lost_role = |name: &str| {
            self.cluster.nodes.iter().any(|node| node.name.as_str() == name && !node.has_role(NodeRole::Voter))
        };
        let voters = cluster_state.voters.others.iter().filter(|name| !lost_role(name));
        let names: BTreeSet<&String> = listed.iter().copied().chain(voters).collect();
        names.into_iter().map(finding).collect()
    }

    /// Refuses a new machine under the name of one that still runs: it would take the place of that one, which may lead.
    pub(super) fn moved(&self) -> Vec<Finding> {
        let listed = self.cluster_state.map(|state| &state.listed);
        let moved = |node: &Node| {
            let address: IpAddr = listed?.get(node.name.as_str())?.parse().ok()?;
            if address == node.address {
                return None;
            }
            let text = match &node.dns_name {
                Some(name) => msg!(
                    "{node} is still running at {address}, but its DNS name {name} resolves to {wanted}",
                    node = node.name,
                    wanted = node.address
                ),
                None => msg!(
                    "{node} is still running at {address}, but its address in the inventory is {wanted}",
                    node = node.name,
                    wanted = node.address
                ),
            };
            let remedy = if address.is_ipv6() != node.address.is_ipv6() {
                msg!("A cluster cannot change between IPv4 and IPv6. Write the address {address} in the inventory.")
            } else if node.dns_name.is_some() {
                msg!(
                    "Correct the DNS record, or write the address {address} in the inventory. To replace the host, power off the old one first."
                )
            } else {
                msg!(
                    "Power off the old host first. Alternatively, give the new host another name, then remove the old one with `quorate node remove {node}`.",
                    node = node.name
                )
            };
            Some(Finding::down("change.refused", &node.name, text).remedy(remedy))
        };
        self.cluster.nodes.iter().filter_map(moved).collect()
    }
}

impl Preflight<'_> {
    /// Refuses to confirm a change of the proxies that a skipped host may be about to roll back.
    fn undecided(&self, name: &NodeName) -> Option<Finding> {
        let node = self.cluster.node(name)?;
        let units = [ComponentName::Haproxy, ComponentName::Keepalived].into_iter().filter(|one| node.runs(*one));
        let is_open = |unit: &String| {
            self.hosts
                .values()
                .filter_map(|host| host.state.as_ref())
                .any(|state| state.entries.contains_key(&rollback_timer(unit)))
        };
        let unit = units.map(ComponentName::unit).find(is_open)?;
        let why = msg!("an interrupted change to {unit} has not been rolled back yet");
        let text = msg!("{name} is unreachable and cannot be skipped: {why}");
        Some(Finding::down("host.answers", name, text).remedy(msg!("Wait two minutes, then run the command again.")))
    }
}

/// Clearing a manual state does not count: it stops no service, and may be what ends an outage.
fn changes_services(plan: &Plan) -> bool {
    plan.serving().any(|action| action.verb() != Verb::Clear)
}

/// Says that nobody leads, or that not all name the same one.
pub fn no_leader() -> Finding {
    Finding::down("change.leader", "cluster", msg!("the cluster has no leader that all members agree on"))
        .remedy(super::VERIFY_FIRST.to_message())
}

/// Why a plan can't be carried out without a host that is away.
fn needed(
    cluster: &Cluster,
    name: &NodeName,
    plan: &Plan,
    cluster_state: &ClusterState,
    shuts_out: bool,
    only_starts: bool,
) -> Option<Finding> {
    let mut there = plan.actions.iter().filter(|action| action.node() == Some(name));
    let node = cluster.node(name)?;
    let reloads_together =
        |action: &Action| matches!(action.kind, ActionKind::ReloadTogether { component, .. } if node.runs(component));
    let uses_etcd = node.has_role(NodeRole::Voter) || node.has_role(NodeRole::Database);
    // A whole node can be removed without its host. A host that stays in the cluster would start a removed role's service at boot.
    let needs_host =
        |action: &Action| action.verb() != Verb::Leave || matches!(action.kind, ActionKind::LeaveRole { .. });
    let why = match &cluster_state.leader {
        None if only_starts => return None,
        None => msg!("all hosts are needed to install or start a cluster"),
        Some(leader) if leader == name => msg!("it is the leader"),
        Some(_) if there.any(needs_host) => msg!("the plan has actions for this node"),
        // One that etcd has taken out counts no more among those that would have to agree.
        Some(_)
            if node.has_role(NodeRole::Voter)
                && !cluster_state.voters.removed.contains(name)
                && plan.actions.iter().any(|action| action.verb() == Verb::Join) =>
        {
            msg!("an etcd member cannot be added while another one is unavailable")
        }
        // Until all have it, they do not understand each other: a host that comes back with the former values would take the VIP, too.
        Some(_) if plan.actions.iter().any(reloads_together) => {
            msg!("part of the change must reach all hosts at the same time")
        }
        Some(_)
            if routing::all()
                .filter(|(name, _)| node.runs(*name))
                .filter_map(|(_, one)| one.login())
                .any(|login| plan.touches(login.password_rule)) =>
        {
            msg!("with its old password, its PgBouncer would reject all clients after this change")
        }
        Some(_) if shuts_out && uses_etcd => {
            msg!("with its old configuration the node could not rejoin etcd after this change")
        }
        Some(_) => return None,
    };
    let text = msg!("{name} is unreachable and cannot be skipped: {why}");
    let leader = cluster_state.leader.as_ref().filter(|leader| *leader == name);
    let remedy = leader.and_then(|leader| silent_leader_hint(cluster_state, leader));
    Some(
        Finding::down("host.answers", name, text)
            .remedy(remedy.unwrap_or_else(|| msg!("Make the host reachable first."))),
    )
}

/// Returns whether an action writes the files of an etcd member that does not serve. A member that has lost its certificates needs that.
fn repairs_etcd(state: &ClusterState, action: &Action) -> bool {
    let serves = action.node().is_none_or(|node| state.voters.serving.contains(node));
    action.verb() == Verb::Write && action.component() == Some(ComponentName::Etcd) && !serves
}
