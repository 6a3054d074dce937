//! The two jobs of an extraction. A cluster has at most one extraction at a time.

use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use serde_json::Value;

use super::{Extraction, Nodes, refusal};
use crate::apply::{ApplyError, job};
use crate::cluster::{Cluster, NodeName, NodeRole};
use crate::health::ClusterState;
use crate::host::{Fleet, Host};
use crate::message::{Message, msg};
use crate::observe::Events;
use crate::protocol::{DumpRequest, Dumped, ExtractStep, JobState, JobStatus, TaskResult};
use crate::workflow::task;

pub(super) const DUMP: &str = "extract";
pub(super) const LOAD: &str = "extract-load";

/// The host stops a job that reports nothing for this long. Counting a large table or building its index shows no progress.
pub(super) const STALL_LIMIT: Duration = Duration::from_hours(12);

/// The nodes on which an earlier run has left jobs that this run continues.
#[derive(Default)]
pub(super) struct Earlier {
    pub(super) dump: Option<NodeName>,
    pub(super) load: Option<NodeName>,
    /// The key of the dump's job, if the dump is complete. That job may have had another destination.
    pub(super) dump_key: Option<String>,
}

pub(super) fn wait_or_cancel() -> Message {
    msg!("Repeat its command to wait for it, or run `quorate extract --cancel`.")
}

/// Returns the result of a job whose step has succeeded.
async fn result_of(host: &Host, job: &JobStatus) -> Result<Option<Value>, ApplyError> {
    if job.state != JobState::Succeeded {
        return Ok(None);
    }
    let output = job::output(host, &job.name, msg!("listing the jobs")).await?;
    Ok(if let Ok(TaskResult::Done(result)) = serde_json::from_slice(&output) { Some(result) } else { None })
}

async fn dump_of(host: &Host, job: &JobStatus) -> Result<Option<Dumped>, ApplyError> {
    let result = result_of(host, job).await?.and_then(|result| serde_json::from_value::<Dumped>(result).ok());
    Ok(result.filter(|dumped| !dumped.files.is_empty()))
}

/// Returns the complete dump that the job with this key has written.
pub(super) async fn complete_dump(host: &Host, key: &str) -> Result<Option<Dumped>, ApplyError> {
    match job::status(host, DUMP).await?.filter(|job| job.key == key) {
        Some(job) => dump_of(host, &job).await,
        None => Ok(None),
    }
}

/// Finds the jobs with this key, or a complete dump that `wanted` can use. It removes the jobs that have ended without such a
/// result, but refuses to remove a complete dump that has not reached its destination.
pub(super) async fn find(nodes: Nodes<'_>, key: &str, wanted: Option<&Extraction>) -> Result<Earlier, ApplyError> {
    let hosts: Vec<&Host> = nodes.fleet.with_role(NodeRole::Database).collect();
    let lists = try_join_all(hosts.iter().map(|host| job::list(host))).await?;
    let all = hosts.iter().zip(&lists).flat_map(|(host, jobs)| jobs.iter().map(move |job| (*host, job)));
    let own: Vec<_> = all.filter(|(_, job)| [DUMP, LOAD].contains(&job.name.as_str())).collect();
    if let Some((host, _)) = own.iter().find(|(_, job)| job.key != key && job.state == JobState::Running) {
        return Err(refusal(msg!("an extraction is running on {node}", node = host.name), wait_or_cancel()));
    }
    let (mut load, mut has_served) = (None, false);
    for (host, job) in own.iter().filter(|(_, job)| job.name == LOAD) {
        if job.state != JobState::Running && result_of(host, job).await?.is_none() {
            job::forget(host, LOAD).await?;
        } else if job.key == key {
            load = Some(host.name.clone());
        } else {
            has_served = true;
        }
    }
    let mut earlier = None;
    for (host, job) in own.iter().filter(|(_, job)| job.name == DUMP && !has_served) {
        let dumped = dump_of(host, job).await?;
        if let Some(dumped) = dumped.as_ref().filter(|_| job.key != key) {
            if !wanted.is_some_and(|wanted| wanted.can_use(dumped)) {
                return Err(refusal(
                    msg!("the dump of an earlier extraction is kept in {place}", place = dumped.place(&host.name)),
                    msg!(
                        "Repeat its command, which `quorate history` shows, or delete the dump with `quorate extract --cancel`."
                    ),
                ));
            }
        } else if job.key != key || job.state == JobState::Lost {
            // After a reboot, the work begins again.
            continue;
        }
        let dump_key = dumped.map(|_| job.key.clone());
        earlier = Some(Earlier { dump: Some(host.name.clone()), load: load.clone(), dump_key });
    }
    if let Some(earlier) = earlier {
        return Ok(earlier);
    }
    clean_up(nodes, own.iter().map(|(host, _)| *host), None).await?;
    Ok(Earlier::default())
}

