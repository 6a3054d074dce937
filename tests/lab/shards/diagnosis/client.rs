//! `status` says "serving" only if an ordinary client can log in and commit.

use serde_json::{Value, json};

use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage, VIP};
use crate::change::table::APPLY;
use crate::change::workload::Background;
use crate::harness::{Run, until};

/// Holds every ordinary connection slot of a server. The argument is a connection string.
const HOLD_ALL_SLOTS: &str = "
import importlib.util, sys, time
driver = importlib.import_module('psycopg' if importlib.util.find_spec('psycopg') else 'psycopg2')
sessions = []
for _ in range(2000):
    try:
        sessions.append(driver.connect(sys.argv[1]))
    except driver.OperationalError:
        time.sleep(1)
";

#[test]
fn serving() {
    Stage::copy("serving").play(parts![
        another_node_logs_in,
        broken_test_role,
        unreachable_vip,
        blocked_rest_api,
        read_only,
        absent_standby,
        leader_cannot_reload,
        no_free_connection
    ]);
}

fn status(stage: &Stage, options: &[&str]) -> Run {
    stage.run(&[&["status", "--timeout", "20"], options].concat())
}

/// Waits until the headline has these words. Then checks the other forms, and returns the texts and hints of the findings.
#[track_caller]
fn assert_status(stage: &Stage, words: &str, takes_writes: Option<bool>) -> String {
    let nagios = until(words, || Some(status(stage, &["--format", "nagios"])).filter(|run| run.out.contains(words)));
    assert_eq!(nagios.code == 2, takes_writes == Some(false), "{}", nagios.out);
    let metrics = status(stage, &["--format", "prometheus"]).out;
    let sample = metrics.lines().find(|line| line.starts_with("quorate_takes_writes"));
    assert_eq!(sample.map(|sample| sample.ends_with(" 1")), takes_writes, "{metrics}");
    let run = status(stage, &["--json"]);
    assert_eq!(run.code == 12, takes_writes == Some(false), "{}", run.out);
    assert_eq!(run.records("status")[0]["writes"]["served"], json!(takes_writes), "{}", run.out);
    Value::from(run.records("finding")).to_string()
}

#[track_caller]
fn wait_until_serving(stage: &Stage) {
    until("writes and reads", || status(stage, &[]).out.contains("is serving writes and reads").then_some(()));
}

/// Returns the text and the hint of a finding of `verify`, which must fail.
#[track_caller]
fn failure_of_verify(stage: &Stage, ids: [&str; 2]) -> [String; 2] {
    let run = stage.run(&["verify", "--json"]).exits(12);
    ids.map(|id| {
        let finding =
            run.records("finding").into_iter().find(|finding| finding["id"] == id && finding["level"] == "down");
        finding.unwrap_or_else(|| panic!("{id} does not fail:\n{}", run.out)).to_string()
    })
}

#[track_caller]
fn assert_contains(text: &str, words: &str) {
    assert!(text.contains(words), "{words:?} is missing in:\n{text}");
}

/// The leader renews its lock, so a failover never ends this outage.
fn blocked_rest_api(stage: &mut Stage) {
    let (_pause, leader) = (stage.safety().pause(), stage.leader());
    let nft = |rules: &str| assert!(stage.in_network_of(leader, &["nft", rules]).status().expect("nft").success());
    nft("add table inet test; add chain inet test in { type filter hook input priority 0; }");
    nft("add rule inet test in iifname != lo tcp dport 8008 drop");
    let cause = format!("cannot reach port 8008 of Patroni on {leader}");
    until("the cause", || stage.run(&["verify", "--json"]).out.contains(&cause).then_some(()));
    nft("add rule inet test in tcp dport 8008 drop");
    assert_contains(&assert_status(stage, "NO FAILOVER will happen", Some(false)), "Check the firewall of");
    let candidate = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    let refused = stage.run(&["failover", candidate, "--yes"]).exits(5);
    assert_contains(&(refused.out + &refused.err), "Check the firewall of");
    nft("delete table inet test");
    wait_until_serving(stage);
}

fn alter_system(stage: &Stage, change: &str) {
    let leader = stage.leader();
    stage.sql(leader, &format!("ALTER SYSTEM {change}")).expect("a session");
    stage.sql(leader, "SELECT pg_reload_conf()").expect("a session");
}

