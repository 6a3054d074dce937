//! The resources that run out.

#![allow(clippy::unwrap_used, reason = "a fixture that does not fit has failed")]

use quorate::cluster::NodeName;
use quorate::component::checks::resources::collation_refusal;
use quorate::component::postgresql::parameters;
use quorate::health::Level::{self, Degraded, Down};
use quorate::health::{COLLATION, CONNECTIONS, Survey, WAL_DISK, WRAPAROUND};
use serde_json::{Value, json};

use super::findings::{ASYNC, LEADER, Lab, SYNC};
use crate::common;

const MB: u64 = 1 << 20;

fn with_row(lab: Lab, node: &str, row: &Value) -> Lab {
    let answer = format!("{}\n{row}", lab.raw[node]["postgresql"]["ok"].as_str().unwrap());
    lab.set(node, "/postgresql/ok", json!(answer))
}

fn age(used: u64, vacuum_at: u64) -> Value {
    json!({"used": used, "database": "app", "vacuum_at": vacuum_at})
}

/// Gives a node the row of a healthy server, with some fields replaced.
fn with(lab: Lab, node: &str, changed: &Value) -> Lab {
    let mut fields = json!({
        "transaction_ids": age(8, 200_000_000), "multixact_ids": age(0, 400_000_000), "multixact_member_files": 1,
        "server_version": 170_010, "autovacuum": true, "connections": {"used": 3, "limit": 97},
        "wal_senders": {"used": 2, "limit": 10}, "replication_slots": {"used": 2, "limit": 10},
        "stale_databases": [], "libraries": {"icu": "153.128.46", "libc": "2.41"},
    });
    fields.as_object_mut().unwrap().extend(changed.as_object().unwrap().clone());
    with_row(lab, node, &json!(["resources", fields]))
}

fn leader(changed: &Value) -> Lab {
    with(Lab::healthy(), LEADER, changed)
}

/// Returns the level of a check's worst finding, and the texts and hints of all its findings.
fn found(lab: &Lab, id: &str) -> (Level, String) {
    let findings: Vec<_> = lab.judged().into_iter().filter(|finding| finding.id == id).collect();
    let texts = findings.iter().flat_map(|finding| [finding.text.english(), finding.remedy.english()]);
    (findings.iter().map(|finding| finding.level).max().unwrap(), texts.collect::<Vec<_>>().join("\n"))
}

#[track_caller]
fn assert_found(lab: &Lab, id: &str, level: Level, words: &[&str]) {
    let (actual, text) = found(lab, id);
    assert!(actual == level && words.iter().all(|word| text.contains(word)), "{actual:?} {text}");
}

#[test]
fn the_thresholds_of_the_age_follow_the_start_of_autovacuum() {
    for (millions, vacuum_at, level) in [
        (600, 200, Level::Ok),
        (700, 200, Degraded),
        (2050, 200, Down),
        (1600, 1500, Level::Ok),
        (1700, 1500, Degraded),
        (2010, 2000, Level::Ok),
        (2050, 2000, Degraded),
        (2110, 2000, Down),
    ] {
        for counter in ["transaction_ids", "multixact_ids"] {
            let lab = leader(&json!({counter: age(millions * 1_000_000, vacuum_at * 1_000_000)}));
            assert_eq!(found(&lab, WRAPAROUND).0, level, "{counter}: {millions} with {vacuum_at}");
        }
    }
    assert_found(&leader(&json!({"multixact_member_files": 45_000})), WRAPAROUND, Level::Ok, &[]);
    assert_found(
        &leader(&json!({"multixact_member_files": 80_000})),
        WRAPAROUND,
        Down,
        &["97% of the way to a multixact"],
    );
}

#[test]
fn the_stop_limit_depends_on_the_version() {
    let at =
        |version: u32| leader(&json!({"transaction_ids": age(2_144_483_647, 200_000_000), "server_version": version}));
    assert_found(&at(170_010), WRAPAROUND, Down, &["refuses all writes", "starting with app"]);
    assert_found(&at(130_023), WRAPAROUND, Down, &["writes stop after 2000000 more"]);
}

