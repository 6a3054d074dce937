//! Requests to etcd.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::cluster::{Endpoint, NodeName};
use crate::message::{Message, msg};
use crate::observe::RunContext;

/// How long etcd may refuse a membership change. It requires that all members have been connected for five seconds.
pub(super) const RETRY_LIMIT: Duration = Duration::from_secs(20);

/// etcd's errors for a temporary refusal: a member is down, a new member has not started yet, or the leader has just
/// left.
const REFUSALS: [&str; 3] = ["unhealthy cluster", "not enough started members", "no leader"];

/// The time limit for one request. Defragmenting several gigabytes is slow.
pub(super) const ETCD_LIMIT: Duration = Duration::from_secs(60);

pub(super) async fn maintenance(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    verb: &str,
    body: &Value,
) -> Result<Value, ApplyError> {
    let answer = ask_etcd(run, node, title, &format!("/v3/maintenance/{verb}"), body).await?;
    Ok(serde_json::from_str(&answer).unwrap_or_default())
}

/// Returns the member list from a node's etcd.
pub(super) async fn members(run: &Run<'_>, on: &NodeName) -> Result<Vec<Value>, ApplyError> {
    let answer = ask_etcd(run, on, msg!("listing the etcd members"), "/v3/cluster/member/list", &json!({})).await?;
    let list: Value = serde_json::from_str(&answer).unwrap_or_default();
    Ok(list.pointer("/members").and_then(Value::as_array).cloned().unwrap_or_default())
}

/// Changes the membership, and retries while etcd refuses because a member has just joined or left.
pub(super) async fn change_membership(
    run: &Run<'_>,
    on: &NodeName,
    title: Message,
    verb: &str,
    body: &Value,
) -> Result<(), ApplyError> {
    let request = to_etcd(run, on, &format!("/v3/cluster/member/{verb}"), body)?;
    let host = run.host(on)?;
    let work = async {
        poll(RETRY_LIMIT, Pace::Millis(500), async |_| {
            let result = call::tried(run.observation, host, title.clone(), &request, ETCD_LIMIT).await;
            let refused = matches!(&result, Err(ApplyError::Step(failure)) if REFUSALS.iter().any(|text| failure.said.contains(text)));
            Ok(Attempt::done_if(!refused, result.map(drop)))
        })
        .await?
    };
    run.events.step(on.as_str(), title.clone(), work).await
}

/// Deletes some of Patroni's keys from etcd.
pub(crate) async fn delete_keys(run: &Run<'_>, on: &NodeName, keys: &[&str]) -> Result<(), ApplyError> {
    for key in keys {
        let title = msg!("deleting Patroni's key `{key}` from etcd");
        ask_etcd(run, on, title, "/v3/kv/deleterange", &json!({"key": encoded_key(run.context, key)})).await?;
    }
    Ok(())
}

/// Returns the full name of a Patroni key in Base64, as etcd's gateway expects it.
fn encoded_key(context: &RunContext<'_>, name: &str) -> String {
    let cluster = context.cluster;
    STANDARD.encode(format!("/{}/{}/{name}", cluster.patroni.namespace, cluster.name))
}

/// Sends one request to a node's etcd.
pub(super) async fn ask_etcd(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    path: &str,
    body: &Value,
) -> Result<String, ApplyError> {
    Ok(call::call(run.events, run.observation, run.host(node)?, title, &to_etcd(run, node, path, body)?, ETCD_LIMIT)
        .await?
        .body)
}

fn to_etcd(run: &Run<'_>, node: &NodeName, path: &str, body: &Value) -> Result<Value, ApplyError> {
    let url = run.url(Endpoint::EtcdClient, node)? + path;
    let socket = Endpoint::ETCD_SOCKET;
    Ok(json!({"method": "POST", "url": url, "body": body, "timeout": ETCD_LIMIT.as_secs(), "socket": socket}))
}
