//! The WAL directory and tablespaces: the inventory, the preflight checks, the SQL, and the script that runs before Patroni.

#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use quorate::cluster::Cluster;
use quorate::component::postgresql;
use quorate::health::{ClusterState, Database, Level, Survey};
use quorate::inventory;
use quorate::plan::Preflight;

use crate::common;
use crate::common::look::{Look, name};

const KEYS: &str = "postgresql: {wal_dir: /srv/wal, roles: [app], tablespaces: [{name: fast, location: /srv/fast/pg, owner: app}], \
    databases: [{name: app, tablespace: fast}]}";
const MOUNTED: &str =
    "/srv/wal - empty 900000 900000 1000000 4096 /srv/wal\n/srv/fast - empty 900000 900000 1000000 4096 /srv/fast/pg";

fn cluster() -> Cluster {
    common::shaped(common::WITNESS, &format!("vip: 192.168.13.48\n{KEYS}"))
}

/// Returns the ids of the failed checks about storage on db01 and on the cluster.
fn refusals(directories: &str, wal: &str, state: Option<&ClusterState>) -> Vec<&'static str> {
    let section = |(title, text): (&str, &str)| format!("={title} 0 {}\n{text}\n", text.len());
    let added = [("storage", directories), ("storage_wal_dir", "/srv/wal"), ("storage_wal", wal)].map(section).concat();
    let survey = Survey::parse((added + include_str!("../fixtures/host/survey-fresh.txt")).as_bytes()).unwrap();
    let cluster = cluster();
    let hosts = common::look::all_like(&cluster, &survey);
    let all =
        Preflight { cluster: &cluster, hosts: &hosts, desired: None, plan: None, cluster_state: state }.evaluate();
    let failed =
        all.iter().filter(|one| one.level == Level::Down && (one.subject == "db01" || one.subject == "cluster"));
    failed.map(|one| one.id).filter(|id| id.starts_with("disk.") || *id == "change.storage").collect()
}

#[test]
fn the_inventory_rejects_unusable_directories_and_names() {
    let is_valid = |keys: &str| {
        let nodes = (1..=3).map(|n| format!("{{name: db0{n}, address: 10.0.0.{n}}}")).collect::<Vec<_>>().join(", ");
        let text = format!("cluster: ha\nnodes: [{nodes}]\nvip: none\npostgresql: {{{keys}}}\n");
        inventory::parse(&text, Path::new("/nowhere/ha.yml")).is_ok()
    };
    assert!(is_valid("wal_dir: /var/lib/postgresql/wal, databases: [{name: a, tablespace: pg_default}]"));
    for keys in [
        "wal_dir: /var/lib/postgresql/17/wal",
        "wal_dir: /usr/local/wal",
        "data_dir: /srv/pg/data, wal_dir: /srv/pg",
        "wal_dir: /srv/a, tablespaces: [{name: a, location: /srv/a/b}]",
        "tablespaces: [{name: a, location: /srv/a}, {name: a, location: /srv/b}]",
        "tablespaces: [{name: pg_a, location: /srv/a}]",
        "tablespaces: [{name: a, location: /srv/a, owner: nobody}]",
        "databases: [{name: a, tablespace: missing}]",
    ] {
        assert!(!is_valid(keys), "{keys}");
    }
}

#[test]
fn missing_mounts_full_disks_and_moves_are_refused() {
    assert!(refusals(MOUNTED, "/srv/wal/pg_wal", None).is_empty());
    for (from, to, id) in [
        ("/srv/wal - empty", "/ - empty", "disk.mount"),
        ("/srv/wal - empty", "/srv /srv/wal empty", "disk.mount"),
        ("/srv/fast - empty", "/srv/fast/pg - empty", "disk.mount"),
        ("/srv/wal - empty 900000", "/srv/wal - empty 9", "disk.space"),
    ] {
        assert_eq!(refusals(&MOUNTED.replace(from, to), "", None), [id], "{to}");
    }
    assert_eq!(refusals(MOUNTED, "/var/lib/postgresql/17/ha/pg_wal", None), ["change.storage"]);
    for row in [
        r#"["tablespace", "fast", "app", "/srv/old"]"#,
        r#"["tablespace", "other", "app", "/srv/fast/pg"]"#,
        r#"["default_tablespace", "app", "pg_default"]"#,
    ] {
        let mut state = ClusterState::default();
        state.databases.insert(name("db01"), Database::parse(row).unwrap());
        assert_eq!(refusals(MOUNTED, "", Some(&state)), ["change.storage"], "{row}");
    }
}

