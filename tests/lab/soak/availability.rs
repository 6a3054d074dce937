//! Requires that clients can write while the faults last, if what is left of the cluster allows that. Nobody helps.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::hosts;
use super::invariant::Invariant;
use super::operations::PATIENCE;
use super::run::Soak;
use super::sequence::{Daemon, Durability, Shape};
use crate::change::workload::remote_client;
use crate::harness::Run;

/// A client that connects during an outage can wait this long for its error.
const ATTEMPT: Duration = Duration::from_secs(5);

impl Soak {
    /// Checks now, and again when the running operation has met the faults.
    pub(super) fn check_availability(&mut self) {
        self.require_writes();
        if self.operations.wait(PATIENCE) {
            self.disturbed = Instant::now();
            self.require_writes();
        }
    }

    fn require_writes(&self) {
        if self.operations.suspends_failover() || self.viable_nodes().is_empty() {
            return self.note("    no leader is possible");
        }
        let is_direct = self.cluster.shape == Shape::LeaderVip;
        if is_direct
            && hosts::names(&self.stage)
                .iter()
                .any(|host| !self.faults.spares(host, Daemon::Keepalived) && self.faults.spares(host, Daemon::Patroni))
        {
            return self.note("    the leader may lack keepalived");
        }
        let pooled = (self.cluster.settings.contains_key("pgbouncer") && !is_direct).then_some(6432);
        for port in [self.stage.safety().entry().port].into_iter().chain(pooled) {
            // An attempt that began after the limit decides.
            let mut is_late = false;
            while !self.can_write(port) {
                if is_late {
                    let Some(node) = self.viable_nodes().into_iter().find(|node| self.may_lead(node)) else {
                        return self.note("    no node is promotable");
                    };
                    let seconds = self.disturbed.elapsed().as_secs();
                    Invariant::Availability
                        .violated(format!("port {port} takes no writes after {seconds} s, although {node} can lead"));
                }
                std::thread::sleep(Duration::from_secs(1));
                is_late = self.disturbed.elapsed() > self.longest_outage();
            }
        }
        self.note(&format!("    clients can write after {} s", self.disturbed.elapsed().as_secs()));
    }

    /// Returns the outage that `docs/concepts/failover.md` states. Beside a command of quorate, it is twice as long.
    fn longest_outage(&self) -> Duration {
        let has_crashed =
            |host: &String| !self.faults.spares(host, Daemon::Postgresql) && self.faults.spares(host, Daemon::Patroni);
        let start_timeout = if self.cluster.durability == Durability::Async { 300 } else { 15 };
        let recovery = if hosts::names(&self.stage).iter().any(has_crashed) { start_timeout } else { 0 };
        let factor = if self.operations.is_running() { 2 } else { 1 };
        Duration::from_secs(factor * (self.cluster.preset.ttl() + 8) + recovery)
    }

    fn can_write(&self, port: u16) -> bool {
        self.stage.safety().entry().hosts.iter().any(|host| {
            let seconds = ATTEMPT.as_secs();
            let script =
                format!("timeout {seconds} psql -Xq -U pooled -h {host} -p {port} -c 'INSERT INTO pooled VALUES (0)'");
            Run::of(&mut remote_client(&self.stage, &script)).code == 0
        })
    }

    /// Returns the hosts of the cluster that have a role, and on which the faults spare these daemons.
    fn working(&self, role: &str, daemons: &[Daemon]) -> Vec<String> {
        let works = |host: &String| {
            self.operations.removed.as_ref() != Some(host)
                && daemons.iter().all(|daemon| self.faults.spares(host, *daemon))
        };
        hosts::with_role(&self.stage, role).into_iter().filter(works).collect()
    }

    /// Returns the database nodes that reach a majority of etcd and a proxy.
    fn viable_nodes(&self) -> Vec<String> {
        let mut daemons = vec![Daemon::Haproxy, Daemon::Pgbouncer];
        daemons.extend((self.cluster.shape != Shape::NoVip).then_some(Daemon::Keepalived));
        let (voters, proxies) = (self.working("etcd", &[Daemon::Etcd]), self.working("haproxy", &daemons));
        let members = hosts::with_role(&self.stage, "etcd").len();
        let reached =
            |host: &str, others: &[String]| others.iter().filter(|other| self.faults.links(host, other)).count();
        let in_majority: Vec<String> =
            voters.iter().filter(|voter| reached(voter, &voters) * 2 > members).cloned().collect();
        let servers = self.working("postgresql", &[Daemon::Patroni, Daemon::Postgresql]);
        servers
            .into_iter()
            .filter(|node| reached(node, &in_majority) * 2 > members && reached(node, &proxies) > 0)
            .collect()
    }

    /// Returns whether a node is the leader or may be promoted, and has the standbys that its commits need.
    fn may_lead(&self, node: &str) -> bool {
        let listed = self.stage.lab().root(node, "timeout 60 patronictl list -f json").out;
        self.note(&format!("    the members, as {node} sees them: {}", listed.trim()));
        let members: Vec<Value> = serde_json::from_str(&listed).unwrap_or_default();
        let servers = self.working("postgresql", &[Daemon::Patroni, Daemon::Postgresql]);
        let is_up = |member: &&Value| {
            servers.iter().any(|server| member["Member"] == *server && self.faults.links(node, server))
                && ["running", "streaming", "in archive recovery"].iter().any(|state| member["State"] == *state)
        };
        let Some(own) = members.iter().filter(is_up).find(|member| member["Member"] == node) else { return false };
        let has_tag = |member: &Value, tag: &str| member["Tags"][tag] == true;
        let others = members.iter().filter(is_up).filter(|member| member["Member"] != node);
        let standbys = others.filter(|member| !has_tag(member, "nosync") && !has_tag(member, "nofailover")).count();
        let is_promotable = !has_tag(own, "nofailover")
            && members.iter().all(|member| member["Role"] != "Leader")
            && match self.cluster.durability {
                Durability::Async => true,
                Durability::Sync | Durability::SyncStrict => own["Role"] == "Sync Standby",
                // Any other standby may have confirmed the last commit.
                Durability::Quorum | Durability::QuorumStrict => {
                    own["Role"] == "Quorum Standby" && standbys + 2 >= hosts::with_role(&self.stage, "postgresql").len()
                }
            };
        (own["Role"] == "Leader" || is_promotable)
            && (standbys > 0 || !matches!(self.cluster.durability, Durability::SyncStrict | Durability::QuorumStrict))
    }
}
