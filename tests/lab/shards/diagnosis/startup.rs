//! Whether each node could reload its configuration, start again and become the leader.

use serde_json::{Value, json};

use crate::change::scenario::parts;
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::harness::until;

const DATA: &str = "/var/lib/postgresql/17/lab";
const STARTED: &str = "SELECT pg_postmaster_start_time()";

#[test]
fn the_next_event() {
    Stage::copy("next-event").play(parts![
        busy_host,
        base_file,
        stopped_standby,
        edited_files,
        alter_system,
        too_much_memory,
        service_files,
        hidden_on_the_standby,
        lost_program,
        other_python,
        tablespace,
        copy
    ]);
}

#[track_caller]
fn assert_says(text: &str, expected: &[&str]) {
    for words in expected {
        assert!(text.contains(words), "{words:?} is missing in:\n{text}");
    }
}

/// Asserts that `verify` warns, and that its warnings contain these texts.
#[track_caller]
fn warns(stage: &Stage, expected: &[&str]) {
    let run = stage.run(&["verify", "--json"]).exits(11);
    let records = run.out.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let problems = records.filter(|record| record["id"].is_string() && record["level"] != "ok");
    let line =
        |record: Value| ["id", "text", "remedy"].map(|field| record[field].as_str().unwrap_or_default()).join(": ");
    let found = problems.map(line).collect::<Vec<_>>().join("\n");
    eprintln!("{found}");
    assert_says(&found, expected);
}

#[track_caller]
fn refused(stage: &Stage, command: &[&str], cause: &str) {
    let run = stage.run(&[command, &["--yes"]].concat()).exits(5);
    assert_says(&(run.out + &run.err), &["change.startup", cause]);
}

/// Returns the leader, the synchronous standby and the other replica.
fn roles(stage: &Stage) -> [&'static str; 3] {
    let [standby, other] = stage.standbys();
    [stage.leader(), standby, other]
}

/// The leader's file includes itself, and a replica's file is missing.
fn base_file(stage: &mut Stage) {
    let ([leader, standby, other], started) = (roles(stage), stage.everywhere(STARTED));
    let file = format!("{DATA}/postgresql.base.conf");
    let content = stage.root(leader, &format!("cat {file}; rm {file}; systemctl reload patroni"));
    until("Patroni to recreate the file", || (stage.root(leader, &format!("ls {file} || true")) == file).then_some(()));
    stage.root(other, &format!("rm {file}"));
    let broken = |node: &str| format!("postgresql.configuration: PostgreSQL on {node} can neither reload nor start");
    warns(stage, &[&broken(leader), &broken(other)]);
    refused(stage, &["restart", standby], &format!("PostgreSQL on {leader} can neither"));
    assert_says(&stage.run(&["plan", "--exit-code"]).exits(3).out, &["postgresql.base.conf"]);
    stage.set("postgresql.parameters.work_mem", json!("9MB"));
    stage.run(APPLY).exits(0);
    assert_eq!(stage.everywhere("SHOW work_mem"), ["9MB"; 3]);
    assert_eq!(stage.root(leader, &format!("cat {file}")), content);
    assert_eq!(stage.everywhere(STARTED), started);
}

/// The leader cannot replace a standby that has stopped and cannot start, so commits wait until `apply` has restored both files.
fn stopped_standby(stage: &mut Stage) {
    let [leader, standby, _] = roles(stage);
    for node in [leader, standby] {
        stage.root(node, &format!("rm {DATA}/postgresql.base.conf"));
    }
    stage.root(standby, "systemctl restart patroni");
    assert_says(&stage.run(&["verify"]).out, &[&format!("PostgreSQL on {leader} can neither")]);
    stage.run(APPLY).exits(0);
    stage.wait_until_healthy();
}

/// `apply` finds the fault before it stops the first replica, and rolls the parameter back.
fn too_much_memory(stage: &mut Stage) {
    let (before, started) = (stage.remembered(), stage.everywhere(STARTED));
    stage.set("postgresql.parameters.shared_buffers", json!("900GB"));
    let run = stage.run(&[APPLY, &["--ignore", "memory.shared_buffers"]].concat()).exits(10);
    assert_says(&run.err, &["PostgreSQL was not stopped", "MB of shared memory"]);
    stage.restore(before);
    stage.wait_until_healthy();
    assert_eq!(stage.everywhere(STARTED), started);
}

