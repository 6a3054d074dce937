//! Sessions through HAProxy after a reload and a change of the leader; HAProxy's HTTP ports; the VIP after HAProxy has stopped.

use std::time::Duration;

use serde_json::json;

use crate::change::held::Held;
use crate::change::scenario::parts;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::{poll, until, until_within};
use crate::safety::{Client, Mark, Mode, Target};

/// Ends the wait for an event that is due within seconds, or never happens.
const SOON: Duration = Duration::from_secs(90);

/// Sends a request to an address and path, and prints the status, or `rejected` if the connection is closed without a response.
/// The header line in the third argument is optional. A chunked request has an ordinary, empty body.
const REQUEST: &str = r#"
import socket, sys
(host, port), path, header = sys.argv[1].split(":"), sys.argv[2], sys.argv[3]
lines = [f"GET {path} HTTP/1.1", "Host: lab", *filter(None, [header]), "", "0\r\n\r\n" if "chunked" in header.lower() else ""]
connection = socket.create_connection((host, int(port)), 60)
connection.sendall("\r\n".join(lines).encode())
try:
    print(connection.recv(12)[9:].decode() or "rejected")
except ConnectionResetError:
    print("rejected")
"#;

/// The former leader's PostgreSQL keeps accepting writes, and no health check runs in the processes that hold the sessions.
#[test]
fn reloads_then_a_hung_patroni() {
    hung_patroni_after_reloads(Stage::copy("hung-patroni"));
}

pub(crate) fn hung_patroni_after_reloads(mut stage: Stage) {
    stage.set_durability("async");
    stage.run(APPLY).exits(0);
    let (former, holder) = (stage.leader(), stage.holder());
    // This proxy stands for one in a cluster without a VIP.
    let plain = NODES.into_iter().find(|node| *node != holder).expect("another proxy");
    let target = Target { hosts: vec![stage.address(plain)], port: 5000 };
    let without_vip = Client::start(stage.name(), Mode::Held, &target, 1);
    let writer = stage.writer();
    let start = writer.good();

    // The sessions are spread over two old processes. One reload comes from `apply`, and the other from an operator.
    stage.set("haproxy.timeout_client", json!("1000s"));
    stage.run(APPLY).exits(0);
    stage.root(plain, "systemctl stop keepalived");
    let held = Held::start(&stage);
    for node in NODES {
        stage.root(node, "systemctl reload haproxy");
    }
    // The watcher acts on the standbys, which are always down, after its first few rounds.
    let is_cut = |client: &Client| client.lines(Mark::default()).iter().any(|line| line.contains(" cut "));
    let reloaded = without_vip.now();
    until("ten more answers", || (is_cut(&without_vip) || without_vip.lines(reloaded).len() >= 10).then_some(()));
    assert!(!is_cut(&without_vip), "a reload has closed a session");
    held.none_was_cut();
    writer.since(start).assert_uninterrupted();

    stage.safety().with_two_primaries(|| {
        let patroni = stage.root(former, "systemctl show -p MainPID --value patroni");
        stage.root(former, &format!("kill -STOP {patroni}"));
        let is_primary = |node: &&str| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
        until("a new leader", || NODES.into_iter().filter(|node| *node != former).find(is_primary));
        let closed = poll(SOON, || (is_cut(&without_vip) && held.cut(0..1).len() == 10).then_some(()));
        stage.assert_safe();
        assert!(closed.is_some(), "sessions have stayed on the former leader");
        assert!(is_primary(&former), "the former leader has closed the sessions itself");
        assert_eq!(held.cut(1..2), [""; 0], "sessions of the read port were closed");
        writer.good();
        stage.root(former, &format!("kill -CONT {patroni}"));
        stage.root(plain, "systemctl start keepalived");
        stage.wait_until_healthy();
    });
    drop((held, without_vip));
    stage.down();
}

#[test]
fn http_ports_and_stops() {
    Stage::copy("proxy-stops").play(parts![chunked_requests, stopped_haproxy, unwatched_processes]);
}

/// In a version with the bug, every HTTP port closes the connection of a chunked request, and answers the same request without that header.
fn chunked_requests(stage: &mut Stage) {
    let address = stage.address("db01");
    stage.set("haproxy.version", json!("3.0.11"));
    stage.set("haproxy.health_port", json!(8404));
    stage.set("monitoring.allow_from", json!([address]));
    stage.run(APPLY).exits(0);
    let request = |endpoint: &str, path: &str, header: &str| {
        let mut command = stage.inside("db01", &["python3", "-c", REQUEST, endpoint, path, header]);
        crate::harness::Run::of(&mut command).exits(0).out.trim().to_owned()
    };
    let (health, metrics) = (format!("{address}:8404"), format!("{address}:8405"));
    for (endpoint, path, status) in [
        (health.as_str(), "/primary", "200"),
        (health.as_str(), "/alive", "200"),
        (metrics.as_str(), "/metrics", "200"),
        ("127.0.0.1:7000", "/quorate-alive", "200"),
        ("127.0.0.1:7000", "/", "401"),
    ] {
        assert_eq!(request(endpoint, path, ""), status, "{endpoint}{path}");
        for header in ["Transfer-Encoding: chunked", "transfer-encoding: Chunked"] {
            assert_eq!(request(endpoint, path, header), "rejected", "{endpoint}{path}");
        }
    }
    let login = format!("printf %s 'quorate:{}' | base64 -w 0", stage.secret_of("haproxy_stats"));
    assert_eq!(request("127.0.0.1:7000", "/", &format!("Authorization: Basic {}", stage.root("db01", &login))), "200");
}

/// The health check always succeeds here, so only the stop of the unit can move the VIP.
fn stopped_haproxy(stage: &mut Stage) {
    stage.template("keepalived/quorate-check", "exec 2>/dev/null", "exit 0");
    stage.run(APPLY).exits(0);
    let loses_vip = |command: &str| {
        let holder = stage.holder();
        stage.root(holder, command);
        until_within(SOON, "the VIP on another node", || {
            let holders = stage.holders();
            (!holders.is_empty() && !holders.contains(&holder)).then_some(())
        });
        holder
    };
    let stopped = loses_vip("systemctl stop haproxy");
    // A keepalived that starts while HAProxy is stopped must also notice its return.
    stage.root(stopped, "systemctl restart keepalived && systemctl start haproxy");
    let crashed = loses_vip("systemctl kill -s KILL haproxy");
    for node in [stopped, crashed] {
        stage.move_vip_to(node);
    }
    stage.built_in("keepalived/quorate-check");
    stage.run(APPLY).exits(0);
}

/// `verify` reports an old process without a watcher, and `apply` starts one for it without closing a session.
fn unwatched_processes(stage: &mut Stage) {
    let (holder, writer) = (stage.holder(), stage.writer());
    let start = writer.good();
    let drop_in = "/etc/systemd/system/haproxy.service.d/quorate-lifecycle.conf";
    let remove = format!("rm {drop_in} && systemctl daemon-reload && systemctl reload haproxy");
    // The watcher exits when its status file is gone.
    stage.root(holder, &format!("{remove} && rm -f /run/haproxy/watcher"));
    until("the warning", || stage.run(&["verify"]).out.contains("haproxy.watcher").then_some(()));
    stage.run(APPLY).exits(0);
    assert!(stage.wait_until_healthy().out.contains("from before a reload"));
    writer.since(start).assert_uninterrupted();
    assert_eq!(stage.holder(), holder);
}
