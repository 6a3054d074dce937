//! Clients that connect to PostgreSQL without a proxy: through a VIP that follows the leader, and through a list of hosts.

use std::path::Path;

use serde_json::{Value, json};

use super::drivers;
use super::stage::{NODES, Stage, VIP};
use super::table::APPLY;
use crate::harness::{Run, until};
use crate::safety::{Client, Mark, Mode, Target};

/// The address of the clients outside the hosts.
const CLIENT: &str = "192.168.13.1";
const POSTGRESQL: u16 = 5432;

fn all_nodes(stage: &Stage, port: u16) -> Target {
    Target { hosts: NODES.map(|node| stage.address(node)).into(), port }
}

/// Returns the address that PostgreSQL sees of a client with the printed connection string. No rule of the inventory names its role.
#[track_caller]
fn client_address(stage: &Stage, options: &[&str]) -> String {
    let verb = [&["connection", "app", "--with-password", "--format", "libpq"], options].concat();
    let string = Run::of(&mut stage.command(&verb)).exits(0).out;
    let query = "SELECT host(inet_client_addr()) WHERE NOT pg_is_in_recovery()";
    Run::of(&mut stage.outside(Path::new("/"), &["psql", "-XAtw", "-c", query, string.trim()]))
        .exits(0)
        .out
        .trim()
        .to_owned()
}

fn is_reachable(stage: &Stage, port: u16) -> bool {
    let script = format!(": </dev/tcp/{}/{port}", stage.address("db01"));
    Run::of(&mut stage.outside(Path::new("/"), &["timeout", "5", "bash", "-c", &script])).code == 0
}

/// Waits until only this node has the VIP, and the writer writes.
#[track_caller]
fn await_vip_on(stage: &Stage, node: &str) {
    until(&format!("the VIP on {node} alone"), || (stage.holders() == [node]).then_some(()));
    stage.writer().good();
}

/// Requires that the writer keeps its session, and the leader the VIP.
#[track_caller]
fn unnoticed(stage: &mut Stage, event: impl FnOnce(&mut Stage)) {
    let (leader, begin) = (stage.leader(), stage.writer().good());
    event(stage);
    stage.wait_until_healthy();
    stage.writer().since(begin).assert_uninterrupted();
    assert_eq!(stage.holders(), [leader]);
}

fn on_all(stage: &Stage, script: &str) {
    for node in NODES {
        stage.root(node, script);
    }
}

/// Waits until a number of further rows have been acknowledged. The writer attempts ten each second.
fn write_rows(stage: &Stage, rows: usize) {
    (0..rows).for_each(|_| _ = stage.writer().good());
}

/// A client of HAProxy on the VIP keeps its address and its port.
pub(crate) fn follow_the_leader(stage: &mut Stage) {
    stage.set("vip", json!({"address": VIP, "follows": "leader"}));
    stage.set("postgresql.direct_from", json!([CLIENT]));
    stage.set("firewall", json!("close"));
    stage.set("timings.preset", json!("fast"));
    let listener = "import socket, time; s = socket.create_server(('127.0.0.1', 5432)); time.sleep(600)";
    stage.root("db02", &format!("systemd-run --unit tunnel python3 -c \"{listener}\""));
    until("the listener", || (stage.root("db02", "ss -Htln sport = 5432").lines().count() == 2).then_some(()));
    assert!(stage.run(APPLY).exits(5).err.contains("also in use on another address"));
    stage.root("db02", "systemctl stop tunnel");

    let begin = stage.writer().good();
    stage.run(APPLY).exits(0);
    // One interruption is the switchover, and the other one the move of the VIP.
    stage.writer().since(begin).assert_interrupted_at_most(2);
    stage.safety().follow(Target::vip(POSTGRESQL));

    assert_eq!(stage.holders(), [stage.leader()]);
    assert_eq!(client_address(stage, &[]), CLIENT);
    assert!(is_reachable(stage, POSTGRESQL) && !is_reachable(stage, 8008));
    let passed = stage.run(&["verify", "--json"]).exits(0).finding_ids(&["ok"]);
    assert!(["direct.write", "vip.leader"].iter().all(|id| passed.iter().any(|found| found == id)), "{passed:?}");
    stage.run(&["plan", "--exit-code"]).exits(0);
}