fn lost_program(stage: &mut Stage) {
    let ([_, _, other], started) = (roles(stage), stage.everywhere(STARTED));
    let program = stage.root(other, "readlink /proc/$(systemctl show -p MainPID --value keepalived)/exe");
    stage.root(other, &format!("chmod a-x {program}"));
    refused(stage, &["reboot", other], &format!("keepalived on {other} would fail to start"));
    stage.run(APPLY).exits(0);
    stage.root(other, &format!("test -x {program}"));
    assert_eq!(stage.everywhere(STARTED), started);
}

/// A Python that ignores the virtual environment stands for another minor version. An earlier release linked Patroni to `python3`.
fn other_python(stage: &mut Stage) {
    let [_, _, other] = roles(stage);
    let change = r#"v=$(readlink /usr/bin/python3); rm /usr/bin/python3
        printf '#!/bin/sh\nexec /usr/bin/%s "$@"\n' "$v" >/usr/bin/python3; chmod 0755 /usr/bin/python3; echo "$v""#;
    let version = stage.root(other, change);
    stage.root(other, "patroni --version");
    let unlink = "ln -sfn /usr/bin/python3 \"$(dirname \"$(readlink -f /usr/local/bin/patroni)\")/python3\"";
    stage.root(other, unlink);
    warns(stage, &[&format!("patroni on {other} would fail to start, because it needs /usr/bin/{version}")]);
    let nodes = stage.run(&["status", "--json"]).exits(11).records("node");
    assert!(nodes.iter().any(|node| node["node"] == other && node["may_reboot"] == false), "{nodes:?}");
    refused(stage, &["restart", other], "No module named 'patroni'");
    stage.run(APPLY).exits(0);
    stage.root(other, &format!("patroni --version && {unlink} && systemctl restart patroni"));
    stage.run(APPLY).exits(0);
    stage.root(other, &format!("ln -sfn {version} /usr/bin/python3"));
    stage.wait_until_healthy();
}

/// A file that the leader cannot read would end the copy. A fault in the replica's own files is no reason to refuse one.
fn copy(stage: &mut Stage) {
    let [leader, _, other] = roles(stage);
    stage.root(leader, &format!("install -m 0600 /dev/null {DATA}/notes"));
    stage.sql(other, "ALTER SYSTEM SET shared_preload_libraries = 'absent'").expect("the setting");
    refused(stage, &["reinit", other], &format!("cannot read {DATA}/notes on {leader}"));
    stage.root(leader, &format!("rm {DATA}/notes"));
    stage.run(&["reinit", other, "--yes"]).exits(0);
}

/// `apply` repairs the files that Patroni writes, and refuses to change parameters while another file blocks reloads.
fn edited_files(stage: &mut Stage) {
    let [leader, _, other] = roles(stage);
    stage.root(leader, &format!("echo 'no such syntax' >>{DATA}/postgresql.conf"));
    stage.root(other, &format!("echo incomplete >>{DATA}/pg_ident.conf"));
    warns(stage, &["cannot reload its configuration: syntax error", "pg_ident.conf, line"]);
    stage.run(APPLY).exits(0);

    let before = stage.remembered();
    stage.root(other, &format!("echo 'wrok_mem = 1' >>{DATA}/postgresql.auto.conf"));
    stage.set("postgresql.parameters.work_mem", json!("10MB"));
    refused(stage, &["apply"], "wrok_mem: unrecognized configuration parameter");
    stage.root(other, &format!("sed -i /wrok_mem/d {DATA}/postgresql.auto.conf"));
    stage.restore(before);
}

/// A valid value needs a restart, and a missing library forbids one. A promotion leaves no warning.
fn alter_system(stage: &mut Stage) {
    let [leader, _, other] = roles(stage);
    stage.sql(leader, "ALTER SYSTEM SET max_files_per_process = 500").expect("the setting");
    stage.sql(other, "ALTER SYSTEM SET shared_preload_libraries = 'absent'").expect("the setting");
    let pending = format!("postgresql.pending_restart: PostgreSQL on {leader} needs a restart to change max_files");
    let missing = format!("PostgreSQL on {other} would fail to start: could not access file \"absent\"");
    warns(stage, &[&pending, &missing]);
    refused(stage, &["restart", other], &missing);
    stage.sql(other, "ALTER SYSTEM RESET shared_preload_libraries").expect("the reset");
    stage.run(&["restart", leader, "--yes"]).exits(0);
    stage.sql(stage.leader(), "SELECT pg_reload_conf()").expect("a reload");
    stage.wait_until_healthy();
}

