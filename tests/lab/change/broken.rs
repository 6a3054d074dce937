//! Runs of an operator's verbs that are broken off, by a kill or by a line to one host that ends: the same again ends where a whole one does.

use std::process::{Command, Stdio};

use super::actions::Plan;
use super::kills::{broken_when, nothing_left};
use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::values::live;
use crate::harness::{DEADLINE, Run, until, until_within};

/// How a run ends before its time.
#[derive(Debug, Clone, Copy)]
enum End {
    /// The tool dies.
    Killed,
    /// Its line to this host ends.
    Cut(&'static str),
}

/// A node leaves and joins again, and the leader is switched over. Each run is interrupted: first by a kill, then by a lost connection.
pub(crate) fn off(stage: &mut Stage) {
    let writer = stage.writer();
    let (mark, was) = (writer.good(), live(stage));
    for (round, share) in [0.6, 0.4].into_iter().enumerate() {
        let (leader, holder) = (stage.leader(), stage.holder());
        // The one that has the VIP too, where it does not lead.
        let goes = if round % 2 == 0 && holder != leader { holder } else { third(&[leader, holder]) };
        let end = |node| if round % 2 == 0 { End::Killed } else { End::Cut(node) };
        let remove = ["node", "remove", goes, "--yes"];
        break_off(stage, &remove, share, end(goes));
        finish(stage, &remove);
        break_off(stage, APPLY, share, end(goes));
        finish(stage, APPLY);
        stage.wait_until_healthy();
        assert_eq!(live(stage), was, "{goes} is another node than before");
        assert!(Plan::of(stage).ids.is_empty());

        break_off(stage, &["switchover", "--yes"], share, end(stage.leader()));
        stage.wait_until_healthy();
        nothing_left(stage);
    }
    let period = writer.since(mark);
    // The lead moves once in each round, and the VIP may.
    period.assert_interrupted_at_most(4);
}

/// Encryption is turned off and on, each by runs whose line to the host under way is cut a few actions further than that of the one before.
pub(crate) fn conversions(stage: &mut Stage) {
    let (writer, was) = (stage.writer(), live(stage));
    let (mark, mut cuts) = (writer.good(), 0);
    for tls in ["off", "allow"] {
        stage.set("tls", serde_json::json!(tls));
        until_within(4 * DEADLINE, "a run gets to its end", || {
            let (node, mut begun) = (std::cell::Cell::new(NODES[0]), 0);
            let fits = |line: &str| {
                begun += u32::from(line.contains("action_started"));
                node.set(NODES.into_iter().find(|node| line.contains(node)).unwrap_or(node.get()));
                begun >= 6 && line.contains("applying the change to")
            };
            let (last, ended_well) = broken_when(stage, APPLY, fits, |_| cut(stage, node.get()));
            if !last.is_empty() {
                cuts += 1;
                eprintln!("tls {tls}: cut at {last}");
            }
            ended_well.then_some(())
        });
        stage.run(&["verify"]).exits(0);
    }
    let period = writer.since(mark);
    assert!(cuts >= 4, "only {cuts} connections were cut");
    period.assert_uninterrupted();
    assert_eq!(live(stage), was);
    nothing_left(stage);
}

/// A node that is none of these.
fn third(others: &[&str]) -> &'static str {
    NODES.into_iter().find(|node| !others.contains(node)).expect("a third host")
}

/// Runs a verb, and breaks it off behind that share of what it does; a whole run of the same kind has about as many steps.
fn break_off(stage: &Stage, verb: &[&str], share: f64, end: End) {
    let steps: f64 = match verb {
        ["switchover", ..] => 12.0,
        ["node", ..] => 10.0,
        _ => 20.0,
    };
    let (mut approved, mut seen) = (false, 0.0);
    let fits = |line: &str| {
        approved |= line.contains(r#""type":"approved""#);
        seen += if approved && line.contains(r#""type":"done""#) { 1.0 } else { 0.0 };
        seen >= steps * share
    };
    let (last, _) = broken_when(stage, verb, fits, |child| match end {
        End::Killed => child.kill().expect("it can be killed"),
        End::Cut(node) => cut(stage, node),
    });
    assert!(!last.is_empty(), "{} got to its end", verb.join(" "));
    eprintln!("{}: {end:?} behind {last}", verb.join(" "));
}

/// Ends this machine's connections to a host; new ones are possible.
fn cut(stage: &Stage, node: &str) {
    let address = format!("192.168.13.{}", 45 + NODES.iter().position(|one| *one == node).expect("a node"));
    let relay = format!("relay --name {} {address} ", stage.name());
    let all = Run::of(Command::new("ps").args(["-eo", "pid,args"])).exits(0).out;
    let pids: Vec<&str> =
        all.lines().filter(|line| line.contains(&relay)).filter_map(|line| line.split_whitespace().next()).collect();
    assert!(!pids.is_empty(), "no connection to {node} in\n{all}");
    let kill = Command::new("kill").arg("-KILL").args(pids).stderr(Stdio::null()).status();
    kill.expect("kill can be run");
}

/// Runs a verb again, to its end.
fn finish(stage: &Stage, verb: &[&str]) {
    let run = until("the lock of the dead run is free", || {
        let run = stage.run(verb);
        (run.code != 6).then_some(run)
    });
    run.exits(0);
}
