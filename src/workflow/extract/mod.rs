//! `quorate extract`: takes a database or some tables out of a side copy. design/extract.md explains the method.
//!
//! It changes no existing object, so it takes no cluster lock. Its two jobs are its state.

mod find;
mod history;
mod hold;
mod jobs;
mod load;
mod source;
mod transfer;

use std::path::PathBuf;
use std::time::Duration;

pub use find::{find, unfinished_targets};
pub use hold::release;
pub use jobs::cancel;
use serde_json::json;
pub use source::NamedSource;
pub use transfer::OutputFile;

use super::restore::{INCOMPLETE_RECOVERY, Point, Resolution, Target};
use super::task::{self, Task};
use crate::apply::{ApplyError, FailureKind};
use crate::cluster::{Cluster, Endpoint, NodeName, NodeRole, exit, sha256};
use crate::health::{ClusterState, Finding};
use crate::host::{Fleet, Host};
use crate::message::{Message, msg};
use crate::observe::{Events, ObserveError, Operator, admit_in, brief_state, millis};
use crate::plan::admission::Command;
pub use crate::protocol::ExtractedTable;
use crate::protocol::{DumpRequest, Dumped, ExtractRequest, ExtractStep, LeaderAddress, SourceKind, TaskRequest};

/// The id of every refusal.
const REFUSAL: &str = "change.extract";

/// The beginning of a new database's name until it is complete. `load.py` drops such databases.
pub const WORKING_PREFIX: &str = "quorate_extract_";

/// A key begins with this many digits of a checksum.
const DIGITS: usize = 12;

fn working_name(key: &str) -> String {
    format!("{WORKING_PREFIX}{key:.DIGITS$}")
}

/// What the operator wants back.
#[derive(Debug, Clone)]
pub struct Extraction {
    /// The source, unless it is a backup.
    pub from: Option<NamedSource>,
    /// The node for the copy of a backup, unless it is the leader.
    pub node: Option<NodeName>,
    /// The directory on that node for the copy and the dump, unless they are beside the data directory.
    pub work_directory: Option<String>,
    /// The recovery target. Without one, the source is read as it is.
    pub target: Option<Target>,
    /// The timeline of a backup's WAL.
    pub timeline: Option<u32>,
    /// The options from which the target was computed.
    pub resolution: Option<Resolution>,
    /// Whether recovery may end before its target.
    pub accepts_loss: bool,
    /// The database.
    pub database: String,
    /// The tables. Without any, the whole database is extracted.
    pub tables: Vec<String>,
    /// Whether the file has exactly the objects that the cluster lacks, among the tables and all that belongs with them.
    pub dependents: bool,
    /// A query that must succeed first, with its time limit.
    pub query: Option<(String, Duration)>,
    /// Where the data goes. Without a destination, only the query and the counts are shown.
    pub destination: Option<Destination>,
}

/// Where the data goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destination {
    /// A new file on the control machine.
    File(PathBuf),
    /// A new database in the cluster.
    Database(String),
}

/// The result of an extraction.
#[derive(Debug, Clone)]
pub struct Extracted {
    /// The node that had the copy.
    pub node: NodeName,
    /// The source of the copy.
    pub source: SourceKind,
    /// What the copy had.
    pub dumped: Dumped,
}

