//! Requests to etcd.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::wait::state;
use crate::cluster::{Endpoint, NodeName, NodeRole};
use crate::host::{Call, Host};
use crate::message::{Message, msg};
use crate::protocol::{EtcdOperation, EtcdRequest, Request, Response};

/// How long etcd may refuse a membership change. It requires that all members have been connected for five seconds.
pub(super) const RETRY_LIMIT: Duration = Duration::from_secs(20);

/// etcd's errors for a temporary refusal: a member is down, a new member has not started yet, or the leader has just
/// left.
const REFUSALS: [&str; 3] = ["unhealthy cluster", "not enough started members", "no leader"];

/// The time limit for one request. Defragmenting several gigabytes is slow.
pub(super) const ETCD_LIMIT: Duration = Duration::from_secs(60);

/// An entry of etcd's member list. The gateway omits empty fields.
#[derive(Debug, Deserialize)]
pub(super) struct Member {
    #[serde(rename = "ID")]
    pub(super) id: String,
    /// Empty if the member has never started.
    #[serde(default)]
    pub(super) name: String,
    #[serde(default, rename = "peerURLs")]
    peer_urls: Vec<String>,
}

impl Member {
    pub(super) fn peer_url(&self) -> Option<&str> {
        self.peer_urls.first().map(String::as_str)
    }
}

/// A cluster always has a member, so a response without the field is an error.
#[derive(Debug, Deserialize)]
struct MemberList {
    members: Vec<Member>,
}

/// Returns a voter to send requests to: one that was healthy when the plan was made, and among those `preferred`. In a new cluster,
/// no member was healthy then, and all are by now.
pub(crate) fn voter<'a>(run: &Run<'a>, preferred: Option<&NodeName>) -> Result<&'a Host, ApplyError> {
    let serving = &run.observation.cluster_state.voters.serving;
    let voters = run.hosts_with(NodeRole::Voter);
    let best = voters.min_by_key(|host| (!serving.contains(&host.name), preferred != Some(&host.name)));
    best.ok_or_else(|| ApplyError::Bug(msg!("no host is connected")))
}

/// Returns the member list from a node's etcd.
pub(super) async fn members(run: &Run<'_>, on: &NodeName) -> Result<Vec<Member>, ApplyError> {
    let list: MemberList = query(run, on, msg!("listing the etcd members"), EtcdOperation::ListMembers).await?;
    Ok(list.members)
}

/// Changes the membership, and retries while etcd refuses because a member has just joined or left.
pub(super) async fn change_membership(
    run: &Run<'_>,
    on: &NodeName,
    title: Message,
    operation: EtcdOperation,
) -> Result<(), ApplyError> {
    let request = to_etcd(run, on, title.clone(), operation)?;
    let host = run.host(on)?;
    let work = async {
        poll(RETRY_LIMIT, Pace::Millis(500), async |_| {
            let result = call::send(host, &request).await;
            let refused = matches!(&result, Err(ApplyError::Step(failure)) if REFUSALS.iter().any(|text| failure.said.contains(text)));
            Ok(Attempt::done_if(!refused, result.map(drop)))
        })
        .await?
    };
    run.events.step(on.as_str(), title, work).await
}

/// Deletes some of Patroni's keys from etcd.
pub(crate) async fn delete_keys(run: &Run<'_>, on: &NodeName, keys: &[&str]) -> Result<(), ApplyError> {
    for key in keys {
        let title = msg!("deleting Patroni's key `{key}` from etcd");
        perform(run, on, title, EtcdOperation::DeleteKey { key: patroni_key(run, key) }).await?;
    }
    Ok(())
}

/// Returns the full name of one of Patroni's keys.
fn patroni_key(run: &Run<'_>, key: &str) -> String {
    format!("/{}/{}/{key}", run.context.cluster.patroni.namespace, run.context.cluster.name)
}

/// Returns what each Patroni member has written to its key, by member name. Returns `None` if no etcd member responds.
pub(crate) async fn patroni_members(run: &Run<'_>) -> Option<BTreeMap<String, Value>> {
    read_keys(run, patroni_key(run, "members/")).await
}

