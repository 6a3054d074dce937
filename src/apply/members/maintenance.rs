//! Maintenance of etcd: compaction, defragmentation and authentication.

use serde_json::{Value, json};

use super::client::{self, ETCD_LIMIT, RETRY_LIMIT};
use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::cluster::NodeName;
use crate::component::Aside;
use crate::message::msg;

/// The number of bytes by which the sizes of two members with the same data may differ.
const SLACK: u64 = 4 << 20;

/// Enables or disables etcd authentication.
pub(crate) async fn switch_auth(run: &Run<'_>, aside: Aside) -> Result<(), ApplyError> {
    // In a new cluster, no member was healthy when the run began, and all are by now.
    let serving = &run.observation.cluster_state.voters.serving;
    let host = run.fleet.hosts().min_by_key(|host| !serving.contains(&host.name)).ok_or_else(no_host)?;
    step(run.events, host, call::aside(run.observation, host, aside).timeout(ETCD_LIMIT)).await.map(drop)
}

fn no_host() -> ApplyError {
    ApplyError::Bug(msg!("no host is connected"))
}

/// If etcd's database is full, compacts it, defragments each member and clears the alarm.
pub(crate) async fn compact(run: &Run<'_>) -> Result<(), ApplyError> {
    // All members are running by now. One that was down has a full database too.
    let members: Vec<&NodeName> = run.fleet.hosts().map(|host| &host.name).collect();
    let first = members.first().copied().ok_or_else(no_host)?;
    if members_without_space(run, first).await?.is_empty() {
        return Ok(());
    }
    let status = client::maintenance(run, first, msg!("reading etcd's current revision"), "status", &json!({})).await?;
    let revision = status.pointer("/header/revision").cloned().unwrap_or_default();
    let body = json!({"revision": revision, "physical": true});
    match client::ask_etcd(run, first, msg!("compacting etcd's revision history"), "/v3/kv/compaction", &body).await {
        // An operator or an interrupted run has already compacted this revision.
        Err(ApplyError::Step(failure)) if failure.said.contains("compacted") => {}
        answer => drop(answer?),
    }
    let live = size_in_use(run, first).await?;
    for node in members {
        // Only the first member has finished the compaction. Defragmentation frees only what a member has compacted.
        poll(RETRY_LIMIT, Pace::Millis(500), async |_| {
            Ok(Attempt::done_if(size_in_use(run, node).await? <= live + SLACK, ()))
        })
        .await?;
        client::maintenance(run, node, msg!("defragmenting etcd's database"), "defragment", &json!({})).await?;
    }
    for member in members_without_space(run, first).await? {
        let body = json!({"action": "DEACTIVATE", "alarm": "NOSPACE", "memberID": member});
        client::maintenance(run, first, msg!("clearing etcd's NOSPACE alarm"), "alarm", &body).await?;
    }
    Ok(())
}

/// Returns how many bytes of a member's database hold data.
async fn size_in_use(run: &Run<'_>, on: &NodeName) -> Result<u64, ApplyError> {
    let status =
        client::maintenance(run, on, msg!("checking the size of etcd's database"), "status", &json!({})).await?;
    // The gateway encodes 64-bit numbers as strings.
    let size = status.get("dbSizeInUse").and_then(Value::as_str).and_then(|size| size.parse().ok());
    Ok(size.unwrap_or_default())
}

/// Returns the ids of the members that have raised the NOSPACE alarm.
async fn members_without_space(run: &Run<'_>, on: &NodeName) -> Result<Vec<Value>, ApplyError> {
    let alarms =
        client::maintenance(run, on, msg!("checking etcd's alarms"), "alarm", &json!({"action": "GET"})).await?;
    let raised = alarms.get("alarms").and_then(Value::as_array).into_iter().flatten();
    let full = raised.filter(|alarm| alarm.get("alarm").and_then(Value::as_str) == Some("NOSPACE"));
    Ok(full.filter_map(|alarm| alarm.get("memberID").cloned()).collect())
}
