//! Judgement: what three healthy hosts really said is all well, and each fault put into it is found, at its level.
//!
//! `fixtures/probe` holds what the probe printed on the three hosts of a lab right after its install, bodies of HTTP answers decoded.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate::cluster::{Cluster, Durability, Identifier, NodeName, ParameterValue, Role, SecretSource};
use quorate::health::{ExpectedState, Finding, Level, Probe, Probes, Scope, Verdict};
use quorate::message::{Language, Message};
use quorate::report::{Style, table};
use quorate::verify::evaluate;
use serde_json::{Value, json};

const ALL: [&str; 3] = ["db01", "db02", "db03"];
/// In the fixtures: who leads the database and holds the VIP, and who follows synchronously.
pub(crate) const LEADER: &str = "db01";
pub(crate) const SYNC: &str = "db02";
pub(crate) const ASYNC: &str = "db03";

/// Answers as the probe prints them: the bodies of HTTP answers are texts there, and decoded in the fixtures, for a test to change.
fn printed(answers: &Value) -> String {
    let mut answers = answers.clone();
    for answer in answers.as_object_mut().unwrap().values_mut() {
        let http = answer.pointer_mut("/ok").and_then(Value::as_object_mut);
        if let Some((http, body)) = http.and_then(|http| http.remove("body").map(|body| (http, body))) {
            http.insert("text".to_owned(), Value::String(body.to_string()));
        }
    }
    answers.to_string()
}

/// The three hosts' answers as JSON, for a test to spoil.
pub(crate) struct Lab {
    pub(crate) cluster: Cluster,
    dcs: Value,
    hba: Vec<String>,
    pub(crate) raw: BTreeMap<&'static str, Value>,
}

impl Lab {
    pub(crate) fn healthy() -> Self {
        let raw = [
            include_str!("../fixtures/probe/probe-db01.json"),
            include_str!("../fixtures/probe/probe-db02.json"),
            include_str!("../fixtures/probe/probe-db03.json"),
        ];
        let raw = ALL.into_iter().zip(raw.map(|text| serde_json::from_str(text).unwrap())).collect();
        let dcs = serde_json::from_str(include_str!("../fixtures/probe/dcs.json")).unwrap();
        let mut cluster = common::cluster(3);
        // The mode in which the answers were recorded.
        (cluster.durability, cluster.has_default_durability) = (quorate::cluster::Durability::Sync, false);
        Self { hba: quorate::component::postgresql::hba(&cluster, cluster.tls), cluster, dcs, raw }
    }

    /// Sets a value in one host's answers.
    pub(crate) fn set(mut self, node: &str, pointer: &str, value: Value) -> Self {
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        let parent = self.raw.get_mut(node).unwrap().pointer_mut(parent).unwrap_or_else(|| panic!("no {pointer}"));
        match parent {
            Value::Array(list) => list[key.parse::<usize>().unwrap()] = value,
            Value::Object(map) => drop(map.insert(key.to_owned(), value)),
            other => panic!("{pointer} is below {other}"),
        }
        self
    }

    pub(crate) fn set_on_all(self, pointer: &str, value: &Value) -> Self {
        ALL.into_iter().fold(self, |lab, node| lab.set(node, pointer, value.clone()))
    }

    /// Sets a field of a member, as every Patroni lists it and as its own says it.
    fn member(self, name: &str, field: &str, value: &Value) -> Self {
        let lab = self.listed(name, field, value);
        let Some(node) = ALL.into_iter().find(|node| *node == name) else { return lab };
        if field == "state" {
            // What a replica's stream does stands beside the state of its server.
            return lab.set(node, "/patroni/ok/body/state", value.clone()).set(
                node,
                "/patroni/ok/body/replication_state",
                Value::Null,
            );
        }
        lab.set(node, &format!("/patroni/ok/body/{field}"), value.clone())
    }

    /// Sets a field of a member in the list alone.
    fn listed(self, name: &str, field: &str, value: &Value) -> Self {
        let members = self.raw[LEADER].pointer("/patroni_cluster/ok/body/members").unwrap().as_array().unwrap();
        let at = members.iter().position(|member| member["name"] == name).unwrap();
        self.set_on_all(&format!("/patroni_cluster/ok/body/members/{at}/{field}"), value)
    }

    /// Puts another text into what a host's PostgreSQL said; fields are written with `|`.
    fn says(self, node: &str, from: &str, to: &str) -> Self {
        let told = self.raw[node]["postgresql"]["ok"].as_str().unwrap();
        let written = |text: &str| text.replace('|', "\",\"").replace('\n', "\"]\n[\"");
        let (from, to) = (written(from), written(to));
        assert!(told.contains(&from), "{node} does not say {from:?}");
        let told = json!(told.replacen(&from, &to, 1));
        self.set(node, "/postgresql/ok", told)
    }

    /// Sets the status of a server as one host's HAProxy sees it.
    pub(crate) fn routed(self, node: &str, section: &str, server: &str, status: &str) -> Self {
        let rows = self.raw[node].pointer("/haproxy/ok").unwrap().as_array().unwrap();
        let at = rows.iter().position(|row| row["pxname"] == section && row["svname"] == server).unwrap();
        self.set(node, &format!("/haproxy/ok/{at}/status"), json!(status))
    }

    /// A service that does not run: every question to it fails.
    pub(crate) fn stopped(self, node: &str, questions: &[&str]) -> Self {
        let refused = json!({"error": "URLError: <urlopen error [Errno 111] Connection refused>"});
        questions.iter().fold(self, |lab, question| lab.set(node, &format!("/{question}"), refused.clone()))
    }

    pub(crate) fn probes(&self) -> Probes {
        let name = |node: &str| NodeName::new(node).unwrap();
        self.raw.iter().map(|(node, raw)| (name(node), Ok(Probe::parse(printed(raw).as_bytes()).unwrap()))).collect()
    }

