//! What a run would see of a cluster that is as its inventory says, for a test to change either side and ask for the plan.

use std::collections::{BTreeMap, BTreeSet};

use quorate::cluster::{ClientNetwork, Cluster, ComponentName, Facts, Node, NodeName, NodeRole, Secrets, Version};
use quorate::component::{DataFolders, Desired, DesiredNode, Inputs, Templates, desired, postgresql};
use quorate::health::{ClusterState, Survey, Voters};
use quorate::plan::{Action, Applied, HostView, Hosts, LiveFiles, ObservedNode, Plan, PlanInputs, role_mark};

use super::{cluster, debian, facts, postgres, secrets};

/// When every process of `ObservedNode::assumed` has started.
pub(crate) const STARTED: f64 = 2000.0;
/// Between the two hosts' looks: who leads, who holds what.
pub(crate) const LEADER: &str = "db01";
pub(crate) const ETCD_LEADER: &str = "db02";
const SALT: &str = "salt";

/// A cluster as it is seen.
#[derive(Clone)]
pub(crate) struct Look {
    pub(crate) cluster: Cluster,
    pub(crate) secrets: Secrets,
    pub(crate) memory: u64,
    /// Puts the hosts' firewall into their facts.
    firewall: fn(&mut Facts),
    pub(crate) desired: Desired,
    pub(crate) nodes: BTreeMap<NodeName, ObservedNode>,
    pub(crate) live: BTreeMap<NodeName, LiveFiles>,
    pub(crate) cluster_state: ClusterState,
    pub(crate) data: BTreeMap<NodeName, DataFolders>,
}

pub(crate) fn name(node: &str) -> NodeName {
    NodeName::new(node).unwrap()
}

/// The network of the VIP of the test clusters.
pub(crate) fn vip_network() -> ClientNetwork<'static> {
    ClientNetwork { address: [192, 168, 13, 48].into(), interface: None, prefix: None }
}

fn render(cluster: &Cluster, secrets: &Secrets, memory: u64, firewall: fn(&mut Facts)) -> Desired {
    static TEMPLATES: std::sync::LazyLock<Templates> = std::sync::LazyLock::new(|| Templates::embedded().unwrap());
    let mut facts = facts(cluster, &debian("13"));
    for facts in facts.values_mut() {
        facts.memory_bytes = memory;
        firewall(facts);
    }
    desired(&Inputs { cluster, facts: &facts, secrets }, &TEMPLATES).unwrap()
}

/// The data folders of etcd and PostgreSQL.
pub(crate) fn folders(etcd: &str, postgresql: &str) -> DataFolders {
    [(ComponentName::Etcd, etcd.to_owned()), (ComponentName::Postgresql, postgresql.to_owned())].into()
}

fn folders_of(cluster: &Cluster, node: &Node) -> DataFolders {
    let postgresql = match &cluster.postgresql.data_dir {
        Some(folder) => folder.display().to_string(),
        None => format!("/var/lib/postgresql/17/{}", cluster.name.as_str()),
    };
    let mut folders = folders(&cluster.etcd.data_dir.display().to_string(), &postgresql);
    folders.retain(|component, _| node.runs(*component));
    folders
}

impl Look {
    /// The article's three nodes, all as desired.
    pub(crate) fn settled() -> Self {
        Self::of(cluster(3))
    }

    /// The same on hosts where firewalld runs.
    pub(crate) fn behind_firewalld() -> Self {
        Self::on(cluster(3), |facts| facts.firewalld = Some(Version::new(1, 3, 3)))
    }

    /// The same on hosts where ufw is on.
    pub(crate) fn behind_ufw() -> Self {
        Self::on(cluster(3), |facts| facts.ufw = true)
    }

    /// A cluster that is as its inventory says.
    pub(crate) fn of(cluster: Cluster) -> Self {
        Self::on(cluster, |_| ())
    }

