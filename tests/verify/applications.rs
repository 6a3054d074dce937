//! The checks that applications can work now and after the next switchover: logins, extensions and the VIP.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::cluster::NodeName;
use quorate::health::Level::{Degraded, Down};
use quorate::plan::Operation;
use serde_json::{Value, json};

use super::findings::{ASYNC, LEADER, Lab, SYNC};

/// Adds rows to the answer of a node's PostgreSQL.
fn with_rows(lab: Lab, node: &str, rows: &[Value]) -> Lab {
    let mut answer = lab.raw[node]["postgresql"]["ok"].as_str().unwrap().to_owned();
    for row in rows {
        answer.extend([row.to_string(), "\n".to_owned()]);
    }
    lab.set(node, "/postgresql/ok", json!(answer))
}

fn available(version: Option<&str>) -> Value {
    let libraries: Vec<&str> = version.map(|_| "vector.so").into_iter().collect();
    let extensions = version.map_or_else(|| json!({}), |version| json!({"vector": version}));
    json!(["available", {"extensions": extensions, "libraries": libraries}])
}

/// The database `shop` uses pgvector 0.8.0, and the nodes have these versions of it.
fn with_vector(versions: [Option<&str>; 3]) -> Lab {
    let objects = json!({"extensions": {"vector": "0.8.0"}, "libraries": ["$libdir/vector"], "unlogged": [], "unlogged_count": 0});
    let lab =
        with_rows(Lab::healthy(), LEADER, &[json!(["connectable", "73686f70"]), json!(["contents", "shop", objects])]);
    [LEADER, SYNC, ASYNC]
        .into_iter()
        .zip(versions)
        .fold(lab, |lab, (node, version)| with_rows(lab, node, &[available(version)]))
}

#[test]
fn every_node_needs_the_extensions_of_the_leader() {
    let current = Some("0.8.0");
    with_vector([current, Some("0.10.1"), current]).finds(&[]);
    let id = "postgresql.extensions";
    with_vector([current, None, current]).finds(&[(
        id,
        Degraded,
        "db02 lacks the extension vector, which database shop uses",
    )]);
    with_vector([current, current, Some("0.5.1")]).finds(&[(id, Degraded, "db03 has version 0.5.1")]);
    // After a failover, the leader itself may be the node without the package.
    with_vector([None, current, current]).finds(&[(id, Degraded, "db01 lacks the library vector")]);
}

#[test]
fn a_switchover_prefers_a_candidate_that_has_the_extensions() {
    let lab = with_vector([Some("0.8.0"), None, Some("0.8.0")]);
    let mut state = quorate::verify::cluster_state(&lab.cluster, &lab.probes());
    state.synchronous.clear();
    let actions = Operation::Switchover(None).actions(&lab.cluster, &state);
    assert_eq!(actions[0].switchover().unwrap().to, Some(NodeName::new(ASYNC).unwrap()));
    // A library that no node has is no reason against any candidate.
    let lab = with_vector([None; 3]);
    let state = quorate::verify::cluster_state(&lab.cluster, &lab.probes());
    assert_eq!(Operation::Switchover(None).actions(&lab.cluster, &state)[0].switchover().unwrap().to, None);
}

#[test]
fn unusable_databases_and_old_prepared_transactions_are_reported() {
    let finds = |row: Value, expected: &[_]| with_rows(Lab::healthy(), LEADER, &[row]).finds(expected);
    finds(json!(["invalid", "my shop"]), &[("postgresql.databases", Degraded, "database my shop is invalid")]);
    finds(json!(["scan_failed", "shop", "FATAL: no"]), &[("postgresql.databases", Degraded, "shop failed: FATAL: no")]);
    finds(json!(["prepared", 2, 4]), &[]);
    finds(json!(["prepared", 2, 7200]), &[("postgresql.prepared", Degraded, "2 open, the oldest for 2 h")]);
    finds(json!(["own", null, "my app", "transaction_timeout=1"]), &[("postgresql.overrides", Degraded, "too short")]);
}

#[test]
fn a_broken_probe_role_does_not_mean_that_the_cluster_is_down() {
    let lab = with_rows(Lab::healthy(), LEADER, &[json!(["lacks_privileges", "quorate_probe"])]);
    lab.set(LEADER, "/sql", json!({"error": "permission denied for table probe"})).finds(&[
        ("postgresql.roles", Degraded, "role quorate_probe lacks a privilege"),
        ("sql.write", Degraded, "were not tested"),
    ]);
}

#[test]
fn the_vip_is_tested_from_the_nodes_that_do_not_hold_it() {
    let (reached, failed) = (json!({"ok": true}), json!({"error": "timed out"}));
    let lab = |sync: &Value, other: &Value| {
        let lab = Lab::healthy().set(LEADER, "/vip_reached", json!({"ok": false}));
        lab.set(SYNC, "/vip_reached", sync.clone()).set(ASYNC, "/vip_reached", other.clone())
    };
    lab(&reached, &reached).finds(&[]);
    lab(&reached, &failed).finds(&[("vip.reachable", Degraded, "not reachable from db03: timed out")]);
    lab(&failed, &failed).finds(&[("vip.reachable", Down, "not reachable from db02, db03")]);
}

