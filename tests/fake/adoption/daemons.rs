//! What Patroni, etcd and keepalived of both sides do automatically, and the states that must never occur.

use std::collections::BTreeMap;

use quorate::cluster::NodeName;
use quorate::protocol::AdoptedService::{Etcd, Haproxy, Keepalived, Patroni};
use quorate::protocol::Side;
use serde_json::{Value, json};

use super::{Adoption, Node, Origin};

const TICK: f64 = 0.5;
const LOOP_WAIT: f64 = 4.0;
const TTL: f64 = 30.0;
/// How long a keepalived waits for the advertisement of a master.
const MASTER_DOWN: f64 = 3.0;

/// The keys of the cluster. Each lease has the seconds that remain of it.
#[derive(Debug, Clone, Default)]
pub(super) struct Dcs {
    /// `None` without the key `config`.
    pub(super) pause: Option<bool>,
    pub(super) sync: Value,
    pub(super) lock: Option<(NodeName, f64)>,
    /// Whether each member is paused.
    pub(super) members: BTreeMap<NodeName, (bool, f64)>,
}

impl Dcs {
    pub(super) fn leader(&self) -> Option<&NodeName> {
        self.lock.as_ref().map(|(name, _)| name)
    }

    /// Without a quorum no lease expires, and the next leader of etcd renews them all.
    fn age(&mut self, is_available: bool) {
        let leases = self.members.values_mut().map(|(_, left)| left).chain(self.lock.as_mut().map(|(_, left)| left));
        leases.for_each(|left| *left = if is_available { *left - TICK } else { TTL });
        self.members.retain(|_, (_, left)| *left > 0.0);
        self.lock.take_if(|(_, left)| *left <= 0.0);
    }
}

impl Adoption {
    fn is_available(&self, side: Side) -> bool {
        let voters = self.nodes.values().filter(|node| node.running(Etcd) == Some(side)).count();
        voters * 2 > self.nodes.len() || (self.origin, side) == (Origin::ExternalDcs, Side::Old)
    }

    /// Returns the DCS that responds to a side's Patroni.
    pub(super) fn store(&self, side: Side) -> Option<Side> {
        let other = (self.origin == Origin::CompatibleEtcd).then_some(side.other());
        [side].into_iter().chain(other).find(|side| self.is_available(*side))
    }

    /// Returns the primary from which a replica streams.
    pub(super) fn source(&self, name: &NodeName) -> Option<&NodeName> {
        let server = self.nodes[name].server.as_ref().filter(|server| server.is_running && !server.is_primary)?;
        server.source.as_ref().filter(|source| self.nodes[*source].is_primary())
    }

    pub(super) fn set_power(&mut self, name: &NodeName, is_on: bool) {
        let has_own_unit =
            self.origin == Origin::SingleServer && self.nodes[name].services[&Patroni].side == Some(Side::Old);
        let node = self.node(name);
        (node.is_off, node.has_vip, node.awaited) = (!is_on, false, None);
        for service in node.services.values_mut() {
            service.running = service.side.filter(|side| is_on && service.runs_on.contains(side));
        }
        if let Some(server) = &mut node.server {
            server.is_running = is_on && has_own_unit;
        }
        self.has_stray_keepalived = self.runs_both_keepaliveds();
    }

    fn runs_both_keepaliveds(&self) -> bool {
        [Side::Old, Side::New]
            .iter()
            .all(|side| self.nodes.values().any(|node| node.running(Keepalived) == Some(*side)))
    }

    pub(super) fn run_until(&mut self, clock: f64) {
        self.check();
        while self.clock + TICK <= clock {
            self.clock += TICK;
            for side in [Side::Old, Side::New] {
                let is_available = self.is_available(side);
                self.stores.get_mut(&side).unwrap().age(is_available);
                self.elect_master(side);
            }
            let (now, is_held) = (self.clock, self.nodes.values().any(|node| node.has_vip));
            let mut due = Vec::new();
            for (name, node) in &mut self.nodes {
                if let Some((side, _)) =
                    node.awaited.take_if(|(_, limit)| !is_held || *limit <= now).filter(|_| !is_held)
                {
                    node.start(Keepalived, side);
                }
                if node.next_loop <= now {
                    node.next_loop = now + LOOP_WAIT;
                    due.extend(node.running(Patroni).map(|side| (name.clone(), side)));
                }
            }
            for (name, side) in due {
                self.run_ha_loop(&name, side);
            }
            self.check();
        }
    }

