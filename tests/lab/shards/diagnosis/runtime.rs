//! State that was set by hand in a running daemon: `verify` and `plan` show it, and `apply` clears it or the hint says how.

use serde_json::{Value, json};

use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage, VIP};
use crate::harness::{Run, until};

const APPLY: &[&str] = &["apply", "--yes"];

/// Sends its argument to HAProxy's admin socket.
const SEND: &str = "import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect('/run/haproxy/admin.sock'); \
                    s.send(sys.argv[1].encode() + b'\\n'); print(s.makefile().read())";

#[test]
fn state_set_by_hand() {
    Stage::copy("runtime-state").play(parts![
        haproxy_maintenance,
        haproxy_settings,
        patroni_actions_and_settings,
        patroni_manual_states,
        etcd_users,
        etcd_learner,
        keepalived_backups,
        keepalived_second_holder,
    ]);
}

fn haproxy(stage: &Stage, node: &str, commands: &str) {
    Run::of(&mut stage.inside(node, &["python3", "-c", SEND, commands])).exits(0);
}

fn standby(stage: &Stage) -> String {
    stage.standbys()[0].to_owned()
}

/// Returns the two nodes other than `node`.
fn others(node: &str) -> Vec<&'static str> {
    NODES.into_iter().filter(|other| *other != node).collect()
}

/// Repeats `verify` until each text appears in a finding with its id, and returns all findings.
#[track_caller]
fn reported(stage: &Stage, expected: &[(&str, &str)]) -> Vec<Value> {
    until(&format!("the findings {expected:?}"), || {
        let findings = stage.run(&["verify", "--json"]).records("finding");
        let has = |(id, text): &(&str, &str)| {
            findings.iter().any(|one| one["id"] == *id && one["text"].as_str().is_some_and(|all| all.contains(text)))
        };
        for problem in findings.iter().filter(|one| one["level"] != "ok") {
            eprintln!("{}: {} {}", problem["id"], problem["text"], problem["remedy"]);
        }
        expected.iter().all(has).then_some(findings)
    })
}

/// Runs the commands in the hint of each finding with this id, on the finding's node.
#[track_caller]
fn follow_hints(stage: &Stage, findings: &[Value], id: &str) {
    for finding in findings.iter().filter(|one| one["id"] == id) {
        let quoted = finding["remedy"].as_str().expect("a hint").split('`').skip(1).step_by(2);
        for command in quoted.filter(|text| text.contains(' ')) {
            stage.root(finding["subject"].as_str().expect("a node"), command);
        }
    }
}

/// Checks that `apply` clears everything, and that the writer notices nothing.
#[track_caller]
fn apply_clears(stage: &Stage) {
    let writer = stage.writer();
    let start = writer.good();
    stage.run(APPLY).exits(0);
    stage.run(&["plan", "--exit-code"]).exits(0);
    writer.good();
    writer.since(start).assert_uninterrupted();
}

fn haproxy_maintenance(stage: &mut Stage) {
    let (holder, standby) = (stage.holder(), standby(stage));
    haproxy(stage, holder, &format!("set server primary/{standby} state maint"));
    let text = format!("HAProxy on {holder} has the server primary/{standby} in maintenance");
    reported(stage, &[("haproxy.runtime", &text)]);
    for command in ["status", "check", "plan"] {
        let run = stage.run(&[command]);
        assert!(run.out.contains(&text), "{command}: {}{}", run.out, run.err);
    }
    let running = stage.run(&["diff", "--json"]).exits(0).records("running");
    assert_eq!((&running[0]["component"], &running[0]["from"]), (&json!("haproxy"), &json!("MAINT")));
    let refused = stage.run(&["switchover", "--yes"]).exits(5);
    assert!(refused.err.contains(&text), "{}", refused.err);
    apply_clears(stage);
    stage.run(&["switchover", "--yes"]).exits(0);
    stage.writer().good();
    stage.wait_until_healthy();
}

pub(crate) fn haproxy_settings(stage: &mut Stage) {
    let (holder, leader, standby) = (stage.holder(), stage.leader(), standby(stage));
    let idle = others(holder);
    let on_holder = format!(
        "set server primary/{standby} state drain; disable health primary/{leader}; set weight replicas/{standby} 7; \
         set rate-limit connections global 500; set maxconn frontend primary 99"
    );
    haproxy(stage, holder, &on_holder);
    haproxy(stage, idle[0], &format!("disable frontend primary; set server replicas/{standby} addr 127.0.0.1 port 9"));
    haproxy(stage, idle[1], &format!("set server primary/{leader} state maint; add server primary/extra 127.0.0.1:9"));
    let texts = [
        "set to DRAIN",
        "has the health check of the server",
        "set to 7 instead of 100",
        "`global maxconnrate` set to 500",
        "`frontend primary maxconn` set to 99",
        "has the frontend primary disabled",
        "set to 9 instead of 5432",
        "server primary/extra, which is not in its configuration file",
    ];
    reported(stage, &texts.map(|text| ("haproxy.runtime", text)));
    let file = stage.work().join("clear.plan").display().to_string();
    stage.run(&["plan", "-o", &file, "--max-impact", "reload"]).exits(0);
    let writer = stage.writer();
    let start = writer.good();
    stage.run(&["apply", &file]).exits(0);
    stage.run(&["plan", "--exit-code"]).exits(0);
    writer.since(start).assert_uninterrupted();
}

