//! Major upgrades from PostgreSQL 15 to 17. Debian 13, with the packages of version 15 from Debian 12.

mod harm;
mod interruptions;
mod obstacles;
mod ways_out;
mod whole;

use serde_json::{Value, json};

use super::pooler::applications::Pgbench;
use crate::base::Base;
use crate::change::backups::with_backups;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::{Lab, Run, until};
use crate::past::Past;
use crate::topology::storage::MOUNT;

pub(crate) const UPGRADE: &[&str] = &["upgrade", "--major", "--yes"];
pub(crate) const REHEARSE: &[&str] = &["upgrade", "--major", "--rehearse", "--yes"];
pub(crate) const UNDO: &[&str] = &["upgrade", "--major", "--undo", "--yes"];
pub(crate) const FINISH: &[&str] = &["upgrade", "--major", "--finish", "--yes"];

/// With the low priority, Debian 12 supplies only the packages that Debian 13 lacks.
pub(crate) const ADD_VERSION_15: &str = r"set -e; export DEBIAN_FRONTEND=noninteractive
    install='apt-get install -qy --no-install-recommends'
    sed -nE 's/ trixie(-security)? / bookworm\1 /p' /etc/apt/sources.list >/etc/apt/sources.list.d/bookworm.list
    printf 'Package: *\nPin: release n=bookworm*\nPin-Priority: 100\n' >/etc/apt/preferences.d/bookworm
    apt-get -q update; $install libgnutls30t64
    $install postgresql-15 postgresql-15-cron postgresql-17-cron pgbackrest pgbouncer
    systemctl disable --now pgbouncer";

const TABLES: &str = "SET ROLE lab;
    CREATE TABLE stored TABLESPACE fast AS SELECT n, md5(n::text) FROM generate_series(1, 10000) n;
    CREATE INDEX ON stored (md5) TABLESPACE fast;
    CREATE UNLOGGED TABLE scratch AS SELECT generate_series(1, 100) n;
    CREATE INDEX ON scratch (n);";

/// Installs a cluster with version 15, a WAL directory, a tablespace and extensions on hosts without a cluster.
pub(crate) fn install(lab: Lab, change: impl FnOnce(&mut Stage)) -> Stage {
    std::thread::scope(|threads| {
        for host in NODES {
            let lab = &lab;
            threads.spawn(move || [ADD_VERSION_15, MOUNT].map(|script| lab.root(host, script).exits(0)));
        }
    });
    let stage = Stage::install(lab, |stage| {
        stage.short_loop();
        require_version(stage, 15);
        stage.set("postgresql.wal_dir", json!("/srv/wal"));
        Past::declare(stage);
        stage.set("postgresql.parameters.shared_buffers", json!("128MB"));
        change(stage);
    });
    sql(&stage, TABLES);
    stage
}

/// quorate allows version 15 on Debian 13 only with PGDG. The hosts have its packages, so they never contact that repository.
pub(crate) fn require_version(stage: &mut Stage, major: u16) {
    stage.set("postgresql.version", json!(major));
    stage.set("postgresql.packages", if major == 15 { json!("pgdg") } else { Value::Null });
}

/// Adds PgBouncer and backups, and moves the cluster to a later timeline.
pub(crate) fn with_pooler_and_backups(mut stage: Stage) -> Stage {
    stage.set("pgbouncer", json!({"pool_size": 20}));
    with_backups(&mut stage);
    stage.run(&["backup", "now"]).exits(0);
    stage.run(&["switchover", "--yes"]).exits(0);
    stage.wait_until_healthy();
    stage
}

#[track_caller]
pub(crate) fn sql(stage: &Stage, statement: &str) -> String {
    stage.lab().psql(stage.leader(), "lab", statement).exits(0).out.trim().to_owned()
}

fn major(stage: &Stage) -> String {
    sql(stage, "SELECT current_setting('server_version_num')::int / 10000")
}

