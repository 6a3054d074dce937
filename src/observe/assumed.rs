//! Plans a change without hosts: it assumes a healthy cluster on which another inventory was applied.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::collect::{Unreachable, adjust_to_cluster, wanted};
use super::{Observation, ObserveError, RunContext, detours};
use crate::cluster::{Cluster, Daemon, Durability, Facts, Node, NodeName, NodeRole, Os, Readers, Tls};
use crate::component::{self, Desired, Inputs, etcd, postgresql};
use crate::health::{ClusterState, Login, ServerSessions, Voters};
use crate::inventory;
use crate::message::{Message, msg};
use crate::plan::{self, Applied, Hosts, ObservedNode, role_mark};

/// A cluster that runs exactly with its inventory.
pub struct AssumedCluster<'a> {
    cluster: &'a Cluster,
    os: Option<&'a Os>,
    desired: Desired,
    hosts: Hosts,
    applied: Applied,
}

impl<'a> AssumedCluster<'a> {
    /// `text` is the inventory of `cluster`. `context` supplies the secrets and the templates.
    pub fn new(
        context: &RunContext<'_>,
        cluster: &'a Cluster,
        text: &str,
        os: Option<&'a Os>,
    ) -> Result<Self, ObserveError> {
        let mut hosts = Hosts::new();
        let mut facts = assumed_facts(cluster, os).facts;
        // A change from these modes has the larger effect on clients.
        for facts in facts.values_mut() {
            facts.access = crate::cluster::AccessModes::UNRECORDED;
        }
        let desired = wanted(&RunContext { cluster, ..*context }, facts, &mut hosts)?;
        let applied = Applied {
            generation: 1,
            settings: desired.dcs.clone(),
            roles: desired.roles.iter().map(|(name, sql)| (name.clone(), role_mark("", sql.expose()))).collect(),
            extensions: desired.extensions.clone(),
            inventory: text.to_owned(),
            access: Some(desired.access),
            ..Applied::default()
        };
        Ok(Self { cluster, os, desired, hosts, applied })
    }

    /// Describes what a plan takes for granted.
    pub fn assumptions(&self) -> Vec<Message> {
        let mut all = vec![
            msg!("the cluster is healthy, has no manual changes, and keeps its secrets and certificates"),
            msg!("new nodes are empty and pass the preflight checks"),
        ];
        all.extend(self.leader().map(|node| msg!("{node} is the leader", node = node.name)));
        all.extend(self.vip_holder().map(|node| msg!("{node} holds the VIP", node = node.name)));
        if let Some(site) = &self.cluster.site {
            all.push(msg!("{site} is the active site", site = site.name));
            all.push(msg!("the inventory of the other site does not change"));
        }
        if self.cluster.postgresql.version.is_none() {
            all.push(msg!("the cluster runs PostgreSQL {major}", major = self.major()));
        }
        all.extend(assumed_facts(self.cluster, self.os).assumptions);
        all
    }

    /// Returns what `observe` would find for the inventory of `context`.
    pub async fn observe(&self, context: &RunContext<'_>) -> Result<Observation, ObserveError> {
        let look = async |context: &RunContext<'_>| Ok((self.look(context)?, Unreachable::new()));
        detours::first_stage(context, true, look).await
    }

    fn look(&self, context: &RunContext<'_>) -> Result<Observation, ObserveError> {
        let (mut hosts, mut facts) = (Hosts::new(), assumed_facts(context.cluster, self.os).facts);
        for facts in facts.values_mut() {
            facts.postgresql.of_cluster = Some(self.major());
            facts.access = self.desired.access;
        }
        let mut desired = wanted(context, facts, &mut hosts)?;
        for (node, wanted) in
            context.cluster.nodes.iter().filter_map(|node| Some((node, desired.nodes.get(&node.name)?)))
        {
            let installed = self.desired.nodes.get(&node.name).filter(|_| self.has(node));
            let mut state =
                installed.map_or_default(|installed| ObservedNode::assumed(installed, self.cluster.name.as_str()));
            state.add_missing_units(wanted);
            let host = hosts.entry(node.name.clone()).or_default();
            if let Some((installed, former)) = installed.zip(self.hosts.get(&node.name)) {
                state.data = former.folders.values().cloned().collect();
                state.applied = Some(Applied { sums: state.sums.clone(), ..self.applied.clone() });
                let differing = plan::unclear(wanted, &state);
                let files = installed.files.iter().filter(|file| differing.contains(&file.path));
                host.live = files.map(|file| (file.path.clone(), file.content.expose().to_owned())).collect();
            }
            host.state = Some(state);
        }
        let state = self.state(context)?;
        adjust_to_cluster(context, &hosts, &state, true, &mut desired)?;
        Ok(Observation::planned(context, hosts, desired, state, Vec::new(), Instant::now()))
    }

    /// Returns whether a node of the new inventory is a host of this cluster.
    fn has(&self, node: &Node) -> bool {
        self.cluster.node(&node.name).is_some_and(|former| former.address == node.address)
    }

    fn major(&self) -> u16 {
        self.leader().and_then(|node| self.hosts.get(&node.name)).map_or(0, |host| host.postgresql)
    }

    fn leader(&self) -> Option<&Node> {
        self.cluster.database_nodes().find(|node| self.cluster.can_promote(node))
    }

