//! Nodes that come to a cluster and leave it, from the side of clients that write meanwhile.

use std::time::Instant;

use serde_json::{Value, json};

use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::base::hosts_with_packages;
use crate::harness::until;

/// Three nodes become five, and three again; then one of them is lost, and another host takes its place.
pub(crate) fn come_and_go() {
    let mut five = Value::Null;
    let mut stage = Stage::install(hosts_with_packages("grown", 5), |stage| {
        five = stage.get("nodes");
        stage.set("nodes", first(&five, 3));
        stage.set("firewall", json!({"mode": "close", "allow_from": ["192.168.13.1"]}));
    });
    join(&mut stage, &five);
    leave(&mut stage, &five);
    // The others say to whoever asks that it is a member no more; then they do not even let it ask.
    stage.set("firewall", json!("manage"));
    stage.run(APPLY).exits(0);
    let lost = replace(&mut stage, &five);
    stage.set("firewall", json!("close"));
    stage.run(APPLY).exits(0);
    boots_again(&mut stage, lost);
    stage.down();
}

/// The first nodes of a list.
fn first(nodes: &Value, count: usize) -> Value {
    nodes.as_array().expect("a list").iter().take(count).cloned().collect()
}

/// Two nodes more join three that serve: nobody notices, and the VIP is on one host all the time.
fn join(stage: &mut Stage, five: &Value) {
    let writer = stage.writer();
    let mark = writer.good();
    stage.set("nodes", five.clone());
    // quorate does not know this kind of firewall.
    let rule = format!("to {} ipproto tcp dport 2380 prohibit", stage.address("db02"));
    stage.root("db05", &format!("ip rule add {rule}"));
    let refused = stage.run(APPLY).exits(9);
    let said = format!("{}{}", refused.out, refused.err);
    assert!(said.contains("db05 cannot reach db02 on TCP 2380") && said.matches("cannot reach").count() == 1, "{said}");
    stage.root("db05", &format!("ip rule del {rule} && test ! -e /etc/etcd/etcd.env"));
    stage.run(APPLY).exits(0);
    let period = writer.since(mark);

    period.assert_uninterrupted();
    let leader = stage.leader();
    let streams = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'";
    until("four replicas", || (stage.sql(leader, streams)? == "4").then_some(()));
    assert!(stage.run(&["plan"]).exits(0).err.contains("nothing to do"));
    // Whoever is taken out of the inventory alone would go on without the others.
    stage.set("nodes", first(five, 3));
    assert!(stage.run(APPLY).exits(5).err.contains("db05 is still a member of the cluster"));
    stage.set("nodes", five.clone());
    // None of the new ones ever took the address for its own.
    for node in ["db04", "db05"] {
        assert_eq!(stage.root(node, "journalctl -u keepalived -o cat | grep -c 'Entering MASTER' || true"), "0");
    }
}

/// Both leave again.
fn leave(stage: &mut Stage, five: &Value) {
    let writer = stage.writer();
    let mark = writer.good();
    stage.run(&["node", "remove", "db04", "db05", "--yes"]).exits(0);
    stage.set("nodes", first(five, 3));
    stage.run(APPLY).exits(0);
    stage.run(&["verify"]).exits(0);
    let period = writer.since(mark);
    let slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_name IN ('db04', 'db05')";
    until("the end of their slots", || (stage.everywhere(slots) == ["0"; 3]).then_some(()));
    period.assert_uninterrupted();
}

/// A host is lost for good, and db04 takes its place; when it boots all the same, it keeps out of the way.
fn replace(stage: &mut Stage, five: &Value) -> &'static str {
    let writer = stage.writer();
    let (leader, holder, mark) = (stage.leader(), stage.holder(), writer.good());
    let lost = NODES.into_iter().find(|node| ![leader, holder].contains(node)).expect("a third host");
    stage.root(lost, "systemctl --no-block poweroff");
    let of = |node: &Value| if node["name"] == lost { five[3].clone() } else { node.clone() };
    stage.set("nodes", first(five, 3).as_array().expect("a list").iter().map(of).collect());
    until("the others have noticed", || (stage.run(&["node", "remove", lost, "--yes"]).code == 0).then_some(()));
    let began = Instant::now();
    // What restarts the others lets the new one in too, so it comes before that.
    for daemon in ["patroni", "keepalived"] {
        stage.set(&format!("{daemon}.unit"), json!(["NoNewPrivileges=no"]));
    }
    stage.run(APPLY).exits(0);
    eprintln!("db04 took the place of {lost} in {:?}", began.elapsed());
    stage.run(&["verify"]).exits(0);
    let period = writer.since(mark);
    // One more for the VIP, whose holder's keepalived restarts.
    period.assert_interrupted_at_most(2);

    keeps_out(stage, lost);
    lost
}

/// A host that was taken out boots again.
fn keeps_out(stage: &mut Stage, lost: &str) {
    stage.boot();
    for unit in ["keepalived", "patroni"] {
        until("it keeps out of the way", || {
            let said = stage.root(lost, &format!("journalctl -b -u {unit} -o cat; systemctl is-active {unit} || true"));
            (said.contains("was removed from the cluster") && said.ends_with("inactive")).then_some(())
        });
    }
    stage.run(&["verify"]).exits(0);
}

/// A host that nobody answers any more leaves the VIP where it is.
fn boots_again(stage: &mut Stage, lost: &str) {
    // Its etcd would wait for the others for minutes, and the look at whether it has booted for that.
    stage.root(lost, "systemctl disable -q etcd; systemctl --no-block poweroff");
    until("the host to be off", || (stage.state(lost) == "down").then_some(()));
    stage.boot();
    let asks = "journalctl -b -u keepalived -o cat | grep -c 'still a member' || true";
    let asked = |more: u32| {
        let before = stage.root(lost, asks).parse::<u32>().expect("a count");
        until("it asks again and again", || {
            (stage.root(lost, asks).parse::<u32>().expect("a count") > before + more).then_some(())
        });
    };
    asked(3);
    // Nor does it take the VIP while that goes from one node to another.
    let holder = stage.holder();
    stage.root(holder, "systemctl stop keepalived");
    asked(5);
    stage.root(holder, "systemctl start keepalived");
    assert_eq!(stage.root(lost, "ip -o -4 addr show | grep -c 192.168.13.48 || true"), "0");
    assert_eq!(stage.root(lost, "journalctl -b -u keepalived -o cat | grep -c 'Entering MASTER' || true"), "0");
    stage.run(&["verify"]).exits(0);
}
