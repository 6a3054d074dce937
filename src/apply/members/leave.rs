//! Takes a node out of a running cluster: its services stop for good, and the other voters forget it.

use crate::apply::destroy::STOP_LIMIT;
use crate::apply::{ApplyError, Run, step};
use crate::cluster::{ComponentName, NodeName};
use crate::host::{Command, Host};
use crate::message::msg;
use crate::plan::{Action, Verb};

impl Run<'_> {
    /// Takes one node out. A host that is gone is only forgotten; one whose services run has to be stopped before, or it would take the VIP.
    pub(crate) async fn leave(&self, action: &Action) -> Result<(), ApplyError> {
        let Some(node) = &action.node else { return Ok(()) };
        if let Some(host) = self.fleet.host(node) {
            if self.context.cluster.backup.is_some() {
                let data = self.data_folder(host);
                let send = Command::new("send-wal", msg!("archiving the remaining WAL"), include_str!("send-wal.sh"));
                step(self.events, host, send.arg(data).timeout(STOP_LIMIT)).await?;
            }
            step(self.events, host, self.stop_for_good(host)).await?;
        }
        let leaves = |name: &NodeName| {
            let mut actions = self.observation.plan.actions.iter();
            actions.any(|action| action.verb == Verb::Leave && action.node.as_ref() == Some(name))
        };
        let stays = self.observation.cluster_state.voters.serving.iter().find(|name| !leaves(name));
        let other =
            stays.ok_or_else(|| ApplyError::Bug(msg!("no healthy etcd voting member would remain without {node}")))?;
        self.forget(other, node).await
    }

    fn data_folder(&self, host: &Host) -> String {
        let seen = self.observation.hosts.get(&host.name);
        seen.map(|seen| seen.folder(ComponentName::Postgresql).to_owned()).unwrap_or_default()
    }

    /// Stops all services of a host in order, also for its next boot: clients are sent away first, and its vote goes last.
    fn stop_for_good(&self, host: &Host) -> Command {
        let wanted = self.observation.desired.nodes.get(&host.name);
        let services = wanted.into_iter().flat_map(|wanted| wanted.services.iter().rev());
        let units: Vec<String> = services.map(|service| service.unit.clone()).collect();
        let seen = self.observation.hosts.get(&host.name);
        let programs = seen.map(|seen| seen.programs.clone()).unwrap_or_default();
        Command::new("retire", msg!("stopping and disabling all services"), include_str!("../retire.sh"))
            .args([units.len().to_string(), "0".to_owned(), "0".to_owned()])
            .args([self.context.cluster.vip.address.to_string(), programs, self.data_folder(host)])
            .args(units)
            .timeout(STOP_LIMIT)
    }
}
