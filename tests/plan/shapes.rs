//! Plans, preflight checks and operations for clusters whose nodes have different roles, and changes between such shapes.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use quorate::cluster::{Cluster, ComponentName, NodeRole};
use quorate::component::patroni::ENABLED_LINK;
use quorate::health::{Finding, Level, Survey};
use quorate::plan::{ActionKind, Entry, Impact, Operation, Plan, Preflight, Verb, state_args, survey_args};

use crate::common::look::{Look, ids, name, reasons};
use crate::common::{DEDICATED, SEPARATE_PROXIES, WITNESS, shaped};

const VIP: &str = "vip: 192.168.13.48";
const NO_VIP: &str = "vip: none";
const ALL: &str = "etcd,postgresql,haproxy,keepalived";
const DATABASE: &str = "etcd,postgresql";
const PROXY: &str = "haproxy,keepalived";

fn settled(roles: &[&str], entry: &str) -> Look {
    Look::of(shaped(roles, entry))
}

fn findings(look: &Look) -> Vec<Finding> {
    findings_with(look, None)
}

/// Returns the preflight findings. The checks of each host run only if there is a survey.
fn findings_with(look: &Look, survey: Option<&Survey>) -> Vec<Finding> {
    let (mut hosts, plan) = (look.hosts(), look.plan());
    for host in hosts.values_mut() {
        host.survey = survey.cloned();
    }
    let preflight = Preflight {
        cluster: &look.cluster,
        hosts: &hosts,
        desired: Some(&look.desired),
        plan: Some(&plan),
        cluster_state: Some(&look.cluster_state),
    };
    preflight.evaluate()
}

/// Returns the text and the hint of each refusal.
fn refusals(look: &Look) -> Vec<String> {
    let refused = findings(look).into_iter().filter(|finding| finding.level == Level::Down);
    refused.map(|finding| format!("{} {}", finding.text.english(), finding.remedy.english())).collect()
}

#[track_caller]
fn assert_refused(look: &Look, words: &str) {
    let refusals = refusals(look);
    assert!(refusals.iter().any(|text| text.contains(words)), "{refusals:?}");
}

#[track_caller]
fn assert_order(plan: &Plan, order: &[&str]) {
    let found: Vec<&str> = ids(plan).into_iter().filter(|id| order.contains(id)).collect();
    assert_eq!(found, order, "{:?}", ids(plan));
}

#[test]
fn a_settled_cluster_of_any_shape_has_an_empty_plan() {
    for roles in [WITNESS, SEPARATE_PROXIES, DEDICATED] {
        for entry in [VIP, NO_VIP] {
            let look = settled(roles, entry);
            assert_eq!(ids(&look.plan()), [""; 0], "{roles:?} {entry}");
            assert_eq!(refusals(&look), [""; 0], "{roles:?} {entry}");
        }
    }
}

#[test]
fn the_survey_covers_only_the_roles_of_a_node() {
    let cluster = shaped(DEDICATED, VIP);
    let given = |node: &str| {
        let args = survey_args(&cluster, cluster.node(&name(node)).unwrap());
        [0, 4, 5].map(|index| !args[index].is_empty())
    };
    assert_eq!(given("db01"), [false, false, true]);
    assert_eq!(given("db04"), [false, true, false]);
    assert_eq!(given("db07"), [true, false, false]);
}

#[test]
fn a_new_proxy_is_admitted_and_known_before_its_keepalived_starts() {
    let look = Look::behind_firewalld().reshaped(shaped(&[ALL, ALL, ALL, PROXY], VIP));
    assert_eq!(refusals(&look), [""; 0]);
    let order = [
        "db01/firewalld/reload",
        "db01/patroni/reload",
        "db04/haproxy/start",
        "db01/keepalived/reload",
        "db04/keepalived/start",
    ];
    assert_order(&look.plan(), &order);
    assert!(look.plan().actions.iter().all(|action| action.impact <= Impact::Reload));
}

#[test]
fn retired_proxies_stop_first_and_move_the_vip_once() {
    let look = settled(&[ALL, ALL, ALL, PROXY, PROXY], VIP).reshaped(shaped(SEPARATE_PROXIES, VIP));
    assert_eq!(refusals(&look), [""; 0]);
    let plan = look.plan();
    let first: Vec<&str> = plan.serving().take(4).map(|action| action.id.as_str()).collect();
    assert_eq!(first, ["db02/keepalived/stop", "db03/keepalived/stop", "db01/keepalived/stop", "db01/haproxy/stop"]);
    assert_order(&plan, &["db03/haproxy/stop", "db04/keepalived/reload", "db01/host/remove"]);
    let moves: Vec<_> = plan.actions.iter().filter(|action| action.impact >= Impact::Switchover).collect();
    let vip = Some([192, 168, 13, 48].into());
    let stop = ActionKind::Stop { node: name("db01"), component: ComponentName::Keepalived, vip };
    assert_eq!(moves.iter().map(|action| &action.kind).collect::<Vec<_>>(), [&stop]);
}