#[test]
fn a_tablespace_is_created_after_its_owner_and_before_its_database() {
    let look = Look::of(cluster());
    let sql = postgresql::roles_sql(&look.cluster, &look.desired.roles, &look.desired.roles.keys().cloned().collect());
    let statements = [
        r#"CREATE ROLE "app""#,
        r#"CREATE TABLESPACE "fast" OWNER "app" LOCATION ''/srv/fast/pg''"#,
        r#" TABLESPACE "fast"' WHERE NOT EXISTS (SELECT FROM pg_database"#,
    ];
    assert!(statements.map(|text| sql.expose().find(text).unwrap()).is_sorted());
    let has_directory =
        |node: &str| look.desired.nodes[&name(node)].directories.iter().any(|one| one.path == "/srv/wal");
    assert!(has_directory("db01") && !has_directory("db03"));
}

/// Runs a shell scenario in which `storage` is the rendered script, and `database NAME` creates a data directory with its own WAL.
fn scenario(steps: &str) {
    const SET_UP: &str = r#"set -ex
        PATH=$PWD:$PATH
        mkdir -p wal fast/pg
        database() { mkdir -p "$1/global" "$1/pg_wal" "$1/pg_tblspc"; touch "$1/global/pg_control"; echo "$2" >"$1/pg_wal/mark"; }
        live() { [ "$(readlink data/pg_wal)" = "$PWD/wal/pg_wal" ] && [ "$(cat data/pg_wal/mark)" = "$1" ]; }
        refused() { if storage; then exit 1; fi; }
        echo /srv >mount_point
        database data first; storage; live first
    "#;
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().to_str().unwrap();
    let script = Look::of(cluster()).live[&name("db01")]["/etc/patroni/storage"].clone();
    let script = script.replace("/srv", root).replace("/var/lib/postgresql/17/ha", &format!("{root}/data"));
    for (program, text) in [("storage", script), ("findmnt", "#!/bin/sh\ncat mount_point\n".to_owned())] {
        fs::write(directory.path().join(program), text).unwrap();
        fs::set_permissions(directory.path().join(program), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let output = Command::new("sh").args(["-c", &format!("{SET_UP}{steps}")]).current_dir(root).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_wal_follows_a_restore_and_its_undo() {
    scenario(
        r#"mv data data.before-restore; database data second; storage restored; live second
        [ "$(cat data.before-restore/pg_wal/mark)" = first ]
        mv data.before-restore data.restored; storage clean
        mv data data.before-restore; mv data.restored data; storage restored; live first
        [ "$(cat data.before-restore/pg_wal/mark)" = second ]
        rm -r data.before-restore; storage clean; [ "$(ls wal)" = pg_wal ]
        rm -r data; database data in_place; storage restored; live in_place; [ "$(ls wal)" = pg_wal ]
        rm -r data; database data manual; storage; live manual; [ "$(cat wal/pg_wal.orphaned/mark)" = in_place ]"#,
    );
}

#[test]
fn patroni_does_not_start_without_its_disks() {
    scenario(
        r#"echo / >mount_point; refused; echo /srv >mount_point
        mv wal/pg_wal away; refused; mv away wal/pg_wal
        ln -s "$PWD/fast/pg" data/pg_tblspc/16400; refused
        mkdir fast/pg/PG_17_202406281; storage"#,
    );
}
