//! A cluster that is being adopted. The node program's own tests cover the files; this model checks the order of the steps.
//!
//! It has its own daemons for both sides. The other modules of the fake only see bare hosts that get packages and programs.

mod daemons;
mod existing;

use std::collections::BTreeMap;
use std::time::Duration;

use quorate::cluster::{Cluster, NodeName};
use quorate::host::{Command, Output};
use quorate::protocol::AdoptedService::{self, Etcd, Haproxy, Keepalived, Patroni};
use quorate::protocol::{
    AdoptionStatus, AdoptionStep, HostAdoption, Request, Response, ServerState, ServiceSides, Sessions, Side,
    StoreChange, StoreKeys, TaskRequest, UnitAction,
};
use serde_json::{Value, json};

use self::daemons::Dcs;
use super::{Shared, World, task_of};

/// How long the node program waits for another host to release the VIP.
const RELEASE_SECONDS: f64 = 59.0;
const RECEIVER_TIMEOUT: f64 = 60.0;

/// What runs on the hosts before the adoption. db01 has the primary, and db02 the VIP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// A synchronous cluster with a Patroni before 3.1. Neither side's Patroni can use the other side's etcd.
    OwnEtcd,
    /// A synchronous cluster whose etcd has quorate's ports, API and keys. Every Patroni uses the etcd that has a quorum.
    CompatibleEtcd,
    /// A synchronous cluster whose DCS keeps running.
    ExternalDcs,
    /// A server without Patroni, and two empty hosts.
    SingleServer,
}

#[derive(Debug, Clone)]
struct Service {
    /// The side whose units are enabled.
    side: Option<Side>,
    runs_on: Vec<Side>,
    running: Option<Side>,
}

#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about a server")]
struct Server {
    is_running: bool,
    is_primary: bool,
    /// The primary that a replica connects to.
    source: Option<NodeName>,
    /// The synchronous standby of a primary.
    standby: Option<NodeName>,
    is_pinned: bool,
    /// Whether its Patroni has last read a configuration with `pause`.
    is_paused: bool,
}

#[derive(Debug, Clone, Default)]
struct Node {
    is_off: bool,
    /// The sides whose files the host keeps.
    kept: Vec<Side>,
    /// quorate's files.
    files: Vec<String>,
    services: BTreeMap<AdoptedService, Service>,
    server: Option<Server>,
    next_loop: f64,
    has_vip: bool,
    /// The keepalived that starts when no host has the VIP, and the time at which the step gives up.
    awaited: Option<(Side, f64)>,
}

#[derive(Debug, Clone)]
pub(crate) struct Adoption {
    origin: Origin,
    nodes: BTreeMap<NodeName, Node>,
    stores: BTreeMap<Side, Dcs>,
    /// The last time at which a side's keepaliveds had a master, or none of them was running.
    advertised: BTreeMap<Side, f64>,
    /// Whether a skipped host has booted with the other side's keepalived, and both sides still run. No command can prevent that.
    has_stray_keepalived: bool,
    /// A host that is off, and the time at which `wal_receiver_timeout` ends the streams from it.
    dead_stream: Option<(NodeName, f64)>,
    clock: f64,
    violations: Vec<String>,
    /// The addresses of the primary's clients.
    pub(crate) clients: Vec<String>,
    /// How many further changes of a side succeed before one fails between the two sides.
    pub(crate) fails_halfway: Option<usize>,
    pub(crate) switches: usize,
    pub(crate) promotions: usize,
}

impl Node {
    fn running(&self, service: AdoptedService) -> Option<Side> {
        self.services[&service].running
    }

    fn service(&mut self, service: AdoptedService) -> &mut Service {
        self.services.get_mut(&service).unwrap()
    }

    fn is_primary(&self) -> bool {
        self.server.as_ref().is_some_and(|server| server.is_running && server.is_primary)
    }

    fn is_on(&self, side: Side) -> bool {
        self.services.values().all(|service| service.runs_on.is_empty() || service.side == Some(side))
    }

    /// Enables and starts the units of a side.
    fn start(&mut self, service: AdoptedService, side: Side) {
        let service = self.service(service);
        (service.side, service.running) = (Some(side), service.runs_on.contains(&side).then_some(side));
    }

