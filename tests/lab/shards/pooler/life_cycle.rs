//! PgBouncer as a component: its findings, the rollback of a bad change, and its removal.

use serde_json::json;

use super::{console, psql};
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::until;

fn write(stage: &Stage) -> i32 {
    psql(stage, "lab", stage.secret_of("role_lab"), "", "SELECT txid_current()").code
}

pub(super) fn states_set_by_hand(stage: &mut Stage) {
    let holder = stage.holder();
    console(stage, holder, 6432, "PAUSE");
    let paused = stage.run(&["verify"]).exits(12).out;
    assert!(paused.contains("pgbouncer.paused") && paused.contains("pgbouncer.write"), "{paused}");
    let metrics = stage.run(&["status", "--format", "prometheus"]).out;
    assert!(metrics.contains(&format!("node=\"{holder}\",service=\"pgbouncer-rw\"}} 1")), "{metrics}");
    eprintln!("{}", stage.run(&["status"]).out);
    assert_eq!(stage.holder(), holder);
    stage.run(APPLY).exits(0);
    assert_eq!(write(stage), 0);

    stage.sql(stage.leader(), "DROP FUNCTION quorate.pooler_login").expect("a leader");
    let broken = stage.run(&["verify"]).exits(12).out;
    assert!(broken.contains("pgbouncer.login") && broken.contains("role quorate_pooler lacks a privilege"), "{broken}");
    let logs = stage.run(&["logs", "pgbouncer", "--level", "warning"]).exits(0).out;
    assert!(logs.contains("pgbouncer-rw"), "{logs}");
    stage.root("db02", "sed -i 's/^max_client_conn.*/max_client_conn = 11/' /etc/pgbouncer-ro/pgbouncer.ini");
    let diff = stage.run(&["diff"]).out;
    assert!(diff.contains("max_client_conn = 11"), "{diff}");
    stage.run(APPLY).exits(0);

    // Two long transactions fill a pool of two, and the third client waits.
    stage.set("pgbouncer.pool_size", json!(2));
    stage.run(APPLY).exits(0);
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| psql(stage, "lab", stage.secret_of("role_lab"), "", "SELECT pg_sleep(300) AS held"));
        }
        until("a waiting client", || stage.run(&["verify"]).out.contains("pgbouncer.waiting").then_some(()));
        console(stage, holder, 6432, "KILL lab");
        console(stage, holder, 6432, "RESUME lab");
    });
    stage.sql(
        stage.leader(),
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'lab' AND query LIKE '%held'",
    );
    stage.set("pgbouncer.pool_size", json!(20));
    stage.run(APPLY).exits(0);
}

pub(super) fn rejected_changes(stage: &mut Stage) {
    const TEMPLATE: &str = "pgbouncer/pgbouncer.ini";
    let files = |stage: &Stage| NODES.map(|node| stage.root(node, "cat /etc/pgbouncer-r?/pgbouncer.ini"));
    let before = files(stage);
    stage.template(TEMPLATE, "log_stats = 0", "log_statistics = 0");
    let unknown = stage.run(APPLY);
    assert!(unknown.code != 0 && unknown.err.contains("log_statistics"), "{}", unknown.err);
    stage.built_in(TEMPLATE);
    stage.template(TEMPLATE, "quorate.pooler_login(", "quorate.no_such_function(");
    let broken = stage.run(APPLY);
    assert!(broken.err.contains("was rolled back"), "{}", broken.err);
    stage.built_in(TEMPLATE);
    assert!(files(stage) == before && write(stage) == 0);

    // A restart moves the VIP first.
    stage.set("pgbouncer.unit", json!(["LimitNPROC=500"]));
    stage.run(APPLY).exits(0);
    assert_eq!(write(stage), 0);
}

pub(super) fn off_and_on(stage: &mut Stage) {
    let (settings, holder, begin) = (stage.get("pgbouncer"), stage.holder(), stage.writer().good());
    stage.set("pgbouncer", json!("off"));
    stage.run(&["apply", "--yes", "--max-impact", "outage"]).exits(0);
    for node in NODES {
        let left = stage
            .root(node, "find /etc/pgbouncer-* /run/quorate-pgbouncer-* -type f 2>/dev/null; pgrep -l pgbouncer; true");
        assert_eq!(left, "");
    }
    let access =
        "SELECT rolcanlogin, to_regproc('quorate.pooler_login') FROM pg_roles WHERE rolname = 'quorate_pooler'";
    assert_eq!(stage.sql(stage.leader(), access).as_deref(), Some("f|"));
    assert!(stage.run(&["plan"]).exits(0).err.contains("nothing to do"));
    stage.set("pgbouncer", settings);
    stage.run(APPLY).exits(0);
    assert!(write(stage) == 0 && stage.holder() == holder);
    stage.writer().since(begin).assert_uninterrupted();
}

pub(super) fn destroy(stage: &mut Stage) {
    stage.stop_watching();
    stage.run(&["destroy", "--confirm", "lab"]).exits(0);
    for node in NODES {
        let left = "ls -d /etc/pgbouncer-* /run/*pgbouncer* /etc/systemd/system/pgbouncer-* 2>/dev/null; pgrep -l pgbouncer; id pgbouncer 2>/dev/null; true";
        assert_eq!(stage.root(node, left), "");
    }
}