    fn wanted(&self) -> ExpectedState<'_> {
        ExpectedState { dcs: &self.dcs, hba: &self.hba }
    }

    pub(crate) fn judged(&self) -> Vec<Finding> {
        evaluate(&self.cluster, self.wanted(), &self.probes(), Scope::Everything)
    }

    /// Holds that exactly these checks are not well, at these levels, with these words in their texts.
    pub(crate) fn finds(&self, expected: &[(&str, Level, &str)]) {
        holds(&self.judged(), expected);
    }
}

fn holds(findings: &[Finding], expected: &[(&str, Level, &str)]) {
    let mut shown = String::new();
    for finding in findings.iter().filter(|finding| finding.level != Level::Ok) {
        writeln!(shown, "{:?} {} {}: {}", finding.level, finding.id, finding.subject, finding.text.english()).unwrap();
    }
    for text in findings.iter().flat_map(|finding| [&finding.text, &finding.remedy]).filter(|text| !text.is_empty()) {
        assert_ne!(text.translate(Language::Japanese), text.english(), "no Japanese");
    }
    for (id, level, words) in expected {
        let hit = findings.iter().any(|f| f.id == *id && f.level == *level && f.text.english().contains(words));
        assert!(hit, "no {level:?} {id} with {words:?} in:\n{shown}");
    }
    let told: std::collections::BTreeSet<&str> =
        findings.iter().filter(|finding| finding.level != Level::Ok).map(|finding| finding.id).collect();
    let wanted: std::collections::BTreeSet<&str> = expected.iter().map(|(id, ..)| *id).collect();
    assert_eq!(told, wanted, "in:\n{shown}");
    for finding in findings.iter().filter(|finding| finding.level == Level::Down) {
        assert!(!finding.remedy.is_empty(), "{} says nothing to do: {:?}", finding.id, finding.text);
    }
}

pub(crate) const ETCD: &[&str] = &["etcd_health", "etcd_status", "etcd_members", "etcd_alarms"];
pub(crate) const PATRONI: &[&str] = &["patroni", "patroni_cluster", "patroni_config"];
use Level::{Degraded, Down};

use crate::common;

#[test]
fn what_healthy_hosts_said_is_all_well() {
    let findings = Lab::healthy().judged();
    holds(&findings, &[]);
    assert!(findings.iter().all(|finding| !finding.text.english().contains("before a reload")));
    let ids: Vec<&str> = findings.iter().map(|finding| finding.id).collect();
    assert_eq!(
        ids,
        [
            "etcd.health",
            "etcd.members",
            "etcd.leader",
            "etcd.peers",
            "quorum.margin",
            "etcd.alarms",
            "postgresql.sessions",
            "postgresql.primary",
            "postgresql.parameters",
            "postgresql.overrides",
            "postgresql.hba",
            "postgresql.roles",
            "patroni.leader",
            "patroni.api",
            "patroni.replicas",
            "patroni.timeline",
            "patroni.sync",
            "patroni.pending_restart",
            "patroni.system",
            "patroni.flags",
            "patroni.settings",
            "patroni.commands",
            "haproxy.routes",
            "haproxy.routes",
            "haproxy.routes",
            "haproxy.sessions",
            "vip.holder",
            "vip.claimants",
            "sql.write",
            "sql.read",
            "units",
        ]
    );
    assert_eq!(Verdict::of(&findings), Verdict { ok: 31, degraded: 0, down: 0 });
}

/// A member that the others don't list is out, unless it serves somebody itself: then there are two clusters, and nobody knows which is right.
#[test]
fn a_voter_that_was_taken_out_is_known() {
    let out = |lab: &Lab| quorate::verify::cluster_state(&lab.cluster, &lab.probes()).voters.removed;
    let member = "/etcd_members/ok/body/members/0";
    let all = Lab::healthy();
    let first = all.raw[LEADER].pointer(&format!("{member}/name")).unwrap().as_str().unwrap().to_owned();
    let other = all
        .set_on_all(&format!("{member}/name"), &json!("other"))
        .set_on_all(&format!("{member}/peerURLs/0"), &json!("http://10.0.0.1:2380"));
    assert!(out(&other).is_empty());
    let name = NodeName::new(&first).unwrap();
    assert_eq!(out(&other.stopped(&first, ETCD)), [name].into());
    assert!(out(&Lab::healthy().stopped(&first, ETCD)).is_empty());
}

/// What the inventory gives a role is no other value than the inventory's; what it has beside that, or instead, is.
#[test]
fn sessions_of_a_role_begin_with_what_the_inventory_gives_it() {
    let own = "server|false\nrole|app|true|true|false|false|false|false|false\nown||app|work_mem=3MB\nown||app|search_path=app, public\nown||app|of_no_server=7\n";
    let mut lab = Lab::healthy().says(LEADER, "server|false\n", own);
    let mut app = Role {
        name: quorate::cluster::ObjectName::new("app").unwrap(),
        login: true,
        member_of: Vec::new(),
        connection_limit: None,
        createdb: false,
        createrole: false,
        replication: false,
        parameters: BTreeMap::new(),
        password: SecretSource::SecretsFile,
    };
    lab.cluster.postgresql.roles = vec![app.clone()];
    lab.finds(&[("postgresql.overrides", Degraded, "role app overrides the server's work_mem = ")]);
    let mut give = |name: &str, value: &str| {
        app.parameters.insert(Identifier::new(name).unwrap(), ParameterValue::Text(value.to_owned()));
        lab.cluster.postgresql.roles = vec![app.clone()];
        lab.judged()
    };
    holds(&give("work_mem", "3072kB"), &[]);
    holds(&give("search_path", "app,public"), &[]);
    // One that no server knows by itself is compared as it is written.
    holds(
        &give("of_no_server", "8"),
        &[("postgresql.roles", Degraded, "role app has the setting of_no_server = 7 (expected: 8)")],
    );
    holds(&give("of_no_server", "7"), &[]);
    holds(
        &give("search_path", "app"),
        &[("postgresql.roles", Degraded, "role app has the setting search_path = app, public (expected: app)")],
    );
    holds(&give("statement_timeout", "9s"), &[("postgresql.roles", Degraded, "role app has the setting search_path")]);
    holds(
        &give("search_path", "app, public"),
        &[("postgresql.roles", Degraded, "role app lacks the setting statement_timeout = 9s")],
    );
}

