//! Follows the service logs. Each node is polled with a journal cursor, so no process waits on a host and a reconnection loses nothing.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::{LogLine, LogsError, Reader};
use crate::cluster::{Cluster, Node, NodeName, Secrets};
use crate::host::Host;

/// The pause between two requests to a node.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause before another connection attempt.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The time limit for a connection attempt.
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// What happened on a node that is followed.
#[derive(Debug)]
pub enum LogUpdate {
    /// New messages, oldest first, without secrets.
    Lines(Vec<LogLine>),
    /// The log cannot be read. This is reported once for each outage.
    Lost(NodeName, LogsError),
    /// The log can be read again.
    Resumed(NodeName),
}

/// The tasks that poll the nodes. Dropping it stops them and closes their connections.
pub struct Follower<'a> {
    secrets: &'a Secrets,
    updates: mpsc::Receiver<LogUpdate>,
    _tasks: JoinSet<()>,
}

impl<'a> Follower<'a> {
    /// Continues where the readers of [`read`](super::read) stopped.
    pub fn start(cluster: &Cluster, secrets: &'a Secrets, readers: Vec<Reader>) -> Self {
        // The channel is bounded, so that a slow consumer delays the polling and the messages wait in the journal.
        let (sender, updates) = mpsc::channel(1);
        let mut tasks = JoinSet::new();
        for reader in readers {
            if let Some(node) = cluster.node(&reader.node) {
                tasks.spawn(poll(node.clone(), reader, sender.clone()));
            }
        }
        Self { secrets, updates, _tasks: tasks }
    }

    /// Waits for the next update. Returns `None` if no node is followed.
    pub async fn next_update(&mut self) -> Option<LogUpdate> {
        Some(match self.updates.recv().await? {
            LogUpdate::Lines(lines) => LogUpdate::Lines(super::redacted(lines, self.secrets)),
            other => other,
        })
    }
}

/// Polls one node, and reconnects after every failure. The task is aborted when the receiver is dropped, so a failed send is ignored.
async fn poll(node: Node, mut reader: Reader, sender: mpsc::Sender<LogUpdate>) {
    let mut is_lost = false;
    while !sender.is_closed() {
        let error = match Host::connect(&node, CONNECT_LIMIT).await {
            Err(error) => LogsError::Hosts(error),
            Ok(host) => loop {
                let output = host.run(&reader.command()).await.map_err(LogsError::Hosts);
                let page = match output.and_then(|output| reader.accept(&output)) {
                    Ok(page) => page,
                    Err(error) => break error,
                };
                if std::mem::take(&mut is_lost) {
                    let _ = sender.send(LogUpdate::Resumed(node.name.clone())).await;
                }
                if !page.lines.is_empty() {
                    let _ = sender.send(LogUpdate::Lines(page.lines)).await;
                }
                if !page.is_full {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            },
        };
        if !std::mem::replace(&mut is_lost, true) {
            let _ = sender.send(LogUpdate::Lost(node.name.clone(), error)).await;
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