#[test]
fn removing_the_vip_is_an_outage() {
    let look = Look::settled().reshaped(shaped(&[ALL; 3], NO_VIP));
    assert_eq!(refusals(&look), [""; 0]);
    let plan = look.plan();
    assert_eq!(plan.actions.iter().find(|action| action.id == "db01/keepalived/stop").unwrap().impact, Impact::Outage);
}

#[test]
fn proxies_are_not_replaced_in_one_run() {
    assert_refused(&Look::settled().reshaped(shaped(SEPARATE_PROXIES, VIP)), "to add db04, db05");
    let look = settled(&[ALL; 3], NO_VIP).reshaped(shaped(SEPARATE_PROXIES, NO_VIP));
    assert_refused(&look, "no remaining proxy");
}

#[test]
fn an_unreachable_host_cannot_lose_keepalived() {
    let mut look = Look::settled().reshaped(shaped(&[ALL, ALL, DATABASE], VIP));
    look.nodes.remove(&name("db03"));
    look.live.remove(&name("db03"));
    assert_refused(&look, "could take the VIP");
}

#[test]
fn a_new_peer_needs_every_host_if_no_list_of_peers_is_available() {
    let before = settled(&[DATABASE, DATABASE, DATABASE, PROXY], VIP);
    let mut look = before.reshaped(shaped(&[ALL, DATABASE, DATABASE, PROXY], VIP));
    look.nodes.remove(&name("db04"));
    look.live.remove(&name("db04"));
    assert_refused(&look, "could take the VIP");
}

#[test]
fn only_a_dropped_dedicated_proxy_is_refused_as_a_peer() {
    let dropped = |look: &Look| findings(look).into_iter().find(|finding| finding.id == "change.dropped_proxy");
    let mut look = settled(&[ALL, ALL, ALL, PROXY], VIP).reshaped(shaped(&[ALL; 3], VIP));
    assert!(dropped(&look).is_some_and(|finding| finding.level == Level::Down));
    assert_refused(&look, "192.168.13.49");
    look.cluster_state.vip_holder = None;
    assert_refused(&look, "no node holds the VIP");
    assert!(dropped(&settled(&[ALL; 5], VIP).reshaped(shaped(&[ALL; 3], VIP))).is_none());
}

#[test]
fn a_host_that_gains_a_role_does_not_adopt_its_data_or_service() {
    let survey = Survey::parse(include_str!("../fixtures/host/survey-fresh.txt").as_bytes()).unwrap();
    let conflicts = |look: &Look| -> Vec<&'static str> {
        let failed = findings_with(look, Some(&survey)).into_iter().filter(|finding| finding.level == Level::Down);
        failed.map(|finding| finding.id).filter(|id| ["data.postgresql", "units.conflict"].contains(id)).collect()
    };
    let roles = [DATABASE, DATABASE, DATABASE, "postgresql,haproxy,keepalived", PROXY];
    let look = settled(SEPARATE_PROXIES, VIP).reshaped(shaped(&roles, VIP));
    assert_eq!(conflicts(&look), [""; 0]);
    let directory = look.data[&name("db04")][&ComponentName::Postgresql].clone();
    let look = look.has("db04", |_, host| {
        host.data.insert(directory);
        "active".clone_into(&mut host.units.get_mut("patroni.service").unwrap().active);
    });
    assert_eq!(conflicts(&look), ["data.postgresql", "units.conflict"]);
    let interrupted = look.clone().has("db04", |_, host| host.written = ["/etc/patroni/patroni.yml".to_owned()].into());
    assert_eq!(conflicts(&interrupted), [""; 0]);
    let first_installation = look.has("db04", |_, host| host.applied = None);
    assert_eq!(conflicts(&first_installation), [""; 0]);
}

#[test]
fn an_installed_cluster_is_not_initialized_on_new_database_hosts() {
    let mut look = settled(DEDICATED, VIP);
    for node in ["db01", "db02", "db03"] {
        look = look.has(node, |_, host| {
            host.data.clear();
            host.applied = None;
        });
    }
    assert_refused(&look, "already installed on db04");
    // An interrupted first installation has recorded no generation.
    for host in look.nodes.values_mut() {
        host.applied = None;
    }
    assert!(!refusals(&look).iter().any(|text| text.contains("already installed")));
}