#[test]
fn each_scope_judges_only_what_runs_by_then() {
    let lab = Lab::healthy();
    let ids = |scope| -> Vec<&str> {
        evaluate(&lab.cluster, lab.wanted(), &lab.probes(), scope).iter().map(|finding| finding.id).collect()
    };
    assert!(ids(Scope::Voters).iter().all(|id| id.starts_with("etcd.")));
    assert_eq!(&ids(Scope::Leader)[4..], ["patroni.leader", "patroni.settings"]);
    assert!(!ids(Scope::Members).iter().any(|id| id.starts_with("haproxy") || id.starts_with("vip")));
    assert!(!ids(Scope::Routes).iter().any(|id| id.starts_with("vip") || id.starts_with("sql")));
}

/// The article shows this table as success: the leader on timeline 5, a replica on 4, "running", lag 0.
#[test]
fn the_articles_own_success_is_a_failure() {
    Lab::healthy()
        .member(LEADER, "timeline", &json!(5))
        .member(SYNC, "timeline", &json!(4))
        .member(SYNC, "state", &json!("running"))
        .member(SYNC, "lag", &json!(0))
        .member(ASYNC, "timeline", &json!(5))
        .finds(&[
            ("patroni.timeline", Degraded, "db02 (sync_standby) on timeline 4"),
            ("patroni.replicas", Degraded, "db02 is running, but is not streaming from the leader"),
            ("patroni.sync", Degraded, "0 synchronous standbys are streaming (expected: 1)"),
        ]);
    // A timeline that nobody tells is not an equal one.
    Lab::healthy().member(ASYNC, "timeline", &Value::Null).finds(&[(
        "patroni.timeline",
        Degraded,
        "no timeline is reported by db03; the other members are on timeline 1",
    )]);
}

/// A member that is stopped tells no timeline: the one to copy anew is the one behind.
#[test]
fn a_stopped_member_is_not_the_one_behind() {
    let lab = Lab::healthy().member(LEADER, "timeline", &json!(2)).member(ASYNC, "timeline", &Value::Null);
    let timeline = lab.judged().into_iter().find(|finding| finding.id == "patroni.timeline").unwrap();
    assert!(timeline.remedy.english().contains("`quorate reinit db02`"));
}

#[test]
fn etcd_members_that_disagree() {
    Lab::healthy().set(ASYNC, "/etcd_status/ok/body/raftTerm", json!("9")).finds(&[(
        "etcd.leader",
        Degraded,
        "disagree about the leader or the term",
    )]);
    Lab::healthy().set(SYNC, "/etcd_status/ok/body/header/cluster_id", json!("1")).finds(&[(
        "etcd.leader",
        Down,
        "2 different clusters",
    )]);
    let own = |lab: &Lab| lab.raw[ASYNC].pointer("/etcd_status/ok/body/header/member_id").unwrap().clone();
    let lab = Lab::healthy();
    let id = own(&lab);
    lab.set(ASYNC, "/etcd_status/ok/body/leader", id).finds(&[("etcd.leader", Degraded, "claimed by db02, db03")]);
}

#[test]
fn etcd_without_a_leader() {
    // etcd leaves a zero field out of its answer.
    let mut lab = Lab::healthy();
    for node in ALL {
        let status = lab.raw.get_mut(node).unwrap().pointer_mut("/etcd_status/ok/body").unwrap();
        status.as_object_mut().unwrap().remove("leader");
    }
    lab.set_on_all("/etcd_health/ok", &json!({"status": 503, "body": {"health": "false", "reason": "RAFT NO LEADER"}}))
        .finds(&[
            ("etcd.health", Down, "0 of 3"),
            ("etcd.health", Down, "RAFT NO LEADER"),
            ("etcd.leader", Down, "no leader"),
            ("quorum.margin", Down, "lost its quorum (healthy members: 0, required: 2)"),
        ]);
}

#[test]
fn etcd_members_that_are_not_the_inventorys() {
    let member = "/etcd_members/ok/body/members/0";
    Lab::healthy().set_on_all(&format!("{member}/name"), &json!("old02")).finds(&[(
        "etcd.members",
        Degraded,
        "lists db01, db03, old02",
    )]);
    Lab::healthy().set(SYNC, &format!("{member}/peerURLs/0"), json!("http://10.0.0.9:2380")).finds(&[(
        "etcd.members",
        Degraded,
        "db02 lists",
    )]);
    Lab::healthy()
        .set_on_all(&format!("{member}/isLearner"), &json!(true))
        .finds(&[("etcd.members", Degraded, "a learner (a non-voting member)"), ("etcd.runtime", Degraded, "learner")]);
    // A member that was added and never started has no name yet.
    Lab::healthy().set_on_all(&format!("{member}/name"), &json!("")).finds(&[(
        "etcd.members",
        Degraded,
        "(unstarted member)",
    )]);
}

