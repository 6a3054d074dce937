//! A daemon that fails is reported with the decisive line of its log, and so are the messages that PostgreSQL keeps repeating.

use serde_json::Value;

use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::until;

const DATA: &str = "/var/lib/postgresql/17/lab";

#[test]
fn failures_carry_their_cause() {
    Stage::copy("causes").play(parts![
        application_errors,
        missing_tablespace_directory,
        broken_services,
        hopeless_wait,
        full_wal_disk,
        server_messages
    ]);
}

/// Waits until a finding of `command` about a node has `text`, and checks that its hint has `hint`. Returns the finding.
#[track_caller]
fn reported(stage: &Stage, command: &str, node: &str, text: &str, hint: &str) -> Value {
    let finding = until(&format!("{command} to report {text:?}"), || {
        let run = stage.run(&[command, "--json"]);
        run.records("finding").into_iter().find(|finding| {
            ["units", "service.failure", "postgresql.log"].iter().any(|id| finding["id"] == *id)
                && finding["subject"] == node
                && finding["text"].as_str().is_some_and(|found| found.contains(text))
        })
    });
    eprintln!("{finding}");
    assert!(finding["remedy"].as_str().is_some_and(|remedy| remedy.contains(hint)), "{finding}");
    finding
}

/// Logs the same errors and warnings of an application several times.
fn fail_as_application(stage: &Stage, node: &str, times: u32) {
    let statements = "SELECT 1/0; SELECT 'No space left on device'::int; SELECT pg_read_file('/nowhere'); \
                      DO \\$\\$BEGIN RAISE WARNING 'out of memory'; END\\$\\$;";
    let psql = "setpriv --reuid=postgres --regid=postgres --init-groups /usr/lib/postgresql/17/bin/psql -Xq";
    stage.root(
        node,
        &format!(
            "cd /; for i in $(seq {times}); do echo \"{statements}\"; done | {psql} >/dev/null 2>&1; \
             for i in 1 2 3; do {psql} -d nowhere; {psql} -c 'SELECT pg_terminate_backend(pg_backend_pid())'; done 2>/dev/null; true"
        ),
    );
}

fn application_errors(stage: &mut Stage) {
    fail_as_application(stage, stage.leader(), 20);
    stage.run(&["verify"]).exits(0);
}

fn missing_tablespace_directory(stage: &mut Stage) {
    let (leader, replica) = (stage.leader(), stage.standbys()[1]);
    let create = "install -d -o postgres -g postgres -m 700 /srv/causes";
    for node in NODES.into_iter().filter(|node| *node != replica) {
        stage.root(node, create);
    }
    stage.sql(leader, "CREATE TABLESPACE causes LOCATION '/srv/causes'").expect("a tablespace");
    for command in ["verify", "status"] {
        reported(stage, command, replica, "FATAL: directory \"/srv/causes\" does not exist", create);
    }
    stage.root(replica, create);
    stage.wait_until_healthy();
    stage.sql(leader, "DROP TABLESPACE causes").expect("the tablespace is empty");
}

fn broken_services(stage: &mut Stage) {
    let node = stage.standbys()[1];
    if stage.holder() == node {
        stage.move_vip_to(stage.leader());
    }
    let restart = "systemctl restart --no-block keepalived haproxy patroni";
    let files = "/etc/haproxy/haproxy.cfg /etc/patroni/patroni.yml /etc/keepalived/keepalived.conf";
    stage.root(node, &format!("tar -cPf /root/files.tar {files}"));
    stage.root(
        node,
        &format!(
            "echo '    no-such-keyword' >>/etc/haproxy/haproxy.cfg; echo 'password: [hunter2' >>/etc/patroni/patroni.yml; \
             rm /etc/keepalived/keepalived.conf; {restart}"
        ),
    );
    reported(stage, "status", node, "unknown keyword 'no-such-keyword'", "The configuration is invalid");
    reported(stage, "status", node, "/etc/keepalived/keepalived.conf", "Restore the missing file");
    let finding = reported(stage, "status", node, "yaml.parser.ParserError", "The configuration is invalid");
    assert!(!finding.to_string().contains("hunter2"), "{finding}");
    stage.root(node, &format!("tar -xPf /root/files.tar; {restart}"));
    stage.wait_until_healthy();
    // The failures above are still in the journal.
    stage.root(node, "systemctl stop haproxy");
    reported(
        stage,
        "verify",
        node,
        "haproxy.service is not running (inactive): it was stopped",
        "to start the service",
    );
    stage.root(node, "systemctl start haproxy");
    stage.wait_until_healthy();
}

/// `apply` starts a service that cannot run, and gives up long before its time limit.
fn hopeless_wait(stage: &mut Stage) {
    let node = stage.standbys()[1];
    for (unit, file) in [
        ("etcd", "/var/lib/etcd/data/member/snap/db"),
        ("patroni", &format!("{DATA}/pg_logical/replorigin_checkpoint")),
    ] {
        stage.root(node, &format!("systemctl stop {unit}; chmod 000 {file}"));
        let run = stage.run(APPLY);
        eprintln!("{}", run.err);
        let said = run.err.to_lowercase();
        assert!(run.code != 0 && said.contains("because a service keeps failing"), "{}", run.err);
        assert!(said.contains("permission denied") && said.contains("correct the owner and mode"), "{}", run.err);
        stage.root(node, &format!("chmod 600 {file}"));
        stage.run(APPLY).exits(0);
        stage.wait_until_healthy();
    }
}

fn full_wal_disk(stage: &mut Stage) {
    let node = stage.standbys()[1];
    stage.root(
        node,
        &format!(
            "systemctl stop patroni && mkdir /srv/wal && mount -t tmpfs -o size=400m tmpfs /srv/wal && \
             mv {DATA}/pg_wal /srv/wal/ && ln -s /srv/wal/pg_wal {DATA}/pg_wal && systemctl start patroni"
        ),
    );
    stage.wait_for_replay();
    // The derived limits for the WAL follow the smaller disk.
    stage.run(APPLY).exits(0);
    stage.switch_over_to(node);
    stage.root(node, "cat /dev/zero >/srv/wal/ballast; true");
    let fill = "DO 'BEGIN FOR i IN 1..99 LOOP PERFORM pg_logical_emit_message(false, ''lab'', ''''); PERFORM pg_switch_wal(); END LOOP; END'";
    assert_eq!(stage.sql(node, fill), None, "the disk is full");
    for command in ["status", "verify"] {
        reported(stage, command, node, "No space left on device", "Free up space");
    }
    stage.root(node, "rm /srv/wal/ballast");
    stage.wait_until_healthy();
}

fn server_messages(stage: &mut Stage) {
    let node = stage.standbys()[1];
    let checkpointer = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'";
    let mut killed = String::new();
    for _ in 0..2 {
        killed = until("a new checkpointer", || {
            stage.sql(node, checkpointer).filter(|pid| !pid.is_empty() && *pid != killed)
        });
        stage.root(node, &format!("kill -KILL {killed}"));
    }
    until("the replica to recover", || stage.sql(node, checkpointer).filter(|pid| !pid.is_empty() && *pid != killed));
    // More than `verify` reads.
    fail_as_application(stage, node, 500);
    let finding = reported(stage, "verify", node, "was terminated by signal 9: Killed (2 times", "OOM killer");
    assert_eq!(finding["id"], "postgresql.log");
    stage.run(APPLY).exits(0);
    stage.wait_until_healthy();
}
