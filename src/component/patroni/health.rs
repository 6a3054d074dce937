//! Patroni: one leader, sync standby, streaming replicas, equal timelines, one system, the wanted settings.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::own::DELAYED;
use super::view::{Member, fresh_view, leader, leaders, leads};
use super::{rejoin, scripts, settings, unexpected_settings};
use crate::cluster::{Cluster, Durability, NodeName, NodeRole};
use crate::component::{ClearedBy, FindingKind, Names, hints, parts};
use crate::health::{Answers, Evidence, Finding, Probe, Role, Scope};
use crate::message::{Message, msg, plural};

/// The id of the finding about replicas that are not streaming.
pub const REPLICAS: &str = "patroni.replicas";

pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new("patroni.api").shows_silence().names(Names::Nobody),
    FindingKind::new(REPLICAS).shows_silence().ends(ClearedBy::ByItself),
    FindingKind::new("patroni.sync").shows_silence().names(Names::Nobody).ends(ClearedBy::ByItself),
    FindingKind::new("patroni.timeline").shows_silence().ends(ClearedBy::ByItself),
    // The lag depends on the workload, so no run waits for it.
    FindingKind::new(rejoin::LAG).ends(ClearedBy::Never),
    FindingKind::new(super::delayed::ID).ends(ClearedBy::ByItself),
    FindingKind::new(super::delayed::HOLD).ends(ClearedBy::Never),
    FindingKind::new(super::delayed::FORK).ends(ClearedBy::Never),
    FindingKind::new(super::guards::ID).ends(ClearedBy::Never),
    FindingKind::new(scripts::HELPERS).ends(ClearedBy::Never),
    FindingKind::new("patroni.settings").shows_silence().names(Names::Nobody),
];

/// Judges the members: one leader, its replicas, and the settings that they share.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let (cluster, answers, scope, dcs) = (evidence.cluster, evidence.answers, evidence.scope, evidence.wanted.dcs);
    if scope < Scope::Leader {
        return Vec::new();
    }
    // Patroni lists for half a minute who has left.
    let belongs = |member: &Member| {
        member.state != "stopped" || cluster.database_nodes().any(|node| node.name.as_str() == member.name)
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
            findings.extend((!evidence.is_standby).then(|| sync(cluster, members)));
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
        findings.extend(super::delayed::findings(answers));
        findings.extend(scripts::stopped_helpers(answers));
        findings.extend(super::guards::findings(answers));
    }
    findings
}

