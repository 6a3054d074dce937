//! Patroni: one leader, sync standby, streaming replicas, equal timelines, one system, the wanted settings.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::view::{Member, fresh_view, leader, leaders, leads, view};
use super::{rejoin, scripts, settings, unexpected_settings};
use crate::cluster::{Cluster, Durability, NodeName};
use crate::component::{Ends, FindingKind, Names};
use crate::health::{Answers, ClusterState, Evidence, Finding, Probe, Role, Scope};

pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new("patroni.api").shows_silence().names(Names::Nobody),
    FindingKind::new("patroni.replicas").shows_silence().ends(Ends::ByItself),
    FindingKind::new("patroni.sync").shows_silence().names(Names::Nobody).ends(Ends::ByItself),
    FindingKind::new("patroni.timeline").shows_silence().ends(Ends::ByItself),
    // The lag depends on the workload, so no run waits for it.
    FindingKind::new(rejoin::LAG).ends(Ends::Never),
    FindingKind::new(scripts::HELPERS).ends(Ends::Never),
    FindingKind::new("patroni.settings").shows_silence().names(Names::Nobody),
];

/// Fills in who leads, who follows, and whether the cluster is paused.
pub(super) fn fill_state(cluster: &Cluster, answers: &Answers<'_>, cluster_state: &mut ClusterState) {
    let leader = leader(cluster, answers);
    let best = leader.as_ref().and_then(|name| answers.get(name)).or_else(|| answers.values().next());
    let api_in_the_clear = answers.iter().filter(|(_, probe)| probe.patroni.ok().is_some_and(|http| !http.secure));
    cluster_state.api_in_the_clear = api_in_the_clear.map(|(name, _)| (*name).clone()).collect();
    let mute = answers.iter().filter(|(_, probe)| probe.patroni.ok().is_none());
    cluster_state.mute = mute.map(|(name, _)| (*name).clone()).collect();
    let is_rewinding =
        |name: &NodeName| answers.get(name).and_then(|probe| probe.rejoin.ok()).is_some_and(|rejoin| rejoin.rewinding);
    for (name, own) in answers.iter().filter_map(|(name, probe)| Some((*name, super::own(probe)?))) {
        cluster_state.has.extend(own.received.max(own.replayed).map(|position| (name.clone(), position)));
        match own.state.as_str() {
            "creating replica" => _ = cluster_state.copying.insert(name.clone()),
            "stopping" | "starting" => _ = cluster_state.starting.insert(name.clone()),
            _ if is_rewinding(name) => _ = cluster_state.starting.insert(name.clone()),
            _ if own.works() => {}
            _ => cluster_state.replaying.extend(own.replayed.map(|position| (name.clone(), position))),
        }
    }
    let answering = answers.iter().filter(|(_, probe)| view(probe).is_some());
    cluster_state.lag = super::own::lag(answers, |own| own.replayed);
    cluster_state.lacks = super::own::lag(answers, |own| own.received.max(own.replayed));
    cluster_state.members = answering.map(|(name, _)| (*name).clone()).collect();
    cluster_state.settings = answers
        .values()
        .filter_map(|probe| probe.patroni_config.ok())
        .find(|http| http.status == 200)
        .map(|http| http.body.clone());
    for member in best.and_then(|probe| fresh_view(probe, answers)).unwrap_or_default() {
        if member.state != "stopped" {
            cluster_state.listed.insert(member.name.clone(), member.address.clone());
        }
        let Some(node) = cluster.nodes.iter().find(|node| node.name.as_str() == member.name) else { continue };
        if Some(&node.name) == leader.as_ref() {
            cluster_state.timeline = member.timeline;
        } else if member.state == "streaming" {
            cluster_state.streaming.insert(node.name.clone());
            if matches!(member.role.as_str(), "sync_standby" | "quorum_standby") {
                cluster_state.synchronous.insert(node.name.clone());
            }
        }
        if member.pending_restart {
            cluster_state.pending.insert(node.name.clone());
        }
    }
    let raised = |field: &str| {
        answers.values().any(|probe| {
            probe.patroni.ok().and_then(|http| http.body.get(field)).and_then(Value::as_bool) == Some(true)
        })
    };
    cluster_state.paused = raised("pause")
        || cluster_state.settings.as_ref().and_then(|body| body.get("pause")).and_then(Value::as_bool) == Some(true);
    cluster_state.failsafe = raised("failsafe_mode_is_active");
    cluster_state.leader = leader;
}