#[test]
fn a_role_with_data_is_removed_by_its_command_first() {
    let mut look = Look::settled().reshaped(shaped(WITNESS, VIP));
    assert_refused(&look, "`quorate node remove db03 --role postgresql`");
    look.cluster_state.listed.remove("db03");
    assert_eq!(refusals(&look), [""; 0]);
    look.cluster_state.listed.clear();
    assert_refused(&look, "could not be listed");

    let look = settled(&[ALL; 5], VIP).reshaped(shaped(&[ALL, ALL, ALL, "postgresql", "postgresql"], VIP));
    assert_refused(&look, "`quorate node remove db05 --role etcd`");
}

#[test]
fn a_stopped_database_node_does_not_lose_its_role_without_the_command() {
    let mut look = Look::settled().reshaped(shaped(WITNESS, VIP));
    look.cluster_state.listed.remove("db03");
    let asks =
        |node| state_args(&look.desired.nodes[&name(node)], &look.data[&name(node)]).contains(&ENABLED_LINK.into());
    assert!(asks("db03") && !asks("db01"));
    let look = look.has("db03", |_, host| {
        let link = Entry { owner: "root".into(), group: "root".into(), mode: 0o777, folder: false, modified: 0.0 };
        host.entries.insert(ENABLED_LINK.to_owned(), link);
    });
    assert_refused(&look, "`quorate node remove db03 --role postgresql`");
}

/// Returns the ids of an operation's actions and of its refusals.
fn operate(look: &Look, operation: &Operation) -> (Vec<String>, Vec<&'static str>) {
    let (cluster, state) = (&look.cluster, &look.cluster_state);
    let actions = operation.actions(cluster, state).into_iter().map(|action| action.id).collect();
    (actions, operation.refusals(cluster, state, &[]).iter().map(|finding| finding.id).collect())
}

#[test]
fn operations_apply_only_to_nodes_with_their_role() {
    let look = settled(DEDICATED, VIP);
    let restarts = operate(&look, &Operation::Restart(BTreeSet::new())).0;
    assert_eq!(restarts.len(), 3, "{restarts:?}");
    for operation in [
        Operation::Switchover(Some(name("db04"))),
        Operation::Failover(name("db07")),
        Operation::Reinit(name("db04")),
        Operation::Restart([name("db07")].into()),
        Operation::Recover(name("db01")),
        Operation::RemoveRole(name("db01"), NodeRole::Voter),
        Operation::RemoveRole(name("db07"), NodeRole::Proxy),
    ] {
        assert_eq!(operate(&look, &operation), (vec![], vec!["change.refused"]), "{operation:?}");
    }
}

#[test]
fn a_removal_must_leave_a_quorum_a_replica_and_a_proxy() {
    let look = settled(DEDICATED, VIP);
    let remove = |nodes: &[&str]| Operation::Remove(nodes.iter().map(|node| name(node)).collect());
    assert_eq!(operate(&look, &remove(&["db03", "db06", "db08"])).1, [""; 0]);
    assert_eq!(operate(&look, &remove(&["db05", "db06"])).1, ["change.quorum"]);
    assert_eq!(operate(&look, &remove(&["db02", "db03"])).1, ["change.candidate"]);
    assert_eq!(operate(&look, &remove(&["db07", "db08"])).1, ["change.refused"]);

    let role = |node, role| operate(&Look::settled(), &Operation::RemoveRole(name(node), role));
    assert_eq!(role("db01", NodeRole::Voter), (vec!["db01/etcd/leave".to_owned()], vec![]));
    assert_eq!(role("db03", NodeRole::Database), (vec!["db03/postgresql/leave".to_owned()], vec![]));
    assert_eq!(role("db01", NodeRole::Database).1, ["change.leader"]);

    let mut witness = settled(WITNESS, VIP);
    assert_eq!(operate(&witness, &remove(&["db02"])).1, ["change.candidate"]);
    witness.cluster_state.streaming.clear();
    assert_eq!(operate(&witness, &remove(&["db02"])).1, [""; 0]);
}

#[test]
fn a_proxy_is_stopped_after_its_etcd_member_was_removed() {
    let mut look = settled(&[ALL, ALL, "etcd,haproxy,keepalived"], VIP);
    look.cluster_state.voters.serving.remove(&name("db03"));
    look.cluster_state.voters.removed.insert(name("db03"));
    assert_eq!(operate(&look, &Operation::Remove([name("db03")].into())).0, ["db03/host/leave"]);
}

#[test]
fn a_role_is_not_removed_from_an_unreachable_host() {
    let mut look = Look::settled();
    look.nodes.remove(&name("db03"));
    let (cluster, hosts, state) = (&look.cluster, look.hosts(), &look.cluster_state);
    for role in [NodeRole::Voter, NodeRole::Database] {
        let actions = Operation::RemoveRole(name("db03"), role).actions(cluster, state);
        let plan = Plan { actions, ..Plan::default() };
        let preflight =
            Preflight { cluster, hosts: &hosts, desired: None, plan: Some(&plan), cluster_state: Some(state) };
        assert!(preflight.moment().iter().any(|finding| finding.id == "host.answers"), "{role}");
    }
}