    fn status(&self) -> AdoptionStatus {
        let services = self.services.iter().filter(|(_, service)| !service.runs_on.is_empty());
        let sides = |service: &Service| ServiceSides { current: service.side, runs_on: service.runs_on.clone() };
        let (server, is_patroni_running) = (self.server.as_ref(), self.running(Patroni).is_some());
        AdoptionStatus {
            services: services.map(|(name, service)| (*name, sides(service))).collect(),
            server: server.map(|server| ServerState { is_running: server.is_running, is_primary: server.is_primary }),
            is_patroni_running,
            is_patroni_unpaused: is_patroni_running && server.is_some_and(|server| !server.is_paused),
            has_vip: self.has_vip,
        }
    }
}

impl Adoption {
    fn new(cluster: &Cluster, origin: Origin, clock: f64) -> Self {
        let node = |index: usize| {
            let service = |service| {
                let runs = origin != Origin::SingleServer && (origin, service) != (Origin::ExternalDcs, Etcd);
                let running = runs.then_some(Side::Old);
                (service, Service { side: Some(Side::Old), runs_on: running.into_iter().collect(), running })
            };
            let server = Server { is_running: true, is_primary: index == 0, ..Server::default() };
            Node {
                services: [Etcd, Patroni, Haproxy, Keepalived].map(service).into(),
                server: (index == 0 || origin != Origin::SingleServer).then_some(server),
                has_vip: index == 1 && origin != Origin::SingleServer,
                ..Node::default()
            }
        };
        Self {
            origin,
            nodes: cluster.nodes.iter().enumerate().map(|(index, one)| (one.name.clone(), node(index))).collect(),
            stores: [Side::Old, Side::New].map(|side| (side, Dcs::default())).into(),
            advertised: BTreeMap::new(),
            has_stray_keepalived: false,
            dead_stream: None,
            clock,
            violations: Vec::new(),
            clients: Vec::new(),
            fails_halfway: None,
            switches: 0,
            promotions: 0,
        }
    }

    fn node(&mut self, name: &NodeName) -> &mut Node {
        self.nodes.get_mut(name).unwrap()
    }

    /// Returns the running primary.
    pub(crate) fn primary(&self) -> Option<&NodeName> {
        self.nodes.iter().find(|(_, node)| node.is_primary()).map(|(name, _)| name)
    }

    /// Returns whether any host has the files of an adoption.
    pub(crate) fn has_files(&self) -> bool {
        self.nodes.values().any(|node| !node.kept.is_empty())
    }

    /// Returns whether a Patroni is paused, or between the sides.
    pub(crate) fn is_failover_off(&self) -> bool {
        let is_off = |node: &Node| {
            let (patroni, is_paused) =
                (&node.services[&Patroni], node.server.as_ref().is_some_and(|one| one.is_paused));
            patroni.side.is_none() || (patroni.running.is_some() && is_paused)
        };
        self.nodes.values().any(|node| !node.is_off && is_off(node))
    }

    /// Returns what keeps the hosts that have power from being a healthy cluster of this side.
    pub(crate) fn defects(&self, side: Side) -> Vec<String> {
        let nodes = || self.nodes.iter().filter(|(_, node)| !node.is_off);
        let has = |service| nodes().any(|(_, node)| node.services[&service].runs_on.contains(&side));
        let store = self.store(side).map(|store| &self.stores[&store]);
        let primary = self.primary().and_then(|name| self.nodes[name].server.as_ref());
        let mut checks = vec![
            ("no primary runs".to_owned(), primary.is_some()),
            ("automatic failover is off".to_owned(), !self.is_failover_off()),
            ("the primary lacks the lock".to_owned(), !has(Patroni) || store.and_then(Dcs::leader) == self.primary()),
            (
                "the primary has no synchronous standby".to_owned(),
                self.origin == Origin::SingleServer || primary.is_some_and(|server| server.standby.is_some()),
            ),
            (
                "the VIP is misplaced".to_owned(),
                nodes().filter(|(_, node)| node.has_vip).count() == usize::from(has(Keepalived)),
            ),
        ];
        for (name, node) in nodes() {
            let runs = |one: &Service| one.running == one.runs_on.contains(&side).then_some(side);
            checks.push((
                format!("{name} has {:?}", node.services),
                node.is_on(side) && node.services.values().all(runs),
            ));
            let is_healthy = node.server.as_ref().is_none_or(|server| server.is_running && !server.is_pinned);
            checks.push((format!("{name} has {:?}", node.server), is_healthy));
        }
        checks.into_iter().filter(|(_, holds)| !holds).map(|(text, _)| text).collect()
    }

