//! Real logins show that the defaults admit only the clients that the inventory names.

use serde_json::{Value, json};

use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::workload::{background, client};
use crate::harness::Run;

/// Runs a statement through the VIP. `connection` has keywords of libpq. Returns the rows, or the error.
fn query(stage: &Stage, role: &str, connection: &str, statement: &str) -> Result<String, String> {
    let secret = if role == "postgres" { "superuser".to_owned() } else { format!("role_{role}") };
    let password = quorate::cluster::shell_word(stage.secret_of(&secret));
    let run = Run::of(&mut client(
        stage,
        &format!("PGPASSWORD={password} psql -XAtq -U {role} '{connection}' -c \"{statement}\""),
    ));
    if run.code == 0 { Ok(run.out.trim().to_owned()) } else { Err(run.err) }
}

#[track_caller]
fn assert_admitted(stage: &Stage, role: &str, connection: &str) {
    assert_eq!(query(stage, role, connection, "SELECT session_user"), Ok(role.to_owned()));
}

#[track_caller]
fn assert_rejected(stage: &Stage, role: &str, connection: &str, reason: &str) {
    let result = query(stage, role, connection, "SELECT 1");
    assert!(result.as_ref().is_err_and(|error| error.contains(reason)), "{role}, {connection}: {result:?}");
}

/// Without a terminal, only `--yes` approves a plan with this risk.
#[track_caller]
fn apply_with_risk(stage: &Stage, risk: &str) {
    for options in [&["apply"][..], &["apply", "--max-impact", "restart-leader"]] {
        let refused = stage.run(options).exits(5).err;
        assert!(refused.contains("requires confirmation or `--yes`") && refused.contains(risk), "{refused}");
    }
    stage.run(APPLY).exits(0);
}

pub(crate) fn superuser(stage: &mut Stage) {
    let (before, everyone) = (stage.remembered(), "host all all 0.0.0.0/0 scram-sha-256");
    stage.set("postgresql.hba", json!([everyone]));
    stage.run(APPLY).exits(0);
    assert_admitted(stage, "app", "dbname=app");
    assert_rejected(stage, "postgres", "dbname=app", "pg_hba.conf rejects");
    stage.set("postgresql.hba", json!([everyone, "host app postgres samenet scram-sha-256"]));
    stage.run(APPLY).exits(0);
    assert_admitted(stage, "postgres", "dbname=app");
    assert_rejected(stage, "postgres", "dbname=lab", "pg_hba.conf rejects");
    stage.restore(before);
    stage.run(APPLY).exits(0);
}

pub(crate) fn connect(stage: &mut Stage) {
    let sleep = |port| background(stage, &format!("psql -Xd app -p {port} -c 'SELECT pg_sleep(900)' 2>&1"));
    let sessions = [5000, 5001].map(sleep);
    let count = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'lab' AND datname = 'app'";
    crate::harness::until("both sessions", || {
        (stage.everywhere(count).iter().filter(|one| *one == "1").count() == 2).then_some(())
    });
    stage.set("postgresql.databases.1.connect", json!([]));
    apply_with_risk(stage, "can no longer connect to database app: lab");
    assert_eq!(stage.everywhere(count), NODES.map(|_| "0"));
    assert!(sessions.into_iter().all(|session| session.output().contains("terminating connection")));
    assert_admitted(stage, "app", "dbname=app");
    assert_rejected(stage, "lab", "dbname=app", "permission denied for database");
    // A manual grant is reverted.
    stage.sql(stage.leader(), "GRANT CONNECT ON DATABASE app TO PUBLIC").expect("the leader");
    stage.run(&["verify"]).exits(11);
    stage.run(APPLY).exits(0);
    assert_rejected(stage, "lab", "dbname=app", "permission denied for database");

    // Only a revocation by quorate ends with the key.
    stage.sql(stage.leader(), "REVOKE CONNECT ON DATABASE lab FROM PUBLIC").expect("the leader");
    for connect in [json!([]), Value::Null] {
        stage.set("postgresql.databases.0.connect", connect.clone());
        stage.set("postgresql.databases.1.connect", connect);
        stage.run(APPLY).exits(0);
    }
    assert_admitted(stage, "lab", "dbname=app");
    assert_rejected(stage, "app", "dbname=lab", "permission denied for database");
    stage.sql(stage.leader(), "GRANT CONNECT ON DATABASE lab TO PUBLIC").expect("the leader");
}