fn patroni_actions_and_settings(stage: &mut Stage) {
    let (leader, standby) = (stage.leader(), standby(stage));
    let replica = others(leader).into_iter().find(|node| *node != standby).expect("a second replica");
    let later = "2099-01-01T00:00:00+00:00";
    let switchover = json!({"leader": leader, "candidate": standby, "scheduled_at": later});
    assert_eq!(stage.patroni(leader, "POST", "/switchover", Some(&switchover)).0, 202);
    assert_eq!(stage.patroni(replica, "POST", "/restart", Some(&json!({"schedule": later}))).0, 202);
    let parameters = json!({"recovery_min_apply_delay": "10ms", "log_temp_files": 12345});
    assert_eq!(
        stage.patroni(leader, "PATCH", "/config", Some(&json!({"postgresql": {"parameters": parameters}}))).0,
        200
    );
    // The restored file is older than the reload, so only the running tag shows the edit.
    let file = "/etc/patroni/patroni.yml";
    stage.root(
        replica,
        &format!("sed -i.old 's/nofailover: false/nofailover: true/' {file} && systemctl reload patroni"),
    );
    until("the tag", || {
        (stage.patroni(replica, "GET", "/patroni", None).1["tags"]["nofailover"] == true).then_some(())
    });
    stage.root(replica, &format!("mv {file}.old {file}"));
    reported(
        stage,
        &[
            ("patroni.runtime", "a switchover scheduled for 2099"),
            ("patroni.runtime", &format!("a restart of {replica} scheduled for 2099")),
            ("patroni.runtime", "the tag `nofailover` set to true"),
            ("patroni.commands", "recovery_min_apply_delay"),
        ],
    );
    apply_clears(stage);
    assert_eq!(stage.everywhere("SHOW log_temp_files"), ["12345kB"; 3], "the operator's own parameter stays");
    until("the replay without a delay", || {
        (stage.everywhere("SHOW recovery_min_apply_delay") == ["0"; 3]).then_some(())
    });
}

fn patroni_manual_states(stage: &mut Stage) {
    let (leader, standby) = (stage.leader(), standby(stage));
    // Outside maintenance mode, Patroni resumes the replay of PostgreSQL 14 and later itself.
    stage.run(&["pause"]).exits(0);
    stage.sql(&standby, "SELECT pg_wal_replay_pause()").expect("a replica");
    let slot = json!({"slots": {"by_hand": {"type": "physical"}}});
    assert_eq!(stage.patroni(leader, "PATCH", "/config", Some(&slot)).0, 200);
    let expected = [("patroni.runtime", "WAL replay is paused"), ("patroni.runtime", "the permanent slot by_hand")];
    let findings = reported(stage, &expected);
    let shown = stage.run(&["plan", "--json"]).exits(0);
    assert!(shown.records("action").is_empty() && shown.out.contains("pg_wal_replay_resume"), "{}", shown.out);
    follow_hints(stage, &findings, "patroni.runtime");
    assert_eq!(stage.sql(&standby, "SELECT pg_is_wal_replay_paused()").as_deref(), Some("f"));
    stage.run(&["resume"]).exits(0);
    let drop_slot =
        "SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots WHERE slot_name = 'by_hand'";
    until("the slot to be dropped", || (stage.everywhere(drop_slot) == ["0"; 3]).then_some(()));
    stage.wait_until_healthy();
}

fn etcd_users(stage: &mut Stage) {
    stage.root("db02", "etcdctl user add visitor --no-password && etcdctl role add visitors");
    reported(stage, &[("etcd.runtime", "the user visitor"), ("etcd.runtime", "the role visitors")]);
    apply_clears(stage);
    stage.root("db02", "etcdctl role grant-permission patroni --prefix read /other/");
    reported(stage, &[("etcd.runtime", "READ /other/")]);
    apply_clears(stage);
}

fn etcd_learner(stage: &mut Stage) {
    stage.root("db02", "etcdctl member add visitor --learner --peer-urls=https://127.0.0.1:9");
    let findings = reported(stage, &[("etcd.runtime", "a learner")]);
    follow_hints(stage, &findings, "etcd.runtime");
    stage.wait_until_healthy();
}

pub(crate) fn keepalived_backups(stage: &mut Stage) {
    let holder = stage.holder();
    let backups = others(holder);
    stage.root(backups[0], "echo 1 >/run/quorate-haproxy-stopped");
    stage.root(backups[1], "systemctl kill --signal=STOP keepalived");
    reported(stage, &[("vip.runtime", "is in the state FAULT"), ("vip.runtime", "was stopped by a signal")]);
    let refused = stage.run(&["reboot", holder, "--yes"]).exits(5);
    assert!(refused.err.contains("no other node could take the VIP"), "{}", refused.err);
    apply_clears(stage);
    assert_eq!(stage.holders(), [holder]);
}

fn keepalived_second_holder(stage: &mut Stage) {
    let holder = stage.holder();
    stage.root(others(holder)[0], &format!("ip address add {VIP}/24 dev eth0"));
    reported(stage, &[("vip.runtime", "keepalived did not add it"), ("vip.holder", "several nodes")]);
    stage.run(APPLY).exits(0);
    assert_eq!(stage.holders(), [holder]);
    stage.root(holder, "systemctl kill --signal=STOP keepalived");
    reported(stage, &[("vip.runtime", "was stopped by a signal"), ("vip.holder", "several nodes")]);
    stage.run(APPLY).exits(0);
    assert_eq!(stage.holders().len(), 1);
}