    fn keep_old(&mut self, name: &NodeName, plan: &HostAdoption) {
        let node = self.node(name);
        let mut fits = plan.server.is_some() == node.server.is_some() && node.is_on(Side::Old);
        for part in &plan.services {
            let is_new = !part.files.is_empty() && (part.service != Patroni || plan.server.is_some());
            let service = node.service(part.service);
            fits &= part.old_units.is_empty() == service.running.is_none();
            service.runs_on = service.running.into_iter().chain(is_new.then_some(Side::New)).collect();
        }
        node.files = plan.services.iter().flat_map(|part| part.files.clone()).collect();
        node.kept = vec![Side::Old];
        self.violations.extend((!fits).then(|| format!("the plan for {name} does not describe its old services")));
    }

    /// Makes the replicas report a stream from this host until `wal_receiver_timeout` has passed without a reload.
    pub(crate) fn keep_dead_stream(&mut self, source: NodeName) {
        self.dead_stream = Some((source, self.clock + RECEIVER_TIMEOUT));
    }

    fn stop(&mut self, name: &NodeName, service: AdoptedService) -> Option<()> {
        let node = &self.nodes[name];
        let is_patroni = service == Patroni && node.running(Patroni).is_some();
        if let Some(server) = node.server.as_ref().filter(|server| is_patroni && server.is_running) {
            if !server.is_paused {
                self.violations.push(format!("Patroni on {name} is stopped without a pause, which stops PostgreSQL"));
                return None;
            }
            if server.standby.is_some() && !server.is_pinned {
                self.violations.push(format!("Patroni on {name} restarts while its synchronous standby is not pinned"));
            }
        }
        let node = self.node(name);
        (node.service(service).side, node.service(service).running) = (None, None);
        node.has_vip &= service != Keepalived;
        Some(())
    }

    fn switch(&mut self, name: &NodeName, service: AdoptedService, to: Side, awaits_release: bool) -> Option<()> {
        self.nodes[name].kept.contains(&to).then_some(())?;
        let (clock, origin) = (self.clock, self.origin);
        // The step pins a synchronous primary itself, and restarts its Patroni as long as that is paused.
        let node = self.node(name);
        let is_synchronous = service == Patroni && origin != Origin::SingleServer && node.is_primary();
        let is_behind = node.services[&service].side != Some(to);
        let primary = node.server.as_mut().filter(|server| is_synchronous && (is_behind || server.is_paused));
        if is_behind || primary.is_some() {
            if let Some(server) = primary {
                server.is_pinned |= server.standby.is_some();
            }
            self.stop(name, service)?;
            self.switches += 1;
            if self.fails_halfway.take_if(|left| *left == 0).is_some() {
                return None;
            }
            self.fails_halfway = self.fails_halfway.map(|left| left - 1);
            let node = self.node(name);
            if let Some(server) = node.server.as_mut().filter(|_| service == Patroni) {
                (server.is_paused, node.next_loop) = (true, clock + 1.0);
                // Patroni 3.1 and later take the value over at their start.
                server.is_pinned &= !is_synchronous || (origin, to) == (Origin::OwnEtcd, Side::Old);
            }
        }
        let has_store = self.store(to).is_some();
        let node = self.node(name);
        if awaits_release && node.running(service).is_none() {
            node.awaited = Some((to, clock + RELEASE_SECONDS));
            return Some(());
        }
        node.start(service, to);
        if let Some(server) =
            node.server.as_mut().filter(|_| (origin, service, to) == (Origin::SingleServer, Patroni, Side::Old))
        {
            server.is_running = true;
        }
        // Patroni listens only when it has read its DCS.
        (service != Patroni || node.running(Patroni).is_none() || has_store).then_some(())
    }