    /// The keepaliveds of the two sides ignore each other.
    fn elect_master(&mut self, side: Side) {
        let group = self.nodes.values_mut().filter(|node| node.running(Keepalived) == Some(side));
        let (mut fit, unfit): (Vec<&mut Node>, Vec<&mut Node>) =
            group.partition(|node| node.running(Haproxy).is_some());
        for node in unfit {
            node.has_vip = false;
        }
        let since = self.advertised.entry(side).or_insert(self.clock);
        if fit.is_empty() || fit.iter().any(|node| node.has_vip) {
            *since = self.clock;
        } else if self.clock >= *since + MASTER_DOWN {
            fit[0].has_vip = true;
        }
    }

    fn run_ha_loop(&mut self, name: &NodeName, side: Side) {
        let mut server = self.nodes[name].server.clone().unwrap();
        let Some(side) = self.store(side) else {
            if self.nodes[name].is_primary() && !server.is_paused {
                self.violations.push(format!("Patroni demotes {name}, because its DCS is gone"));
            }
            return;
        };
        let mut store = self.stores[&side].clone();
        server.is_paused = store.pause.unwrap_or(server.is_paused);
        store.members.insert(name.clone(), (server.is_paused, TTL));
        if !server.is_running && !server.is_paused {
            // Patroni starts every server as a standby.
            (server.is_running, server.is_primary) = (true, false);
        }
        let is_primary = server.is_running && server.is_primary;
        if let Some(leader) = store.leader().filter(|leader| *leader != name) {
            if is_primary && !server.is_paused {
                self.violations.push(format!("Patroni demotes {name}, because {leader} has the lock"));
            }
            if !server.is_primary {
                (server.source, server.standby) = (Some(leader.clone()), None);
            }
        } else if is_primary {
            store.lock = Some((name.clone(), TTL));
            store.pause.get_or_insert(server.is_paused);
            let streams = |other: &&NodeName| self.source(other) == Some(name);
            let mut candidates = store.members.keys().filter(streams);
            let kept = server.standby.clone().filter(|standby| candidates.clone().any(|other| other == standby));
            if !server.is_pinned {
                let chosen = kept.clone().or_else(|| candidates.next().cloned());
                if chosen.is_none() && server.standby.as_ref().is_some_and(|standby| streams(&standby)) {
                    self.violations.push(format!("{name} commits without its synchronous standby"));
                }
                server.standby = chosen;
            }
            store.sync =
                json!({"leader": name, "sync_standby": if server.is_pinned { &kept } else { &server.standby }});
        } else if server.is_paused {
            store.lock = None;
        } else if store.sync.is_null() || ["leader", "sync_standby"].iter().any(|key| store.sync[key] == name.as_str())
        {
            let former = server.source.take().filter(|_| store.sync["leader"] != name.as_str());
            let standby = former.and_then(|former| self.nodes[&former].server.as_ref()?.standby.as_ref());
            if standby.is_some_and(|standby| standby != name) {
                self.violations.push(format!("{name} is promoted, although it was not the synchronous standby"));
            }
            (server.is_primary, store.lock, store.sync) = (true, Some((name.clone(), TTL)), json!({"leader": name}));
            server.standby = server.standby.filter(|_| server.is_pinned);
            self.promotions += 1;
        }
        self.node(name).server = Some(server);
        self.stores.insert(side, store);
    }

    fn check(&mut self) {
        self.has_stray_keepalived &= self.runs_both_keepaliveds();
        let holders = self.nodes.values().filter(|node| node.has_vip).count();
        let checks = [
            ("two primaries are running", self.nodes.values().filter(|node| node.is_primary()).count() > 1),
            ("two hosts have the VIP", holders > 1 && !self.has_stray_keepalived),
            ("the keepaliveds of both sides are running", self.runs_both_keepaliveds() && !self.has_stray_keepalived),
        ];
        self.violations.extend(checks.into_iter().filter(|(_, occurs)| *occurs).map(|(text, _)| text.to_owned()));
    }
}

#[test]
fn a_wrong_order_is_a_violation() {
    let cluster = crate::common::cluster(3);
    let (mut model, name) = (Adoption::new(&cluster, Origin::ExternalDcs, 0.0), &cluster.nodes[2].name);
    model.run_until(20.0);
    assert_eq!(model.stop(&cluster.nodes[0].name, Patroni), None);
    for node in model.nodes.values_mut() {
        node.service(Etcd).running = Some(Side::New);
    }
    // These start without the key `pause`, and beside the old keepaliveds.
    for service in [Patroni, Keepalived] {
        model.node(name).service(service).running = Some(Side::New);
    }
    model.run_until(40.0);
    for text in ["stops PostgreSQL", "two primaries", "not the synchronous standby", "both sides", "two hosts"] {
        assert!(model.violations.iter().any(|violation| violation.contains(text)), "{text}");
    }
}
