//! Reads the state of etcd's members from the answers of the hosts. The functions expect only the answers of the voters.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::cluster::{Cluster, Endpoint, Node, NodeName, NodeRole, Version};
use crate::health::{Answers, ClusterState, Http, Probe, QueryResult, Voters};

/// The answer of an HTTP question if it was a good one.
pub(super) fn good(told: &QueryResult<Http>) -> Option<&Http> {
    told.ok().filter(|http| http.is_readable())
}

/// Whether this node's etcd completes a linearizable read. One whose database is full says that it is not well, but reads, votes and renews
/// the leader's lease all the same.
pub(super) fn healthy(probe: &Probe) -> bool {
    let full = || is_full(probe) && good(&probe.etcd_status).is_some_and(|http| http.text("/leader") != "0");
    good(&probe.etcd_health).is_some_and(|http| http.text("/health") == "true") || full()
}

/// Whether etcd refuses writes because its database has reached its quota.
fn is_full(probe: &Probe) -> bool {
    let alarms = good(&probe.etcd_alarms).and_then(|http| http.body.pointer("/alarms")?.as_array());
    alarms.into_iter().flatten().any(|alarm| alarm.get("alarm").and_then(Value::as_str) == Some("NOSPACE"))
}

/// The member that leads, if exactly one says that it is it.
fn leads(answers: &Answers<'_>) -> Option<NodeName> {
    let says = |probe: &Probe| {
        good(&probe.etcd_status).is_some_and(|http| {
            let leader = http.text("/leader");
            leader != "0" && leader == http.text("/header/member_id")
        })
    };
    let mut leading = answers.iter().filter(|(_, probe)| says(probe)).map(|(name, _)| (*name).clone());
    leading.next().filter(|_| leading.next().is_none())
}

/// Address and port of a URL. Whether it is encrypted changes member by member.
pub(super) fn place(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, place)| place)
}

/// Returns the members according to the first healthy member that returned its list. It is empty if the list is unknown.
fn listed<'a>(answers: &Answers<'a>) -> &'a [Value] {
    let mut healthy = answers.values().copied().filter(|probe| healthy(probe));
    healthy.find_map(|probe| good(&probe.etcd_members)?.body.pointer("/members")?.as_array()).map_or(&[], Vec::as_slice)
}

/// Returns how many members must agree: a majority of those that the serving ones list, which may be fewer or more than the inventory has nodes.
pub(super) fn quorum(cluster: &Cluster, answers: &Answers<'_>) -> usize {
    match listed(answers) {
        [] => cluster.quorum(),
        members => members.len() / 2 + 1,
    }
}

/// Returns whether a member of that list is a node's.
fn is(cluster: &Cluster, member: &Value, node: &Node) -> bool {
    let url = member.pointer("/peerURLs/0").and_then(Value::as_str);
    member.get("name").is_some_and(|name| name == node.name.as_str())
        || url.is_some_and(|url| place(url) == cluster.address(Endpoint::EtcdPeer, node))
}

/// Returns whom one member lists: nodes by name, others by their id.
fn list(cluster: &Cluster, probe: &Probe) -> Option<BTreeSet<String>> {
    let members = good(&probe.etcd_members)?.body.pointer("/members")?.as_array()?;
    let name = |member: &Value| {
        let node = cluster.nodes.iter().find(|node| is(cluster, member, node));
        node.map_or_else(|| member.get("ID").map(Value::to_string), |node| Some(node.name.to_string()))
    };
    Some(members.iter().filter_map(name).collect())
}

/// The nodes that the serving members don't list, and that serve nobody themselves.
fn removed(cluster: &Cluster, answers: &Answers<'_>) -> BTreeSet<NodeName> {
    let listed = listed(answers);
    let serves = |node: &Node| answers.get(&node.name).is_some_and(|probe| healthy(probe));
    let out = |node: &&Node| !serves(node) && !listed.iter().any(|member| is(cluster, member, node));
    let out = cluster.voters().filter(|node| !listed.is_empty() && out(node));
    out.map(|node| node.name.clone()).collect()
}

/// Returns the names of the members that are not voters in the inventory. This includes a node that no longer has the role `etcd`.
/// A member without a name has not started yet.
fn others(cluster: &Cluster, answers: &Answers<'_>) -> BTreeSet<String> {
    let other = |member: &&Value| !cluster.voters().any(|node| is(cluster, member, node));
    let names = listed(answers).iter().filter(other).filter_map(|member| member.get("name")?.as_str());
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// Whether a member that is listed has never started: it tells its name when it does.
fn is_awaited(member: &Value) -> bool {
    member.get("name").is_none_or(|name| name == "")
}

/// Returns whether there is a member that is no node's and has never started.
pub(super) fn unstarted(cluster: &Cluster, answers: &Answers<'_>) -> bool {
    let stranger = |member: &Value| !cluster.voters().any(|node| is(cluster, member, node));
    listed(answers).iter().any(|member| stranger(member) && is_awaited(member))
}

/// Returns the nodes whose member has never started.
fn awaited(cluster: &Cluster, answers: &Answers<'_>) -> BTreeSet<NodeName> {
    let listed = listed(answers);
    let awaited = |node: &&Node| listed.iter().any(|member| is_awaited(member) && is(cluster, member, node));
    cluster.voters().filter(awaited).map(|node| node.name.clone()).collect()
}

/// Fills in which members serve, and which one leads.
pub(super) fn fill_state(cluster: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
    let serving = answers.iter().filter(|(_, probe)| healthy(probe));
    let version = |probe: &Probe| Version::parse(&good(&probe.etcd_status)?.text("/version")).ok();
    let versions = answers.iter().filter_map(|(name, probe)| Some(((*name).clone(), version(probe)?)));
    let log = |probe: &Probe| good(&probe.etcd_status)?.text("/raftIndex").parse().ok();
    let non_voters = cluster.nodes.iter().filter(|node| !node.has_role(NodeRole::Voter));
    cluster_state.voters = Voters {
        leader: leads(answers),
        serving: serving.map(|(name, _)| (*name).clone()).collect(),
        removed: removed(cluster, answers),
        awaited: awaited(cluster, answers),
        non_voters: non_voters.map(|node| node.name.clone()).collect(),
        others: others(cluster, answers),
        unstarted: unstarted(cluster, answers),
        versions: versions.collect(),
        logs: answers.iter().filter_map(|(name, probe)| Some(((*name).clone(), log(probe)?))).collect(),
        full: answers.values().any(|probe| is_full(probe)),
        login: super::auth::login(answers),
        listed: listed(answers).len(),
        lists: answers.iter().filter_map(|(name, probe)| Some(((*name).clone(), list(cluster, probe)?))).collect(),
    };
}

/// How many members serve.
pub(super) fn serving(answers: &Answers<'_>) -> usize {
    answers.values().filter(|probe| healthy(probe)).count()
}

/// Whether hosts that do not answer here serve: a member is healthy only as long as a majority answers it.
pub(super) fn majority_is_elsewhere(cluster: &Cluster, answers: &Answers<'_>) -> bool {
    (1..quorum(cluster, answers)).contains(&serving(answers)) && answers.len() < cluster.voters().count()
}
