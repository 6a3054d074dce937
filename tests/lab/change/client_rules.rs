//! Client rules and the costs that a plan states, seen from a client.

use serde_json::{Value, json};

use super::stage::{NODES, Stage};
use super::workload::{background, client, until_true};
use crate::harness::{Run, until};

/// The address of the test's client.
const CLIENT: &str = "192.168.13.1";
const STARTED: &str = "SELECT pg_postmaster_start_time()";

/// Returns whether the client can log in on ports 5000 and 5001.
fn connects(stage: &Stage) -> [bool; 2] {
    [5000, 5001].map(|port| Run::of(&mut client(stage, &format!("psql -p {port} -XAtc 'SELECT 1'"))).code == 0)
}

/// Returns the ids of the planned actions.
fn planned(stage: &Stage) -> Vec<String> {
    let records = stage.run(&["plan", "--json"]).exits(0).out;
    let records = records.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    records
        .filter(|record| record["type"] == "action")
        .filter_map(|one| one["id"].as_str().map(str::to_owned))
        .collect()
}

fn until_pending(stage: &Stage, node: &str) {
    let pending = || (stage.patroni(node, "GET", "/patroni", None).1["pending_restart"] == true).then_some(());
    until("a pending restart", pending);
}

/// HAProxy refuses a client that is not listed, keeps its open session, and accepts it again when it is listed.
pub(crate) fn allowlist(stage: &mut Stage) {
    let leader = stage.leader();
    let _session = background(stage, "PGAPPNAME=open psql -Xc 'SELECT pg_sleep(3600)'");
    let is_open = "SELECT count(*) = 1 FROM pg_stat_activity WHERE application_name = 'open'";
    until_true(stage, leader, is_open);
    stage.set("haproxy.allow_from", json!(["192.168.13.2", "192.168.13.128/25"]));
    // It ends with `verify`, which connects to the VIP from the nodes.
    let applied = stage.run(&["apply", "--max-impact", "reload"]).exits(0);
    assert!(applied.err.contains("existing sessions stay connected"), "{}", applied.err);
    assert_eq!(connects(stage), [false, false]);
    stage.set("haproxy.allow_from", json!([CLIENT]));
    stage.run(&["apply", "--max-impact", "reload"]).exits(0);
    assert_eq!(connects(stage), [true, true]);
    assert_eq!(stage.sql(leader, is_open).as_deref(), Some("t"));
}

/// Plans with a switchover name the unlogged tables that have rows.
pub(crate) fn unlogged_tables(stage: &mut Stage) {
    let (leader, before) = (stage.leader(), stage.remembered());
    let create =
        "CREATE UNLOGGED TABLE staging AS SELECT generate_series(1, 100); CREATE UNLOGGED TABLE unused (n int)";
    stage.sql_in("lab", leader, &format!("DROP TABLE IF EXISTS staging, unused; {create}")).expect("the tables");
    stage.set("postgresql.parameters.track_activity_query_size", json!(4096));
    let plan = stage.run(&["plan"]).exits(0);
    stage.restore(before);
    // Without a terminal and without --yes, the command shows its plan and stops.
    let switchover = stage.run(&["switchover"]).exits(5);
    for text in [plan.out, switchover.out + &switchover.err] {
        assert!(text.contains("lose all their rows: lab.public.staging") && !text.contains("unused"), "{text}");
    }
    stage.sql_in("lab", leader, "DROP TABLE staging, unused").expect("the tables");
}

/// `apply` reverts an edit of the DCS without a restart, because the edited value never ran.
pub(crate) fn edited_by_hand(stage: &mut Stage) {
    let (leader, started) = (stage.leader(), stage.everywhere(STARTED));
    let edit = json!({"postgresql": {"parameters": {"max_connections": 150}, "pg_hba": ["host all all all md5"]}});
    assert_eq!(stage.patroni(leader, "PATCH", "/config", Some(&edit)).0, 200);
    until_pending(stage, leader);
    assert_eq!(planned(stage), ["cluster/patroni/patch"]);
    let applied = stage.run(&["apply", "--yes"]).exits(0);
    assert!(applied.err.contains("have no effect") && !applied.err.contains("note:"), "{}", applied.err);
    // The plan has this sentence only if no client loses access.
    assert!(applied.err.contains("nothing but the new parameter values"), "{}", applied.err);
    assert_eq!(stage.everywhere(STARTED), started);
    assert_eq!(planned(stage), Vec::<String>::new());
}

/// The same for a value of `ALTER SYSTEM` that Patroni has noticed.
pub(crate) fn altered_by_hand(stage: &mut Stage) {
    let (leader, started) = (stage.leader(), stage.everywhere(STARTED));
    stage.sql(leader, "ALTER SYSTEM SET shared_buffers = '77MB'").expect("the setting");
    assert_eq!(stage.patroni(leader, "POST", "/reload", Some(&json!({}))).0, 202);
    until_pending(stage, leader);
    assert_eq!(planned(stage), ["postgresql/reset", "patroni/reload"].map(|action| format!("{leader}/{action}")));
    stage.run(&["apply", "--yes"]).exits(0);
    assert_eq!(stage.everywhere(STARTED), started);
    assert_eq!(planned(stage), Vec::<String>::new());
}

/// PostgreSQL reads quoted names and options as they are written, and `verify` notices an edit inside the quotes.
/// No client matches the LDAP rules, so no directory server is contacted.
pub(crate) fn quoted_rules(stage: &mut Stage) {
    let before = stage.remembered();
    let rules = json!([
        r#"host all +staff samenet ldap ldapserver=localhost ldapprefix="cn=" ldapsuffix=", dc=example,  dc=com" # staff"#,
        r#"hostssl all +sales samenet ldap ldapurl="ldap://localhost/dc=example,dc=com?uid?sub" ldaptls=1"#,
        r#"host "my db",販売管理 "O'Neil: #1","say ""hi""" 192.168.13.0 255.255.255.0 scram-sha-256"#,
        "host lab lab samenet scram-sha-256",
        "host lab all all reject",
        "host app app .example.com scram-sha-256",
    ]);
    stage.set("postgresql.hba", rules);
    stage.run(&["apply", "--yes"]).exits(0);
    for condition in [
        "'ldapsuffix=, dc=example,  dc=com' = ANY (options)",
        "'ldapbasedn=dc=example,dc=com' = ANY (options)",
        r#"database = ARRAY['my db', '販売管理'] AND user_name = ARRAY['O''Neil: #1', 'say "hi"'] AND netmask = '255.255.255.0'"#,
        "address = '.example.com'",
    ] {
        let query = format!("SELECT count(*) FROM pg_hba_file_rules WHERE error IS NULL AND {condition}");
        assert_eq!(stage.everywhere(&query), ["1"; 3], "{condition}");
    }
    assert_eq!(connects(stage), [true, true]);
    stage.run(&["verify"]).exits(0);
    let file = stage.sql(NODES[1], "SHOW hba_file").expect("the path");
    stage.root(NODES[1], &format!("sed -i 's/,  dc=com/, dc=com/' {file}"));
    assert!(stage.run(&["verify"]).exits(11).out.contains("postgresql.hba"));
    stage.restore(before);
    stage.run(&["apply", "--yes"]).exits(0);
}