fn one_leader(cluster: &Cluster, answers: &Answers<'_>, views: &BTreeMap<&NodeName, Vec<Member>>) -> Finding {
    let named: BTreeMap<String, Vec<&NodeName>> = views.iter().fold(BTreeMap::new(), |mut named, (by, members)| {
        named.entry(leaders(members)).or_insert_with(Vec::new).push(*by);
        named
    });
    let remedy = msg!(
        "Check `patronictl list` and `journalctl -u patroni -n 50 --no-pager` on a node. If both the previous leader and its synchronous standby are lost, see `quorate failover --help`."
    );
    match leader(cluster, answers) {
        Some(leader) => {
            let listed = || {
                views.values().flatten().any(|member| {
                    member.name == leader.as_str() && matches!(member.state.as_str(), "running" | "streaming")
                })
            };
            // It takes the lock first and writes after, and the list is that of some seconds ago.
            let own = answers.get(&leader).map(|probe| super::own(probe));
            if answers.get(&leader).is_some_and(|probe| probe.patroni_blocked.ok() == Some(&true)) {
                let text = msg!(
                    "{leader} holds the leader lock, so no failover will happen, but port {port} of its Patroni cannot be reached, which HAProxy needs to route writes",
                    port = cluster.patroni.port
                );
                return Finding::down("patroni.leader", &leader, text).remedy(hints::blocked_api(&leader));
            }
            if own == Some(None) {
                let text = msg!("{leader} holds the leader lock, but Patroni on {leader} is not responding");
                return Finding::down("patroni.leader", &leader, text).remedy(remedy);
            }
            let running = own.flatten().map_or_else(listed, |own| own.role == Role::Leader && own.works());
            if running {
                Finding::ok(
                    "patroni.leader",
                    &leader,
                    msg!(
                        "{leader} is the leader ({agreeing} of {all} members agree)",
                        agreeing = views.len(),
                        all = cluster.database_nodes().count()
                    ),
                )
            } else {
                Finding::down(
                    "patroni.leader",
                    &leader,
                    msg!("{leader} holds the leader lock, but PostgreSQL on {leader} is not running as the primary"),
                )
                .remedy(remedy)
            }
        }
        // Its list of members is etcd's, what it says of itself is not: with its failsafe mode the leader serves on.
        None if views.is_empty() && !own_words(answers).is_empty() => {
            let text = msg!("the leader is unknown: no Patroni member can read from etcd");
            Finding::down("patroni.leader", "cluster", text).remedy(msg!(
                "Restore etcd first. Do not restart Patroni: PostgreSQL would stop until etcd is available again."
            ))
        }
        None if views.is_empty() => {
            Finding::down("patroni.leader", "cluster", msg!("Patroni is not responding on any node"))
                .remedy(hints::service_status("patroni"))
        }
        None if named.keys().all(String::is_empty) => {
            Finding::down("patroni.leader", "cluster", msg!("no member reports a leader")).remedy(remedy)
        }
        None => {
            let reports = named.iter().map(|(leader, by)| {
                let nodes = parts::listed(by.iter().copied());
                if leader.is_empty() {
                    msg!("no leader according to {nodes}")
                } else {
                    msg!("{leader} according to {nodes}")
                }
            });
            let text = msg!(
                "the members do not agree on a leader from the inventory: {reports}",
                reports = Message::clauses(reports)
            );
            Finding::down("patroni.leader", "cluster", text).remedy(remedy)
        }
    }
}

fn reachable(cluster: &Cluster, answers: &Answers<'_>, views: &BTreeMap<&NodeName, Vec<Member>>) -> Finding {
    let own = own_words(answers);
    let answers_us = |name: &NodeName| views.contains_key(name) || own.contains_key(name.as_str());
    let silent: Vec<&str> = answers.keys().filter(|name| !answers_us(name)).map(|name| name.as_str()).collect();
    if silent.is_empty() && answers.len() == cluster.database_nodes().count() {
        Finding::ok(
            "patroni.api",
            "cluster",
            msg!("Patroni's REST API responds on all {nodes} nodes", nodes = answers.len()),
        )
    } else {
        let text = if silent.is_empty() {
            msg!("could not check Patroni's REST API on the unreachable hosts")
        } else {
            msg!("Patroni's REST API is not responding on {nodes}", nodes = silent.join(", "))
        };
        let blocked = answers.iter().find(|(_, probe)| probe.patroni_blocked.ok() == Some(&true));
        let hint = blocked.map_or_else(|| hints::service_status("patroni"), |(node, _)| hints::blocked_api(node));
        Finding::degraded("patroni.api", "cluster", text).naming(silent).remedy(hint)
    }
}