fn another_node_logs_in(stage: &mut Stage) {
    assert_status(stage, "OK - lab is serving writes and reads", Some(true));
    stage.root("db03", "sed -i 's/^    rewind:/    #rewind:/' /etc/patroni/patroni.yml");
    assert_contains(&status(stage, &[]).out, "is serving writes and reads");
    stage.root("db03", "sed -i 's/^    #rewind:/    rewind:/' /etc/patroni/patroni.yml");
}

fn broken_test_role(stage: &mut Stage) {
    stage.sql(stage.leader(), "ALTER ROLE rewind_user PASSWORD 'other'").expect("a session");
    assert_contains(&assert_status(stage, "status unknown", None), "SQLSTATE 28P01");
    stage.run(APPLY).exits(0);
    wait_until_serving(stage);
}

fn unreachable_vip(stage: &mut Stage) {
    let holder = stage.holder();
    let route = |verb: &str| {
        for node in NODES.into_iter().filter(|node| *node != holder) {
            stage.root(node, &format!("ip route {verb} unreachable {VIP}/32"));
        }
    };
    route("add");
    assert_contains(&assert_status(stage, "NEW CONNECTIONS", Some(false)), "No route to host");
    route("delete");
    wait_until_serving(stage);
}

fn read_only(stage: &mut Stage) {
    stage.sql(stage.leader(), "ALTER DATABASE app SET default_transaction_read_only = on").expect("a session");
    assert_contains(&status(stage, &["--json"]).exits(11).out, "has made these databases read-only: app");
    stage.sql(stage.leader(), "ALTER DATABASE app RESET default_transaction_read_only").expect("a session");
    alter_system(stage, "SET default_transaction_read_only = on");
    assert_status(stage, "NO WRITES; the leader is read-only", Some(false));
    let [commits, write] = failure_of_verify(stage, ["postgresql.commits", "sql.write"]);
    assert_contains(&commits, "to reset the parameter");
    assert_contains(&write, "The session is read-only");
    stage.run(APPLY).exits(0);
    wait_until_serving(stage);
}

fn absent_standby(stage: &mut Stage) {
    alter_system(stage, "SET synchronous_standby_names = absent");
    assert_status(stage, "NO WRITES; commits are blocked", Some(false));
    let [commits, write] = failure_of_verify(stage, ["postgresql.commits", "sql.write"]);
    assert_contains(&commits, "ALTER SYSTEM RESET synchronous_standby_names");
    assert_contains(&write, "SyncRep");
    stage
        .run(&["psql", "--", "-c", "ALTER SYSTEM RESET synchronous_standby_names", "-c", "SELECT pg_reload_conf()"])
        .exits(0);
    wait_until_serving(stage);
    stage.wait_until_healthy();
}

fn leader_cannot_reload(stage: &mut Stage) {
    stage.apply_durability("sync-strict");
    let (leader, file) = (stage.leader(), "/var/lib/postgresql/17/lab/postgresql.base.conf");
    stage.root(leader, &format!("echo \"include 'postgresql.base.conf'\" >>{file}"));
    let run = status(stage, &["--json"]);
    let nodes = run.records("node");
    assert!(nodes.iter().all(|node| node["may_reboot"] == false), "{}", run.out);
    let standby = nodes.iter().find(|node| node["role"] == "sync_standby").expect("a synchronous standby");
    assert_eq!((&standby["if_lost"], &run.records("status")[0]["can_lose"]), (&json!(["writes_stop"]), &json!(0)));
    stage.root(leader, &format!("sed -i '$d' {file}"));
}

fn no_free_connection(stage: &mut Stage) {
    let password = stage.secret_of("role_lab").replace('\\', "\\\\").replace('\'', "\\'");
    let target = format!("host={} user=lab dbname=lab password='{password}'", stage.address(stage.leader()));
    let words = Stage::python(HOLD_ALL_SLOTS, &target);
    let job = Background::start(stage.beside("db01", &words.each_ref().map(String::as_str)));
    until("a refused login", || status(stage, &["--json"]).out.contains("SQLSTATE 53300").then_some(()));
    assert_status(stage, "NEW CONNECTIONS", Some(false));
    let [_, write] = failure_of_verify(stage, ["postgresql.connections", "sql.write"]);
    assert_contains(&write, "PostgreSQL has no free connection");
    drop(job);
    wait_until_serving(stage);
}