/// Judges the members: one leader, its replicas, and the settings that they share.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let (cluster, answers, scope, dcs) = (evidence.cluster, evidence.answers, evidence.scope, evidence.wanted.dcs);
    if scope < Scope::Leader {
        return Vec::new();
    }
    // Patroni lists for half a minute who has left.
    let belongs = |member: &Member| {
        member.state != "stopped" || cluster.nodes.iter().any(|node| node.name.as_str() == member.name)
    };
    let members = |probe: &Probe| Some(fresh_view(probe, answers)?.into_iter().filter(belongs).collect());
    let views: BTreeMap<&NodeName, Vec<Member>> =
        answers.iter().filter_map(|(name, probe)| Some((*name, members(probe)?))).collect();
    let mut findings = vec![one_leader(cluster, answers, &views)];
    if scope >= Scope::Members {
        findings.push(reachable(cluster, answers, &views));
        // The leader's own view is the freshest: it learns of its replicas first.
        let best = leader(cluster, answers).and_then(|name| views.get(&name)).or_else(|| views.values().next());
        if let Some(members) = best {
            findings.push(replicas(cluster, answers, members));
            findings.push(timelines(members));
            findings.push(sync(cluster, members));
            findings.push(pending(members));
        }
        findings.push(system(answers));
        findings.push(super::flags::judge(answers));
    }
    findings.push(settings::judge(dcs, answers));
    if scope >= Scope::Everything {
        findings.extend(unexpected_settings::judge(dcs, answers));
        findings.extend(rejoin::lag(cluster, answers));
        findings.extend(rejoin::stuck(evidence));
        findings.extend(scripts::stopped_helpers(answers));
    }
    findings
}

fn one_leader(cluster: &Cluster, answers: &Answers<'_>, views: &BTreeMap<&NodeName, Vec<Member>>) -> Finding {
    let named: BTreeMap<String, Vec<&NodeName>> = views.iter().fold(BTreeMap::new(), |mut named, (by, members)| {
        named.entry(leaders(members)).or_insert_with(Vec::new).push(*by);
        named
    });
    let remedy = "`patronictl list` on a node; `journalctl -u patroni -n 50 --no-pager` says why nobody leads; if the former leader is lost with its synchronous standby: `quorate failover --help`";
    match leader(cluster, answers) {
        Some(leader) => {
            let listed = || {
                views.values().flatten().any(|member| {
                    member.name == leader.as_str() && matches!(member.state.as_str(), "running" | "streaming")
                })
            };
            // It takes the lock first and writes after, and the list is that of some seconds ago.
            let own = answers.get(&leader).map(|probe| super::own(probe));
            if own == Some(None) {
                let text = format!("{leader} holds the leader's lock, but its Patroni does not answer");
                return Finding::down("patroni.leader", &leader, text).remedy(remedy);
            }
            let running = own.flatten().map_or_else(listed, |own| own.role == Role::Leader && own.works());
            if running {
                Finding::ok(
                    "patroni.leader",
                    &leader,
                    format!("{leader} leads, agreed by {} of {}", views.len(), cluster.nodes.len()),
                )
            } else {
                Finding::down("patroni.leader", &leader, format!("{leader} holds the leader's lock, but does not run"))
                    .remedy(remedy)
            }
        }
        // Its list of members is etcd's, what it says of itself is not: with its failsafe mode the leader serves on.
        None if views.is_empty() && !own_words(answers).is_empty() => {
            let text = "no Patroni knows who leads: etcd does not answer it";
            Finding::down("patroni.leader", "cluster", text)
                .remedy("bring etcd back first; a restart of Patroni would stop PostgreSQL until then")
        }
        None if views.is_empty() => Finding::down("patroni.leader", "cluster", "no Patroni answers")
            .remedy("on the nodes: `systemctl status patroni --no-pager`"),
        None => {
            let told: Vec<String> = named
                .iter()
                .map(|(leader, by)| {
                    let by: Vec<&str> = by.iter().map(|name| name.as_str()).collect();
                    format!("{} says {}", by.join(", "), if leader.is_empty() { "nobody" } else { leader })
                })
                .collect();
            Finding::down("patroni.leader", "cluster", format!("no agreed leader: {}", told.join("; "))).remedy(remedy)
        }
    }
}