#[test]
fn a_fourth_member_of_the_same_name_is_seen() {
    let mut lab = Lab::healthy();
    for node in ALL {
        let members = lab.raw.get_mut(node).unwrap().pointer_mut("/etcd_members/ok/body/members").unwrap();
        let again = members[0].clone();
        members.as_array_mut().unwrap().push(again);
    }
    // Of four voters three are needed.
    let last = ("quorum.margin", Degraded, "(healthy members: 3, required: 3)");
    lab.finds(&[("etcd.members", Degraded, "db01 lists db01, db02, db02, db03"), last]);
}

#[test]
fn etcd_alarms_are_down() {
    let alarms = json!([{"memberID": "1", "alarm": "NOSPACE"}]);
    Lab::healthy().set_on_all("/etcd_alarms/ok/body/alarms", &alarms).finds(&[(
        "etcd.alarms",
        Down,
        "active alarms: NOSPACE",
    )]);
}

#[test]
fn one_voter_lost_leaves_no_margin() {
    Lab::healthy().stopped(ASYNC, ETCD).finds(&[
        ("etcd.health", Degraded, "2 of 3"),
        ("etcd.health", Degraded, "db03 is unhealthy (URLError"),
        ("quorum.margin", Degraded, "loses its quorum if one more member fails"),
    ]);
}

#[test]
fn two_leaders_and_none() {
    // Two lock holders in one view: never one of them picked by chance.
    Lab::healthy()
        .member(ASYNC, "role", &json!("leader"))
        .finds(&[("patroni.leader", Down, "db01+db03"), ("haproxy.routes", Degraded, "routes writes to db01")]);
    // Each side of a split sees its own.
    let at = |field: &str| format!("/patroni_cluster/ok/body/members/{field}");
    Lab::healthy().set(ASYNC, &at("2/role"), json!("leader")).set(ASYNC, &at("0/role"), json!("replica")).finds(&[
        ("patroni.leader", Down, "db03 according to db03"),
        ("haproxy.routes", Degraded, "routes writes to db01"),
    ]);
    Lab::healthy().member(LEADER, "role", &json!("replica")).member(LEADER, "state", &json!("streaming")).finds(&[
        ("patroni.leader", Down, "no member reports a leader"),
        ("haproxy.routes", Degraded, "routes writes to db01"),
    ]);
}

#[test]
fn a_leader_that_does_not_run() {
    Lab::healthy().member(LEADER, "state", &json!("start failed")).finds(&[(
        "patroni.leader",
        Down,
        "holds the leader lock, but PostgreSQL on db01 is not running as the primary",
    )]);
}

#[test]
fn replicas_that_do_not_follow() {
    for state in ["stopped", "in archive recovery", "starting", "creating replica"] {
        Lab::healthy().member(ASYNC, "state", &json!(state)).finds(&[("patroni.replicas", Degraded, state)]);
    }
    Lab::healthy().member(ASYNC, "name", &json!("db09")).finds(&[
        ("patroni.replicas", Degraded, "db03 is not in Patroni's member list"),
        ("patroni.replicas", Degraded, "db09 is a Patroni member, but is not in the inventory"),
    ]);
}

/// The members' list has what each of them wrote there up to `loop_wait` ago.
#[test]
fn members_say_themselves_how_they_are() {
    let state = |lab: &Lab| quorate::verify::cluster_state(&lab.cluster, &lab.probes());
    let db02 = Lab::healthy().cluster.nodes[1].name.clone();
    let listed = Lab::healthy()
        .listed(SYNC, "lag", &json!(32 << 20))
        .listed(SYNC, "timeline", &json!(7))
        .listed(SYNC, "state", &json!("starting"))
        .listed(SYNC, "pending_restart", &json!(true));
    listed.finds(&[]);
    assert_eq!(state(&listed).lag[&db02], 0);
    assert!(state(&listed).streaming.contains(&db02));
    let replayed = listed.raw[SYNC].pointer("/patroni/ok/body/xlog/replayed_location").unwrap().as_u64().unwrap();
    let lab = Lab::healthy().set(LEADER, "/patroni/ok/body/xlog/location", json!(replayed + 5000));
    assert_eq!(state(&lab).lag[&db02], 5000);
    let told = lab.judged().into_iter().find(|finding| finding.id == "patroni.replicas").unwrap();
    assert_eq!(told.text.english(), "2 replicas are streaming (maximum lag: 5000 bytes)");
    // A leader takes the lease first, and writes after that.
    Lab::healthy().set(LEADER, "/patroni/ok/body/role", json!("replica")).finds(&[(
        "patroni.leader",
        Down,
        "db01 holds the leader lock, but PostgreSQL on db01 is not running as the primary",
    )]);
}

#[test]
fn a_port_without_a_free_connection_is_found() {
    let full = |node: &str, lab: Lab| {
        let rows = lab.raw[node].pointer("/haproxy/ok").unwrap().as_array().unwrap();
        let at = rows.iter().position(|row| row["pxname"] == "primary" && row["svname"] == "FRONTEND").unwrap();
        lab.set(node, &format!("/haproxy/ok/{at}/scur"), json!("288"))
    };
    // Clients come by the VIP's holder.
    full(LEADER, Lab::healthy()).finds(&[(
        "haproxy.sessions",
        Down,
        "port 5000 on db01 is at its connection limit (288 of 288)",
    )]);
    full(SYNC, Lab::healthy()).finds(&[(
        "haproxy.sessions",
        Degraded,
        "port 5000 on db02 is at its connection limit (288 of 288)",
    )]);
    // The port has free connections, the leader has none.
    let row = |server: &str, key: &str, value: &str, lab: Lab| {
        let rows = lab.raw[LEADER].pointer("/haproxy/ok").unwrap().as_array().unwrap();
        let at = rows.iter().position(|row| row["pxname"] == "primary" && row["svname"] == server).unwrap();
        lab.set(LEADER, &format!("/haproxy/ok/{at}/{key}"), json!(value))
    };
    let queue =
        |used: &str| row("BACKEND", "qcur", "7", row(LEADER, "scur", used, row(LEADER, "slim", "144", Lab::healthy())));
    queue("144").finds(&[(
        "haproxy.sessions",
        Degraded,
        "7 clients of port 5000 on db01 are queued for a free database connection",
    )]);
    queue("143").finds(&[]);
    let table = format!("# workers\n9 worker\n# old workers\n{}# programs\n", "7 worker 3\n".repeat(20));
    Lab::healthy().set(ASYNC, "/haproxy_processes/ok", json!(table)).finds(&[(
        "haproxy.sessions",
        Degraded,
        "still have open sessions: 20 on db03",
    )]);
}

