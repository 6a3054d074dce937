//! Runs the health checks of `quorate verify`, once or until the cluster is healthy.
//!
//! A complete pass starts programs on every host, and takes CPU time from a cluster that is recovering. So a wait repeats only the
//! queries that show the faults of the last complete pass. Its result always comes from a complete pass.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use super::collect::verify_hosts;
use super::error::ObserveError;
use super::pace::pause_after;
use super::probe::{self, Depth};
use super::{Observation, RunContext};
use crate::cluster::Node;
use crate::health::{Finding, Level, Scope};
use crate::host::{Fleet, HostError};
use crate::verify::NO_ANSWER;

/// The longest time between two complete passes. It limits the delay if a quick check reports a fault that a complete pass would not.
const COMPLETE_PASS_INTERVAL: Duration = Duration::from_secs(30);

/// The shortest time between two logins to a host. OpenSSH blocks an address whose logins fail more often than this.
const LOGIN_INTERVAL: Duration = Duration::from_secs(5);

/// The queries that a wait repeats.
#[derive(Clone, Copy)]
enum QuickCheck {
    /// The members of etcd and Patroni, and HAProxy's routes.
    Members,
    /// The units, the VIP, PostgreSQL's own state and the test write, too.
    Clients,
}

/// Runs the health checks until they pass or `limit` has elapsed, and returns the findings of the last complete pass. `connect` logs in
/// to nodes. It is called again only for the nodes that do not respond.
pub async fn wait_until_healthy(
    context: &RunContext<'_>,
    limit: Duration,
    connect: impl AsyncFn(Vec<Node>) -> Result<Fleet, HostError>,
) -> Result<Vec<Finding>, ObserveError> {
    let began = Instant::now();
    let fleet = connect(context.cluster.nodes.clone()).await?;
    let mut wait = Wait { context, connect, fleet, silent: Vec::new(), last_login: began, began, limit };
    let result = Box::pin(wait.run()).await;
    wait.fleet.close().await;
    result
}

struct Wait<'a, Connect> {
    context: &'a RunContext<'a>,
    connect: Connect,
    fleet: Fleet,
    /// The nodes that did not respond to the last queries.
    silent: Vec<Node>,
    last_login: Instant,
    began: Instant,
    limit: Duration,
}

impl<Connect: AsyncFn(Vec<Node>) -> Result<Fleet, HostError>> Wait<'_, Connect> {
    fn is_over(&self) -> bool {
        self.began.elapsed() >= self.limit
    }

    async fn run(&mut self) -> Result<Vec<Finding>, ObserveError> {
        // The faults of the last pass, if no quick check has shown any of them.
        let mut hidden_faults = BTreeSet::new();
        loop {
            self.reconnect().await?;
            let pass = Instant::now();
            let (observation, findings) = match self.complete_pass().await {
                Err(ObserveError::Hosts(errors))
                    if !self.is_over() && !errors.iter().any(HostError::is_unsupported_state) =>
                {
                    self.silent.clone_from(&self.context.cluster.nodes);
                    pause_after(pass).await;
                    continue;
                }
                result => result?,
            };
            let faults = fault_ids(&findings);
            if faults.is_empty() || self.is_over() {
                return Ok(findings);
            }
            self.note_silent_nodes(&findings);
            pause_after(pass).await;
            if faults != hidden_faults {
                let were_shown = self.repeat_quick_checks(&observation, &faults).await?;
                hidden_faults = if were_shown { BTreeSet::new() } else { faults };
            }
        }
    }

    async fn complete_pass(&self) -> Result<(Observation, Vec<Finding>), ObserveError> {
        if self.fleet.hosts().next().is_none() {
            return Err(ObserveError::Hosts(self.fleet.left_out().values().cloned().collect()));
        }
        Box::pin(verify_hosts(self.context, &self.fleet)).await
    }

    /// Repeats each quick check while it shows one of the faults, the cheapest check first. Returns whether any of them did.
    async fn repeat_quick_checks(
        &mut self,
        observation: &Observation,
        faults: &BTreeSet<&str>,
    ) -> Result<bool, ObserveError> {
        let began = Instant::now();
        let mut were_shown = false;
        for check in [QuickCheck::Members, QuickCheck::Clients] {
            while !self.is_over() && began.elapsed() < COMPLETE_PASS_INTERVAL {
                self.reconnect().await?;
                let attempt = Instant::now();
                let (probes, scope) = match check {
                    QuickCheck::Members => (probe::ask(self.context, &self.fleet, Depth::Health).await, Scope::Routes),
                    QuickCheck::Clients => {
                        let mut probes = probe::ask_as_client(self.context, &self.fleet).await;
                        probe::write_elsewhere(self.context, &self.fleet, &mut probes).await;
                        (probes, Scope::Everything)
                    }
                };
                let findings = observation.evaluate(self.context, &probes, scope);
                self.note_silent_nodes(&findings);
                if fault_ids(&findings).is_disjoint(faults) {
                    break;
                }
                were_shown = true;
                pause_after(attempt).await;
            }
        }
        Ok(were_shown)
    }

    fn note_silent_nodes(&mut self, findings: &[Finding]) {
        let is_silent = |node: &&Node| {
            findings.iter().any(|finding| finding.id == NO_ANSWER && finding.subject == node.name.as_str())
        };
        self.silent = self.context.cluster.nodes.iter().filter(is_silent).cloned().collect();
    }

    /// Logs in again to the hosts that did not respond, because they may have been rebooted.
    async fn reconnect(&mut self) -> Result<(), HostError> {
        if !self.silent.is_empty() && (self.last_login.elapsed() >= LOGIN_INTERVAL || self.is_over()) {
            self.last_login = Instant::now();
            self.fleet.replace((self.connect)(std::mem::take(&mut self.silent)).await?).await;
        }
        Ok(())
    }
}

fn fault_ids(findings: &[Finding]) -> BTreeSet<&'static str> {
    findings.iter().filter(|finding| finding.level != Level::Ok).map(|finding| finding.id).collect()
}
