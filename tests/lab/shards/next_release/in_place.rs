//! With the default locale, each host is prepared, upgraded and rebooted in turn.

use super::{
    assert_moved, assert_unrestricted, file_of, move_host, prepare, run, run_with_warnings, upgrade_postgresql,
    wait_for_warnings,
};
use crate::change::stage::{NODES, Stage};
use crate::harness::until;
use crate::safety::{Client, Mode, Target};

pub(super) fn run_test(mut stage: Stage) {
    let leader = stage.leader_with_vip();
    let replicas: Vec<&str> = NODES.into_iter().filter(|node| *node != leader).collect();
    let (writer, index) = (stage.writer(), file_of(&stage, "words_plain"));
    let mark = writer.good();

    run(&stage, &["os", "prepare", leader, "--yes"]).exits(5);
    prepare_and_cancel(&stage, replicas[0]);
    for node in &replicas {
        move_host(&mut stage, node);
        assert_unrestricted(&stage, node);
        wait_for_warnings(&stage, &["os.mixed"]);
        let status = run_with_warnings(&stage, &["status", "--json"]);
        assert!(status.out.contains(r#""releases""#), "{}", status.out);
    }
    writer.since(mark).assert_uninterrupted();

    let mark = writer.good();
    run_with_warnings(&stage, &["switchover", "--to", replicas[0], "--yes"]);
    move_host(&mut stage, leader);
    // The switchover, and the move of the VIP, which ends the sessions through the former leader's HAProxy.
    writer.since(mark).assert_interrupted_at_most(2);

    assert_moved(&stage, &NODES);
    assert_eq!(file_of(&stage, "words_plain"), index);
    upgrade_postgresql(stage, &NODES);
}

/// The preparation ends the sessions of clients, even those that have bypassed HAProxy.
fn prepare_and_cancel(stage: &Stage, node: &str) {
    let target = Target { hosts: vec![stage.address(node)], port: 5432 };
    let session = Client::start(stage.name(), Mode::Held, &target, 1);
    let mark = session.now();
    prepare(stage, node);
    until("the end of the session", || session.lines(mark).iter().any(|line| line.contains(" cut ")).then_some(()));
    run(stage, &["os", "prepare", node, "--cancel", "--yes"]).exits(0);
    assert_unrestricted(stage, node);
}