#[test]
fn old_haproxy_processes_need_a_watcher() {
    let proxy = |old_workers: &str, is_watched: bool| {
        let table = format!("# workers\n9 worker\n# old workers\n{old_workers}# programs\n");
        let lab = Lab::healthy().set(ASYNC, "/haproxy_processes/ok", json!(table));
        lab.set(ASYNC, "/haproxy_watcher", json!({"ok": is_watched}))
    };
    proxy("7 worker 3\n", false).finds(&[("haproxy.watcher", Degraded, "the old HAProxy processes on db03")]);
    proxy("7 worker 3\n", true).finds(&[]);
    proxy("", false).finds(&[]);
}

/// A host with two cards on the VIP's network answers by both.
#[test]
fn a_stranger_that_answers_for_the_vip_is_told_from_a_second_card() {
    let heard = json!(["02:00:00:00:00:99"]);
    let lab = Lab::healthy().set(SYNC, "/vip_claimants/ok/heard", heard);
    let own = json!(["66:b0:01:9d:13:52", "02:00:00:00:00:99"]);
    lab.finds(&[("vip.claimants", Down, "02:00:00:00:00:99")]);
    Lab::healthy()
        .set(SYNC, "/vip_claimants/ok/heard", json!(["02:00:00:00:00:99"]))
        .set(LEADER, "/vip_claimants/ok/own", own)
        .finds(&[]);
}

#[test]
fn durability_is_held_against_the_inventory() {
    Lab::healthy().member(SYNC, "role", &json!("replica")).finds(&[(
        "patroni.sync",
        Degraded,
        "0 synchronous standbys are streaming (expected: 1)",
    )]);
    let mut lab = Lab::healthy();
    lab.cluster.durability = Durability::Async;
    lab.finds(&[("patroni.sync", Degraded, "to db02 is synchronous, but the inventory sets `durability: async`")]);
    let mut lab = Lab::healthy();
    lab.cluster.durability = Durability::Quorum;
    lab.finds(&[("patroni.sync", Degraded, "0 quorum standbys are streaming (expected: at least 1)")]);
    let mut lab = Lab::healthy().member(SYNC, "role", &json!("quorum_standby"));
    lab.cluster.durability = Durability::Async;
    lab.finds(&[("patroni.sync", Degraded, "to db02 is synchronous, but the inventory sets `durability: async`")]);
}

#[test]
fn members_of_different_databases() {
    Lab::healthy().set(ASYNC, "/patroni/ok/body/database_system_identifier", json!("7700000000000000000")).finds(&[(
        "patroni.system",
        Degraded,
        "different database system identifiers",
    )]);
}

#[test]
fn flags_and_pending_restarts() {
    Lab::healthy().set_on_all("/patroni/ok/body/pause", &json!(true)).finds(&[(
        "patroni.flags",
        Degraded,
        "automatic failover is disabled: Patroni is in maintenance mode (paused) on db01, db02, db03",
    )]);
    Lab::healthy().set(SYNC, "/patroni/ok/body/failsafe_mode_is_active", json!(true)).finds(&[(
        "patroni.flags",
        Degraded,
        "in failsafe mode on db02",
    )]);
    Lab::healthy().set(SYNC, "/patroni/ok/body/watchdog_failed", json!(true)).finds(&[(
        "patroni.flags",
        Degraded,
        "watchdog is unavailable on db02",
    )]);
    Lab::healthy().member(SYNC, "pending_restart", &json!(true)).finds(&[(
        "patroni.pending_restart",
        Degraded,
        "db02",
    )]);
}

#[test]
fn settings_in_the_dcs_that_are_not_the_inventorys() {
    let live = "/patroni_config/ok/body";
    Lab::healthy().set_on_all(&format!("{live}/ttl"), &json!(60)).finds(&[(
        "patroni.settings",
        Degraded,
        "differs from the inventory: ttl",
    )]);
    Lab::healthy().set_on_all(&format!("{live}/postgresql/parameters/max_connections"), &json!(300)).finds(&[(
        "patroni.settings",
        Degraded,
        "postgresql.parameters.max_connections",
    )]);
    // What runs a command or lets somebody in is nobody's own.
    let door = json!({"on_start": "/tmp/x"});
    Lab::healthy().set_on_all(&format!("{live}/postgresql/callbacks"), &door).finds(&[(
        "patroni.commands",
        Degraded,
        "postgresql.callbacks",
    )]);
    // What the operator added, and a number that came back as text, are no differences.
    Lab::healthy()
        .set_on_all(&format!("{live}/postgresql/parameters/max_connections"), &json!("200"))
        .set_on_all(&format!("{live}/postgresql/parameters/track_io_timing"), &json!("on"))
        .finds(&[]);
    let mut lab = Lab::healthy();
    lab.dcs = json!({"ttl": 30, "standby_cluster": null});
    lab.finds(&[]);
}

