//! etcd: health, members, one leader agreed by all, and how many members may still be lost.

use std::collections::BTreeSet;

use serde_json::Value;

use super::verb::recovery_needed;
use crate::cluster::{Cluster, Endpoint, Node, NodeName, Version};
use crate::component::{Ends, FindingKind, Names};
use crate::health::{Answers, ClusterState, Evidence, Finding, Http, Probe, Scope, Told, Voters};

/// How many entries the members' logs may be apart: they are not asked at the same moment, and Patroni writes a few in a second.
const BEHIND: u64 = 50;

pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new("etcd.health").shows_silence().names(Names::Nobody),
    FindingKind::new("etcd.members").shows_silence(),
    FindingKind::new("etcd.leader").shows_silence(),
    FindingKind::new("etcd.peers").shows_silence().ends(Ends::Never),
    FindingKind::new("quorum.margin").shows_silence().names(Names::Nobody),
];

/// The answer of an HTTP question if it was a good one.
fn good(told: &Told<Http>) -> Option<&Http> {
    told.ok().filter(|http| http.status == 200)
}

/// Whether this node's etcd completes a linearizable read. One whose database is full says that it is not well, but reads, votes and renews
/// the leader's lease all the same.
fn healthy(probe: &Probe) -> bool {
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
fn place(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, place)| place)
}

/// Returns the members as one that serves lists them; none if nobody does.
fn listed<'a>(answers: &Answers<'a>) -> &'a [Value] {
    let serving = answers.values().copied().find(|probe| healthy(probe)).and_then(|probe| good(&probe.etcd_members));
    serving.and_then(|http| http.body.pointer("/members")?.as_array()).map_or(&[], Vec::as_slice)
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
    let out = cluster.nodes.iter().filter(|node| !listed.is_empty() && out(node));
    out.map(|node| node.name.clone()).collect()
}