#[test]
fn a_recovery_warns_about_silent_voters_without_postgresql() {
    let mut look = settled(DEDICATED, VIP);
    look.cluster_state.voters.logs = [(name("db04"), 9), (name("db05"), 9)].into();
    let actions = Operation::Recover(name("db04")).actions(&look.cluster, &look.cluster_state);
    let reasons = reasons(&actions[0]);
    assert!(reasons.iter().any(|reason| reason.contains("etcd is not running on db06,")), "{reasons:?}");
}

/// Returns valid shapes of five to seven nodes in which db01 and db02 run PostgreSQL.
fn shape() -> impl Strategy<Value = Cluster> {
    (5_usize..=7, prop::sample::select(vec![3, 5]), any::<bool>()).prop_flat_map(|(count, voters, has_vip)| {
        let voters = prop::sample::subsequence((0..count).collect::<Vec<_>>(), voters);
        (voters, prop::collection::vec(any::<[bool; 3]>(), count), 0..count).prop_map(move |(voters, flags, entry)| {
            let roles = |(index, [database, proxy, candidate]): (usize, [bool; 3])| {
                let (voter, database) = (voters.contains(&index), database || index < 2);
                let proxy = proxy || index == entry || !(voter || database);
                let has = [voter, database, proxy, proxy && (candidate || index == entry)];
                let roles = NodeRole::ALL.into_iter().zip(has).filter(|(_, has)| *has);
                roles.map(|(role, _)| role.as_str()).collect::<Vec<_>>().join(",")
            };
            let roles: Vec<String> = flags.into_iter().enumerate().map(roles).collect();
            shaped(&roles.iter().map(String::as_str).collect::<Vec<_>>(), if has_vip { VIP } else { NO_VIP })
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 32,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(52),
        ..ProptestConfig::default()
    })]

    /// Actions run one after another, so a voter is stopped alone if its action has no other node.
    #[test]
    fn a_change_of_shape_stops_one_voter_at_a_time_and_keeps_to_the_roles(from in shape(), to in shape()) {
        let before = Look::of(from.clone());
        prop_assert!(before.plan().is_empty());
        let mut look = before.reshaped(to.clone());
        // A replaced program makes each running etcd restart.
        for unit in look.nodes.values_mut().filter_map(|node| node.units.get_mut("etcd.service")) {
            unit.program = "/usr/bin/etcd (deleted)".to_owned();
        }
        let plan = look.plan();
        for action in &plan.actions {
            let nodes: BTreeSet<_> = action.parts().into_keys().chain(action.node()).collect();
            let Some(component) = action.component() else { continue };
            if component == ComponentName::Etcd && action.verb() != Verb::Reload {
                prop_assert!(nodes.len() <= 1 && action.verb() != Verb::Stop, "{}", action.id);
            }
            for node in nodes {
                let runs = |cluster: &Cluster| cluster.node(node).is_some_and(|node| node.runs(component));
                let is_right = if action.verb() == Verb::Stop { runs(&from) && !runs(&to) } else { runs(&to) };
                prop_assert!(is_right, "{} on {node}", action.id);
            }
        }
        // Removing the files of a member would stop it, so such a plan must be refused.
        let refusals = refusals(&look);
        for (node, role) in to.nodes.iter().flat_map(|node| NodeRole::ALL.map(|role| (node, role))) {
            let hint = format!("node remove {} --role {role}", node.name);
            let is_dropped = role.holds_data() && from.has_role(&node.name, role) && !node.has_role(role);
            prop_assert_eq!(refusals.iter().any(|text| text.contains(&hint)), is_dropped, "{}", hint);
        }
        let stops = plan.actions.iter().filter(|action| action.verb() == Verb::Stop);
        let vip_stops = stops.filter(|action| action.component() == Some(ComponentName::Keepalived));
        prop_assert!(vip_stops.filter(|action| action.impact >= Impact::Switchover).count() <= 1);
    }
}

#[test]
fn a_vip_follows_the_leader_only_if_the_leader_can_hold_it() {
    let follow = |look: &mut Look| super::direct::follow(&mut look.cluster, quorate::cluster::Follows::Leader);
    let gains = settled(&[ALL, ALL, "etcd,postgresql,haproxy"], VIP).wants(|look| {
        look.cluster = shaped(&[ALL, ALL, ALL], VIP);
        follow(look);
    });
    assert_refused(&gains, "let the VIP follow the leader in one run");
    let loses = super::direct::settled().wants(|look| _ = look.cluster.nodes[0].roles.remove(&NodeRole::VipCandidate));
    assert_refused(&loses, "the leader db01 could not hold the VIP");
    assert_eq!(refusals(&settled(&[ALL, ALL, ALL], VIP).wants(follow)), [""; 0]);
}
