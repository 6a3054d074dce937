//! Pooled clients during faults, and the clients that prevent a pause.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, Stdio};
use std::time::Instant;

use super::applications::{Drivers, Pgbench};
use super::{SWITCHOVER, console, outside};
use crate::change::kills::killed_when;
use crate::change::stage::{NODES, Stage};
use crate::harness::until;

/// Starts a psql that has run a statement, and keeps its session open.
fn session(stage: &Stage, role: &str, statement: &str) -> Child {
    let password = stage.secret_of(&format!("role_{role}"));
    let mut command = outside(stage, role, password, &["psql", "-Xw", "-v", "ON_ERROR_STOP=1", "-p", "6432", role]);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("psql");
    writeln!(child.stdin.as_ref().expect("a pipe"), "{statement}").expect("psql reads");
    // The pool's reset replaces the statement in pg_stat_activity, so only the client shows that it has run.
    let mut output = BufReader::new(child.stdout.as_mut().expect("a pipe")).lines().map_while(Result::ok);
    assert!(output.any(|line| line.contains("held")), "psql has ended");
    assert!(child.try_wait().expect("a child").is_none());
    child
}

/// Returns whether the session can still run a statement.
fn survives(mut session: Child) -> bool {
    let _ = writeln!(session.stdin.take().expect("a pipe"), "SELECT 1;");
    session.wait().expect("psql ends").success()
}

pub(super) fn long_transaction(stage: &mut Stage) {
    let (writers, leader) = (Pgbench::writers(stage, 10), stage.leader());
    let open = session(stage, "lab", "BEGIN; SELECT 'held';");
    let old = "SELECT pid FROM pg_stat_activity WHERE usename = 'lab' AND xact_start < now() - interval '17 s'";
    let pid = until("an old transaction", || stage.sql(leader, old).filter(|pid| !pid.is_empty()));
    let refused = stage.run(SWITCHOVER).exits(5);
    let text = format!("{}{}", refused.out, refused.err);
    assert!(
        text.contains(&format!("role lab, PID {pid}, open for")) && text.contains("--ignore change.transaction"),
        "{text}"
    );
    assert_eq!(stage.leader(), leader);
    stage.run(&[SWITCHOVER, &["--ignore", "change.transaction"]].concat()).exits(0);
    assert!(stage.leader() != leader && !survives(open));
    writers.finish_writers(stage);
}

pub(super) fn session_mode(stage: &mut Stage) {
    let (in_session_mode, idle) = (session(stage, "app", "SELECT 'held';"), session(stage, "lab", "SELECT 'held';"));
    let run = stage.run(SWITCHOVER).exits(0);
    let text = format!("{}{}", run.out, run.err).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("in session mode (port 6432) are disconnected"), "{text}");
    assert!(!survives(in_session_mode) && survives(idle));
}

/// Returns whether the node program of a run of quorate is running on a host.
fn serves_requests(stage: &Stage, node: &str) -> bool {
    stage.root(node, "pgrep -fc ' quorate-node [0-9]+ serve ' || true") != "0"
}

/// Kills quorate at the start and at the end of each step. The timers on the proxies end the pause or the drain.
pub(super) fn killed_runs(stage: &mut Stage) {
    let (writers, readers) = (Pgbench::writers(stage, 20), Pgbench::readers(stage, 5));
    let restart: &[&str] = &["restart", "--yes"];
    let steps = [
        (SWITCHOVER, "pausing pgbouncer-rw", 1),
        (SWITCHOVER, "pausing pgbouncer-rw", 4),
        (SWITCHOVER, "requesting the switchover", 1),
        (SWITCHOVER, "updating HAProxy backends", 4),
        (SWITCHOVER, "resuming pgbouncer-rw", 1),
        (restart, "moving the pooled readers", 6),
    ];
    for (verb, step, lines) in steps {
        let mut seen = 0;
        killed_when(stage, verb, |line| {
            seen += usize::from(line.contains(step));
            seen == lines
        });
        let killed = Instant::now();
        let is_released = |node: &str| {
            let has_timer = stage
                .root(node, "systemctl list-timers --all 'quorate-resume-*' quorate-undrain.timer")
                .contains(".timer");
            !has_timer && console(stage, node, 6432, "SHOW STATE").contains("active|yes")
        };
        // The last request may still be on its way when quorate is killed. It is complete once the node program has exited.
        until("the node programs to exit", || {
            (!NODES.into_iter().any(|node| serves_requests(stage, node))).then_some(())
        });
        until("the pools to serve", || NODES.into_iter().all(is_released).then_some(()));
        eprintln!("killed at line {lines} of `{step}`: all pools serve after {:.1} s", killed.elapsed().as_secs_f64());
        stage.wait_until_healthy();
        for (node, port) in NODES.into_iter().flat_map(|node| [(node, 6432), (node, 6433)]) {
            assert!(console(stage, node, port, "SHOW CONFIG").contains("default_pool_size|20|"));
        }
    }
    writers.finish_writers(stage);
    readers.finish();
}

pub(super) fn failover(stage: &mut Stage) {
    let former = stage.leader_without_vip();
    let (drivers, holder) = (Drivers::start(stage), stage.holder());
    stage.line(former, false);
    let is_primary =
        |node: &&str| *node != former && stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
    let leader = until("another leader", || NODES.into_iter().find(is_primary));
    drivers.wait_for_all();
    stage.line(former, true);
    stage.root(former, "systemctl start keepalived");
    stage.wait_until_healthy();
    drivers.wait_for_all();
    let sessions = |node| {
        stage.sql(
            node,
            "SELECT count(*) FROM pg_stat_activity WHERE usename = 'lab' AND query ~ 'INTO pooled|unlock_all'",
        )
    };
    assert_eq!(sessions(former).as_deref(), Some("0"));
    assert_ne!(sessions(leader).as_deref(), Some("0"));
    assert_eq!(stage.holder(), holder);
    eprintln!("errors of 40 pooled clients during the failover: {}", drivers.errors().len());
    drivers.finish(stage);
}

pub(super) fn drills(stage: &mut Stage) {
    let holder = stage.holder();
    let run = stage.run(&["drill", "run", "switchover", "stop-pgbouncer", "--yes", "--json"]).exits(0);
    let results = run.records("drill");
    let pooled = |drill: &str| {
        let result = results.iter().find(|result| result["drill"] == drill).unwrap_or_else(|| panic!("{}", run.out));
        assert_eq!(result["lost_rows"], 0, "{result}");
        eprintln!(
            "{drill}: direct {} ms, pooled {} ms",
            result["write_outage_ms"], result["pooled"]["write_outage_ms"]
        );
        result["pooled"]["errors"].as_u64().expect("a pooled client")
    };
    assert!(pooled("switchover") == 0 && pooled("stop-pgbouncer") > 0);
    assert_ne!(stage.holder(), holder);
}
