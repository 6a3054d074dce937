//! One screen of a real cluster, for somebody who has the inventory and no secret: as it is, with a stopped service, and with a host cut off.

use serde_json::Value;

use crate::base::Base;
use crate::harness::{Run, until};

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
    let lab = Base::Current.copy("status");
    // With this lease, the cluster has no leader for long enough that several runs of `status` see it.
    let mut settings: Value = serde_yaml::from_str(&std::fs::read_to_string(lab.inventory()).unwrap()).unwrap();
    settings["timings"]["ttl"] = "60s".into();
    std::fs::write(lab.inventory(), settings.to_string()).unwrap();
    lab.verb(&["apply", "--yes"]).exits(0);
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
    // says each.
    let at_first = [
        "WARN  lab: status unknown; could not determine which node the VIP routes to\n".to_owned(),
        format!("WARN  lab: status unknown; writes are routed to {leader}, which did not respond\n"),
    ];
    lab.line(&leader, false);
    until("the VIP on another host, and no leader", || {
        let gone = status(&["--timeout", "15"]);
        let silent = [format!("WARN  {leader}: "), format!("WARN  could not query {leader}: ")];
        assert!(silent.iter().any(|line| gone.out.contains(line)), "{gone:?}");
        (!at_first.iter().any(|line| gone.out.starts_with(line))).then(|| gone.exits(12))
    });
    let new = until("another leader", || {
        let told = status(&["--json", "--timeout", "15"]);

        (records(&told, "status")[0]["writes"]["nodes"][0].as_str()? != leader)
            .then(|| node(&told, "role", &"leader".into()))?
    });
    assert_ne!(new, leader);
    until("the new leader can commit", || (status(&["--format", "nagios", "--timeout", "15"]).code == 1).then_some(()));
    lab.line(&leader, true);
    lab.wait_until_healthy();
    lab.down();
}
