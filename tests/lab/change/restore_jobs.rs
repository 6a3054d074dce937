//! A restore is a job on the host: it survives the loss of quorate and of SSH, and only `--cancel` discards it.

pub(crate) mod in_place;
pub(crate) mod many_files;
mod repository;
pub(crate) mod tablespaces;

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use serde_json::Value;

use super::stage::{NODES, Stage};
use crate::harness::{Run, fed, until};
use repository::{PAYLOAD_BYTES, PAYLOAD_CHECKSUM, Throttle};

const JOB_UNIT: &str = "quorate-job-restore.service";

/// Runs SQL in the database `lab` on the leader.
#[track_caller]
fn sql(stage: &Stage, statement: &str) -> String {
    stage.sql_in("lab", stage.leader(), statement).unwrap_or_else(|| panic!("failed: {statement}"))
}

fn now(stage: &Stage) -> String {
    stage.root(stage.leader(), "date -u +%FT%T.%6NZ")
}

/// Waits until a query has the expected result on every node.
#[track_caller]
fn expect_everywhere(stage: &Stage, query: &str, expected: &str) {
    for node in NODES {
        until(&format!("{query} = {expected} on {node}"), || {
            (stage.sql_in("lab", node, query)? == expected).then_some(())
        });
    }
}

/// Checks that no node has a restore job, or a file of a restore next to its data directory.
#[track_caller]
fn expect_no_leftovers(stage: &Stage) {
    let data = sql(stage, "SHOW data_directory");
    let list =
        format!("ls -d {data}*; ls /var/lib/quorate/jobs 2>/dev/null; systemctl -q --plain list-units {JOB_UNIT}");
    for node in NODES {
        assert_eq!(stage.root(node, &list), data, "{node}");
    }
}

/// Runs a command that needs the cluster lock, which a killed run may still hold.
#[track_caller]
fn run_when_unlocked(stage: &Stage, arguments: &[&str]) -> Run {
    until("the cluster lock is free", || Some(stage.run(arguments)).filter(|run| run.code != 6))
}

/// A `quorate restore --json` in the background.
struct Attached {
    child: Child,
    output: PathBuf,
}

impl Attached {
    fn start(stage: &Stage, arguments: &[&str]) -> Self {
        let output = stage.work().join("restore.json");
        let mut command = stage.command(&[arguments, &["--json"]].concat());
        command.stdin(Stdio::null()).stdout(File::create(&output).expect("a file"));
        Self { child: command.spawn().expect("quorate starts"), output }
    }

    /// Waits for a progress record that has a rate and a remaining time, and returns its number of bytes.
    #[track_caller]
    fn progress(&mut self) -> u64 {
        until("a progress record with bytes, rate and remaining time", || {
            let output = fs::read_to_string(&self.output).expect("the output");
            assert_eq!(self.child.try_wait().expect("a status"), None, "quorate has exited:\n{output}");
            let mut records = output.lines().rev().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let record = records.find(|record| record["type"] == "progress")?;
            let [done, total, rate] =
                ["bytes_done", "bytes_total", "bytes_per_second"].map(|field| record[field].as_u64());
            assert!(total.is_none() || done <= total, "{record}");
            done.filter(|_| rate > Some(0) && record["remaining_seconds"].is_u64())
        })
    }

    fn kill(mut self) {
        self.child.kill().expect("quorate can be killed");
        self.child.wait().expect("quorate exits");
    }

    #[track_caller]
    fn exit_code(mut self) -> Option<i32> {
        until("quorate exits", || self.child.try_wait().expect("a status")).code()
    }
}

/// Terminates the SSH sessions of a host, and drops its SSH traffic until `meanwhile` returns.
fn without_ssh(stage: &Stage, node: &str, meanwhile: impl FnOnce()) {
    let rules = "table inet cut { chain in { type filter hook input priority 0; tcp dport 22 drop; }; }";
    fed(&mut stage.in_network_of(node, &["nft", "-f", "-"]), rules).exits(0);
    stage.root(node, r"kill -KILL $(ss -Htnp state established 'sport = :22' | grep -oP 'pid=\K[0-9]+' | sort -u)");
    meanwhile();
    Run::of(&mut stage.in_network_of(node, &["nft", "delete", "table", "inet", "cut"])).exits(0);
}