fn replicas(cluster: &Cluster, answers: &Answers<'_>, members: &[Member]) -> Finding {
    let (mut wrong, mut named) = (Vec::new(), Vec::new());
    let mut remedy = hints::patroni_log();
    for node in cluster.database_nodes() {
        match members.iter().find(|member| member.name == node.name.as_str()) {
            None => {
                wrong.push(msg!("{node} is not in Patroni's member list", node = node.name));
                named.push(&node.name);
            }
            Some(member) if leads(member) || member.state == DELAYED => {}
            Some(member) if member.state != "streaming" => {
                wrong.push(match member.state.as_str() {
                    "running" => msg!("{node} is running, but is not streaming from the leader", node = node.name),
                    state => msg!("{node} is not streaming: its state is \"{state}\"", node = node.name),
                });
                named.push(&node.name);
                if matches!(member.state.as_str(), "start failed" | "running" | "stopped") {
                    // The log first: a full disk or a wrong setting would meet the copy too.
                    remedy = msg!(
                        "Check `journalctl -u patroni -n 50 --no-pager` on {node}. If the replica's data is unusable, run `quorate reinit {node}` to replace it with a copy from the leader.",
                        node = node.name
                    );
                }
                if member.state == "running" {
                    let restart =
                        msg!("If its connection hangs, try `quorate restart {node}` first.", node = node.name);
                    remedy = Message::sentences([remedy, restart]);
                }
            }
            Some(_) => {}
        }
    }
    for member in members {
        let member = member.name.as_str();
        wrong.extend(match cluster.nodes.iter().find(|node| node.name.as_str() == member) {
            None => Some(msg!("{member} is a Patroni member, but is not in the inventory")),
            Some(node) if node.has_role(NodeRole::Database) => None,
            Some(_) => Some(msg!("{member} is a Patroni member, but lacks the role `postgresql` in the inventory")),
        });
    }
    if wrong.is_empty() {
        let lag = super::own::lag(answers, |own| own.replayed).into_values().max().unwrap_or(0);
        Finding::ok(
            REPLICAS,
            "cluster",
            plural!(
                members.iter().filter(|member| member.state != DELAYED).count().saturating_sub(1),
                "{count} replica is streaming (maximum lag: {lag} bytes)",
                "{count} replicas are streaming (maximum lag: {lag} bytes)"
            ),
        )
    } else {
        Finding::degraded(REPLICAS, "cluster", Message::clauses(wrong)).naming(named).remedy(remedy)
    }
}

/// A member that is stopped has no timeline to tell; that it is stopped is another finding.
fn timelines(members: &[Member]) -> Finding {
    let members = members.iter().filter(|member| member.state != DELAYED);
    let told: Vec<(&Member, i64)> = members.clone().filter_map(|member| Some((member, member.timeline?))).collect();
    let different: BTreeSet<i64> = told.iter().map(|(_, timeline)| *timeline).collect();
    let silent: Vec<&str> =
        members.filter(|member| member.timeline.is_none()).map(|member| member.name.as_str()).collect();
    match different.first() {
        Some(timeline) if different.len() == 1 && silent.is_empty() => {
            Finding::ok("patroni.timeline", "cluster", msg!("all members are on timeline {timeline}"))
        }
        Some(timeline) if different.len() == 1 => {
            let text = msg!(
                "no timeline is reported by {nodes}; the other members are on timeline {timeline}",
                nodes = silent.join(", ")
            );
            Finding::degraded("patroni.timeline", "cluster", text).naming(silent)
        }
        None => Finding::degraded("patroni.timeline", "cluster", msg!("no member reports its timeline")).naming(silent),
        Some(_) => {
            let named = told.iter().map(|(member, _)| &member.name);
            let all = told.iter().map(|(member, timeline)| {
                msg!("{member} ({role}) on timeline {timeline}", member = member.name, role = member.role)
            });
            let behind = told.iter().filter(|(member, _)| !leads(member)).min_by_key(|(_, timeline)| *timeline);
            let node = behind.map_or("MEMBER", |(member, _)| member.name.as_str());
            let text = msg!("the members are on different timelines: {members}", members = Message::list(all));
            Finding::degraded("patroni.timeline", "cluster", text).naming(named).remedy(msg!("After a failover, run `quorate verify --wait` while the replica replays its WAL. If the replica's log says that it cannot follow the leader, run `quorate reinit {node}` to replace its data with a copy from the leader."))
        }
    }
}