#[test]
fn routes_that_lead_astray() {
    Lab::healthy().routed(ASYNC, "primary", "db01", "DOWN").finds(&[(
        "haproxy.routes",
        Degraded,
        "on db03 routes writes to no node",
    )]);
    Lab::healthy().routed(SYNC, "primary", "db03", "UP").finds(&[(
        "haproxy.routes",
        Degraded,
        "on db02 routes writes to db01, db03",
    )]);
    Lab::healthy().routed(LEADER, "replicas", "db02", "DOWN 1/2").finds(&[(
        "haproxy.routes",
        Degraded,
        "on db01 routes writes to db01 and reads to db03; with all nodes healthy, HAProxy would route writes to db01 and reads to db02, db03",
    )]);
    Lab::healthy().routed(LEADER, "replicas", "db01", "UP").finds(&[(
        "haproxy.routes",
        Degraded,
        "reads to db01, db02, db03",
    )]);
    Lab::healthy().stopped(SYNC, &["haproxy"]).finds(&[(
        "haproxy.routes",
        Degraded,
        "could not query HAProxy on db02",
    )]);
    let mut lab = Lab::healthy().routed(LEADER, "replicas", "db03", "DOWN").routed(SYNC, "replicas", "db03", "DOWN");
    lab = lab.routed(ASYNC, "replicas", "db03", "DOWN");
    lab.cluster.nodes[2].tags.noloadbalance = true;
    lab.finds(&[]);
}

#[test]
fn the_vip_is_on_one_host_alone() {
    Lab::healthy().set(SYNC, "/vip/ok", json!(true)).finds(&[("vip.holder", Down, "at the same time: db01, db02")]);
    Lab::healthy().set(LEADER, "/vip/ok", json!(false)).finds(&[(
        "vip.holder",
        Down,
        "no node holds the VIP 192.168.13.48",
    )]);
}

#[test]
fn an_unknown_holder_is_not_an_absent_one() {
    // The holder can't say that it holds it, while SQL through it works: that is not "nobody".
    Lab::healthy().stopped(LEADER, &["vip"]).finds(&[("vip.holder", Degraded, "db01 did not respond")]);
    // Somebody holds it, but another might too.
    Lab::healthy().stopped(SYNC, &["vip"]).finds(&[("vip.holder", Degraded, "db02 did not respond")]);
}

#[test]
fn sql_that_ends_at_the_wrong_server() {
    let sql = |field: &str| format!("/sql/ok/{field}");
    Lab::healthy().set(LEADER, &sql("primary/address"), json!("192.168.13.47")).finds(&[(
        "sql.write",
        Down,
        "192.168.13.48:5000 routes to db03, which is not the leader",
    )]);
    Lab::healthy()
        .set(LEADER, "/sql/ok", json!({"primary": {"in_recovery": true, "address": "192.168.13.46", "version": "17"}}))
        .finds(&[
            ("sql.write", Down, "routes to db02, which is not the leader"),
            ("sql.read", Degraded, "were not tested"),
        ]);
    let leader = json!({"in_recovery": false, "address": "192.168.13.45", "version": "17"});
    Lab::healthy().set(LEADER, &sql("replica"), leader).finds(&[(
        "sql.read",
        Degraded,
        "192.168.13.48:5001 routes to db01, which is not a replica",
    )]);
    Lab::healthy().set(LEADER, &sql("seen"), json!(false)).finds(&[(
        "sql.read",
        Degraded,
        "is not visible on the replica",
    )]);
    Lab::healthy().set(LEADER, "/sql", json!({"error": "OperationalError: timeout"})).finds(&[(
        "sql.write",
        Down,
        "could not write through 192.168.13.48:5000: OperationalError: timeout",
    )]);
}

#[test]
fn a_write_that_nobody_tried_is_not_passed_over() {
    let mut lab = Lab::healthy();
    lab.raw.get_mut(LEADER).unwrap().as_object_mut().unwrap().remove("sql");
    lab.finds(&[("sql.write", Degraded, "were not tested")]);
}

#[test]
fn a_unit_that_reloads_is_running() {
    Lab::healthy().set(SYNC, "/units/ok/haproxy.service/active", json!("reloading")).finds(&[]);
}

#[test]
fn units_that_do_not_run_or_not_at_boot() {
    let unit = |name: &str, field: &str| format!("/units/ok/{name}.service/{field}");
    Lab::healthy().set(SYNC, &unit("keepalived", "active"), json!("failed")).finds(&[(
        "units",
        Degraded,
        "keepalived.service is not running (failed)",
    )]);
    Lab::healthy().set(ASYNC, &unit("patroni", "enabled"), json!("disabled")).finds(&[(
        "units",
        Degraded,
        "patroni.service is not enabled to start at boot",
    )]);
}

#[test]
fn a_patroni_that_is_down() {
    Lab::healthy().stopped(ASYNC, PATRONI).member_gone().finds(&[
        ("patroni.api", Degraded, "is not responding on db03"),
        ("patroni.replicas", Degraded, "db03 is not streaming: its state is \"stopped\""),
    ]);
}

impl Lab {
    /// What the others list of a member that was stopped in order.
    fn member_gone(mut self) -> Self {
        for node in [LEADER, SYNC] {
            self = self.set(node, "/patroni_cluster/ok/body/members/2/state", json!("stopped"));
        }
        self
    }
}