    fn on(cluster: Cluster, firewall: fn(&mut Facts)) -> Self {
        let (secrets, memory) = (secrets(&cluster), 4 << 30);
        let desired = render(&cluster, &secrets, memory, firewall);
        let data: BTreeMap<_, _> =
            cluster.nodes.iter().map(|node| (node.name.clone(), folders_of(&cluster, node))).collect();
        let roles = desired.roles.iter().map(|(name, sql)| (name.clone(), role_mark(SALT, sql.expose()))).collect();
        let applied = Applied {
            generation: 1,
            step: None,
            build: None,
            settings: desired.dcs.clone(),
            roles,
            salt: SALT.to_owned(),
            extensions: desired.extensions.clone(),
            ..Applied::default()
        };
        let nodes = desired
            .nodes
            .iter()
            .map(|(name, wanted)| {
                let mut node = observed(wanted);
                node.data.extend(data[name].values().cloned());
                node.applied = Some(applied.clone());
                (name.clone(), node)
            })
            .collect();
        let text = |file: &quorate::component::File| (file.path.clone(), file.content.expose().to_owned());
        let live =
            desired.nodes.iter().map(|(name, node)| (name.clone(), node.files.iter().map(text).collect())).collect();
        let names = |role| cluster.with_role(role).map(|node| node.name.clone()).collect::<BTreeSet<_>>();
        let (all, serving) = (names(NodeRole::Database), names(NodeRole::Voter));
        let etcd_leader = serving.get(&name(ETCD_LEADER)).or(serving.first()).cloned();
        let cluster_state = ClusterState {
            leader: Some(name(LEADER)),
            streaming: all.iter().filter(|node| node.as_str() != LEADER).cloned().collect(),
            synchronous: [name("db02")].into(),
            members: all.clone(),
            voters: Voters { leader: etcd_leader, serving, ..Voters::default() },
            vip_holder: cluster.vip_candidates().next().map(|node| node.name.clone()),
            settings: Some(desired.dcs.clone()),
            timeline: Some(1),
            databases: (cluster.database_nodes())
                .map(|node| {
                    let mut database = postgres::database(&desired, node, node.name.as_str() != LEADER);
                    if let Some(command) =
                        quorate::component::patroni::restore_command(&cluster).filter(|_| database.in_recovery)
                    {
                        database.parameters.get_mut("restore_command").unwrap().setting = command;
                    }
                    if let Some(command) = postgresql::archive_command(&cluster) {
                        database.parameters.get_mut("archive_command").unwrap().setting = command;
                    }
                    (node.name.clone(), database)
                })
                .collect(),
            ..ClusterState::default()
        };
        Self { cluster, secrets, memory, firewall, desired, nodes, live, cluster_state, data }
    }

    /// Changes what is wanted; what is there stays.
    pub(crate) fn wants(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self.desired = render(&self.cluster, &self.secrets, self.memory, self.firewall);
        self
    }

    /// Gives the running cluster an inventory with other nodes, roles or another entry address. New hosts are empty.
    pub(crate) fn reshaped(mut self, cluster: Cluster) -> Self {
        let state = &mut self.cluster_state;
        let member = |node: &Node| (node.name.to_string(), node.address.to_string());
        state.listed = self.cluster.database_nodes().map(member).collect();
        let is_voter = |node: &NodeName| cluster.has_role(node, NodeRole::Voter);
        let (serving, others): (BTreeSet<_>, BTreeSet<_>) = state.voters.serving.iter().cloned().partition(is_voter);
        state.voters.others = others.iter().map(ToString::to_string).collect();
        state.voters.removed =
            cluster.voters().map(|node| node.name.clone()).filter(|node| !serving.contains(node)).collect();
        state.voters.serving = serving;
        state.databases.retain(|node, _| cluster.has_role(node, NodeRole::Database));
        for node in self.nodes.values_mut() {
            node.applied.as_mut().unwrap().sums.clone_from(&node.sums);
        }
        self.data = cluster.nodes.iter().map(|node| (node.name.clone(), folders_of(&cluster, node))).collect();
        let mut look = self.wants(|look| look.cluster = cluster);
        for (name, wanted) in &look.desired.nodes {
            look.nodes.entry(name.clone()).or_default().add_missing_units(wanted);
        }
        look
    }

    /// Changes what is there on one host.
    pub(crate) fn has(mut self, node: &str, change: impl FnOnce(&DesiredNode, &mut ObservedNode)) -> Self {
        let node = name(node);
        change(&self.desired.nodes[&node], self.nodes.get_mut(&node).unwrap());
        self
    }

    pub(crate) fn plan(&self) -> Plan {
        let Self { cluster, desired, cluster_state, .. } = self;
        Plan::make(PlanInputs { cluster, desired, hosts: &self.hosts(), cluster_state })
    }

    pub(crate) fn hosts(&self) -> Hosts {
        let host = |(name, folders): (&NodeName, &DataFolders)| {
            let view = HostView {
                state: self.nodes.get(name).cloned(),
                live: self.live.get(name).cloned().unwrap_or_default(),
                folders: folders.clone(),
                ..HostView::default()
            };
            (name.clone(), view)
        };
        self.data.iter().map(host).collect()
    }
}

/// The hosts of a cluster that all answer the first question with the same.
pub(crate) fn all_like(cluster: &Cluster, survey: &Survey) -> Hosts {
    let host = HostView { survey: Some(Survey { asked: 1e9, ..survey.clone() }), ..HostView::default() };
    cluster.nodes.iter().map(|node| (node.name.clone(), host.clone())).collect()
}

/// A host on which everything is as desired.
pub(crate) fn observed(wanted: &DesiredNode) -> ObservedNode {
    ObservedNode { identity: BTreeMap::new(), ..ObservedNode::assumed(wanted, "ha") }
}

/// The ids of a plan's actions, in order.
pub(crate) fn ids(plan: &Plan) -> Vec<&str> {
    plan.actions.iter().map(|action| action.id.as_str()).collect()
}

/// The only action of a plan.
#[track_caller]
pub(crate) fn only(plan: &Plan) -> &Action {
    assert_eq!(plan.actions.len(), 1, "{:?}", ids(plan));
    &plan.actions[0]
}

/// An action's reasons as they are shown.
pub(crate) fn reasons(action: &Action) -> Vec<String> {
    action.why.iter().map(ToString::to_string).collect()
}

/// A version that is not the one that is rendered by default.
pub(crate) const OTHER: Version = Version::new(99, 1, 2);
