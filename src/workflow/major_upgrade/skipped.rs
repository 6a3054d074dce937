//! `--finish` and `--undo` without a lost host, and the repair of such a host when it is back.
//!
//! A skipped host keeps its records, so the upgrade is unfinished again when it returns. Its Patroni is held, or exits because its
//! data has another system identifier than the cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use super::steps::{self, perform};
use super::{FINISH, Remark};
use crate::apply::ApplyError;
use crate::apply::members::client;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::wait::state;
use crate::cluster::NodeName;
use crate::health::Finding;
use crate::message::{Message, msg};
use crate::observe::ObserveError;
use crate::plan::OutdatedNode;
use crate::protocol::UpgradeStep;
use crate::workflow::{Hosts, Session};

/// The nodes that the user allows a command to leave out.
#[derive(Default)]
pub(super) struct Skipped(pub(super) BTreeSet<NodeName>);

impl Skipped {
    pub(super) fn hosts(&self) -> Hosts {
        if self.0.is_empty() { Hosts::All } else { Hosts::Reachable }
    }

    /// Fails if another host is unreachable. Under the lock, it returns a warning for each host that is left out.
    pub(super) fn check(&self, session: &Session<'_>) -> Result<Vec<Remark>, ApplyError> {
        let left_out = session.fleet.left_out();
        let others: Vec<_> =
            left_out.iter().filter(|(name, _)| !self.0.contains(*name)).map(|(_, error)| error.clone()).collect();
        if !others.is_empty() {
            return Err(ObserveError::Hosts(others).into());
        }
        let warning = |node: &NodeName| {
            msg!("{node} is left out; if it comes back, run `quorate {command}` to update it", command = FINISH)
        };
        Ok(left_out.keys().filter(|_| session.fleet.is_locked()).map(warning).map(Remark::Warning).collect())
    }
}

/// Waits until etcd shows that no Patroni runs on a host that is left out. It could be a leader that only quorate cannot reach.
pub(super) async fn require_stopped(run: &Run<'_>) -> Result<(), ApplyError> {
    for node in run.fleet.left_out().keys() {
        let wait = poll(state::ttl(run) + Duration::from_secs(10), Pace::Millis(1000), async |_| {
            let is_gone = client::patroni_members(run).await.is_some_and(|keys| !keys.contains_key(node.as_str()));
            Ok(Attempt::done_if(is_gone, is_gone))
        });
        if !run.events.step("", msg!("checking that Patroni has stopped on {node}"), Box::pin(wait)).await? {
            let text = msg!("etcd does not confirm that Patroni has stopped on {node}");
            let hint = msg!("Power that host off, and check that etcd has a quorum.");
            return Err(steps::refuse(Finding::down("upgrade.fallback", node, text).remedy(hint)));
        }
    }
    Ok(())
}

/// Says what is deleted on a node.
pub(super) fn deletion(outdated: &OutdatedNode) -> Remark {
    let OutdatedNode { name: node, data_dir: directory, is_new, user_files } = outdated;
    let data = msg!("The data directory {directory} on {node} is deleted, and the node copies the leader's data.");
    let files = (*is_new && !user_files.is_empty()).then(|| {
        msg!("These files in it are not PostgreSQL's own, and are deleted too: {names}.", names = user_files.join(", "))
    });
    Remark::Effect(Message::sentences([data].into_iter().chain(files)))
}

/// Deletes the data of these nodes, and lets Patroni copy the leader's.
pub(super) async fn rebuild(session: &Session<'_>, nodes: &[OutdatedNode]) -> Result<(), ApplyError> {
    for OutdatedNode { name, is_new, .. } in nodes {
        let title = if *is_new {
            msg!("deleting the data of the old version")
        } else {
            msg!("deleting the data of the new version")
        };
        perform(session.events, session.fleet.host(name), title, &UpgradeStep::Rebuild { is_new: *is_new }).await?;
    }
    Ok(())
}