pub(crate) fn text(run: &Run) -> String {
    format!("{} {}", run.out, run.err).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Requires that the upgrade is refused with exactly this finding.
#[track_caller]
pub(super) fn assert_refused(stage: &Stage, id: &str) {
    let run = stage.run(&[UPGRADE, &["--json"]].concat()).exits(5);
    assert_eq!(run.finding_ids(&["down"]), [id], "{run:?}");
}

/// Runs a command that changes the version. The new version begins at timeline 1, so its commits are ordered on their own.
#[track_caller]
pub(crate) fn change_version(stage: &Stage, verb: &[&str]) -> Value {
    drop(stage.safety().pause());
    let run = stage.run(&[verb, &["--json"]].concat()).exits(0);
    drop(stage.safety().pause());
    run.records("result").pop().expect("a result record")
}

/// Upgrades while pooled clients write and read, and requires that none has an error.
fn upgrade_under_clients(stage: &mut Stage, verb: &[&str]) -> Value {
    let (writers, readers) = (Pgbench::writers(stage, 20), Pgbench::readers(stage, 5));
    let last_row = |stage: &Stage| sql(stage, "SELECT count(*) FROM benched");
    sql(stage, "TRUNCATE scratch; INSERT INTO scratch SELECT generate_series(1, 100)");
    require_version(stage, 17);
    let result = change_version(stage, verb);
    let rows = last_row(stage);
    until("a pooled write to the new version", || (last_row(stage) != rows).then_some(()));
    eprintln!("{result}: {} writes and {} reads without an error", writers.finish_writers(stage), readers.finish());
    assert_eq!(major(stage), "17");
    assert_eq!(sql(stage, "SELECT count(*) FROM scratch"), "100");
    result
}

/// Requires intact data on the database nodes, no trace of the old version, and an empty plan.
fn assert_finished(stage: &Stage, nodes: &[&str]) {
    stage.run_services(stage.leader(), "quorate-backup");
    stage.wait_until_healthy();
    stage.run(&["plan", "--exit-code"]).exits(0);
    let sum = "SELECT count(*), sum(hashtext(md5)) FROM stored";
    for node in nodes {
        let check = "cd / && runuser -u postgres -- /usr/lib/postgresql/17/bin/pg_amcheck --heapallindexed -d lab";
        // A standby cannot read an unlogged table.
        stage.root(node, &format!("{check} --exclude-table '*.scratch'"));
        assert_eq!(stage.sql_in("lab", node, sum), Some(sql(stage, sum)), "{node}");
        let old = "find /var/lib/postgresql /srv/wal /srv/fast /var/lib/quorate /etc/systemd/system -maxdepth 3 \
            \\( -name '*upgrade*' -not -name 'apt-*' -not -name 'unattended-*' -o -name 'PG_15_*' -o -path '*/15/lab/*' \\)";
        assert_eq!(stage.root(node, old), "", "{node}");
    }
}

#[test]
fn whole_upgrade() {
    with_pooler_and_backups(Stage::copy_of(Base::Fifteen, "upgrade")).play(parts![
        whole::refusals,
        whole::rehearsal,
        whole::upgrade_and_finish,
        whole::old_backup,
        whole::failover_and_restore
    ]);
}

/// The hosts have the Rust coreutils, sudo-rs and needrestart.
#[test]
fn on_ubuntu() {
    let lab = Lab::fresh("upgrade-ubuntu", &["--like", "ubuntu26"]);
    for node in NODES {
        // The simulated PGDG repository has neither version 15 nor extensions, so both versions come from Debian.
        lab.root(node, "rm /etc/apt/preferences.d/lab-postgresql").exits(0);
        lab.root(node, crate::base::INSTALL_PACKAGES).exits(0);
    }
    let mut stage = with_pooler_and_backups(install(lab, |_| {}));
    stage.set("postgresql.version", json!(17));
    stage.run(REHEARSE).exits(0);
    let writers = Pgbench::writers(&stage, 10);
    change_version(&stage, UPGRADE);
    assert_eq!(major(&stage), "17");
    writers.finish_writers(&stage);
    stage.run(FINISH).exits(0);
    assert_finished(&stage, &NODES);
    stage.down();
}

#[test]
fn all_obstacles() {
    let mut stage = Stage::copy_of(Base::Fifteen, "upgrade-obstacles");
    stage.set("postgresql.parameters.max_prepared_transactions", json!(2));
    with_backups(&mut stage);
    stage.play(parts![obstacles::all_in_one_run]);
}

#[test]
fn no_harm() {
    Stage::copy_of(Base::Fifteen, "upgrade-harm").play(parts![harm::none]);
}

#[test]
fn lost_hosts_and_ways_back() {
    with_pooler_and_backups(Stage::copy_of(Base::Fifteen, "upgrade-ways"))
        .play(parts![ways_out::undo, ways_out::finish_without_the_fallback]);
}

#[test]
fn logical_slots_after_an_undo() {
    Stage::copy_of(Base::Fifteen, "upgrade-slots").play(parts![ways_out::undo_with_logical_slots]);
}

#[test]
fn power_cuts_during_the_pause() {
    with_pooler_and_backups(Stage::copy_on_own_disk(Base::Fifteen, "upgrade-power")).play(parts![ways_out::power_cuts]);
}

#[test]
fn interrupted_upgrades() {
    with_pooler_and_backups(Stage::copy_of(Base::Fifteen, "upgrade-kills")).play(parts![
        interruptions::killed_early,
        interruptions::power_off,
        interruptions::killed_late_and_undone,
        interruptions::killed_finish
    ]);
}

#[test]
fn refused_with_a_site_a_migration_or_a_special_replica() {
    let mut stage = Stage::copy("obstacles");
    let applied = stage.remembered();
    stage.set("nodes", json!([{"name": "db04", "address": "192.168.14.49"}, {"name": "db05", "address": "192.168.14.50"}, {"name": "db06", "address": "192.168.14.51"}]));
    stage.set("vip", json!("192.168.14.48"));
    stage.set("site", json!({"name": "osaka", "other": "inventory.yml"}));
    stage.set("postgresql.version", json!(18));
    stage.set("postgresql.packages", json!("pgdg"));
    stage.written("osaka");
    for (key, value, id) in [
        ("site", json!({"name": "tokyo", "other": "osaka.yml"}), "change.site"),
        ("migrate", json!({"source": ["192.168.13.60"], "data_dir": "/srv/old"}), "change.migration"),
        ("nodes.2.delay", json!("1h"), "change.replica"),
        ("nodes.2.tags.replicatefrom", json!("db02"), "change.replica"),
    ] {
        stage.restore(applied.clone());
        stage.set("postgresql.version", json!(18));
        stage.set("postgresql.packages", json!("pgdg"));
        stage.set(key, value);
        assert_refused(&stage, id);
    }
    stage.restore(applied);
    stage.run(&["plan", "--exit-code"]).exits(0);
    stage.down();
}

#[test]
fn two_nodes_and_a_witness() {
    let stage = install(Base::Vacated.copy("upgrade-pair"), |stage| stage.set("nodes.2.roles", json!(["etcd"])));
    let mut stage = with_pooler_and_backups(stage);
    assert_eq!(upgrade_under_clients(&mut stage, UPGRADE)["fallback"], Value::Null);
    assert!(text(&stage.run(UNDO).exits(5)).contains("no standby has kept the old one"));
    stage.run(FINISH).exits(0);
    assert_finished(&stage, &NODES[..2]);
    stage.run(&["switchover", "--yes"]).exits(0);
    stage.run(APPLY).exits(0);
    stage.down();
}