/// Returns the members that are no node's, by name. One without a name has not started yet.
fn others(cluster: &Cluster, answers: &Answers<'_>) -> BTreeSet<String> {
    let other = |member: &&Value| !cluster.nodes.iter().any(|node| is(cluster, member, node));
    let names = listed(answers).iter().filter(other).filter_map(|member| member.get("name")?.as_str());
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// Whether a member that is listed has never started: it tells its name when it does.
fn is_awaited(member: &Value) -> bool {
    member.get("name").is_none_or(|name| name == "")
}

/// Returns whether there is a member that is no node's and has never started.
fn unstarted(cluster: &Cluster, answers: &Answers<'_>) -> bool {
    let stranger = |member: &Value| !cluster.nodes.iter().any(|node| is(cluster, member, node));
    listed(answers).iter().any(|member| stranger(member) && is_awaited(member))
}

/// Returns the nodes whose member has never started.
fn awaited(cluster: &Cluster, answers: &Answers<'_>) -> BTreeSet<NodeName> {
    let listed = listed(answers);
    let awaited = |node: &&Node| listed.iter().any(|member| is_awaited(member) && is(cluster, member, node));
    cluster.nodes.iter().filter(awaited).map(|node| node.name.clone()).collect()
}

/// Fills in which members serve, and which one leads.
pub(super) fn fill_state(cluster: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
    let serving = answers.iter().filter(|(_, probe)| healthy(probe));
    let version = |probe: &Probe| Version::parse(&good(&probe.etcd_status)?.text("/version")).ok();
    let versions = answers.iter().filter_map(|(name, probe)| Some(((*name).clone(), version(probe)?)));
    let log = |probe: &Probe| good(&probe.etcd_status)?.text("/raftIndex").parse().ok();
    cluster_state.voters = Voters {
        leader: leads(answers),
        serving: serving.map(|(name, _)| (*name).clone()).collect(),
        removed: removed(cluster, answers),
        awaited: awaited(cluster, answers),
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

/// Judges the members: that they serve and agree; later also their network, and how many may be lost.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let (cluster, answers) = (evidence.cluster, evidence.answers);
    let mut findings =
        vec![health(cluster, answers), members(cluster, answers), leader(cluster, answers), alarms(answers)];
    if evidence.scope >= Scope::Everything {
        findings.extend(peers(cluster, answers));
        findings.push(margin(cluster, answers));
    }
    findings
}

fn health(cluster: &Cluster, answers: &Answers<'_>) -> Finding {
    let serving = answers.values().filter(|probe| healthy(probe)).count();
    let all = cluster.nodes.len();
    let text = format!("{serving} of {all} members complete a linearizable read");
    if serving == all {
        return Finding::ok("etcd.health", "cluster", text);
    }
    let sick = || answers.iter().filter(|(_, probe)| !healthy(probe));
    let named = sick().map(|(name, _)| name);
    let sick: Vec<String> = sick()
        .map(|(name, probe)| {
            let reason = match &probe.etcd_health {
                Told::Ok(http) => format!("HTTP {}, {}", http.status, http.text("/reason")),
                Told::Error(error) => error.clone(),
            };
            format!("{name} ({reason})")
        })
        .collect();
    let text = if sick.is_empty() { text } else { format!("{text}; not {}", sick.join(", ")) };
    let remedy = "on the node: `systemctl status etcd --no-pager`, `journalctl -u etcd -n 50 --no-pager`";
    let finding = if serving == 0 { Finding::down } else { Finding::degraded };
    finding("etcd.health", "cluster", text).naming(named).remedy(remedy)
}

fn members(cluster: &Cluster, answers: &Answers<'_>) -> Finding {
    let mut wanted: Vec<(String, String)> =
        cluster.nodes.iter().map(|node| (node.name.to_string(), cluster.address(Endpoint::EtcdPeer, node))).collect();
    wanted.sort();
    let mut differing = Vec::new();
    // A list that only lacks nodes is about these: one that was taken out while its host is away is no fault of the others.
    let (mut missing, mut only_lacks) = (BTreeSet::new(), true);
    let mut seen = false;
    for (name, probe) in answers {
        let Some(http) = good(&probe.etcd_members) else { continue };
        seen = true;
        let listed = http.body.pointer("/members").and_then(Value::as_array).cloned().unwrap_or_default();
        // A list, not a map: a member that was added twice under one name must show.
        let mut has: Vec<(String, String)> = listed
            .iter()
            .map(|member| {
                let text = |field: &str| member.pointer(field).and_then(Value::as_str).unwrap_or("").to_owned();
                (text("/name"), place(&text("/peerURLs/0")).to_owned())
            })
            .collect();
        has.sort();
        if listed.iter().any(|member| member.pointer("/isLearner").and_then(Value::as_bool) == Some(true)) {
            differing.push(format!("{name} lists a learner, which has no vote"));
            only_lacks = false;
        } else if has != wanted {
            let lacks: Vec<String> =
                wanted.iter().filter(|one| !has.contains(one)).map(|(name, _)| name.clone()).collect();
            only_lacks &= has.len() + lacks.len() == wanted.len();
            missing.extend(lacks);
            let shown = |name: &str| if name.is_empty() { "(not started)".to_owned() } else { name.to_owned() };
            let names: Vec<String> = has.iter().map(|(name, _)| shown(name)).collect();
            differing.push(format!("{name} lists {}", names.join(", ")));
        }
    }
    if !seen {
        return Finding::down("etcd.members", "cluster", "no member answers the member list")
            .remedy("start etcd on a majority of the nodes: `systemctl start etcd`");
    }
    if differing.is_empty() {
        Finding::ok("etcd.members", "cluster", format!("{} voters, as in the inventory", wanted.len()))
    } else {
        Finding::degraded(
            "etcd.members",
            "cluster",
            format!("not the members of the inventory: {}", differing.join("; ")),
        )
        .naming(missing.into_iter().filter(|_| only_lacks))
        .remedy(if unstarted(cluster, answers) {
            "`quorate node remove NAME`, NAME being the node that was to join: the others count the member that never started as one that is down"
        } else {
            "`etcdctl member list -w table` on a node; names and peer addresses must be those of the inventory"
        })
    }
}

fn leader(cluster: &Cluster, answers: &Answers<'_>) -> Finding {
    let mut views = BTreeSet::new();
    let mut clusters = BTreeSet::new();
    let (mut leads, mut indexes) = (Vec::new(), Vec::new());
    let mut told = 0;
    for (name, probe) in answers {
        let Some(http) = good(&probe.etcd_status) else { continue };
        told += 1;
        clusters.insert(http.text("/header/cluster_id"));
        let leader = http.text("/leader");
        if leader != "0" && leader == http.text("/header/member_id") {
            leads.push(name.to_string());
        }
        views.insert((leader, http.text("/raftTerm")));
        indexes.extend(http.text("/raftIndex").parse::<u64>());
    }
    let remedy = "on the nodes: `etcdctl endpoint status --cluster -w table`; term and leader must be equal on all";
    if clusters.len() > 1 {
        return Finding::down(
            "etcd.leader",
            "cluster",
            format!("the members belong to {} different clusters", clusters.len()),
        )
        .remedy("one of them was started with an empty data folder; never merge them by hand");
    }
    if let Some((first, last)) = indexes.iter().min().zip(indexes.iter().max())
        && last - first > BEHIND
    {
        let text =
            format!("the members' logs are {} entries apart: one of them does not hear its leader", last - first);
        return Finding::degraded("etcd.leader", "cluster", text).remedy(remedy);
    }
    match (views.len(), leads.as_slice()) {
        (1, [leader]) => {
            let term = views.first().map(|(_, term)| term.clone()).unwrap_or_default();
            let all = cluster.nodes.len();
            Finding::ok("etcd.leader", "cluster", format!("{leader} leads, term {term}, agreed by {told} of {all}"))
        }
        (_, []) if serving(answers) < cluster.quorum() && !majority_is_elsewhere(cluster, answers) => {
            Finding::down("etcd.leader", "cluster", "no leader: fewer members than the quorum serve").remedy(remedy)
        }
        (_, []) => {
            let silent = cluster.nodes.iter().map(|node| &node.name);
            let silent = silent.filter(|name| !answers.get(name).is_some_and(|probe| healthy(probe)));
            let text = "etcd's leader could not be asked";
            Finding::degraded("etcd.leader", "cluster", text).naming(silent).remedy(remedy)
        }
        (count, leads) => {
            let text = format!("the members do not agree: {count} views, leading: {}", leads.join(", "));
            Finding::degraded("etcd.leader", "cluster", text).naming(leads).remedy(remedy)
        }
    }
}

fn alarms(answers: &Answers<'_>) -> Finding {
    let mut raised = BTreeSet::new();
    let mut seen = false;
    for probe in answers.values() {
        let Some(http) = good(&probe.etcd_alarms) else { continue };
        seen = true;
        for alarm in http.body.pointer("/alarms").and_then(Value::as_array).into_iter().flatten() {
            raised.insert(alarm.pointer("/alarm").and_then(Value::as_str).unwrap_or("?").to_owned());
        }
    }
    match (seen, raised.is_empty()) {
        (false, _) => Finding::degraded("etcd.alarms", "cluster", "no member says whether an alarm is raised")
            .remedy("on the nodes: `systemctl status etcd --no-pager`"),
        (true, true) => Finding::ok("etcd.alarms", "cluster", "none raised"),
        (true, false) => {
            let names: Vec<String> = raised.into_iter().collect();
            Finding::down("etcd.alarms", "cluster", format!("raised: {}", names.join(", ")))
                .remedy("NOSPACE: `quorate apply` makes room (a larger etcd.quota in the inventory goes along with it). CORRUPT: on the node that the alarm names, `systemctl stop etcd`, move its data away; `quorate apply` then adds it anew")
        }
    }
}

/// Whether the members reach each other, each from its own place: health asks only for the way to the leader.
fn peers(cluster: &Cluster, answers: &Answers<'_>) -> Option<Finding> {
    const ID: &str = "etcd.peers";
    let told: Vec<(&NodeName, &Vec<String>)> =
        answers.iter().filter_map(|(name, probe)| Some((*name, probe.etcd_away.ok()?))).collect();
    let node = |peer: &String| {
        let is = |node: &&crate::cluster::Node| *peer == cluster.address(Endpoint::EtcdPeer, node);
        cluster.nodes.iter().find(is).map_or(peer.as_str(), |node| node.name.as_str()).to_owned()
    };
    // One that does not serve is another finding.
    let serves = |name: &String| answers.iter().any(|(other, probe)| other.as_str() == name && healthy(probe));
    let mut named = BTreeSet::new();
    let mut cut = Vec::new();
    for (name, away) in &told {
        let away: Vec<String> = away.iter().map(node).filter(serves).collect();
        if !away.is_empty() {
            cut.push(format!("{name} does not reach {}", away.join(" and ")));
            named.extend(away.into_iter().chain([name.to_string()]));
        }
    }
    if told.is_empty() {
        return None;
    }
    Some(if cut.is_empty() {
        Finding::ok(ID, "cluster", "all members reach each other")
    } else {
        let port = cluster.etcd.peer_port;
        Finding::degraded(ID, "cluster", format!("{}, at port {port}", cut.join("; "))).naming(named).remedy(format!(
            "open TCP port {port} between the nodes: after the loss of one more they could not elect a leader"
        ))
    })
}

/// How many members serve.
fn serving(answers: &Answers<'_>) -> usize {
    answers.values().filter(|probe| healthy(probe)).count()
}

/// Whether hosts that do not answer here serve: a member is healthy only as long as a majority answers it.
pub(super) fn majority_is_elsewhere(cluster: &Cluster, answers: &Answers<'_>) -> bool {
    (1..quorum(cluster, answers)).contains(&serving(answers)) && answers.len() < cluster.nodes.len()
}

/// How many members may still be lost.
fn margin(cluster: &Cluster, answers: &Answers<'_>) -> Finding {
    let (serving, quorum) = (serving(answers), quorum(cluster, answers));
    if majority_is_elsewhere(cluster, answers) {
        let text = "a majority of etcd serves, but does not answer here: how many more may be lost can't be told";
        return Finding::degraded("quorum.margin", "cluster", text);
    }
    match serving.checked_sub(quorum) {
        None => Finding::down("quorum.margin", "cluster", format!("{serving} voters serve, {quorum} are needed"))
            .remedy(
                recovery_needed(cluster, answers)
                    .unwrap_or_else(|| "`quorate apply` starts what is only stopped".to_owned()),
            ),
        Some(0) => Finding::degraded(
            "quorum.margin",
            "cluster",
            format!("{serving} voters serve and all are needed: can lose none"),
        )
        .remedy("bring the missing voters back before anything else"),
        Some(more) if serving == cluster.nodes.len() => Finding::ok(
            "quorum.margin",
            "cluster",
            format!("{serving} voters serve, {quorum} are needed: can lose {more} more"),
        ),
        Some(more) => Finding::degraded(
            "quorum.margin",
            "cluster",
            format!("{serving} of {} voters serve: can lose {more} more", cluster.nodes.len()),
        ),
    }
}
