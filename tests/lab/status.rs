//! One screen of a real cluster, for somebody who has the inventory and no secret: as it is, with a stopped service, and with a host cut off.

use std::time::Duration;

use serde_json::Value;

use crate::base;
use crate::harness::{Run, until};

/// With a host down, somebody who waits is told within three seconds; other labs run beside this one.
const PATIENCE: Duration = Duration::from_secs(6);

/// The screen's records of one type.
fn records(run: &Run, kind: &str) -> Vec<Value> {
    let records = run.out.lines().map(|line| serde_json::from_str::<Value>(line).expect("a line of JSON"));
    records.filter(|record| record["type"] == kind).collect()
}

/// The node whose record has that value.
fn node(run: &Run, field: &str, value: &Value) -> Option<String> {
    let node = records(run, "node").into_iter().find(|node| node[field] == *value)?;
    node["node"].as_str().map(str::to_owned)
}

pub(crate) fn a_colleague_without_secrets_sees_what_is_wrong() {
    let lab = base::copy("status");
    let folder = tempfile::tempdir().expect("a folder");
    let inventory = folder.path().join("inventory.yml");
    std::fs::copy(lab.inventory(), &inventory).expect("the lab's inventory");
    let inventory = inventory.to_str().expect("a path of ours").to_owned();
    let status = |more: &[&str]| lab.quorate(&[&["status", "-i", &inventory], more].concat());

    // Where the answers count, hosts that are slow to let us in get their time.
    let patient = ["--timeout", "60"];
    let well = status(&patient).exits(0);
    assert!(
        well.out.starts_with("ok    lab is serving writes and reads; it can tolerate 1 host failure\n"),
        "{}",
        well.out
    );
    assert!(well.out.lines().count() <= 20 && well.out.lines().all(|line| line.chars().count() <= 80), "{}", well.out);
    let told = status(&[&patient[..], &["--json"]].concat()).exits(0);
    assert_eq!(records(&told, "node").len(), 3);
    assert!(records(&told, "finding").is_empty(), "{}", told.out);

    let leader = node(&told, "role", &"leader".into()).expect("a leader");
    let spared = node(&told, "may_reboot", &true.into()).expect("a node that may be rebooted");
    lab.root(&spared, "systemctl stop haproxy").exits(0);
    let stopped = status(&patient).exits(11);
    let cause = stopped.out.lines().find(|line| line.starts_with("WARN") && line.contains("haproxy.service"));
    assert!(cause.is_some_and(|line| line.contains(&spared)), "{}", stopped.out);
    lab.root(&spared, "systemctl start haproxy").exits(0);

    // First no host has the VIP, or its HAProxy has not noticed anything yet; then nobody takes writes, then another node does. The screen
    // says each, and does not keep one waiting for the host that is silent.
    let at_first = [
        "WARN  lab: status unknown; could not determine which node the VIP routes to\n".to_owned(),
        format!("WARN  lab: status unknown; writes are routed to {leader}, which did not respond\n"),
    ];
    lab.line(&leader, false);
    until("the VIP on another host, and no leader", Duration::from_secs(20), || {
        let gone = status(&[]);
        let silent = [format!("WARN  {leader}: "), format!("WARN  could not query {leader}: ")];
        assert!(silent.iter().any(|line| gone.out.contains(line)) && gone.took < PATIENCE, "{gone:?}");
        (!at_first.iter().any(|line| gone.out.starts_with(line))).then(|| gone.exits(12))
    });
    let new = until("another leader", Duration::from_secs(60), || {
        let told = status(&["--json"]);
        assert!(told.took < PATIENCE, "{told:?}");
        (records(&told, "status")[0]["writes"]["nodes"][0].as_str()? != leader)
            .then(|| node(&told, "role", &"leader".into()))?
    });
    assert_ne!(new, leader);
    status(&["--format", "nagios"]).exits(1);
    lab.line(&leader, true);
    lab.verb(&["verify", "--wait", "120"]).exits(0);
    lab.down();
}