/// Returns whether etcd holds a request for a switchover. Patroni clears it when it gives up, or when the new leader has the lock.
pub(crate) async fn is_switchover_pending(run: &Run<'_>) -> bool {
    let keys = read_keys(run, patroni_key(run, "")).await.unwrap_or_default();
    keys.get("failover").is_some_and(|request| request.get("member").is_some())
}

/// Returns the JSON values below a prefix that ends in a slash. Returns `None` if no etcd member responds.
async fn read_keys(run: &Run<'_>, prefix: String) -> Option<BTreeMap<String, Value>> {
    // The request waits for etcd's disks, so it gets as much time as Patroni's own requests.
    let limit = state::retry_timeout(run);
    let mut voters: Vec<&Host> = run.hosts_with(NodeRole::Voter).collect();
    voters.sort_by_key(|host| !run.observation.cluster_state.voters.serving.contains(&host.name));
    for host in voters {
        let url = run.url(Endpoint::EtcdClient, &host.name).ok()?;
        let request = request(url, limit.as_secs(), EtcdOperation::ReadKeys { prefix: prefix.clone() });
        let read = Call::new(msg!("reading Patroni's keys from etcd"), request).timeout(limit + call::MARGIN);
        // A read needs a quorum, so the first response is current.
        if let Ok(Response::Http(response)) = call::send(host, &read).await {
            return parse_keys(&response.body, &prefix);
        }
    }
    None
}

/// Parses the response to [`EtcdOperation::ReadKeys`]. Returns the JSON values by the rest of their keys after `prefix`.
fn parse_keys(body: &str, prefix: &str) -> Option<BTreeMap<String, Value>> {
    let response: Value = serde_json::from_str(body).ok()?;
    let decode = |text: &Value| String::from_utf8(STANDARD.decode(text.as_str()?).ok()?).ok();
    let parse = |entry: &Value| {
        let name = decode(entry.get("key")?)?.strip_prefix(prefix)?.to_owned();
        Some((name, serde_json::from_str(&decode(entry.get("value")?)?).ok()?))
    };
    let range = response.pointer("/responses/0/response_range")?;
    // The gateway omits an empty list.
    Some(range.get("kvs").and_then(Value::as_array).into_iter().flatten().filter_map(parse).collect())
}

/// Sends one request to a node's etcd, as a step.
pub(super) async fn perform(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    operation: EtcdOperation,
) -> Result<(), ApplyError> {
    call::perform(run.events, run.host(node)?, to_etcd(run, node, title, operation)?).await
}

/// Like [`perform`], and parses the response.
pub(super) async fn query<T: DeserializeOwned>(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    operation: EtcdOperation,
) -> Result<T, ApplyError> {
    let response = call::http(run.events, run.host(node)?, to_etcd(run, node, title.clone(), operation)?).await?;
    serde_json::from_str(&response.body).map_err(|error| call::unreadable(&title, &error.to_string()))
}

/// Returns the request for an operation that the node program performs in several short requests to its own member.
pub(crate) fn loopback_request(operation: EtcdOperation) -> Request {
    request("http://127.0.0.1:2379".to_owned(), 5, operation)
}

/// Returns the call for one request to a node's etcd.
pub(super) fn to_etcd(
    run: &Run<'_>,
    node: &NodeName,
    title: Message,
    operation: EtcdOperation,
) -> Result<Call, ApplyError> {
    let url = run.url(Endpoint::EtcdClient, node)?;
    Ok(Call::new(title, request(url, ETCD_LIMIT.as_secs(), operation)).timeout(ETCD_LIMIT + call::MARGIN))
}

fn request(url: String, seconds: u64, operation: EtcdOperation) -> Request {
    Request::Etcd(EtcdRequest { url, socket: Endpoint::ETCD_SOCKET.to_owned(), seconds, operation })
}

#[cfg(test)]
mod tests {
    use super::MemberList;

    #[test]
    fn an_unreadable_member_list_is_an_error() {
        for body in ["", "<html>", "{}", r#"{"members": [{"name": "db01"}]}"#] {
            assert!(serde_json::from_str::<MemberList>(body).is_err(), "{body}");
        }
        let list: MemberList = serde_json::from_str(r#"{"members": [{"ID": "7", "peerURLs": ["http://a"]}]}"#).unwrap();
        assert_eq!((list.members[0].name.as_str(), list.members[0].peer_url()), ("", Some("http://a")));
    }
}