#[test]
fn the_holder_that_causes_the_others_is_named() {
    let holder = |kind: &str, name: &str| json!({"kind": kind, "name": name, "owner": "app"});
    let held = |of_leader: &[&Value], of_replica: &[&Value]| {
        let lab = leader(&json!({"transaction_ids": age(210_000_000, 200_000_000), "holders": of_leader}));
        with(lab, SYNC, &json!({"holders": of_replica}))
    };
    let (snapshot, feedback) = (holder("snapshot", "77"), holder("feedback", SYNC));
    let prepared = held(&[&feedback, &snapshot, &holder("prepared", "it's")], &[&snapshot]);
    assert_found(&prepared, WRAPAROUND, Degraded, &["`ROLLBACK PREPARED 'it''s'` in database app"]);
    assert!(!found(&prepared, WRAPAROUND).1.contains("77"));
    assert_found(
        &held(&[&holder("slot", "cdc")], &[]),
        WRAPAROUND,
        Degraded,
        &["pg_drop_replication_slot('cdc')` on db01"],
    );
    assert_found(&held(&[&feedback], &[&snapshot]), WRAPAROUND, Degraded, &["pg_terminate_backend(77)` on db02"]);
    assert_found(&held(&[&feedback], &[]), WRAPAROUND, Degraded, &["the feedback of the standby db02"]);
    assert_found(&held(&[], &[&snapshot]), WRAPAROUND, Level::Ok, &[]);

    let disabled = leader(&json!({"transaction_ids": age(900_000_000, 200_000_000), "autovacuum": false}));
    assert_found(&disabled, WRAPAROUND, Degraded, &["autovacuum is off"]);
    let temporary = with_contents(leader(&json!({})), "old_temporary_table", json!("pg_temp_3.work"));
    assert_found(&temporary, WRAPAROUND, Degraded, &["pg_temp_3.work in database app"]);
}

fn with_contents(lab: Lab, field: &str, value: Value) -> Lab {
    let mut objects = json!({"extensions": {}, "libraries": [], "unlogged": [], "unlogged_count": 0});
    objects[field] = value;
    with_row(lab, LEADER, &json!(["contents", "app", objects]))
}

#[test]
fn the_client_with_the_most_sessions_is_named() {
    let job = |sessions: u64| json!({"role": "job", "address": "192.168.13.9", "sessions": sessions});
    let using = |node, used: u64| {
        with(Lab::healthy(), node, &json!({"connections": {"used": used, "limit": 97}, "busiest": job(used - 3)}))
    };
    assert_found(&using(LEADER, 87), CONNECTIONS, Level::Ok, &["87 of 97 on db01"]);
    assert_found(&using(LEADER, 96), CONNECTIONS, Degraded, &["role job has 93 of them from 192.168.13.9"]);
    assert_found(&using(LEADER, 97), CONNECTIONS, Down, &["db01 refuses new clients"]);
    assert_found(&using(SYNC, 97), CONNECTIONS, Degraded, &["db02 refuses new clients"]);

    let refused =
        Lab::healthy().set(LEADER, "/postgresql", json!({"error": "FATAL:  sorry, too many clients already"}));
    let all = u64::try_from(refused.cluster.postgresql.max_connections()).unwrap();
    assert_found(&refused.set(LEADER, "/sessions", json!({"ok": [job(all)]})), CONNECTIONS, Down, &["role job has"]);
}

#[test]
fn other_limits_are_reported() {
    let full = json!({"used": 10, "limit": 10});
    let limited =
        json!([{"kind": "role", "name": "app", "limit": 5}, {"kind": "database", "name": "shop", "limit": 7}]);
    let lab = leader(&json!({"limited": limited, "wal_senders": full, "replication_slots": full}));
    assert_found(
        &lab,
        CONNECTIONS,
        Degraded,
        &["role app has", "database shop has", "10 WAL senders", "10 replication slots"],
    );
    let declared = leader(&json!({"replication_slots": {"used": 2, "limit": 2}}));
    assert_found(&declared, CONNECTIONS, Level::Ok, &[]);
}

#[test]
fn what_fills_the_wal_disk_is_named() {
    let disk = |lab: Lab, free: u64, wal: u64, unarchived: u64| {
        let disk = json!({
            "path": "/srv/wal/pg_wal", "space": {"free": free * MB, "total": 900 * MB}, "inodes": {"free": 0, "total": 0},
            "is_read_only": false, "wal": {"bytes": wal * MB, "unarchived": unarchived * MB},
        });
        lab.set(LEADER, "/file_systems", json!({"ok": [disk]}))
    };
    let healthy = || disk(Lab::healthy(), 700, 180, 0);
    assert_found(&healthy(), WAL_DISK, Level::Ok, &["180 MiB on db01"]);
    assert_found(&disk(Lab::healthy(), 0, 180, 0), WAL_DISK, Degraded, &["/srv/wal/pg_wal has 180 MiB", "Other files"]);
    assert_found(&disk(Lab::healthy(), 20, 880, 0), WAL_DISK, Degraded, &["lower `max_wal_size`"]);
    assert_found(&disk(Lab::healthy(), 20, 880, 800), WAL_DISK, Degraded, &["800 MiB of it is not archived"]);
    let slot = leader(&json!({"oldest_slot": {"name": "cdc", "bytes": 700 * MB}}));
    assert_found(&disk(slot, 20, 880, 0), WAL_DISK, Degraded, &["slot cdc retains 700 MiB"]);
    let inodes = healthy().set(LEADER, "/file_systems/ok/0/inodes", json!({"free": 3, "total": 1000}));
    assert_found(&inodes, WAL_DISK, Degraded, &["only 3 of 1000 inodes"]);
    assert_found(
        &healthy().set(LEADER, "/file_systems/ok/0/is_read_only", json!(true)),
        WAL_DISK,
        Down,
        &["read-only"],
    );
}