    fn vip_holder(&self) -> Option<&Node> {
        if self.cluster.leader_vip().is_some() { self.leader() } else { self.cluster.vip_candidates().next() }
    }

    /// Returns the nodes with a role that the new inventory would query for it.
    fn queried(&self, new: &Cluster, role: NodeRole) -> BTreeSet<NodeName> {
        let kept = new.with_role(role).filter(|node| self.has(node) && self.cluster.has_role(&node.name, role));
        kept.map(|node| node.name.clone()).collect()
    }

    fn state(&self, context: &RunContext<'_>) -> Result<ClusterState, ObserveError> {
        let (old, new) = (self.cluster, context.cluster);
        let (leader, members) = (self.leader().map(|node| &node.name), self.queried(new, NodeRole::Database));
        let replicas = || old.database_nodes().filter(|node| Some(&node.name) != leader);
        let mut eligible: Vec<&Node> = replicas().filter(|node| !node.tags.nosync).collect();
        eligible.sort_by_key(|node| (Reverse(node.tags.sync_priority), node.tags.nofailover));
        eligible.truncate(match old.durability {
            Durability::Async => 0,
            Durability::Quorum | Durability::QuorumStrict => usize::MAX,
            Durability::Sync | Durability::SyncStrict => old.patroni.synchronous_node_count as usize,
        });
        let synchronous = names(eligible);
        let server = |node: &Node| {
            let (in_recovery, definitions) =
                (Some(&node.name) != leader, inventory::parameter_definitions(self.major()));
            (node.name.clone(), postgresql::assumed_server(old, &self.desired, node, in_recovery, definitions))
        };
        Ok(ClusterState {
            leader: leader.cloned(),
            streaming: names(replicas().filter(|node| node.delay.is_none())),
            delayed: names(replicas().filter(|node| node.delay.is_some())),
            read_servers: self.read_servers(&synchronous),
            synchronous,
            listed: old.database_nodes().map(|node| (node.name.to_string(), node.address.to_string())).collect(),
            api_in_the_clear: members.iter().filter(|_| old.tls == Tls::Off).cloned().collect(),
            databases: old.database_nodes().filter(|node| members.contains(&node.name)).map(server).collect(),
            members,
            voters: self.voters(context)?,
            vip_holder: self.vip_holder().map(|node| node.name.clone()),
            is_standby: old.migrate.is_some() && new.migrate.is_some(),
            settings: Some(self.desired.dcs.clone()),
            timeline: Some(1),
            without_database: names(new.nodes.iter().filter(|node| !node.has_role(NodeRole::Database))),
            ..ClusterState::default()
        })
    }

    fn voters(&self, context: &RunContext<'_>) -> Result<Voters, ObserveError> {
        let (old, new) = (self.cluster, context.cluster);
        let serving = self.queried(new, NodeRole::Voter);
        let listed: BTreeSet<String> = old.voters().map(|node| node.name.to_string()).collect();
        let facts: BTreeMap<NodeName, Facts> = assumed_facts(old, self.os).facts;
        let nodes = Inputs { cluster: old, facts: &facts, secrets: context.secrets }.nodes()?;
        let versions = nodes.iter().map(|node| (node.node.name.clone(), node.version(Daemon::Etcd)));
        Ok(Voters {
            leader: serving.first().cloned(),
            removed: names(new.voters().filter(|node| !old.has_role(&node.name, NodeRole::Voter))),
            non_voters: names(new.nodes.iter().filter(|node| !node.has_role(NodeRole::Voter))),
            others: old
                .voters()
                .filter(|node| !new.has_role(&node.name, NodeRole::Voter))
                .map(|node| node.name.to_string())
                .collect(),
            versions: versions.filter(|(name, _)| serving.contains(name)).collect(),
            login: Some(if self.desired.nodes.values().all(etcd::can_log_in) {
                Login::Accepted
            } else {
                Login::NotDemanded
            }),
            listed: listed.len(),
            lists: serving.iter().map(|name| (name.clone(), listed.clone())).collect(),
            serving,
            ..Voters::default()
        })
    }

    fn read_servers(&self, synchronous: &BTreeSet<NodeName>) -> Vec<ServerSessions> {
        let mut servers = Vec::new();
        for route in self.cluster.read_routes() {
            for node in route.candidates() {
                let is_replica = self.leader().is_some_and(|leader| leader.name != node.name);
                let is_up = match route.readers {
                    Some(Readers::Any) => true,
                    Some(Readers::Sync) => synchronous.contains(&node.name),
                    Some(Readers::Async) => is_replica && !synchronous.contains(&node.name),
                    Some(Readers::Replicas) | None => is_replica,
                };
                servers.push(ServerSessions {
                    backend: route.section.clone(),
                    server: node.name.to_string(),
                    sessions: 0,
                    is_up,
                });
            }
        }
        servers
    }
}

fn assumed_facts(cluster: &Cluster, os: Option<&Os>) -> component::AssumedFacts {
    os.into_iter().fold(component::assumed_facts(cluster), component::AssumedFacts::on)
}

fn names<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> BTreeSet<NodeName> {
    nodes.into_iter().map(|node| node.name.clone()).collect()
}