fn reachable(cluster: &Cluster, answers: &Answers<'_>, views: &BTreeMap<&NodeName, Vec<Member>>) -> Finding {
    let own = own_words(answers);
    let answers_us = |name: &NodeName| views.contains_key(name) || own.contains_key(name.as_str());
    let silent: Vec<&str> = answers.keys().filter(|name| !answers_us(name)).map(|name| name.as_str()).collect();
    if silent.is_empty() && answers.len() == cluster.nodes.len() {
        Finding::ok("patroni.api", "cluster", format!("all {} members answer", answers.len()))
    } else {
        let hosts = if silent.is_empty() { "the hosts that could not be asked".to_owned() } else { silent.join(", ") };
        Finding::degraded("patroni.api", "cluster", format!("no answer from {hosts}"))
            .naming(silent)
            .remedy("on the node: `systemctl status patroni --no-pager`")
    }
}

fn replicas(cluster: &Cluster, answers: &Answers<'_>, members: &[Member]) -> Finding {
    let (mut wrong, mut named) = (Vec::new(), Vec::new());
    let mut remedy = "on that node: `journalctl -u patroni -n 50 --no-pager` says why".to_owned();
    for node in &cluster.nodes {
        match members.iter().find(|member| member.name == node.name.as_str()) {
            None => {
                wrong.push(format!("{} is no member", node.name));
                named.push(&node.name);
            }
            Some(member) if leads(member) => {}
            Some(member) if member.state != "streaming" => {
                wrong.push(match member.state.as_str() {
                    "running" => format!("{} does not receive what the leader writes", node.name),
                    state => format!("{} is \"{state}\"", node.name),
                });
                named.push(&node.name);
                if matches!(member.state.as_str(), "start failed" | "running" | "stopped") {
                    // The log first: a full disk or a wrong setting would meet the copy too.
                    remedy = format!(
                        "on {0}: `journalctl -u patroni -n 50 --no-pager` says why; if its data can't be used any more, {1} copies the leader's",
                        node.name,
                        reinit(node.name.as_str())
                    );
                }
            }
            Some(_) => {}
        }
    }
    for member in members {
        if !cluster.nodes.iter().any(|node| node.name.as_str() == member.name) {
            wrong.push(format!("{} is a member, but not in the inventory", member.name));
        }
    }
    if wrong.is_empty() {
        let lag = super::own::lag(answers, |own| own.replayed).into_values().max().unwrap_or(0);
        Finding::ok(
            "patroni.replicas",
            "cluster",
            format!("{} replicas streaming, lag at most {lag} bytes", members.len().saturating_sub(1)),
        )
    } else {
        Finding::degraded("patroni.replicas", "cluster", wrong.join("; ")).naming(named).remedy(remedy)
    }
}

/// The command that replaces a member's data by a copy of the leader's.
fn reinit(member: &str) -> String {
    format!("`quorate reinit {member}`")
}

/// A member that is stopped has no timeline to tell; that it is stopped is another finding.
fn timelines(members: &[Member]) -> Finding {
    let told: Vec<(&Member, i64)> = members.iter().filter_map(|member| Some((member, member.timeline?))).collect();
    let different: BTreeSet<i64> = told.iter().map(|(_, timeline)| *timeline).collect();
    let silent: Vec<&str> =
        members.iter().filter(|member| member.timeline.is_none()).map(|member| member.name.as_str()).collect();
    match different.first() {
        Some(timeline) if different.len() == 1 && silent.is_empty() => {
            Finding::ok("patroni.timeline", "cluster", format!("all members on timeline {timeline}"))
        }
        Some(timeline) if different.len() == 1 => {
            let text = format!("timeline {timeline}; no word from {}", silent.join(", "));
            Finding::degraded("patroni.timeline", "cluster", text).naming(silent)
        }
        None => Finding::degraded("patroni.timeline", "cluster", "no member reports its timeline").naming(silent),
        Some(_) => {
            let named = told.iter().map(|(member, _)| &member.name);
            let all: Vec<String> = told
                .iter()
                .map(|(member, timeline)| format!("{} on {timeline} ({})", member.name, member.role))
                .collect();
            let behind = told.iter().filter(|(member, _)| !leads(member)).min_by_key(|(_, timeline)| *timeline);
            let command = reinit(behind.map_or("MEMBER", |(member, _)| member.name.as_str()));
            Finding::degraded("patroni.timeline", "cluster", format!("timelines differ: {}", all.join(", "))).naming(named).remedy(format!(
                "right after a failover, wait until it has replayed what it has; if its log says that it can't follow the leader, {command} copies the leader's data"
            ))
        }
    }
}

