//! Finds the node and the data that an extraction copies.

use super::{Extraction, Nodes, refusal};
use crate::apply::ApplyError;
use crate::backup::set_aside;
use crate::cluster::{Node, NodeName};
use crate::health::{SetAside, SetAsideKind};
use crate::message::{Message, msg};
use crate::protocol::{ExtractStep, RestoreStep, SourceKind, TaskRequest};
use crate::workflow::WorkflowError;
use crate::workflow::task::{self, Task};

/// The value of `--from`: a node, a directory, or both.
#[derive(Debug, Clone)]
pub struct NamedSource {
    /// A delayed replica, or the node that has the directory.
    pub node: Option<NodeName>,
    /// A data directory that was set aside.
    pub directory: Option<String>,
}

pub(super) struct Source {
    pub(super) kind: SourceKind,
    pub(super) node: NodeName,
    pub(super) directory: Option<String>,
}

pub(super) async fn find(nodes: Nodes<'_>, extraction: &Extraction) -> Result<Source, ApplyError> {
    let Some(NamedSource { node, directory }) = &extraction.from else {
        let node = extraction.node.as_ref().or(nodes.state.leader.as_ref()).ok_or_else(|| {
            refusal(msg!("the cluster has no leader"), msg!("Name a node whose PostgreSQL is running with `--node`."))
        })?;
        return Ok(Source { kind: SourceKind::Backup, node: node.clone(), directory: None });
    };
    let named = |one: &&Node| node.as_ref().is_none_or(|node| *node == one.name);
    let is_replica = |one: &&Node| node.is_some() && directory.is_none() && one.delay.is_some();
    if let Some(replica) = nodes.cluster.database_nodes().filter(named).find(is_replica) {
        return Ok(Source { kind: SourceKind::Replica, node: replica.name.clone(), directory: None });
    }
    let mut found = Vec::new();
    for one in nodes.cluster.database_nodes().filter(named) {
        if node.is_some() || nodes.fleet.host(&one.name).is_some() {
            nodes.host(&one.name)?;
            let listed =
                set_aside::query(nodes.cluster, nodes.fleet, one).await.map_err(WorkflowError::into_action_error)?;
            found.extend(data_directories(&listed).map(|path| (&one.name, path.clone())));
        }
    }
    let mut matching =
        found.iter().filter(|(_, path)| directory.as_ref().is_none_or(|wanted| wanted.trim_end_matches('/') == path));
    if let (Some((node, path)), None) = (matching.next(), matching.next()) {
        return Ok(Source { kind: SourceKind::SetAside, node: (*node).clone(), directory: Some(path.clone()) });
    }
    let delayed = nodes.cluster.database_nodes().filter(|one| one.delay.is_some()).map(|one| one.name.to_string());
    let choices =
        Message::list(delayed.chain(found.iter().map(|(node, path)| format!("{node}:{path}"))).map(Message::verbatim));
    let hint = if choices.is_empty() {
        msg!("`quorate status` lists the data that was set aside. To extract from a backup, omit `--from`.")
    } else {
        msg!("Choose one of these: {choices}.")
    };
    Err(refusal(msg!("`--from` does not name exactly one delayed replica or data directory that was set aside"), hint))
}

/// Returns the complete data directories among the data that was set aside.
fn data_directories(listed: &SetAside) -> impl Iterator<Item = &String> {
    listed.data.iter().flat_map(|data| {
        let count = match data.kind {
            SetAsideKind::BeforeRejoin => usize::MAX,
            // The other paths are its WAL and its tablespaces.
            SetAsideKind::BeforeRestore | SetAsideKind::FailedDataDirectory => 1,
            _ => 0,
        };
        data.paths.iter().take(count).filter(|path| path.strip_suffix(".partial").is_none())
    })
}

/// Commits a transaction and archives it, because a recovery target is found only before a later commit.
struct Mark;

impl Task for Mark {
    fn request(&self) -> TaskRequest {
        TaskRequest::Restore(RestoreStep::Mark { target: "extract".to_owned() })
    }

    fn check_id(&self) -> Option<&'static str> {
        Some(super::REFUSAL)
    }
}

/// Does the leader's part before a new copy. Returns its tablespace locations, if the copy is on another node.
pub(super) async fn prepare(
    nodes: Nodes<'_>,
    extraction: &Extraction,
    source: &Source,
) -> Result<Vec<String>, ApplyError> {
    let new_database = extraction.new_database().cloned();
    if new_database.is_some() {
        super::load::leader(nodes)?;
    }
    let Some(leader) = nodes.primary() else { return Ok(Vec::new()) };
    let mut locations = Vec::new();
    if new_database.is_some() || leader.name != source.node {
        locations = nodes.query(leader, msg!("checking the leader"), ExtractStep::Survey { new_database }).await?;
    }
    if source.kind == SourceKind::Backup {
        task::query::<()>(nodes.events, leader, msg!("archiving the current WAL"), &Mark).await?;
    }
    Ok(locations)
}

/// Asks the leader which objects the database has now. Only `--dependents` needs an answer.
pub(super) async fn existing_objects(
    nodes: Nodes<'_>,
    extraction: &Extraction,
) -> Result<Option<Vec<String>>, ApplyError> {
    if extraction.tables.is_empty() || extraction.new_database().is_some() {
        return Ok(None);
    }
    let (database, title) = (&extraction.database, msg!("listing the objects that the cluster has"));
    let step = ExtractStep::ListObjects { database: database.clone() };
    let leader = nodes.state.leader.as_ref();
    if !extraction.dependents {
        let Some(host) = leader.and_then(|leader| nodes.fleet.host(leader)) else { return Ok(None) };
        return Ok(task::send(host, &title, &nodes.request(step)).await.ok().flatten());
    }
    let leader = leader.ok_or_else(|| refusal(msg!("the cluster has no leader"), msg!("Omit `--dependents`.")))?;
    let existing: Option<Vec<String>> = nodes.query(nodes.host(leader)?, title, step).await?;
    existing.map(Some).ok_or_else(|| {
        refusal(
            msg!("the cluster has no database {database}, with which `--dependents` could compare the copy"),
            msg!("Omit `--dependents`. `--into` creates a database."),
        )
    })
}