pub(super) async fn is_dumping(host: &Host) -> Result<bool, ApplyError> {
    Ok(job::status(host, DUMP).await?.is_some_and(|job| job.state == JobState::Running))
}

pub(super) async fn dump(nodes: Nodes<'_>, host: &Host, key: &str, request: DumpRequest) -> Result<Dumped, ApplyError> {
    let stall_limit = STALL_LIMIT + Duration::from_millis(request.timeout_ms);
    let step = nodes.request(ExtractStep::Dump(Box::new(request)));
    let job = task::job(host, DUMP, key, msg!("extracting from a copy"), &step, stall_limit);
    task::follow(nodes.events, host, &job, &step).await
}

/// Ends the jobs on some hosts, and deletes their files. Returns whether there were any. With a key, it skips the hosts
/// on which another extraction has begun.
pub(super) async fn clean_up<'a>(
    nodes: Nodes<'_>,
    hosts: impl Iterator<Item = &'a Host>,
    key: Option<&str>,
) -> Result<bool, ApplyError> {
    remove(nodes, hosts, key.as_slice(), None).await
}

/// Like [`clean_up`], for the jobs with any of these keys. The node `keeper` keeps the dump and its job.
pub(super) async fn remove<'a>(
    nodes: Nodes<'_>,
    hosts: impl Iterator<Item = &'a Host>,
    keys: &[&str],
    keeper: Option<&NodeName>,
) -> Result<bool, ApplyError> {
    let mut hosts: Vec<&Host> = hosts.collect();
    hosts.dedup_by_key(|host| &host.name);
    let clean = async |host: &Host| {
        let is_other = |job: &JobStatus| [DUMP, LOAD].contains(&job.name.as_str()) && !keys.contains(&job.key.as_str());
        if !keys.is_empty() && job::list(host).await?.iter().any(is_other) {
            return Ok(false);
        }
        job::forget(host, LOAD).await?;
        if keeper == Some(&host.name) {
            return nodes.query::<()>(host, msg!("keeping the dump"), ExtractStep::KeepDump).await.map(|()| true);
        }
        job::forget(host, DUMP).await?;
        nodes.query::<bool>(host, msg!("deleting the files of the extraction"), ExtractStep::Discard).await
    };
    let results: Result<Vec<bool>, ApplyError> = join_all(hosts.into_iter().map(clean)).await.into_iter().collect();
    Ok(results?.contains(&true))
}

/// Stops an extraction, and deletes its files and its unfinished database. Returns whether there were files. A hold stays.
///
/// # Errors
/// [`ApplyError`] if a host cannot delete them.
pub async fn cancel(cluster: &Cluster, fleet: &Fleet, events: &Events) -> Result<bool, ApplyError> {
    let nodes = Nodes { cluster, fleet, events, state: &ClusterState::default() };
    let existed = Box::pin(clean_up(nodes, fleet.with_role(NodeRole::Database), None)).await?;
    cluster.database_nodes().try_for_each(|node| nodes.host(&node.name).map(drop))?;
    Ok(existed)
}
