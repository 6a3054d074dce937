//! Runs the backup program as `postgres` on the database nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::error::{BackupError, ScriptFailure, Task};
use super::script::TOKENS;
use crate::cluster::{Cluster, NodeName};
use crate::host::{Command, Fleet, HostError, Output, split_answers};
use crate::message::{Phrase, ToMessage};

/// The time limit of one program. A backup or a restore of a large database can take days.
pub const TIME_LIMIT: Duration = Duration::from_secs(7 * 86_400);

/// Runs its arguments as `postgres`, and terminates the program when quorate disconnects.
pub(super) const AS_POSTGRES_WATCHED: &str = include_str!("as-postgres-watched.sh");

/// The results of one program on the nodes.
pub(super) struct Outputs {
    pub(super) by_node: BTreeMap<NodeName, Output>,
    /// Why the other nodes have no result.
    pub(super) unreachable: Vec<HostError>,
}

impl Outputs {
    /// Fails if the program failed on any node.
    pub(super) fn successful(self, task: Task) -> Result<Self, BackupError> {
        match self.by_node.iter().find(|(_, output)| !output.success()) {
            Some((node, output)) => {
                Err(BackupError::Script(Box::new(ScriptFailure::new(task, node, &output.errors()))))
            }
            None => Ok(self),
        }
    }

    /// Returns the node that did the work, with its output. The scripts print nothing on the other nodes.
    ///
    /// If no node printed anything, an unreachable node may be the one, so the result is unknown and an error.
    pub(super) fn acting_node(self) -> Result<Option<(NodeName, String)>, BackupError> {
        let mut texts = self.by_node.into_iter().map(|(node, output)| (node, output.text()));
        match texts.find(|(_, text)| !text.trim().is_empty()) {
            None if !self.unreachable.is_empty() => Err(self.unreachable.into()),
            found => Ok(found),
        }
    }
}

/// Runs a program that continues if quorate disconnects. Fails only if no node responds.
pub(super) async fn run_detached(cluster: &Cluster, title: Phrase, argv: &[&str]) -> Result<Outputs, BackupError> {
    let (fleet, unreachable) = Fleet::connect_database_nodes(cluster).await?;
    let command = command(title, include_str!("as-postgres.sh"), argv);
    let (by_node, lost) = split_answers(fleet.ask_all(|_| command.clone()).await);
    fleet.close().await;
    let unreachable: Vec<HostError> = unreachable.into_values().chain(lost.into_values()).collect();
    if by_node.is_empty() { Err(unreachable.into()) } else { Ok(Outputs { by_node, unreachable }) }
}

/// Runs a program on all database nodes, and terminates it if quorate disconnects. Fails if any node does not respond.
pub(super) async fn run(cluster: &Cluster, title: Phrase, argv: &[&str]) -> Result<Outputs, BackupError> {
    let (fleet, unreachable) = Fleet::connect_database_nodes(cluster).await?;
    if !unreachable.is_empty() {
        fleet.close().await;
        return Err(unreachable.into_values().collect::<Vec<HostError>>().into());
    }
    let command = command(title, AS_POSTGRES_WATCHED, argv).watched();
    let (by_node, lost) = split_answers(fleet.ask_all(|_| command.clone()).await);
    fleet.close().await;
    let lost: Vec<HostError> = lost.into_values().collect();
    if lost.is_empty() { Ok(Outputs { by_node, unreachable: Vec::new() }) } else { Err(lost.into()) }
}

fn command(title: Phrase, wrapper: &str, argv: &[&str]) -> Command {
    let command = Command::new("backup", title.to_message(), wrapper).args(argv.iter().copied());
    command.variable(TOKENS, "1").timeout(TIME_LIMIT)
}
