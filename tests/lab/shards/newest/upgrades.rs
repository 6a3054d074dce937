//! Major upgrades to the newest versions, which keep logical slots and subscriptions.

use serde_json::json;

use super::{INSTALL_NEXT, NEXT, RELEASED, copy, declare, require_version};
use crate::base::{Base, first_hosts, on_all_hosts};
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::until;
use crate::past::Past;
use crate::shards::pooler::applications::Pgbench;
use crate::shards::upgrade::{FINISH, REHEARSE, UNDO, UPGRADE, change_version, sql, text, with_pooler_and_backups};
use crate::topology::storage::MOUNT;

const INSTALL_PREVIOUS: &str =
    "DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends postgresql-17 postgresql-17-cron";

#[track_caller]
fn assert_runs(stage: &Stage, major: u16) {
    let version = "SELECT current_setting('server_version_num')::int / 10000";
    stage.wait_until_healthy();
    assert_eq!(stage.everywhere(version), NODES.map(|_| major.to_string()));
    stage.run(&["plan", "--exit-code"]).exits(0);
}

/// PostgreSQL 17.12 gives each column an option that 18 knows only since 18.7. Without the check, `pg_upgrade` fails during the pause.
fn remove_unknown_column_options(stage: &Stage, upgrade: &[&str]) {
    if stage.lab().root("db01", "grep -q pg_attver /usr/lib/postgresql/18/bin/postgres").code != 0 {
        assert!(text(&stage.run(upgrade).exits(5)).contains("lacks the column option pg_attver"));
        for database in ["postgres", "lab", "app"] {
            let reset = "UPDATE pg_attribute SET attoptions = NULL WHERE attoptions IS NOT NULL";
            stage.lab().psql(stage.leader(), database, reset).exits(0);
        }
        stage.wait_for_replay();
    }
}

#[test]
fn to_the_released_version_with_slots_and_subscriptions() {
    let lab = first_hosts(Base::NewestPackages, "newest-upgrade", 3);
    on_all_hosts(&lab, INSTALL_PREVIOUS);
    on_all_hosts(&lab, MOUNT);
    let mut stage = with_pooler_and_backups(Stage::install(lab, |stage| {
        declare(stage);
        crate::shards::upgrade::require_version(stage, RELEASED - 1);
        Past::declare(stage);
    }));
    let mut past = Past::create(&stage, &[]);
    stage.set("postgresql.slots", Past::permanent_slot());
    stage.run(APPLY).exits(0);
    past.add_client(&stage, &stage.safety().pause());
    let writers = Pgbench::writers(&stage, 5);

    require_version(&mut stage, RELEASED);
    let upgrade = [UPGRADE, &["--ignore", "upgrade.collation"]].concat();
    remove_unknown_column_options(&stage, &upgrade);
    change_version(&stage, &upgrade);
    writers.finish_writers(&stage);
    past.compare(&stage, &stage.safety().pause(), 1, &[]);
    stage.run(FINISH).exits(0);
    assert_runs(&stage, RELEASED);

    // The slot's client continues without a gap after a change of the leader.
    stage.run(&["switchover", "--yes"]).exits(0);
    stage.writer().good();
    past.compare(&stage, &stage.safety().pause(), 2, &[crate::past::Part::UnloggedTable]);
    past.drop_subscription(&stage);
    stage.down();
}

#[test]
fn to_the_next_version_and_back() {
    let mut stage = with_pooler_and_backups(copy("next-upgrade"));
    on_all_hosts(stage.lab(), INSTALL_NEXT);
    sql(
        &stage,
        "CREATE TABLE kept AS SELECT generate_series(1, 100); ALTER ROLE app SET standard_conforming_strings = off;
         CREATE FUNCTION public.old() RETURNS int LANGUAGE sql SET escape_string_warning = off AS 'SELECT 1'",
    );
    require_version(&mut stage, NEXT);
    let refusal = text(&stage.run(UPGRADE).exits(5));
    for hint in [
        "ALTER ROLE app RESET standard_conforming_strings",
        "ALTER ROUTINE lab.public.old() RESET escape_string_warning",
    ] {
        assert!(refusal.contains(hint), "{refusal}");
        sql(&stage, hint);
    }
    stage.run(REHEARSE).exits(0);

    let locks = "SHOW max_locks_per_transaction";
    let pause = stage.safety().pause();
    stage.run(UPGRADE).exits(0);
    assert_eq!(sql(&stage, locks), "128");
    stage.run(UNDO).exits(0);
    drop(pause);
    require_version(&mut stage, RELEASED);
    assert_runs(&stage, RELEASED);
    assert_eq!(stage.everywhere(locks), ["64"; 3]);

    require_version(&mut stage, NEXT);
    change_version(&stage, UPGRADE);
    stage.run(FINISH).exits(0);
    stage.run(&["backup", "now"]).exits(0);
    assert_runs(&stage, NEXT);
    assert_eq!(stage.everywhere(locks), ["128"; 3]);
    new_parameters_and_a_replica_from_a_backup(&mut stage);

    let pause = stage.safety().pause();
    let time = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
    sql(&stage, "DROP TABLE kept");
    stage.run(&["restore", "--time", &time, "--yes"]).exits(0);
    assert_eq!(sql(&stage, "SELECT count(*) FROM kept"), "100");
    drop(pause);
    stage.down();
}

fn new_parameters_and_a_replica_from_a_backup(stage: &mut Stage) {
    stage.set("postgresql.parameters.log_min_messages", json!("autovacuum:info,warning"));
    stage.set("postgresql.parameters.io_max_workers", json!(4));
    stage.set("backup.replica_source", json!("repository"));
    stage.run(APPLY).exits(0);
    assert_eq!(stage.everywhere("SHOW io_max_workers"), ["4"; 3]);
    stage.run(&["plan", "--exit-code"]).exits(0);

    let leader = stage.leader();
    let replica = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    stage.run(&["reinit", replica, "--yes"]).exits(0);
    let journal = "journalctl -u patroni | grep 'Created the replica from backup'";
    until("the journal's line", || (stage.lab().root(replica, journal).code == 0).then_some(()));
}
