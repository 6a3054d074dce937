//! `verify` is green only if applications can work: each fault is confirmed from a client's side, reported, and repaired.

use serde_json::{Value, json};

use super::stage::{NODES, Stage, VIP};
use super::table::APPLY;
use super::workload::{Background, client};
use crate::base::Base;
use crate::harness::{Run, until};

/// A cluster whose name and nodes have capitals and dots is installed, switched over and backed up.
pub(crate) fn host_names() {
    let name = |node: &str| format!("{}.Example.com", node.to_uppercase());
    let mut stage = Stage::install(Base::Vacated.copy("names"), |stage| {
        stage.short_loop();
        stage.set("cluster", json!("Shop"));
        for (index, node) in NODES.into_iter().enumerate() {
            stage.set(&format!("nodes.{index}.name"), json!(name(node)));
            stage.set(&format!("nodes.{index}.ssh"), json!({"host": node}));
        }
        stage.set("postgresql.parameters.wal_level", json!("logical"));
        super::backups::with_backups(stage);
    });
    stage.set(
        "postgresql.slots",
        json!([{"name": "changes", "type": "logical", "database": "lab", "plugin": "pgoutput"}]),
    );
    stage.run(APPLY).exits(0);
    let leader = stage.leader();
    let standbys =
        stage.sql(leader, "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'quorum' ORDER BY 1");
    let standbys = standbys.expect("a session");
    let standby = standbys.lines().next().expect("a synchronous standby").to_owned();
    let waits_for = stage.sql(leader, "SHOW synchronized_standby_slots").expect("a session");
    assert_eq!(waits_for.replace(' ', ""), standbys.to_lowercase().replace('.', "_").replace('\n', ","));
    stage.run(&["switchover", "--to", &standby, "--yes"]).exits(0);
    assert_eq!(name(stage.leader()), standby);
    stage.run(&["backup", "now"]).exits(0);
    stage.wait_until_healthy();
    stage.down();
}

