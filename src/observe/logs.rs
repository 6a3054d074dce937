//! Reads the service logs of the nodes from the systemd journal.

use serde::Serialize;
use serde_json::Value;

use crate::cluster::{Cluster, NodeName, Secrets};
use crate::host::{Command, Fleet, HostError, split_answers};
use crate::message::{Phrase, ToMessage, phrase};

/// The title of [`read`].
pub const READING: Phrase = phrase!("reading the service logs");

/// The maximum number of messages from one node. The newest are kept.
pub const LIMIT: usize = 10_000;

/// Arguments: the start time, the maximum number of messages, then the units.
const JOURNAL: &str = r#"
since=$1 most=$2; shift 2; for unit; do set -- "$@" -u "$unit"; shift; done
exec env TZ=UTC journalctl -q --no-pager -o json --output-fields=MESSAGE,UNIT,_SYSTEMD_UNIT -n "$most" --since="$since" "$@""#;

/// The merged logs of the nodes.
#[derive(Debug, Default)]
pub struct Logs {
    /// The messages, sorted by time, without secrets.
    pub lines: Vec<LogLine>,
    /// The nodes whose messages reached [`LIMIT`].
    pub truncated: Vec<NodeName>,
    /// The errors of the selected nodes that did not respond.
    pub unreachable: Vec<HostError>,
}

/// Why the logs could not be read.
#[derive(Debug)]
pub enum LogsError {
    /// No connection could be attempted.
    Hosts(HostError),
    /// journalctl failed on this node with this message, usually because of an invalid start time.
    Journal(NodeName, String),
}

/// Reads the messages of `units` from `nodes`, or from all nodes if that list is empty. `since` is a duration before now, or a time
/// in a format of journalctl.
pub async fn read(
    cluster: &Cluster,
    secrets: &Secrets,
    nodes: &[NodeName],
    units: &[String],
    since: &str,
) -> Result<Logs, LogsError> {
    let since =
        humantime::parse_duration(since).map_or_else(|_| since.to_owned(), |age| format!("-{}s", age.as_secs()));
    let command = Command::new("journal-of", READING.to_message(), JOURNAL).args([since, LIMIT.to_string()]);
    let command = command.args(units).with_files();
    let is_selected = |name: &NodeName| nodes.is_empty() || nodes.contains(name);
    let (fleet, mut unreachable) = Fleet::connect(cluster).await.map_err(LogsError::Hosts)?;
    let (outputs, lost) = split_answers(fleet.ask_some(|host| is_selected(&host.name).then(|| command.clone())).await);
    fleet.close().await;
    unreachable.retain(|name, _| is_selected(name));
    unreachable.extend(lost);
    let mut logs = Logs { unreachable: unreachable.into_values().collect(), ..Logs::default() };
    for (node, output) in outputs {
        if !output.success() {
            return Err(LogsError::Journal(node, output.errors().trim().to_owned()));
        }
        let lines = parse(node.as_str(), &output.text());
        logs.truncated.extend((lines.len() == LIMIT).then_some(node));
        logs.lines.extend(lines.into_iter().map(|line| LogLine { text: secrets.redact(&line.text), ..line }));
    }
    logs.lines.sort();
    Ok(logs)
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
}

/// Parses the output of `journalctl -o json`.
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
    })
}