pub(crate) fn switchovers(stage: &mut Stage) {
    let begin = stage.writer().good();
    let drill = stage.run(&["drill", "run", "switchover", "--yes", "--json"]).exits(0);
    assert!(drill.out.contains(r#""direct":{"#), "{}", drill.out);
    stage.writer().since(begin).assert_interrupted_at_most(1);
    await_vip_on(stage, stage.leader());

    // The new leader has the lock, and so the VIP, long before it accepts writes. It also hears no advertisement.
    on_all(
        stage,
        "sed -i.real 's/^    sys.exit(main())/    time.sleep(6); sys.exit(main())/' /etc/patroni/check-position.py",
    );
    on_all(
        stage,
        "nft 'add table ip deaf; add chain ip deaf in { type filter hook input priority 0; }; add rule ip deaf in ip protocol 112 drop'",
    );
    let [target, _] = stage.standbys();
    stage.run(&["switchover", "--to", target, "--yes"]).exits_with_any(&[0, 11]);
    await_vip_on(stage, target);
    on_all(stage, "nft delete table ip deaf; mv /etc/patroni/check-position.py.real /etc/patroni/check-position.py");
    stage.wait_until_healthy();
}

pub(crate) fn restarts(stage: &mut Stage) {
    unnoticed(stage, |stage| {
        stage.set("patroni.unit", json!(["LimitNOFILE=70000"]));
        stage.set("haproxy.unit", json!(["ProtectHome=yes"]));
        stage.run(APPLY).exits(0);
    });
    unnoticed(stage, |stage| drop(stage.root(stage.leader(), "kill -9 $(systemctl show --value -p MainPID patroni)")));
}

pub(crate) fn maintenance_and_lost_etcd(stage: &mut Stage) {
    unnoticed(stage, |stage| {
        stage.run(&["pause", "--yes"]).exits(0);
        write_rows(stage, 50);
        stage.run(&["resume", "--yes"]).exits(0);
    });
    // Failsafe mode keeps the leader for longer than its lock lasts.
    unnoticed(stage, |stage| {
        on_all(stage, "systemctl stop etcd");
        write_rows(stage, 250);
        on_all(stage, "systemctl start --no-block etcd");
    });
}

pub(crate) fn busy_leader(stage: &mut Stage) {
    let burn = "for _ in $(seq 16); do timeout 15 setsid sh -c 'while :; do :; done' & done; wait";
    unnoticed(stage, |stage| drop(stage.root(stage.leader(), burn)));
}

pub(crate) fn frozen_patroni(stage: &mut Stage) {
    let former = stage.leader();
    let held = stage.client(Mode::Held, POSTGRESQL, 1);
    let signal = |name: &str| stage.root(former, &format!("kill -{name} $(systemctl show --value -p MainPID patroni)"));
    stage.safety().with_two_primaries(|| {
        signal("STOP");
        until("the VIP to leave", || (!stage.holders().contains(&former)).then_some(()));
        let mut replicas = NODES.into_iter().filter(|node| *node != former);
        assert!(replicas.all(|node| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("t")));
        await_vip_on(stage, stage.holder());
        // The former leader is still a primary.
        assert_eq!(stage.sql(former, "SELECT pg_is_in_recovery()").as_deref(), Some("f"));
        let sessions = "SELECT count(*) FROM pg_stat_activity WHERE application_name IN ('held', 'write')";
        until("its sessions to end", || stage.sql(former, sessions).filter(|count| count == "0"));
        until("the client to notice", || {
            held.lines(Mark::default()).iter().any(|line| line.contains(" cut ")).then_some(())
        });
        signal("CONT");
        stage.wait_until_healthy();
    });
}

pub(crate) fn isolated_leader(stage: &mut Stage) {
    let former = stage.leader();
    stage.line(former, false);
    let leader = until("a new holder", || NODES.into_iter().find(|node| *node != former && stage.holders() == [*node]));
    await_vip_on(stage, leader);
    unnoticed(stage, |stage| stage.line(former, true));
}

/// A node that could not hold the VIP is found before it is promoted.
pub(crate) fn broken_keepalived(stage: &mut Stage) {
    let ([stopped, broken], leader) = (stage.standbys(), stage.leader());
    stage.root(stopped, "systemctl stop keepalived");
    stage.root(broken, "chmod 600 /etc/haproxy/ca.pem");
    for (node, reason) in [(stopped, "keepalived is not running"), (broken, "cannot query Patroni")] {
        let refused = stage.run(&["switchover", "--to", node, "--yes"]).exits(5);
        assert!(refused.err.contains(reason), "{}", refused.err);
    }
    stage.root(leader, "systemctl stop keepalived");
    let failed = stage.run(&["verify", "--json"]).finding_ids(&["down"]);
    assert!(["direct.write", "vip.leader"].iter().all(|id| failed.iter().any(|found| found == id)), "{failed:?}");
    stage.run(APPLY).exits(0);
    await_vip_on(stage, leader);
}

/// The check of keepalived follows Patroni's REST API from HTTPS to HTTP.
pub(crate) fn without_tls(stage: &mut Stage) {
    stage.set("tls", json!("off"));
    unnoticed(stage, |stage| drop(stage.run(APPLY).exits(0)));
}

/// A container has no watchdog, so Patroni's test driver writes to a null device.
pub(crate) fn list_of_hosts(stage: &mut Stage) {
    on_all(stage, "mknod -m 666 /dev/watchdog c 1 3");
    stage.template("patroni/patroni.yml", "  safety_margin: 5", "  safety_margin: 5\n  driver: testing");
    stage.set("patroni.watchdog", json!("required"));
    stage.set("vip", json!(VIP));
    stage.safety().follow(all_nodes(stage, POSTGRESQL));
    stage.run(&["apply", "--yes", "--max-impact", "restart-leader"]).exits(5);
    stage.run(&["apply", "--yes", "--max-impact", "outage"]).exits(0);
    assert_eq!(stage.sql("db01", "SHOW listen_addresses"), Some(stage.address("db01")));

    let proxied = Client::start(stage.name(), Mode::Write, &Target::vip(5000), 1);
    for target in stage.standbys() {
        stage.switch_over_to(target);
        assert_eq!(client_address(stage, &["--direct"]), CLIENT);
        proxied.good();
    }
    let drill = stage.run(&["drill", "run", "stop-patroni", "--yes", "--json"]).exits(0);
    assert!(drill.out.contains(r#""direct":{"#), "{}", drill.out);
}

pub(crate) fn drivers_on_the_vip(stage: &mut Stage) {
    drivers::reconnect_directly(stage, &Target::vip(POSTGRESQL));
}

pub(crate) fn drivers_with_a_list(stage: &mut Stage) {
    drivers::reconnect_directly(stage, &all_nodes(stage, POSTGRESQL));
}

/// The plan names the clients that lose their access, and the firewall closes again.
pub(crate) fn only_proxies_again(stage: &mut Stage) {
    stage.safety().follow(Target::vip(5000));
    stage.set("postgresql.direct_from", Value::Null);
    let plan = stage.run(&["plan"]).exits(0);
    assert!(plan.out.contains(CLIENT), "{}", plan.out);
    stage.run(APPLY).exits(0);
    assert!(!is_reachable(stage, POSTGRESQL));
}
