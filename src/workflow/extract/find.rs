//! `quorate extract --find`, and the target of an unfinished extraction.

use futures_util::future::try_join_all;

use super::{Extraction, Nodes, dump_request, jobs, source};
use crate::apply::{ApplyError, job};
use crate::cluster::{Cluster, NodeRole};
use crate::host::Fleet;
use crate::message::msg;
use crate::observe::{Events, admit_in, brief_state};
use crate::plan::admission::Command;
use crate::protocol::{ExtractStep, Mistakes};
use crate::workflow::restore::Point;
use crate::workflow::task;

/// Lists the transactions since the target of `extraction` that have dropped, truncated or most changed its tables.
///
/// # Errors
/// [`ApplyError`] if a check refuses it or a step fails. Nothing is left then, unless the connection was lost.
pub async fn find(
    cluster: &Cluster,
    fleet: &Fleet,
    events: &Events,
    extraction: &Extraction,
) -> Result<Mistakes, ApplyError> {
    let state = &Box::pin(brief_state(cluster, fleet)).await;
    let nodes = Nodes { cluster, fleet, events, state };
    let source = Box::pin(source::find(nodes, extraction)).await?;
    events.warn(admit_in(cluster, state, Command::Extract)?);
    let key = format!("find-{}", extraction.key());
    let earlier = Box::pin(jobs::find(nodes, &key, None)).await?;
    let host = nodes.host(earlier.dump.as_ref().unwrap_or(&source.node))?;
    let mut request = dump_request(nodes, extraction, &source, &key);
    if earlier.dump.is_none() {
        request.locations = Box::pin(source::prepare(nodes, extraction, &source)).await?;
    }
    let step = nodes.request(ExtractStep::Find(Box::new(request)));
    let job = task::job(host, jobs::DUMP, &key, msg!("searching the WAL"), &step, jobs::STALL_LIMIT);
    let result = Box::pin(task::follow(events, host, &job, &step)).await;
    // The job continues without this connection. The next extraction deletes what a failed clean-up has left.
    if !matches!(result, Err(ApplyError::Lost(_) | ApplyError::Stopped(_))) {
        let _ = Box::pin(jobs::clean_up(nodes, [host].into_iter(), Some(&key))).await;
    }
    result
}

/// Returns the targets that the jobs of extractions have computed. Each is the end of a job's key.
///
/// # Errors
/// [`ApplyError`] if a node cannot be asked.
pub async fn unfinished_targets(fleet: &Fleet) -> Result<Vec<Point>, ApplyError> {
    let jobs = try_join_all(fleet.with_role(NodeRole::Database).map(|host| job::status(host, jobs::DUMP))).await?;
    Ok(jobs.iter().flatten().filter_map(|job| serde_json::from_str(job.key.split_once(' ')?.1).ok()).collect())
}