#[test]
fn a_silent_host_is_a_finding_and_never_an_absence() {
    let lab = Lab::healthy();
    let mut probes = lab.probes();
    probes.insert(NodeName::new(ASYNC).unwrap(), Err(Message::verbatim("no route to host").into()));
    let findings = evaluate(&lab.cluster, lab.wanted(), &probes, Scope::Everything);
    holds(
        &findings,
        &[
            ("host.answers", Degraded, "could not query db03: no route to host"),
            ("etcd.health", Degraded, "2 of 3"),
            ("patroni.api", Degraded, "on the unreachable hosts"),
            ("vip.holder", Degraded, "db03 did not respond"),
            ("quorum.margin", Degraded, "loses its quorum if one more member fails"),
        ],
    );
    // What is well is said of those who answered, and of nobody else.
    for (id, words) in [
        ("etcd.leader", "(2 of 3 members agree)"),
        ("patroni.leader", "(2 of 3 members agree)"),
        ("patroni.system", "on db01, db02"),
        ("patroni.flags", "off on db01, db02"),
        ("units", "on db01, db02"),
    ] {
        assert!(
            findings.iter().any(|f| f.id == id && f.level == Level::Ok && f.text.english().ends_with(words)),
            "{id}"
        );
    }
}

/// Silence must never read as health: without a single answer no line says ok.
#[test]
fn nothing_is_well_when_nobody_answers() {
    let lab = Lab::healthy();
    let silent: Probes =
        lab.probes().into_keys().map(|name| (name, Err(Message::verbatim("timed out").into()))).collect();
    let deaf = ALL.into_iter().fold(Lab::healthy(), |lab, node| {
        let questions: Vec<String> = lab.raw[node].as_object().unwrap().keys().cloned().collect();
        lab.stopped(node, &questions.iter().map(String::as_str).collect::<Vec<_>>())
    });
    for (probes, dcs) in [(silent.clone(), &lab.dcs), (silent, &Value::Null), (deaf.probes(), &lab.dcs)] {
        let findings = evaluate(&lab.cluster, ExpectedState { dcs, ..lab.wanted() }, &probes, Scope::Everything);
        let well: Vec<&Finding> = findings.iter().filter(|finding| finding.level == Level::Ok).collect();
        assert!(well.is_empty(), "said without any answer: {well:?}");
        assert_eq!(Verdict::of(&findings).level(), Level::Down);
        for id in ["etcd.health", "patroni.leader", "quorum.margin", "vip.holder", "units", "patroni.flags"] {
            assert!(findings.iter().any(|finding| finding.id == id), "{id} is missing");
        }
    }
}

#[test]
fn answers_of_an_unexpected_shape_are_no_health() {
    for body in [Value::Null, json!([]), json!("x"), json!({}), json!({"members": {}}), json!({"members": [1, null]})] {
        let mut lab = Lab::healthy();
        for question in ETCD.iter().chain(PATRONI) {
            lab = lab.set_on_all(&format!("/{question}/ok/body"), &body);
        }
        let findings = lab.judged();
        for id in ["etcd.health", "etcd.members", "etcd.leader", "patroni.leader", "patroni.system", "patroni.settings"]
        {
            let level = findings.iter().find(|finding| finding.id == id).map(|finding| finding.level);
            assert_ne!(level, Some(Level::Ok), "{id} for {body}");
        }
    }
}

#[test]
fn a_probe_that_was_cut_is_no_probe() {
    let text = printed(&serde_json::from_str(include_str!("../fixtures/probe/probe-db02.json")).unwrap());
    assert!(Probe::parse(text.as_bytes()).is_ok());
    for cut in (0..text.len()).step_by(97) {
        assert!(Probe::parse(&text.as_bytes()[..cut]).is_err(), "cut at {cut}");
    }
}

#[test]
fn two_servers_that_take_writes() {
    Lab::healthy().says(ASYNC, "server|true", "server|false").finds(&[(
        "postgresql.primary",
        Down,
        "db01, db03 accept writes at the same time",
    )]);
}

#[test]
fn members_of_etcd_that_do_not_reach_each_other() {
    Lab::healthy().set(SYNC, "/etcd_away/ok", json!(["192.168.13.47:2380"])).finds(&[(
        "etcd.peers",
        Degraded,
        "db02 could not connect to etcd's peer port 2380 on db03",
    )]);
}

/// It runs on with the former lines, and would not start again.
#[test]
fn a_server_that_refuses_its_login_lines() {
    Lab::healthy().says(ASYNC, "role|postgres", "refused|17|cannot match\nrole|postgres").finds(&[(
        "postgresql.hba",
        Degraded,
        "pg_hba.conf is invalid (line 17 on db03: cannot match)",
    )]);
}

/// A command that is to be pasted as a superuser holds no name that does more than that.
#[test]
fn names_that_are_statements_are_not_to_be_pasted() {
    let remedy = |role: &str| {
        let own = format!("own||{role}|work_mem=3MB\nrole|postgres");
        let findings = Lab::healthy().says(LEADER, "role|postgres", &own).judged();
        findings.into_iter().find(|finding| finding.id == "postgresql.overrides").unwrap().remedy.english().to_owned()
    };
    assert!(remedy("app").contains("ALTER ROLE \"app\" RESET work_mem;"));
    for name in [r#"app\" SUPERUSER; ALTER ROLE \"app"#, "app'; reboot; '", "app$(reboot)"] {
        let remedy = remedy(name);
        let escaped = remedy.strip_prefix("Run `quorate psql -- -c 'ALTER ROLE U&\"").unwrap();
        let (escaped, _) = escaped.rsplit_once("\" RESET work_mem;'` to remove the overrides.").unwrap();
        assert!(escaped.chars().all(|letter| letter.is_alphanumeric() || "\\+".contains(letter)), "{remedy}");
    }
}

/// One host that can't get to the VIP is no outage.
#[test]
fn a_write_that_only_one_host_can_not_make() {
    let served = Lab::healthy().raw[LEADER]["sql"].clone();
    let lab = Lab::healthy().set(SYNC, "/sql", served).set(LEADER, "/sql", json!({"error": "timeout expired"}));
    lab.finds(&[("sql.write", Degraded, "but the test write from db01 failed: timeout expired")]);
}

