//! Reads the service logs of the nodes from the systemd journal.

mod follow;
mod level;
mod reader;

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use crate::cluster::{Cluster, ComponentName, NodeName, Secrets};
use crate::host::{Fleet, HostError, split_answers};
use crate::message::{Phrase, phrase};
pub use follow::{Follower, LogUpdate};
pub use level::LogLevel;
pub use reader::Reader;

/// The title of [`read`].
pub const READING: Phrase = phrase!("reading the service logs");

/// The maximum number of messages from one node. The newest are kept.
pub const LIMIT: usize = 10_000;

/// The maximum number of messages from one node that a filter searches.
const SEARCH_LIMIT: usize = 100_000;

/// Selects messages.
#[derive(Debug, Clone)]
pub struct LogQuery {
    /// The services. Patroni's messages include PostgreSQL's.
    pub sources: Vec<ComponentName>,
    /// The start: a duration before now, or a time in a format of journalctl.
    pub since: Option<String>,
    /// The number of the newest messages to return from all nodes together.
    pub lines: Option<usize>,
    /// The lowest level.
    pub level: Option<LogLevel>,
}

impl LogQuery {
    /// Returns the services whose journals are read. PostgreSQL's messages are in Patroni's journal.
    pub fn services(&self) -> Vec<ComponentName> {
        let service = |source| if source == ComponentName::Postgresql { ComponentName::Patroni } else { source };
        self.sources.iter().copied().map(service).collect()
    }

    /// Returns whether Patroni's own messages are removed from its journal.
    fn is_postgresql_only(&self) -> bool {
        self.sources.contains(&ComponentName::Postgresql) && !self.sources.contains(&ComponentName::Patroni)
    }

    /// Returns how many of its newest messages are read from each node.
    pub fn window(&self) -> usize {
        if self.level.is_some() || self.is_postgresql_only() {
            SEARCH_LIMIT
        } else {
            // At least one entry is needed for its cursor.
            self.lines.unwrap_or(LIMIT).max(1)
        }
    }
}

/// The merged logs of the nodes.
#[derive(Debug, Default)]
pub struct Logs {
    /// The messages, sorted by time, without secrets.
    pub lines: Vec<LogLine>,
    /// The nodes that may have selected messages before their [`LogQuery::window`].
    pub truncated: Vec<NodeName>,
    /// The errors of the selected nodes that did not respond.
    pub unreachable: Vec<HostError>,
    /// The position of each selected node, for a [`Follower`].
    pub readers: Vec<Reader>,
}

/// Why the logs could not be read.
#[derive(Debug)]
pub enum LogsError {
    /// No connection could be attempted.
    Hosts(HostError),
    /// journalctl failed on this node with this message, usually because of an invalid start time.
    Journal(NodeName, String),
}

/// Reads the messages that `query` selects from `nodes`.
pub async fn read(
    cluster: &Cluster,
    secrets: &Secrets,
    nodes: &[NodeName],
    query: &LogQuery,
) -> Result<Logs, LogsError> {
    let mut readers: BTreeMap<NodeName, Reader> =
        nodes.iter().map(|node| (node.clone(), Reader::new(node.clone(), query))).collect();
    let (fleet, mut unreachable) = Fleet::connect(cluster).await.map_err(LogsError::Hosts)?;
    let (outputs, lost) = split_answers(fleet.ask_some(|host| readers.get(&host.name).map(Reader::command)).await);
    fleet.close().await;
    unreachable.retain(|name, _| nodes.contains(name));
    unreachable.extend(lost);
    let mut logs = Logs { unreachable: unreachable.into_values().collect(), ..Logs::default() };
    for (node, output) in outputs {
        let Some(reader) = readers.get_mut(&node) else { continue };
        let page = reader.accept(&output)?;
        let wants_more = query.lines.is_none_or(|wanted| page.lines.len() < wanted);
        logs.truncated.extend((page.is_full && wants_more).then_some(node));
        logs.lines.extend(page.lines);
    }
    // The sort is stable, because the lines of one message can have the same time.
    logs.lines.sort_by_key(|line| line.at_us);
    let skipped = query.lines.map_or(0, |wanted| logs.lines.len().saturating_sub(wanted));
    logs.lines = redacted(logs.lines.split_off(skipped), secrets);
    logs.readers = readers.into_values().collect();
    Ok(logs)
}

fn redacted(lines: Vec<LogLine>, secrets: &Secrets) -> Vec<LogLine> {
    lines.into_iter().map(|line| LogLine { text: secrets.redact(&line.text), ..line }).collect()
}

/// One message of a service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct LogLine {
    /// Unix time in microseconds, by the host's clock.
    pub at_us: u64,
    /// The node.
    pub node: String,
    /// The service, such as `patroni`.
    pub component: String,
    /// The message, which may have several lines.
    pub text: String,
    /// The severity.
    pub level: LogLevel,
}

/// Parses the output of `journalctl -o json`.
#[cfg(test)]
pub(crate) fn parse(node: &str, journal: &str) -> Vec<LogLine> {
    journal.lines().filter_map(|line| log_line(node, &serde_json::from_str(line).ok()?)).collect()
}

fn log_line(node: &str, entry: &Value) -> Option<LogLine> {
    let text = |field: &str| entry.get(field).and_then(Value::as_str);
    // systemd's own messages about a service have the service's name in `UNIT`.
    let unit = text("UNIT").or_else(|| text("_SYSTEMD_UNIT"))?;
    let message = match entry.get("MESSAGE")? {
        Value::String(message) => message.clone(),
        // journalctl prints a message that is not valid text as an array of bytes.
        Value::Array(bytes) => {
            let bytes = bytes.iter().filter_map(|byte| u8::try_from(byte.as_u64()?).ok()).collect::<Vec<u8>>();
            String::from_utf8_lossy(&bytes).into_owned()
        }
        _ => return None,
    };
    Some(LogLine {
        at_us: text("__REALTIME_TIMESTAMP")?.parse().ok()?,
        node: node.to_owned(),
        component: unit.trim_end_matches(".service").to_owned(),
        text: message,
        level: level::of_priority(text("PRIORITY")),
    })
}