#[test]
fn the_slot_limit_fits_the_disk_to_which_the_wal_was_moved() {
    let cluster = common::cluster(3);
    let secrets = common::secrets(&cluster);
    for (megabytes, expected) in [(200, "64MB"), (900, "256MB"), (1500, "512MB"), (2048, "1GB")] {
        let disk = format!("1 1 {megabytes} {MB} /var/lib/postgresql/17/ha/pg_wal/.");
        let installed = include_str!("../fixtures/host/survey-installed.txt");
        let survey =
            Survey::parse(format!("=storage_wal_disk 0 {}\n{disk}\n{installed}", disk.len()).as_bytes()).unwrap();
        let mut facts = common::facts(&cluster, &common::debian("13"));
        facts.get_mut(&cluster.nodes[1].name).unwrap().database_disk_bytes =
            survey.facts(common::look::vip_network()).unwrap().database_disk_bytes;
        let all =
            parameters(quorate::component::Inputs { cluster: &cluster, facts: &facts, secrets: &secrets }).unwrap();
        assert_eq!(all.iter().find(|one| one.name == "max_slot_wal_keep_size").unwrap().value, expected);
    }
}

#[test]
fn a_replica_with_another_collation_library_is_not_promoted() {
    let refuses = |lab: &Lab, node: &str| {
        let state = quorate::verify::cluster_state(&lab.cluster, &lab.probes());
        collation_refusal(&state, &NodeName::new(node).unwrap()).is_some()
    };
    let stale = json!({"stale_databases": [{"name": "shop", "recorded": "2.36", "actual": "2.41"}]});
    let updated_replica = with(with(leader(&json!({})), SYNC, &stale), ASYNC, &json!({}));
    assert_found(
        &updated_replica,
        COLLATION,
        Degraded,
        &["db02 may sort text differently", "shop has the collation version 2.36"],
    );
    assert!(refuses(&updated_replica, SYNC) && !refuses(&updated_replica, ASYNC));

    let updated_leader = with(with(leader(&stale), SYNC, &stale), ASYNC, &json!({"libraries": {"libc": "2.36"}}));
    assert_found(&updated_leader, COLLATION, Degraded, &["db01 provides 2.41", "REINDEX"]);
    assert!(!refuses(&updated_leader, SYNC) && !refuses(&updated_leader, ASYNC));

    let other_icu = || with(leader(&json!({})), SYNC, &json!({"libraries": {"icu": "153.136.48"}}));
    assert_found(&other_icu(), COLLATION, Level::Ok, &[]);
    let using = |recorded: &str| {
        let collation = json!([{"name": "de", "recorded": recorded, "actual": "153.128", "provider": "icu"}]);
        with_contents(other_icu(), "collations", collation)
    };
    assert!(refuses(&using("153.128"), SYNC));
    assert_found(
        &using("153.14"),
        COLLATION,
        Degraded,
        &["collation de in database app has the collation version 153.14"],
    );
}

#[test]
fn the_metrics_have_the_values_and_the_levels() {
    let lab = leader(&json!({"transaction_ids": age(2_100_000_000, 200_000_000)}));
    let metrics = quorate::report::prometheus(&quorate::verify::status(&lab.cluster, &lab.probes()), 0);
    for sample in [
        r#"quorate_transaction_id_age{cluster="ha",node="db01"} 2100000000"#,
        r#"quorate_connections_limit{cluster="ha",node="db01"} 97"#,
        r#"quorate_resource_status{cluster="ha",finding="postgresql.wraparound"} 2"#,
        r#"quorate_resource_status{cluster="ha",finding="postgresql.connections"} 0"#,
    ] {
        assert!(metrics.lines().any(|line| line == sample), "{sample} is missing in:\n{metrics}");
    }
    assert!(!metrics.contains(WAL_DISK), "an unknown level has a sample");
}
