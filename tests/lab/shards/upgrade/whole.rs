//! One upgrade from its refusals to the life after it.

use super::{FINISH, REHEARSE, UPGRADE, assert_finished, major, require_version, sql, text, upgrade_under_clients};
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::until;
use crate::past::{Part, Past, SLOT};

/// No refusal interrupts a client.
pub(super) fn refusals(stage: &mut Stage) {
    let begin = stage.writer().good();
    let refused = |stage: &Stage, verb, reason: &str| {
        let text = text(&stage.run(verb).exits(5));
        assert!(text.contains(reason), "{text}");
    };
    refused(stage, UPGRADE, "Set a higher `postgresql.version`");
    require_version(stage, 17);
    refused(stage, &["plan"], "quorate upgrade --major");
    refused(stage, APPLY, "quorate upgrade --major");
    require_version(stage, 15);
    stage.run(&["plan", "--exit-code"]).exits(0);
    stage.writer().since(begin).assert_uninterrupted();
}

/// The rehearsal also installs a missing package of the new version.
pub(super) fn rehearsal(stage: &mut Stage) {
    stage.root("db02", "dpkg --purge postgresql-17-cron");
    // The copy has to replay this WAL before pg_upgrade can use it.
    sql(stage, "CREATE TABLE replayed AS SELECT generate_series(1, 1000000); DROP TABLE replayed");
    stage.wait_for_replay();
    let begin = stage.writer().good();
    require_version(stage, 17);
    let query = "SELECT current_setting('server_version_num')::int / 10000 || ':' || count(*) FROM stored";
    let run = stage.run(&[REHEARSE, &["--database", "lab", "--show", query, "--json"]].concat()).exits(0);
    assert!(run.records("query")[0]["output"].as_str().is_some_and(|rows| rows.contains("17:10000")), "{}", run.out);
    eprintln!("{}", run.records("result")[0]);
    stage.writer().since(begin).assert_uninterrupted();
    assert_eq!(major(stage), "15");
    stage.root("db02", "dpkg --status postgresql-17-cron");
    for node in NODES {
        assert_eq!(stage.root(node, "find /var/lib/postgresql /srv/fast/pg /srv/wal/ -name '*upgrade*'"), "", "{node}");
    }
}

/// The rough statistics of this index are complete only after a pooled client has reached the new version.
const SLOW_ANALYZE: &str = "CREATE FUNCTION slow(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
        FOR attempt IN 1..2000 LOOP
            PERFORM pg_stat_clear_snapshot();
            EXIT WHEN current_setting('default_statistics_target') <> '1' OR EXISTS (SELECT FROM pg_stat_activity WHERE application_name = 'pgbench');
            PERFORM pg_sleep(0.1);
        END LOOP;
        RETURN n;
    END$$;
    CREATE TABLE sluggish AS SELECT 1 AS n; CREATE INDEX ON sluggish (slow(n));";

/// The upgrade of a database with a past. It follows the hints of the refusals and of the warnings.
pub(super) fn upgrade_and_finish(stage: &mut Stage) {
    let mut past = Past::create(stage, &[]);
    past.add_client(stage, &stage.safety().pause());
    require_version(stage, 17);
    let refused = stage.run(&[UPGRADE, &["--json"]].concat()).exits(5);
    assert_eq!(refused.finding_ids(&["down"]), ["upgrade.collation", "upgrade.slots"], "{refused:?}");
    past.drop_client();
    sql(stage, SLOW_ANALYZE);

    upgrade(stage);
    past.compare(stage, &stage.safety().pause(), 1, &[Part::Subscription]);
    assert!(stage.lab().psql(stage.leader(), "lab", "ALTER SUBSCRIPTION outside ENABLE").err.contains("slot name"));
    past.drop_subscription(stage);
    past.add(stage, Part::Subscription);
    let drop_slot = format!("SELECT pg_drop_replication_slot('{SLOT}')");
    let pause = stage.safety().pause();
    past.add_client(stage, &pause);
    drop(pause);

    finish(stage);
    past.compare(stage, &stage.safety().pause(), 2, &[]);
    past.drop_subscription(stage);
    past.drop_client();
    until("the slot to be free", || stage.sql_in("lab", stage.leader(), &drop_slot));
}

fn upgrade(stage: &mut Stage) {
    sql(stage, "SELECT pg_sleep(1); CREATE TABLE IF NOT EXISTS before_the_upgrade AS SELECT now() AS at");
    let leader = stage.leader();
    assert_ne!(sql(stage, "SELECT timeline_id FROM pg_control_checkpoint()"), "1");
    let result = upgrade_under_clients(
        stage,
        &[UPGRADE, &["--ignore", "upgrade.collation", "--ignore", "upgrade.slots"]].concat(),
    );
    let fallback = result["fallback"].as_str().expect("a fallback node");
    assert_eq!(stage.leader(), leader);
    assert_eq!(sql(stage, "SELECT count(*) FROM pg_stat_replication WHERE sync_state <> 'async'"), "1");
    assert_eq!(sql(stage, "SELECT count(*) FROM pg_stats WHERE tablename = 'stored'"), "2");
    assert_eq!(
        sql(stage, "SELECT count(*) FROM pg_available_extensions WHERE installed_version <> default_version"),
        "0"
    );

    // The old version stays stopped, also after a reboot.
    stage.switch_off(fallback);
    until("the host to be off", || (stage.state(fallback) != "running").then_some(()));
    stage.boot_host(fallback);
    assert_eq!(stage.root(fallback, "systemctl start patroni; pgrep -c 'patroni|postgres' || true"), "0");
    let status = text(&stage.run(&["status"]).exits(11));
    assert!(status.contains("upgrade --major --finish") && status.contains(fallback), "{status}");
    for verb in [APPLY, &["reinit", fallback, "--yes"], &["failover", fallback, "--yes"]] {
        assert!(text(&stage.run(verb).exits(5)).contains("upgrade --major --finish"));
    }
}

fn finish(stage: &mut Stage) {
    let begin = stage.writer().good();
    let said = text(&stage.run(FINISH).exits(0));
    assert!(said.contains("/15/lab on") && said.contains("log, notes.txt"), "{said}");
    stage.writer().since(begin).assert_uninterrupted();
    assert_finished(stage, &NODES);
}

/// Extracts a table from a backup of version 15 into the upgraded cluster.
pub(super) fn old_backup(stage: &mut Stage) {
    let time = sql(stage, "SELECT at FROM before_the_upgrade");
    let show = "SELECT current_setting('server_version_num')::int / 10000";
    let options =
        ["--time", &time, "--database", "lab", "--table", "stored", "--into", "old", "--show", show, "--json"];
    assert_eq!(stage.run(&[&["extract"], &options[..]].concat()).exits(0).records("query")[0]["output"], "15\n");
    let rows = "SELECT count(*), sum(hashtext(md5)) FROM stored";
    assert_eq!(stage.sql_in("old", stage.leader(), rows), Some(sql(stage, rows)));
    sql(stage, "DROP DATABASE old");
}

pub(super) fn failover_and_restore(stage: &mut Stage) {
    let former = stage.leader();
    stage.switch_off(former);
    until("another leader", || (stage.leader() != former).then_some(()));
    stage.boot_host(former);
    stage.wait_until_healthy();

    let _pause = stage.safety().pause();
    let time = stage.root(stage.leader(), "date -u +%FT%T.%6NZ");
    sql(stage, "DELETE FROM stored");
    stage.run(&["restore", "--time", &time, "--yes"]).exits(0);
    assert_eq!(sql(stage, "SELECT count(*) FROM stored"), "10000");
}