/// A result before the end of an extraction.
pub enum Report<'a> {
    /// The replay of this replica is held.
    Held(&'a NodeName),
    /// The copy was read. The data is transferred next.
    Recovered(&'a Extracted),
    /// A later step has failed, and the complete dump stays at this place.
    Kept(String),
}

impl Extraction {
    fn new_database(&self) -> Option<&String> {
        match &self.destination {
            Some(Destination::Database(name)) => Some(name),
            Some(Destination::File(_)) | None => None,
        }
    }

    /// Identifies the work, so that the same command attaches to its jobs. The path of the file is no part of it.
    fn key(&self) -> String {
        let from = self.from.as_ref().map(|from| (&from.node, &from.directory));
        let (target, query) = (self.target.as_ref().map(Target::as_str), self.query.as_ref().map(|(query, _)| query));
        let what = json!([self.database, self.tables, query, self.destination.is_some(), self.new_database()]);
        let mut parts = vec![json!(from), json!(self.node), json!(target), json!(self.timeline), what];
        // A run without `--ignore` must not take over an incomplete dump.
        parts.extend(self.accepts_loss.then(|| json!(INCOMPLETE_RECOVERY)));
        parts.extend(self.work_directory.as_ref().map(|directory| json!({"directory": directory})));
        parts.extend(self.dependents.then(|| json!("dependents")));
        let mut key = sha256(json!(parts).to_string().as_bytes());
        key.truncate(DIGITS);
        let point = |target: &str| Point {
            target: target.to_owned(),
            timeline: self.timeline,
            resolution: self.resolution.clone(),
        };
        target
            .filter(|_| self.resolution.is_some())
            .map_or_else(|| key.clone(), |target| format!("{key} {}", json!(point(target))))
    }

    fn subject(&self) -> String {
        Self { destination: None, work_directory: None, ..self.clone() }.key()
    }

    /// Returns whether the dump of a run with another destination has the wanted data. That for a file lacks what a load needs.
    fn can_use(&self, dumped: &Dumped) -> bool {
        let fits = |destination: &Destination| matches!(destination, Destination::File(_)) || dumped.needs.is_some();
        dumped.subject == Some(self.subject()) && self.destination.as_ref().is_some_and(fits)
    }
}

/// The connections, and the state of the cluster when the command began.
#[derive(Clone, Copy)]
struct Nodes<'a> {
    cluster: &'a Cluster,
    fleet: &'a Fleet,
    events: &'a Events,
    state: &'a ClusterState,
}

impl<'a> Nodes<'a> {
    fn host(&self, node: &NodeName) -> Result<&'a Host, ApplyError> {
        let left_out = || self.fleet.left_out().get(node).cloned().into_iter().collect();
        self.fleet.host(node).ok_or_else(|| ObserveError::Hosts(left_out()).into())
    }

    /// Returns the leader if it accepts writes.
    fn primary(&self) -> Option<&'a Host> {
        self.fleet.host(self.state.leader.as_ref().filter(|_| !self.state.is_standby)?)
    }

    fn leader_address(&self) -> Option<LeaderAddress> {
        let leader = self.cluster.node(self.state.leader.as_ref()?)?;
        Some(LeaderAddress { host: leader.address, port: self.cluster.port(Endpoint::Postgresql) })
    }

    fn request(&self, step: ExtractStep) -> ExtractRequest {
        ExtractRequest { port: self.cluster.port(Endpoint::Postgresql), step }
    }

    /// Performs a step, shows it, and returns its result.
    async fn query<T: serde::de::DeserializeOwned>(
        &self,
        host: &Host,
        title: Message,
        step: ExtractStep,
    ) -> Result<T, ApplyError> {
        task::query(self.events, host, title, &self.request(step)).await
    }
}

impl Task for ExtractRequest {
    fn request(&self) -> TaskRequest {
        TaskRequest::Extract(self.clone())
    }

    fn check_id(&self) -> Option<&'static str> {
        Some(REFUSAL)
    }
}

fn refusal(text: Message, hint: Message) -> ApplyError {
    task::refuse(Finding::down(REFUSAL, "cluster", text).remedy(hint))
}

/// Returns the exit code of a failed extraction. A step that exits with an error has changed nothing.
pub fn exit_code(error: &ApplyError) -> u8 {
    match error {
        ApplyError::Step(step) if step.kind == FailureKind::Exit => exit::REFUSED,
        _ => error.exit_code(),
    }
}