#[test]
fn a_server_that_runs_with_other_values() {
    let slower = |lab: Lab| lab.says(SYNC, "parameter|wal_sender_timeout|5000|", "parameter|wal_sender_timeout|60000|");
    slower(Lab::healthy()).finds(&[(
        "postgresql.parameters",
        Degraded,
        "db02 has wal_sender_timeout = 1min (expected: 5s)",
    )]);
    // On its way from the DCS to the members it is no finding of its own.
    let live = "/patroni_config/ok/body/postgresql/parameters/wal_sender_timeout";
    slower(Lab::healthy()).set_on_all(live, &json!("1min")).finds(&[(
        "patroni.settings",
        Degraded,
        "wal_sender_timeout",
    )]);
    // Set, and not read yet.
    Lab::healthy().says(LEADER, "role|postgres", "system|fsync|off\nrole|postgres").finds(&[(
        "postgresql.parameters",
        Degraded,
        "db01 has fsync = off from ALTER SYSTEM (expected: on)",
    )]);
    // A commit that waits for more than was promised breaks no promise.
    Lab::healthy()
        .says(LEADER, "parameter|synchronous_commit|on|", "parameter|synchronous_commit|remote_apply|")
        .finds(&[]);
}

/// What shows in ten checks is one fault: it comes first, with the others behind it and no second remedy.
#[test]
fn what_follows_from_a_fault_stands_behind_it() {
    let lab = Lab::healthy().stopped(ASYNC, ETCD).set(ASYNC, "/units/ok/etcd.service/active", json!("failed"));
    let findings = quorate::verify::fold(&lab.cluster, lab.judged());
    let shown: Vec<(&str, Option<&str>)> =
        findings.iter().filter(|one| one.level != Level::Ok).map(|one| (one.id, one.follows.as_deref())).collect();
    let cause = Some("units db03");
    assert_eq!(shown, [("units", None), ("etcd.health", cause), ("quorum.margin", cause)]);
    assert!(findings.iter().all(|one| one.follows.is_none() || one.remedy.is_empty()));
    assert_eq!(findings.len(), lab.judged().len());
    // Where another node is concerned as well, it is a fault of its own.
    let both = lab.stopped(SYNC, ETCD);
    let findings = quorate::verify::fold(&both.cluster, both.judged());
    assert!(findings.iter().any(|one| one.id == "etcd.health" && one.follows.is_none()));
}

#[test]
fn a_disk_that_fills_up_is_told() {
    let mut survey =
        quorate::health::Survey::parse(include_str!("../fixtures/host/survey-installed.txt").as_bytes()).unwrap();
    let (folder, gib) = (survey.database.clone(), 1_u64 << 30);
    let mut level = |free: u64, total: u64| {
        survey.disks.insert(folder.clone(), quorate::health::Disk { free, total });
        let hosts = common::look::all_like(&common::cluster(3), &survey);
        let findings = quorate::plan::drift_findings(&quorate::plan::Plan::default(), &hosts);
        findings.into_iter().find(|finding| finding.id == "host.room").unwrap().level
    };
    assert_eq!(
        [level(2 * gib, 20 * gib + 1), level(gib, 20 * gib), level(9 * gib, 900 * gib)],
        [Level::Ok, Degraded, Degraded]
    );
}

#[test]
fn a_certificate_that_is_refused_is_named_with_its_cause() {
    let rejected = |code: i64, reason: &str| json!({"rejected": {"code": code, "reason": reason}});
    let purpose = rejected(26, "unsuitable certificate purpose");
    let refused = json!({"PostgreSQL": rejected(10, "certificate has expired"), "etcd": purpose});
    Lab::healthy().set(SYNC, "/shown", json!({"ok": refused})).finds(&[(
        "tls.certificates",
        Down,
        "PostgreSQL on db02 presents an invalid certificate: certificate has expired; etcd on db02 presents",
    )]);
    for (fault, level, why) in [
        (json!({"expires": 7}), Degraded, "expires in 7 days"),
        (json!({"expires": 6}), Down, "expires in 6 days"),
        (json!({"not_loaded": "/x expired"}), Degraded, "has not loaded the new certificate in /x expired"),
        (purpose, Degraded, "unsuitable certificate purpose"),
    ] {
        Lab::healthy().set(SYNC, "/shown", json!({"ok": {"PostgreSQL": fault}})).finds(&[(
            "tls.certificates",
            level,
            why,
        )]);
    }
    Lab::healthy().set(SYNC, "/shown", json!({"ok": {}})).finds(&[]);
}

#[test]
fn the_hint_for_a_rejected_connection_follows_the_error_of_postgresql() {
    for (error, hint) in [
        ("FATAL:  sorry, too many clients already", "postgresql.connections"),
        (
            "FATAL:  remaining connection slots are reserved for roles with the SUPERUSER attribute",
            "postgresql.connections",
        ),
        ("FATAL:  terminating connection due to transaction timeout", "The timeout transaction_timeout is too short"),
        ("FATAL:  could not access file \"pg_failover_slots\": No such file or directory", "journalctl -u patroni"),
    ] {
        let findings = Lab::healthy().set(SYNC, "/postgresql", json!({"error": error})).judged();
        let finding = findings.iter().find(|finding| finding.id == "postgresql.sessions").unwrap();
        assert!(finding.remedy.english().contains(hint), "{finding:?}");
    }
}

#[test]
fn the_table_is_japanese_from_its_subjects_to_its_summary() {
    let lab = Lab::healthy().stopped(ASYNC, ETCD).set(ASYNC, "/units/ok/etcd.service/active", json!("failed"));
    let findings = quorate::verify::fold(&lab.cluster, lab.judged());
    for (name, language) in [("verify-table", Language::English), ("verify-table-ja", Language::Japanese)] {
        let style = Style { language, ..Style::default() };
        insta::assert_snapshot!(name, table(&findings, true, style));
    }
}