    fn change_keys(&mut self, side: Side, change: &StoreChange) -> Option<StoreKeys> {
        let store = self.stores.get_mut(&self.store(side)?).unwrap();
        let is_running = |name: &&NodeName| self.nodes[*name].server.as_ref().is_some_and(|server| server.is_running);
        let keys = StoreKeys {
            is_paused: store.pause == Some(true),
            leader: store.leader().map(NodeName::to_string),
            sync: store.sync.clone(),
            running: store.members.keys().filter(is_running).map(NodeName::to_string).collect(),
            members: store.members.iter().map(|(name, (is_paused, _))| (name.to_string(), *is_paused)).collect(),
        };
        match change {
            StoreChange::Read => {}
            StoreChange::Pause | StoreChange::Share => *store.pause.as_mut()? = true,
            StoreChange::Resume => store.pause = Some(false),
            StoreChange::Seed { sync, primary, .. } => {
                (store.pause, store.sync) = (Some(true), sync.clone());
                store.lock.take_if(|(holder, _)| primary.as_ref().is_some_and(|primary| primary != holder.as_str()));
            }
        }
        Some(keys)
    }
}

impl World {
    pub(crate) fn adoption(&mut self) -> &mut Adoption {
        self.adoption.as_mut().unwrap()
    }

    /// Makes a host unreachable for quorate, or reachable again. Its daemons do not notice.
    pub(crate) fn set_reachable(&mut self, name: &NodeName, is_reachable: bool) {
        self.off.retain(|other| other != name);
        self.off.extend((!is_reachable).then(|| name.clone()));
    }

    /// Cuts the power of a host, or boots it.
    pub(crate) fn set_power(&mut self, name: &NodeName, is_on: bool) {
        self.set_reachable(name, is_on);
        self.machines.get_mut(name).unwrap().lock = None;
        self.adoption().set_power(name, is_on);
    }

    pub(super) fn run_adopted_daemons(&mut self) {
        let Some(adoption) = &mut self.adoption else { return };
        adoption.run_until(self.clock);
        for text in std::mem::take(&mut adoption.violations) {
            self.violation(text);
        }
    }

    /// Returns `None` for a command that the other modules answer.
    pub(super) fn adoption_command(&mut self, name: &NodeName, command: &Command) -> Option<(i32, String, Duration)> {
        let node = &self.adoption.as_ref()?.nodes[name];
        let at_once = |code, text| Some((code, text, Duration::ZERO));
        if let Some(TaskRequest::Adoption(step)) = task_of(command) {
            let result = self.adoption_step(name, &step, command.fence.is_some());
            self.run_adopted_daemons();
            let seconds = match step {
                AdoptionStep::Store { .. } if result.is_none() => 10,
                AdoptionStep::Store { .. } => 2,
                _ => 0,
            };
            return Some((0, task_result(result), Duration::from_secs(seconds)));
        }
        match command.id {
            "disown" => {
                self.machines.get_mut(name).unwrap().owner.clear();
                at_once(0, String::new())
            }
            "call" => match serde_json::from_slice(&command.stdin).unwrap() {
                Request::Postgresql(_) if node.is_primary() => {
                    at_once(0, json!(Response::Rows(String::new())).to_string())
                }
                Request::Postgresql(_) => at_once(0, json!(Response::Skipped).to_string()),
                Request::Systemd { action: UnitAction::Reload, .. } => {
                    at_once(i32::from(node.running(Patroni) != Some(Side::New)), String::new())
                }
                _ => None,
            },
            _ => at_once(0, self.describe_existing(name, command.id)?),
        }
    }