fn service_files(stage: &mut Stage) {
    let [_, _, other] = roles(stage);
    let key = "/etc/patroni/tls/postgresql.pem";
    stage.root(other, &format!("echo nonsense >>/etc/haproxy/haproxy.cfg; chmod o+r {key}"));
    warns(stage, &["has group or world access", "/etc/haproxy/haproxy.cfg is invalid"]);
    refused(stage, &["reboot", other], "unknown keyword 'nonsense'");
    stage.run(APPLY).exits(0);
}

/// Mistakes that the running standby does not notice: its sessions stay open, and it reads these files only at a start.
fn hidden_on_the_standby(stage: &mut Stage) {
    let [_, standby, _] = roles(stage);
    let (label, key) = ("/var/lib/postgresql/17/lab/backup_label", "/etc/patroni/tls/postgresql.pem");
    stage.root(standby, &format!("echo stale >{label}; cp -a {key} /root/key; openssl genpkey -algorithm RSA >{key}"));
    warns(stage, &["backup_label marks the running server", "could not load server certificate file"]);
    refused(stage, &["restart", standby], label);
    stage.root(standby, &format!("rm {label}; cp -a /root/key {key}"));

    let library = "/usr/lib/postgresql/17/lib/plpgsql.so";
    stage.root(standby, &format!("mv {library} /root/library"));
    warns(stage, &["lacks the library plpgsql"]);
    stage.run(&["switchover", "--to", standby, "--yes"]).exits(5);
    stage.root(standby, &format!("mv /root/library {library}"));

    let rule = "iifname != lo tcp dport 5432 ct state new reject with tcp reset";
    stage.root(
        standby,
        &format!("nft 'table inet hand {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}'"),
    );
    warns(stage, &[&format!("cannot connect to PostgreSQL on {standby}")]);
    let run = stage.run(&["switchover", "--to", standby, "--yes"]).exits(5);
    assert_says(&(run.out + &run.err), &["change.route"]);
    stage.root(standby, "nft delete table inet hand");
}

/// The directory of a new tablespace is missing on one replica, which stops.
fn tablespace(stage: &mut Stage) {
    const CREATE: &str = "install -d -o postgres -g postgres -m 0700 /srv/space";
    let [leader, standby, other] = roles(stage);
    for node in [leader, standby] {
        stage.root(node, CREATE);
    }
    stage.sql(leader, "CREATE TABLESPACE space LOCATION '/srv/space'").expect("the tablespace");
    until("the replica to stop", || stage.sql(other, "SELECT 1").is_none().then_some(()));
    let missing = format!("tablespace in /srv/space, but on {other} that directory is missing");
    warns(stage, &[&missing, CREATE]);
    refused(stage, &["reinit", other], &missing);
    stage.root(other, &format!("test -e {DATA}/global/pg_control && {CREATE}"));
    stage.wait_until_healthy();
    stage.sql(leader, "DROP TABLESPACE space").expect("the tablespace is empty");
}

/// A program that a health check starts takes longer than a daemon may take to respond. Only a program that hangs is a finding.
fn busy_host(stage: &mut Stage) {
    const WRAPPER: &str = "/usr/bin/locale";
    stage.root("db02", &format!("mv {WRAPPER} {WRAPPER}.real"));
    let delay = |stage: &Stage, seconds: u32| {
        let script = format!(
            "printf '#!/bin/sh\\nsleep {seconds} >&- 2>&-; exec {WRAPPER}.real $*\\n' >{WRAPPER}; chmod 755 {WRAPPER}"
        );
        stage.root("db02", &script);
    };
    delay(stage, 10);
    stage.set("haproxy.timeout_client", json!("24min"));
    stage.run(APPLY).exits(0);
    delay(stage, 60);
    warns(stage, &["host.startup", "no response within"]);
    stage.root("db02", &format!("mv {WRAPPER}.real {WRAPPER}"));
}