pub(crate) fn removed_roles(stage: &mut Stage) {
    let (roles, leader) = (stage.get("postgresql.roles"), stage.leader());
    for role in ["gone", "kept", "manual"] {
        stage.secret(&format!("role_{role}"), "a-password-of-this-test");
    }
    stage.set("postgresql.roles", json!(["lab", "app", "gone", "kept"]));
    stage.run(APPLY).exits(0);
    let objects = "CREATE ROLE manual LOGIN PASSWORD 'a-password-of-this-test'; CREATE SCHEMA AUTHORIZATION gone";
    stage.sql_in("lab", leader, objects).expect("the leader");
    stage.wait_for_replay();
    let session = |port| {
        background(
            stage,
            &format!("PGPASSWORD=a-password-of-this-test psql -XU gone -p {port} -c 'SELECT pg_sleep(900)' 2>&1"),
        )
    };
    let sessions = [5000, 5001].map(session);
    let count = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'gone'";
    crate::harness::until("both sessions", || {
        (stage.everywhere(count).iter().filter(|one| *one == "1").count() == 2).then_some(())
    });

    stage.set("postgresql.roles", roles);
    stage.set("postgresql.unmanaged_roles", json!(["kept"]));
    stage.run(&["verify"]).exits(11);
    apply_with_risk(stage, "their sessions are terminated: gone");
    assert_eq!(stage.everywhere(count), NODES.map(|_| "0"));
    assert!(sessions.into_iter().all(|session| session.output().contains("terminating connection")));
    assert_rejected(stage, "gone", "dbname=lab", "not permitted to log in");
    assert_eq!(
        stage.sql_in("lab", leader, "SELECT nspowner::regrole FROM pg_namespace WHERE nspname = 'gone'").as_deref(),
        Some("gone")
    );
    stage.set("postgresql.unmanaged_roles", Value::Null);
    stage.run(APPLY).exits(0);
    assert_admitted(stage, "kept", "dbname=lab");
    assert_admitted(stage, "manual", "dbname=lab");
}

/// The pool has one server connection, so each client gets that of the one before.
pub(crate) fn pooled_state(stage: &mut Stage) {
    const STATE: &str = "SELECT current_user, coalesce(current_setting('app.tenant', true), ''), to_regclass('mine'), \
        (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'), current_setting('statement_timeout')";
    // The reset needs longer than this timeout to drop the tables.
    const LEAVE: &str = "SET app.tenant = 7; CREATE TEMP TABLE mine (); SELECT pg_advisory_lock(1); \
        DO 'BEGIN FOR n IN 1..1000 LOOP EXECUTE format(''CREATE TEMP TABLE t%s (a text)'', n); END LOOP; END'; \
        SET ROLE app; SET statement_timeout = 200";
    let leader = stage.leader();
    stage.sql(leader, "GRANT app TO lab").expect("the leader");
    for (reset, seen) in [(Value::Null, "lab|||0|0"), (json!("off"), "app|7|mine|1|200ms")] {
        stage.set("pgbouncer.pool_size", json!(1));
        stage.set("pgbouncer.reset", reset);
        stage.run(APPLY).exits(0);
        // Four clients keep their prepared statements on that one connection.
        Run::of(&mut client(stage, "echo 'SELECT 1' | pgbench -n -p 6432 -f - -M prepared -c 4 -t 50")).exits(0);
        query(stage, "lab", "port=6432", LEAVE).expect("a pooled session");
        assert_eq!(query(stage, "lab", "port=6432", STATE).as_deref(), Ok(seen));
    }
    stage.sql(leader, "REVOKE app FROM lab").expect("the leader");
}

/// A rule does not defeat `tls: require`, and the cluster keeps that mode without the key.
pub(crate) fn required_tls(stage: &mut Stage) {
    stage.set("tls", json!("require"));
    stage.set("postgresql.hba", json!(["host lab lab samenet scram-sha-256", "hostnossl app app all scram-sha-256"]));
    apply_with_risk(stage, "without TLS");
    stage.set("tls", Value::Null);
    stage.run(&["plan", "--exit-code"]).exits(0);
    assert_admitted(stage, "app", "dbname=app");
    assert_rejected(stage, "app", "dbname=app sslmode=disable", "no encryption");
    stage.run(&["rollback", "--yes"]).exits(0);
    assert_admitted(stage, "app", "dbname=app sslmode=disable");
    stage.set("postgresql.hba", json!(["host lab lab samenet scram-sha-256"]));
}