/// Names that need quoting in SQL, in an array constant, in a shell and in a connection string.
const ODD: [&str; 3] = [r#"O'Brien "x", \y"#, "販売 管理-1", "host=a :b $$"];

/// Returns the findings of `verify` that are not ok, as `id: text => remedy`.
#[track_caller]
fn problems(stage: &Stage, code: i32) -> String {
    let run = stage.run(&["verify", "--json"]).exits(code);
    let records = run.out.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let problems = records.filter(|record| record["id"].is_string() && record["level"] != "ok");
    let text = |record: &Value, field: &str| record[field].as_str().unwrap_or_default().to_owned();
    problems.map(|one| format!("{}: {} => {}\n", text(&one, "id"), text(&one, "text"), text(&one, "remedy"))).collect()
}

#[track_caller]
fn assert_says(text: &str, expected: &[&str]) {
    for words in expected {
        assert!(text.contains(words), "{words:?} is missing in:\n{text}");
    }
}

/// Runs SQL on the leader, and waits until the replicas have it.
#[track_caller]
fn by_hand(stage: &Stage, database: &str, sql: &str) {
    let sql = format!("SET synchronous_commit = remote_apply; {sql}");
    stage.sql_in(database, stage.leader(), &sql).unwrap_or_else(|| panic!("{sql} failed"));
}

/// Returns whether a role can log in through the VIP with the password of its secret.
fn logs_in(stage: &Stage, role: &str, database: &str) -> bool {
    let password = stage.secret_of(&format!("role_{role}"));
    let script = "PGUSER=$1 PGDATABASE=$2 PGPASSWORD=$3 psql -XAtc 'SELECT 1'";
    Run::of(client(stage, script).args(["sh", role, database, password])).code == 0
}

/// Adds a role, and a database of the same name that it owns.
fn declare(stage: &mut Stage, name: &str, password: &str) {
    for (key, entry) in [
        ("postgresql.roles", json!({"name": name, "parameters": {"work_mem": "5MB"}})),
        ("postgresql.databases", json!({"name": name, "owner": name})),
    ] {
        let mut list = stage.get(key);
        list.as_array_mut().expect("a list").push(entry);
        stage.set(key, list);
    }
    stage.secret(&format!("role_{name}"), password);
}

pub(crate) fn logins(stage: &mut Stage) {
    let writer = stage.writer();
    let begin = writer.good();
    for name in ODD {
        declare(stage, name, "an-odd-password-0123456789");
    }
    stage.run(APPLY).exits(0);
    assert!(ODD.iter().all(|name| logs_in(stage, name, name)));
    by_hand(
        stage,
        "postgres",
        r#"ALTER ROLE app PASSWORD 'other'; ALTER ROLE replicator PASSWORD 'other';
        REVOKE EXECUTE ON FUNCTION pg_read_binary_file(text) FROM rewind_user;
        SET password_encryption = md5; ALTER ROLE "O'Brien ""x"", \y" PASSWORD 'an-odd-password-0123456789';
        REVOKE CONNECT ON DATABASE "販売 管理-1" FROM PUBLIC, "販売 管理-1";
        ALTER DATABASE "host=a :b $$" ALLOW_CONNECTIONS false"#,
    );
    let names = || ODD.into_iter().chain(["app"]);
    assert!(names().all(|name| !logs_in(stage, name, name)));
    assert_says(
        &problems(stage, 11),
        &[
            "role app has a password that differs",
            "role replicator has a password that differs",
            "role rewind_user lacks a privilege",
            &format!("role {} has a password that differs", ODD[0]),
            &format!("database {} does not grant CONNECT", ODD[1]),
            &format!("database {} does not accept connections", ODD[2]),
        ],
    );
    let leader = stage.leader();
    let replica = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    for operation in [&["switchover", "--yes"][..], &["restart", replica, "--yes"]] {
        let refused = stage.run(operation).exits(5);
        assert_says(&(refused.out + &refused.err), &["change.roles", "role replicator"]);
    }
    stage.run(APPLY).exits(0);
    assert!(names().all(|name| logs_in(stage, name, name)));
    // Without `--yes`, the plan is printed before the refusal.
    for operation in [&["switchover"][..], &["reinit", replica]] {
        let out = stage.run(&[operation, &["--json"]].concat()).exits(5).out;
        let types: Vec<Value> =
            out.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")["type"].clone()).collect();
        assert!(types.contains(&json!("action")) && types.ends_with(&[json!("summary"), json!("error")]), "{out}");
    }
    writer.since(begin).assert_uninterrupted();
}

pub(crate) fn extension(stage: &mut Stage) {
    const FILES: &str = "/usr/lib/postgresql/*/lib/hstore.so";
    by_hand(stage, "lab", "CREATE EXTENSION IF NOT EXISTS hstore");
    let leader = stage.leader();
    let replicas = || NODES.into_iter().filter(|node| *node != leader);
    for node in replicas() {
        stage.root(node, &format!("for file in {FILES}; do mv $file $file.away; done"));
    }
    assert_ne!(Run::of(&mut client(stage, "PGPORT=5001 psql -XAtc \"SELECT 'a=>1'::hstore\"")).code, 0);
    let found = problems(stage, 11);
    for node in replicas() {
        assert_says(
            &found,
            &[&format!("postgresql.extensions: {node} lacks the library hstore, which database lab uses")],
        );
    }
    let refused = stage.run(&["switchover", "--yes"]).exits(5);
    assert_says(&(refused.out + &refused.err), &["change.extensions"]);
    for node in replicas() {
        stage.root(node, &format!("for file in {FILES}.away; do mv $file ${{file%.away}}; done"));
    }
    stage.run(&["switchover", "--yes"]).exits(0);
    assert_eq!(Run::of(&mut client(stage, "psql -XAtc \"SELECT 'a=>1'::hstore -> 'a'\"")).exits(0).out.trim(), "1");
}

/// The network passes VRRP but no packets for the VIP, as in most clouds.
pub(crate) fn unreachable_vip(stage: &mut Stage) {
    let nft = |script: &str| Run::of(&mut stage.in_network_of(stage.holder(), &["nft", script])).exits(0);
    nft(&format!(
        "table ip cloud {{ chain input {{ type filter hook input priority 0; iif != lo ip daddr {VIP} drop; }}; }}"
    ));
    let found = stage.run(&["verify"]);
    nft("delete table ip cloud");
    assert_says(&found.exits(12).out, &["vip.reachable"]);
    stage.wait_until_healthy();
}

/// The replicas have lost their connections, and the user answers with a new password.
pub(crate) fn rotation_with_broken_replication(stage: &mut Stage) {
    by_hand(stage, "postgres", "ALTER ROLE replicator PASSWORD 'other'");
    stage.sql(stage.leader(), "SELECT pg_terminate_backend(pid) FROM pg_stat_replication");
    let found = until("the replicas are reported", || {
        let out = stage.run(&["verify"]).out;
        out.contains("also causes patroni.replicas").then_some(out)
    });
    assert!(!found.contains("reinit") && found.contains("to repair the role"), "{found}");
    stage.secret("replication", "a-rotated-replication-password");
    let applied = stage.run(APPLY);
    assert!([0, 11].contains(&applied.code), "{}", applied.err);
    stage.wait_until_healthy();
}

/// Timeouts apply to applications but not to the cluster's own roles. The remedy for one that blocks every login works.
pub(crate) fn timeouts(stage: &mut Stage) {
    let remembered = stage.remembered();
    stage.set("postgresql.parameters.transaction_timeout", json!("2s"));
    stage.run(APPLY).exits(0);
    assert_says(&Run::of(&mut client(stage, "psql -Xc 'SELECT pg_sleep(3)'")).err, &["transaction timeout"]);
    assert_eq!(stage.everywhere("SHOW transaction_timeout"), ["0", "0", "0"]);
    stage.restore(remembered);
    stage.run(APPLY).exits(0);
    assert_eq!(stage.sql(stage.leader(), "SELECT count(*) FROM pg_db_role_setting").as_deref(), Some("0"));

    let replica = NODES.into_iter().find(|node| *node != stage.leader()).expect("a replica");
    stage.sql(replica, "ALTER SYSTEM SET transaction_timeout = 1").expect("a session");
    stage.sql(replica, "SELECT pg_reload_conf()");
    let found = problems(stage, 11);
    let remedy = found.lines().find(|line| line.starts_with("postgresql.sessions")).expect("the lockout is reported");
    stage.root(replica, remedy.split('`').nth(1).expect("a command"));
    stage.wait_until_healthy();
}

/// A parameter that passes all checks locks out every new session, and Patroni loses its own.
pub(crate) fn rollback_after_a_lockout(stage: &mut Stage) {
    // The temporary instance can load this library. Patroni's unit has a private /dev, so the real server cannot.
    let terminate = "until grep -qs ^session_preload /var/lib/postgresql/*/*/postgresql.conf; do sleep 0.2; done; sleep 3
        for process in /proc/[0-9]*; do grep -qas '^postgres: .*postgres postgres .local.' $process/cmdline && kill ${process#/proc/}; done";
    let _sessions = NODES.map(|node| {
        stage.root(node, "ln -sf /usr/lib/postgresql/*/lib/auto_explain.so /dev/library.so");
        Background::start(stage.inside(node, &["timeout", "300", "sh", "-c", terminate]))
    });
    let remembered = stage.remembered();
    stage.set("postgresql.parameters.session_preload_libraries", json!("/dev/library"));
    stage.run(APPLY).exits(10);
    stage.restore(remembered);
    until("a client logs in", || logs_in(stage, "app", "app").then_some(()));
    stage.wait_until_healthy();
}

/// The lists of names exceed the limit of a command-line argument, and the scan needs several batches.
pub(crate) fn many_roles_and_databases(stage: &mut Stage) {
    let name = |number: usize| format!("{number:x<60}");
    let roles = (0..2500).map(|number| json!({"name": format!("r{}", name(number))}));
    let roles: Vec<Value> =
        stage.get("postgresql.roles").as_array().expect("a list").iter().cloned().chain(roles).collect();
    stage.set("postgresql.roles", json!(roles));
    for number in 0..2500 {
        stage.secret(&format!("role_r{}", name(number)), &format!("the-password-{number}-of-many"));
    }
    for number in 0..45 {
        declare(stage, &format!("d{number}"), "the-password-of-an-owner");
    }
    stage.run(APPLY).exits(0);
    by_hand(stage, "postgres", &format!("ALTER ROLE r{} PASSWORD 'other'", name(2499)));
    by_hand(stage, "postgres", "ALTER DATABASE d7 SET session_preload_libraries = nothing");
    assert_says(
        &problems(stage, 11),
        &[
            &format!("role r{} has a password that differs", name(2499)),
            "a test connection to database d7 failed",
            "lacks the library nothing",
        ],
    );
    by_hand(stage, "postgres", "ALTER DATABASE d7 RESET ALL");
    stage.run(APPLY).exits(0);
    let verified = stage.run(&["verify", "--json"]).exits(0);
    let databases = stage.get("postgresql.databases").as_array().expect("a list").len() + 1;
    assert_says(&verified.out, &[&format!("({databases} of {databases} databases checked)")]);
    eprintln!("many: verify took {:?}", verified.took);
}