fn sync(cluster: &Cluster, members: &[Member]) -> Finding {
    const ID: &str = "patroni.sync";
    let count = |role: &str| members.iter().filter(|member| member.role == role && member.state == "streaming").count();
    let names = |role: &str| -> Vec<&str> {
        members.iter().filter(|member| member.role == role).map(|member| member.name.as_str()).collect()
    };
    let wanted = usize::try_from(cluster.patroni.synchronous_node_count).unwrap_or(usize::MAX);
    let too_few = msg!(
        "Make sure that a replica is streaming; Patroni then makes it a synchronous standby. Without a synchronous standby, commits are stored only on the leader (`durability: sync`) or wait (the strict modes)."
    );
    // The default changes with a release or with the inventory. `patroni.settings` reports that an `apply` is due.
    let mode = match (cluster.has_default_durability, count("sync_standby"), count("quorum_standby")) {
        (true, 1.., 0) => Durability::Sync,
        (true, 0, 1..) => Durability::Quorum,
        _ => cluster.durability,
    };
    match mode {
        Durability::Async => {
            let synchronous = [names("sync_standby"), names("quorum_standby")].concat();
            if synchronous.is_empty() {
                return Finding::ok(ID, "cluster", msg!("replication is asynchronous, as set in the inventory"));
            }
            let text = msg!(
                "replication to {nodes} is synchronous, but the inventory sets `durability: async`",
                nodes = synchronous.join(", ")
            );
            Finding::degraded(ID, "cluster", text).naming(synchronous)
        }
        Durability::Sync | Durability::SyncStrict => {
            let found = count("sync_standby");
            if found == wanted {
                return Finding::ok(
                    ID,
                    "cluster",
                    plural!(
                        found,
                        "synchronous standby: {nodes}",
                        "synchronous standbys: {nodes}",
                        nodes = names("sync_standby").join(", ")
                    ),
                );
            }
            let text = plural!(
                found,
                "{count} synchronous standby is streaming (expected: {wanted})",
                "{count} synchronous standbys are streaming (expected: {wanted})"
            );
            if found > wanted {
                // An interrupted `switchover --to` leaves a higher count.
                let remedy = msg!("Run `quorate apply` to reset synchronous_node_count to the inventory's value.");
                return Finding::degraded(ID, "cluster", text).remedy(remedy);
            }
            Finding::degraded(ID, "cluster", text).remedy(too_few)
        }
        Durability::Quorum | Durability::QuorumStrict => {
            let found = count("quorum_standby");
            if found >= wanted {
                return Finding::ok(
                    ID,
                    "cluster",
                    msg!("quorum standbys: {nodes}", nodes = names("quorum_standby").join(", ")),
                );
            }
            Finding::degraded(
                ID,
                "cluster",
                plural!(
                    found,
                    "{count} quorum standby is streaming (expected: at least {wanted})",
                    "{count} quorum standbys are streaming (expected: at least {wanted})"
                ),
            )
            .remedy(too_few)
        }
    }
}

fn pending(members: &[Member]) -> Finding {
    let waiting: Vec<&str> =
        members.iter().filter(|member| member.pending_restart).map(|member| member.name.as_str()).collect();
    if waiting.is_empty() {
        Finding::ok("patroni.pending_restart", "cluster", msg!("no member has a pending restart"))
    } else {
        Finding::degraded(
            "patroni.pending_restart",
            "cluster",
            msg!("PostgreSQL needs a restart on {nodes} to apply changed parameters", nodes = waiting.join(", ")),
        )
        .remedy(msg!("Run `quorate apply` to restart these members, replicas first. To restart only one, run `quorate restart {node}`.", node = waiting.first().copied().unwrap_or_default()))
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
    let identifiers = Message::clauses(
        ids.iter().map(|(identifier, names)| msg!("{identifier} on {nodes}", nodes = names.join(", "))),
    );
    match ids.len() {
        0 => Finding::down("patroni.system", "cluster", msg!("no member reports a database system identifier"))
            .remedy(hints::service_status("patroni")),
        1 if without.is_empty() => {
            Finding::ok("patroni.system", "cluster", msg!("the database system identifiers match: {identifiers}"))
        }
        1 => {
            let text = msg!("no database system identifier is reported by {nodes}, so there may be no database yet (other members: {identifiers})", nodes = without.join(", "));
            Finding::degraded("patroni.system", "cluster", text).naming(without).remedy(hints::patroni_log())
        }
        _ => Finding::degraded("patroni.system", "cluster", msg!("the members have different database system identifiers: {identifiers}"))
        .naming(ids.into_values().flatten())
        .remedy(msg!("A member holds the data of another cluster. Do not overwrite that data until you are sure that it is not needed.")),
    }
}