/// A slow restore loses quorate, then SSH, then its own processes. The repository sends the backup only once.
pub(crate) fn throttled(stage: &mut Stage) {
    let _pause = stage.safety().pause();
    repository::set_up(stage);
    let (leader, checksum) = (stage.leader(), sql(stage, PAYLOAD_CHECKSUM));
    let (time, other_time) = (now(stage), now(stage));
    sql(stage, "TRUNCATE payload");
    let restore = ["restore", "--time", &time, "--yes"];
    let invocation = || stage.root(leader, &format!("systemctl show -P InvocationID {JOB_UNIT}"));
    let (throttle, began) = (Throttle::start(stage, 400), Instant::now());

    let mut first = Attached::start(stage, &restore);
    let before_the_kill = first.progress();
    let job = invocation();
    assert_ne!(job, "");
    first.kill();
    throttle.wait_for_more(PAYLOAD_BYTES / 8);

    let refused = stage.run(&["restore", "--time", &other_time, "--yes"]).exits(5);
    assert!(refused.err.contains("restore --cancel"), "{}", refused.err);

    let mut second = Attached::start(stage, &restore);
    assert!(second.progress() > before_the_kill);
    without_ssh(stage, leader, || {
        assert_eq!(second.exit_code(), Some(9));
        throttle.wait_for_more(PAYLOAD_BYTES / 4);
    });
    assert_eq!(invocation(), job, "the first job is still running");
    assert_eq!(sql(stage, "SELECT count(*) FROM payload"), "0", "the cluster is unchanged");

    // A reboot of the host has the same effect on the job.
    stage.root(leader, &format!("systemctl kill -s KILL {JOB_UNIT}"));
    let before_the_crash = throttle.sent();
    assert!(before_the_crash > PAYLOAD_BYTES / 3, "the limit below would not detect a second download");
    throttle.speed_up();
    let last = stage.run(&restore).exits(0);
    let sent = throttle.sent();
    drop(throttle);
    eprintln!("throttled: {:?}, {before_the_crash} of {sent} bytes before the crash\n{}", began.elapsed(), last.err);
    assert!(last.err.contains("/s") && last.err.contains("remaining"), "{}", last.err);
    assert!(sent < PAYLOAD_BYTES * 4 / 3, "{sent} bytes were downloaded");

    expect_everywhere(stage, PAYLOAD_CHECKSUM, &checksum);
    stage.run(&["restore", "--forget", "--yes"]).exits(0);
    expect_no_leftovers(stage);
}

/// Ctrl-C leaves the job running. `--cancel` removes the job and its copy, and is recorded in the history.
pub(crate) fn canceled(stage: &mut Stage) {
    repository::set_up(stage);
    let throttle = Throttle::start(stage, 400);
    let restore = ["restore", "--latest", "--yes"];
    let mut interrupted = Attached::start(stage, &restore);
    interrupted.progress();
    Run::of(Command::new("kill").args(["-INT", &interrupted.child.id().to_string()])).exits(0);
    assert_eq!(interrupted.exit_code(), Some(130));
    throttle.wait_for_more(PAYLOAD_BYTES / 32);

    let mut attached = Attached::start(stage, &restore);
    attached.progress();
    stage.run(&["restore", "--cancel", "--yes"]).exits(0);
    assert_ne!(attached.exit_code(), Some(0));
    drop(throttle);
    expect_no_leftovers(stage);
    let history = stage.run(&["history"]).exits(0).out;
    assert!(history.contains("restore --cancel"), "{history}");
    stage.wait_until_healthy();
}

/// A rehearsal on a replica's host contains the leader's last commit, and counts as a test of the backups.
pub(crate) fn on_a_replica(stage: &mut Stage) {
    repository::set_up(stage);
    let leader = stage.leader();
    let replica = NODES.into_iter().find(|node| *node != leader).expect("a replica");
    sql(stage, "SET ROLE lab; CREATE TABLE rehearsed AS SELECT 1 AS n");
    let time = now(stage);
    sql(stage, "UPDATE rehearsed SET n = 2");
    let tested = "SELECT count(*) FROM quorate.backup WHERE kind LIKE 'tried%'";
    for (target, expected) in [(&["--time", &time][..], "1"), (&["--latest"], "2")] {
        stage.sql(leader, "DELETE FROM quorate.backup WHERE kind LIKE 'tried%'").expect("a leader");
        let options = ["restore", "--rehearse", "--node", replica, "--database", "lab", "--show", "TABLE rehearsed"];
        let run = stage.run(&[&options, target].concat()).exits(0);
        assert!(run.err.contains(&format!("restored a copy on {replica}")), "{}", run.err);
        assert!(run.err.lines().any(|line| line == expected), "{}", run.err);
        assert_eq!(stage.sql(leader, tested).as_deref(), Some("1"));
        expect_no_leftovers(stage);
    }
    stage.run(&["restore", "--latest", "--node", replica, "--yes"]).exits(2);
    stage.run(&["restore", "--latest", "--rehearse", "--node", "db99"]).exits(2);
    sql(stage, "DROP TABLE rehearsed");
}