/// Performs an extraction, or attaches to its jobs. `output` is the file of [`Destination::File`].
///
/// # Errors
/// [`ApplyError`] if a check refuses it or a step fails. Only a complete dump is left then, unless the connection was lost. A hold
/// always stays.
pub async fn extract(
    cluster: &Cluster,
    operator: &Operator,
    fleet: &Fleet,
    events: &Events,
    extraction: &Extraction,
    output: Option<OutputFile>,
    report: impl AsyncFn(Report<'_>),
) -> Result<Extracted, ApplyError> {
    let state = &Box::pin(brief_state(cluster, fleet)).await;
    let nodes = Nodes { cluster, fleet, events, state };
    let source = Box::pin(source::find(nodes, extraction)).await?;
    if source.kind == SourceKind::Replica {
        hold::place(nodes, &source.node).await?;
        report(Report::Held(&source.node)).await;
    }
    let command = if extraction.new_database().is_some() { Command::ExtractInto } else { Command::Extract };
    events.warn(admit_in(cluster, state, command)?);
    let key = extraction.key();
    let earlier = Box::pin(jobs::find(nodes, &key, Some(extraction))).await?;
    let dump_key = earlier.dump_key.as_ref().unwrap_or(&key);
    let host = nodes.host(earlier.dump.as_ref().unwrap_or(&source.node))?;
    let work = async {
        let mut request = dump_request(nodes, extraction, &source, &key);
        if earlier.dump.is_none() {
            request.existing = Box::pin(source::existing_objects(nodes, extraction)).await?;
            request.locations = Box::pin(source::prepare(nodes, extraction, &source)).await?;
        }
        let dumped: Dumped = jobs::dump(nodes, host, dump_key, request).await?;
        let extracted = Extracted { node: host.name.clone(), source: source.kind, dumped };
        report(Report::Recovered(&extracted)).await;
        if let Some(output) = output {
            Box::pin(transfer::download(nodes, host, &extracted.dumped, output)).await?;
        } else if let Some(name) = extraction.new_database() {
            Box::pin(load::create(nodes, &extracted, name, (dump_key, &key), earlier.load.as_ref())).await?;
        }
        Ok(extracted)
    };
    let result = Box::pin(history::recorded(nodes, operator, &host.name, Box::pin(work))).await;
    // The jobs continue without this connection.
    if matches!(result, Err(ApplyError::Lost(_) | ApplyError::Stopped(_))) {
        return result;
    }
    let clean_up = async {
        let kept = if result.is_ok() { None } else { jobs::complete_dump(host, dump_key).await? };
        if let Some(dumped) = &kept {
            report(Report::Kept(dumped.place(&host.name))).await;
        }
        // After a failover, another node has the unfinished database.
        let may_have_loaded = extraction.new_database().is_some() || *dump_key != key;
        let hosts = fleet.with_role(NodeRole::Database).filter(|one| one.name == host.name || may_have_loaded);
        jobs::remove(nodes, hosts, &[&key, dump_key], kept.map(|_| &host.name)).await
    };
    if let Err(error) = Box::pin(clean_up).await {
        let text = msg!("could not delete the files of the extraction: {error}", error = error.to_string());
        let hint = if result.is_ok() {
            msg!("Run `quorate extract --cancel`.")
        } else {
            msg!("Run the same command again. `quorate extract --cancel` would also delete a complete dump.")
        };
        events.warn(vec![Finding::degraded(REFUSAL, "cluster", text).remedy(hint)]);
    }
    result
}

fn dump_request(nodes: Nodes<'_>, extraction: &Extraction, source: &source::Source, key: &str) -> DumpRequest {
    DumpRequest {
        source: source.kind,
        directory: source.directory.clone(),
        work_directory: extraction.work_directory.clone(),
        target: extraction.target.as_ref().map(|target| target.as_str().to_owned()),
        timeline: extraction.timeline,
        resolution: extraction.resolution.clone(),
        accepts_loss: extraction.accepts_loss,
        database: extraction.database.clone(),
        tables: extraction.tables.clone(),
        dependents: extraction.dependents,
        existing: None,
        query: extraction.query.as_ref().map(|(query, _)| query.clone()),
        timeout_ms: extraction.query.as_ref().map_or(0, |(_, timeout)| millis(*timeout)),
        writes_dump: extraction.destination.is_some(),
        working_name: extraction.new_database().map(|_| working_name(key)),
        locations: Vec::new(),
        subject: extraction.subject(),
        leader: nodes.leader_address(),
    }
}