/// A run tolerates only the faults that existed before it.
#[test]
fn another_database_or_alarm_is_another_fault() {
    type Broken = fn(&str) -> Lab;
    let labs: [(&str, Broken); 3] = [
        ("postgresql.databases", |name| with_rows(Lab::healthy(), LEADER, &[json!(["invalid", name])])),
        ("postgresql.databases", |name| {
            with_rows(Lab::healthy(), LEADER, &[json!(["scan_failed", name, "FATAL: no"])])
        }),
        ("etcd.alarms", |name| Lab::healthy().set_on_all("/etcd_alarms/ok/body/alarms", &json!([{"alarm": name}]))),
    ];
    for (id, lab) in labs {
        let finding = |name| lab(name).judged().into_iter().find(|finding| finding.id == id).unwrap();
        assert!(finding("a").has_same_faults(&finding("a")) && !finding("a").has_same_faults(&finding("b")), "{id}");
    }
}

/// Returns a healthy cluster with these keys under `postgresql`, whose leader reports these further rows.
fn with_inventory(section: &str, rows: &[Value]) -> Lab {
    let text = format!("{}postgresql: {{{section}}}\n", include_str!("../inventories/valid/minimal.yml"));
    let wanted = quorate::inventory::parse(&text, "/nowhere/ha.yml".as_ref()).unwrap().postgresql;
    let roles = wanted.roles.iter().map(|role| {
        json!(["role", role.name.as_str(), role.login, role.login, false, role.replication, false, false, false])
    });
    let mut lab = with_rows(Lab::healthy(), LEADER, &[roles.collect(), rows.to_vec()].concat());
    lab.cluster.postgresql = wanted;
    lab
}

#[test]
fn a_role_that_cannot_connect_to_its_database_is_reported() {
    const READER: &str = "{name: r, member_of: [pg_read_all_data]}";
    const READER_BY_GROUP: &str = "{name: r, member_of: [g]}, {name: g, login: no, member_of: [pg_read_all_data]}";
    const CLIENTS: &str = "{name: r, replication: yes}, {name: barman, replication: yes}";
    const SLOT: &str = ", parameters: {wal_level: logical}, slots: [{name: s, database: shop}]";
    const RULE: &str = ", hba: [host shop r 10.0.0.0/8 scram-sha-256]";
    // The roles, the rest of the list of databases after `shop`, other keys, the role that has CONNECT, and the result.
    for (roles, databases, keys, holder, is_reported) in [
        (READER, "}, {name: open}", "", "postgres", true),
        (READER, "}, {name: open}", "", "r", false),
        (READER_BY_GROUP, "}, {name: open}", "", "postgres", true),
        (READER, ", connect: []}, {name: open}", "", "postgres", false),
        (READER, ", connect: []}", "", "postgres", true),
        (CLIENTS, "}", SLOT, "postgres", true),
        (CLIENTS, "}", SLOT, "barman", false),
        (CLIENTS, "}", "", "postgres", false),
        ("{name: r}", "}, {name: open}", RULE, "postgres", true),
        ("{name: r}", "}, {name: open}", "", "postgres", false),
        ("{name: r}", "}", "", "postgres", true),
        ("{name: r}", ", connect: []}", "", "postgres", false),
        ("{name: r, member_of: [pg_monitor]}", "}", "", "postgres", false),
        // `postgresql.roles` reports this one, because `apply` repairs it.
        (READER, ", connect: [r]}", "", "postgres", false),
    ] {
        let section = format!("roles: [{roles}], databases: [{{name: shop{databases}]{keys}");
        let findings = with_inventory(&section, &[json!(["restricted", "shop", [holder]])]).judged();
        let found = findings.iter().find(|finding| finding.id == "postgresql.connect");
        let names_both = found.map(|finding| finding.text.english().contains("r lacks the CONNECT privilege on shop"));
        assert_eq!(names_both, is_reported.then_some(true), "{section} with CONNECT for {holder}: {found:?}");
    }
}

#[test]
fn only_the_key_connect_makes_apply_grant_the_privilege() {
    for (key, is_drift) in [("", false), (", connect: [r]", true)] {
        let section = format!("roles: [{{name: r, member_of: [pg_read_all_data]}}], databases: [{{name: shop{key}}}]");
        let lab =
            with_inventory(&section, &[json!(["database", "shop", "postgres"]), json!(["restricted", "shop", []])]);
        let state = quorate::verify::cluster_state(&lab.cluster, &lab.probes());
        let leader = &state.databases[&NodeName::new(LEADER).unwrap()];
        let wrong = quorate::component::postgresql::wrong_roles(&lab.cluster, leader);
        assert_eq!(wrong.contains_key("database shop"), is_drift, "{wrong:?}");
    }
}

#[test]
fn status_reports_a_database_that_accepts_no_connections() {
    for (closed, is_reported) in [("shop", true), ("template0", false)] {
        let lab = with_inventory("databases: [{name: shop}]", &[json!(["closed", closed])]);
        let mut probes = lab.probes();
        // `status` runs only the shared query.
        for probe in probes.values_mut().flatten() {
            probe.backups = probe.postgresql.take();
        }
        let status = quorate::verify::status(&lab.cluster, &probes);
        let found = status.findings.iter().find(|finding| finding.id == "postgresql.roles");
        let text = found.map(|finding| finding.text.english());
        assert_eq!(text, is_reported.then_some("database shop does not accept connections"));
    }
}
