//! Reloads of HAProxy by the tool, under clients that connect all the time and sessions that are held: none fails, none is cut.

use std::time::Duration;

use serde_json::json;

use super::held::Held;
use super::processes::Processes;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::writer::{self, Client};
use crate::harness::until;

/// Makes so many reloads, while at least so many connects are made.
pub(super) fn run(stage: &mut Stage, reloads: u32, connects: usize) {
    let before = Processes::of(stage);
    let connector = Client::start(stage, "connect", 5000, 2);
    let login = Client::start(stage, "login", 5000, 1);
    let (begin, first) = (connector.good(), login.good());
    let held = Held::start(stage);
    for reload in 0..reloads {
        stage.set("haproxy.timeout_client", json!(format!("{}s", 1000 + reload)));
        stage.run(APPLY).exits(0);
    }
    // The clients go on until there are enough of them: what a reload leaves behind is met too.
    until("enough connects", Duration::from_secs(120), || {
        (writer::connects(&connector.lines(begin)).0 >= connects).then_some(())
    });
    let (good, bad) = (writer::connects(&connector.since(begin)), writer::connects(&login.since(first)));
    eprintln!(
        "{reloads} reloads: {} connects, {} failed; {} logins, {} failed or led to a replica",
        good.0,
        good.1.len(),
        bad.0,
        bad.1.len()
    );
    let some: Vec<&String> = good.1.iter().chain(&bad.1).take(8).collect();
    crate::stalls::assert_timely(some.is_empty(), some);
    held.none_was_cut();
    let told = stage.run(&["verify"]).exits(0);
    assert!(told.out.contains("from before a reload"), "{}", told.out);
    drop(held);
    // The processes that the reloads have replaced go with their last session.
    until("the end of HAProxy's former processes", Duration::from_secs(20), || {
        let workers = "cat /proc/$(systemctl show -p MainPID --value haproxy)/task/*/children | wc -w";
        NODES.iter().all(|node| stage.root(node, workers) == "1").then_some(())
    });
    let after = Processes::of(stage);
    assert!(after.restarted(&before).is_empty(), "{:?}", after.restarted(&before));
    assert_eq!(after.reloaded(&before).len(), NODES.len());
    stage.set("haproxy.timeout_client", serde_json::Value::Null);
    stage.run(APPLY).exits(0);
}