    /// Returns `None` if the node program would fail.
    fn adoption_step(&mut self, name: &NodeName, step: &AdoptionStep, has_lock: bool) -> Option<Value> {
        let (adoption, staged) = (self.adoption.as_mut()?, &mut self.machines.get_mut(name)?.staged);
        let needs_lock = match step {
            AdoptionStep::Discard => !adoption.nodes.values().all(|node| node.is_on(Side::Old)),
            _ => !is_query(step),
        };
        adoption.violations.extend((needs_lock && !has_lock).then(|| format!("{step:?} without the cluster lock")));
        let source = adoption.source(name).map(|source| self.addresses[source].clone());
        let node = adoption.node(name);
        match step {
            AdoptionStep::KeepOld { plan } => adoption.keep_old(name, plan),
            AdoptionStep::Status | AdoptionStep::Discard | AdoptionStep::Finish if node.kept.is_empty() => {}
            _ if node.kept.is_empty() => return None,
            AdoptionStep::Status => return Some(json!(node.status())),
            AdoptionStep::KeepNew => {
                node.files.iter().try_for_each(|path| staged.remove(path).map(drop))?;
                node.kept.push(Side::New);
            }
            AdoptionStep::Discard => {
                node.is_on(Side::Old).then_some(())?;
                staged.clear();
                node.kept.clear();
            }
            AdoptionStep::Finish => {
                node.kept.clear();
                let is_adopted = node.is_on(Side::New);
                adoption.violations.extend((!is_adopted).then(|| format!("{name} is finished with old services")));
            }
            AdoptionStep::Stop { service } => adoption.stop(name, *service)?,
            AdoptionStep::Switch { service, to, awaits_release } => {
                adoption.switch(name, *service, *to, *awaits_release)?;
            }
            AdoptionStep::Store { side, change } => return Some(json!(adoption.change_keys(*side, change)?)),
            AdoptionStep::Sessions => {
                node.server.as_ref().filter(|server| server.is_running)?;
                // The step reloads the server.
                let now = adoption.clock;
                let dead = adoption.dead_stream.take().filter(|(_, end)| now < *end).map(|(host, _)| host);
                let source = source.or_else(|| dead.as_ref().map(|host| self.addresses[host].clone()));
                adoption.dead_stream = dead.map(|host| (host, now + RECEIVER_TIMEOUT));
                return Some(json!(Sessions { source, clients: adoption.clients.clone() }));
            }
            AdoptionStep::StartPrimary => node.server.as_mut()?.is_running = true,
            AdoptionStep::PinStandbys => {
                let server = node.server.as_mut().filter(|server| server.is_running)?;
                server.is_pinned |= server.standby.is_some();
            }
            AdoptionStep::UnpinStandbys => node.server.as_mut()?.is_pinned = false,
        }
        Some(Value::Null)
    }
}

fn is_query(step: &AdoptionStep) -> bool {
    matches!(
        step,
        AdoptionStep::Status | AdoptionStep::Sessions | AdoptionStep::Store { change: StoreChange::Read, .. }
    )
}

/// Returns whether a command is one of the queries of an adoption.
pub(crate) fn is_adoption_query(command: &Command) -> bool {
    command.id.starts_with("existing-")
        || matches!(task_of(command), Some(TaskRequest::Adoption(step)) if is_query(&step))
}

fn task_result(result: Option<Value>) -> String {
    result.map_or_else(|| json!({"failed": "the fake refuses the step"}), |value| json!({"done": value})).to_string()
}

impl Shared {
    /// Turns bare hosts into a cluster that runs without quorate.
    pub(crate) fn running_without_quorate(self, cluster: &Cluster, origin: Origin) -> Self {
        self.with(|world| {
            let mut adoption = Adoption::new(cluster, origin, world.clock);
            adoption.stores.get_mut(&Side::Old).unwrap().pause = Some(false);
            world.adoption = Some(adoption);
            world.pass(20.0);
        });
        self
    }

    /// Delays the answer to a step that waits for the release of the VIP.
    pub(super) async fn await_release(&self, name: &NodeName, output: &mut Output) {
        let state = |world: &mut World| {
            let node = &world.adoption.as_ref()?.nodes[name];
            Some((node.awaited.is_some(), node.services[&Keepalived].side.is_some()))
        };
        while self.with(state).is_some_and(|(waits, _)| waits) {
            tokio::time::sleep(Duration::from_secs(1)).await;
            self.with(World::now);
            if self.with(state) == Some((false, false)) {
                output.stdout = task_result(None).into_bytes();
            }
        }
    }
}