fn sync(cluster: &Cluster, members: &[Member]) -> Finding {
    let count = |role: &str| members.iter().filter(|member| member.role == role && member.state == "streaming").count();
    let names = |role: &str| -> Vec<&str> {
        members.iter().filter(|member| member.role == role).map(|member| member.name.as_str()).collect()
    };
    let wanted = usize::try_from(cluster.patroni.synchronous_node_count).unwrap_or(usize::MAX);
    match cluster.durability {
        Durability::Async => {
            let synchronous = [names("sync_standby"), names("quorum_standby")].concat();
            if synchronous.is_empty() {
                Finding::ok("patroni.sync", "cluster", "asynchronous, as the inventory wants")
            } else {
                Finding::degraded(
                    "patroni.sync",
                    "cluster",
                    format!("{} is synchronous, the inventory says async", synchronous.join(", ")),
                )
                .naming(synchronous)
            }
        }
        Durability::Sync | Durability::SyncStrict => {
            let found = count("sync_standby");
            if found == wanted {
                Finding::ok(
                    "patroni.sync",
                    "cluster",
                    format!("synchronous standby: {}", names("sync_standby").join(", ")),
                )
            } else {
                Finding::degraded("patroni.sync", "cluster", format!("{found} synchronous standbys stream, {wanted} wanted"))
                    .remedy("Patroni names one as soon as a replica streams; without one, commits are on the leader alone (sync) or wait (sync-strict)")
            }
        }
        Durability::Quorum => {
            let found = count("quorum_standby");
            if found >= wanted {
                Finding::ok(
                    "patroni.sync",
                    "cluster",
                    format!("quorum standbys: {}", names("quorum_standby").join(", ")),
                )
            } else {
                Finding::degraded(
                    "patroni.sync",
                    "cluster",
                    format!("{found} quorum standbys stream, at least {wanted} wanted"),
                )
            }
        }
    }
}

fn pending(members: &[Member]) -> Finding {
    let waiting: Vec<&str> =
        members.iter().filter(|member| member.pending_restart).map(|member| member.name.as_str()).collect();
    if waiting.is_empty() {
        Finding::ok("patroni.pending_restart", "cluster", "no member waits for a restart")
    } else {
        Finding::degraded(
            "patroni.pending_restart",
            "cluster",
            format!("waiting for a restart to take settings over: {}", waiting.join(", ")),
        )
        .remedy(format!(
            "`quorate apply` restarts them, replicas first; one alone: `quorate restart {}`",
            waiting.first().copied().unwrap_or_default()
        ))
    }
}

/// What each node's Patroni says of itself; one that answers always tells a state.
pub(super) fn own_words<'a>(answers: &Answers<'a>) -> BTreeMap<&'a str, &'a Value> {
    let own = |probe: &'a Probe| {
        probe.patroni.ok().map(|http| &http.body).filter(|body| body.get("state").is_some_and(Value::is_string))
    };
    answers.iter().filter_map(|(name, probe)| Some((name.as_str(), own(probe)?))).collect()
}

fn system(answers: &Answers<'_>) -> Finding {
    let mut ids: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut without = Vec::new();
    for (name, body) in own_words(answers) {
        match body.get("database_system_identifier").and_then(Value::as_str) {
            Some(id) => ids.entry(id).or_default().push(name),
            None => without.push(name),
        }
    }
    let told: Vec<String> = ids.iter().map(|(id, names)| format!("{id} on {}", names.join(", "))).collect();
    match ids.len() {
        0 => Finding::down("patroni.system", "cluster", "no member tells its system id")
            .remedy("on the nodes: `systemctl status patroni --no-pager`"),
        1 if without.is_empty() => {
            Finding::ok("patroni.system", "cluster", format!("one system id, {}", told.join("")))
        }
        1 => Finding::degraded(
            "patroni.system",
            "cluster",
            format!("{}; {} tells none: it has no database yet", told.join(""), without.join(", ")),
        )
        .naming(without)
        .remedy("on that node: `journalctl -u patroni -n 50 --no-pager`"),
        _ => Finding::degraded(
            "patroni.system",
            "cluster",
            format!("the members are not one database: {}", told.join("; ")),
        )
        .naming(ids.into_values().flatten())
        .remedy("a member holds another cluster's data; never copy over it before that data is known to be worthless"),
    }
}
