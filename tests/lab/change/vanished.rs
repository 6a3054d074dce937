//! Peers that vanish without a word: a standby that is cut off stalls no write, its readers are told, and the VIP's former holder keeps no slot.

use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::pools::Pool;
use super::stage::{NODES, Stage, VIP};
use super::table::APPLY;
use super::writer::{Client, Figures, Mark};
use crate::harness::{Run, until};

/// A peer that is gone is given up after 30 s.
const NOTICED: Duration = Duration::from_secs(45);
/// The longest silence between two acknowledged writes while the standby that commits wait for is cut off: PostgreSQL gives it up after 5 s,
/// and Patroni names another at its next turn, 10 s later at most.
const GAP_MS: u64 = 17_000;
/// Seconds from the end of a dead leader's lease until clients can write: a standby is promoted, and HAProxy sees it.
const PROMOTED: u64 = 8;
/// Sessions that are held on the replicas' port.
const READERS: u8 = 10;

/// The VIP moves away and back while a large pool is connected. If the first holder kept the dead sessions, they would use up its connection
/// limit, and the pool would wait in HAProxy's queue.
pub(super) fn former_holder(stage: &mut Stage) {
    let pool = Pool::start(stage);
    for _ in 0..2 {
        let holder = stage.holder();
        stage.root(holder, "systemctl restart keepalived");
        until("another holder", Duration::from_secs(15), || (stage.holder() != holder).then_some(()));
        pool.back(Duration::from_secs(5));
        // The restarted keepalived must be ready to take the VIP back.
        until("keepalived", Duration::from_secs(15), || {
            stage
                .root(holder, "journalctl -u keepalived -o cat | grep Entering | tail -n 1")
                .contains("BACKUP")
                .then_some(())
        });
    }
    let leader = stage.leader();
    let count = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pool'";
    let began = Instant::now();
    until("the former holder's sessions end", Duration::from_secs(5), || {
        let sessions: usize = stage.sql(leader, count)?.parse().ok()?;
        (sessions <= usize::from(Pool::WORKERS)).then_some(())
    });
    eprintln!("vanished: the former holder's sessions ended after {:.0} s", began.elapsed().as_secs_f64());
}

/// The VIP moves while a client waits for an answer. The client gets an error instead of waiting for ever, also if HAProxy restarts.
pub(super) fn awaited_answer(stage: &mut Stage) {
    let password = format!("PGPASSWORD={}", stage.secret_of("role_lab"));
    let login = format!("host={VIP} port=5000 user=lab dbname=lab");
    let psql = "exec timeout 15 /usr/lib/postgresql/*/bin/psql -XAtd \"$1\" -c \"$2\"";
    let asked = "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT pg_sleep%'";
    for (seconds, then) in [(20, "true"), (21, "systemctl restart haproxy")] {
        let (leader, holder) = (stage.leader(), stage.holder());
        let question = format!("SELECT pg_sleep({seconds}), 'answered'");
        let mut client = stage.beside(holder, &["env", &password, "sh", "-c", psql, "sh", &login, &question]);
        let client = client.stdout(Stdio::piped()).spawn().expect("a client");
        until("the question", Duration::from_secs(10), || (stage.sql(leader, asked)? == "1").then_some(()));
        stage.root(holder, "systemctl stop keepalived");
        until("another holder", Duration::from_secs(15), || (stage.holder() != holder).then_some(()));
        stage.root(holder, then);
        let told = client.wait_with_output().expect("the client's end");
        stage.root(holder, "systemctl start keepalived");
        assert_ne!(told.status.code(), Some(124), "the client hangs: {then}");
        assert_eq!(told.status.code(), Some(2), "psql must report a lost connection: {then}");
        let version: u32 =
            stage.sql(leader, "SHOW server_version_num").and_then(|text| text.parse().ok()).expect("a version");
        if version < 140_000 {
            // Without client_connection_check_interval, the query outlives its connection. See docs/limits.md.
            stage.sql(leader, &asked.replace("count(*)", "pg_terminate_backend(pid)"));
        }
        until("the end of the query", Duration::from_secs(10), || (stage.sql(leader, asked)? == "0").then_some(()));
    }
}

/// No replica can be read: with `haproxy.replica_fallback` the leader answers at the replicas' port, until one is back.
pub(super) fn replicas(stage: &mut Stage) {
    stage.set("haproxy.replica_fallback", json!(true));
    stage.run(APPLY).exits(0);
    let reader = Client::start(stage, "login", 5001, 1);
    let answered = |who: &str, by: &str| {
        let from = reader.now();
        until(by, Duration::from_secs(30), || {
            reader.lines(from).iter().any(|line| line.split(' ').nth(1) == Some(who)).then_some(())
        });
    };
    let leader = stage.leader();
    let others = || NODES.into_iter().filter(|node| *node != leader);
    others().for_each(|node| drop(stage.root(node, "systemctl stop patroni")));
    answered("ok", "an answer of the leader");
    others().for_each(|node| drop(stage.root(node, "systemctl start patroni")));
    answered("replica", "an answer of a replica");
    stage.run(&["verify", "--wait", "60"]).exits(0);
    stage.set("haproxy.replica_fallback", Value::Null);
    stage.run(APPLY).exits(0);
}

/// A standby that is cut off stalls writes for seconds, not for a minute. Members of etcd find each other late after that.
pub(super) fn standby(stage: &mut Stage) {
    // The readers have one address, and must use both replicas.
    stage.set("haproxy.replica_balance", json!("leastconn"));
    // With the timings that everybody has.
    stage.set("timings.loop_wait", Value::Null);
    stage.run(APPLY).exits(0);
    let gap = cut_off(stage);
    assert!(gap < GAP_MS, "writes stalled for {gap} ms");
    stage.run(&["verify", "--wait", "120"]).exits(0);
}

/// Cuts a standby's line, so that no packet says that it is gone, and demands that its readers are told; returns the longest silence between
/// two acknowledged writes meanwhile, in milliseconds.
pub(super) fn cut_off(stage: &Stage) -> u64 {
    let writer = Client::start(stage, "write", 5000, 1);
    let readers = Client::start(stage, "held", 5001, READERS);
    let heard = |from: Mark, limit: Duration| {
        until("a word in every held session", limit, || {
            let lines = readers.lines(from);
            let told = |reader: u8| lines.iter().any(|line| line.split(' ').nth(1) == Some(&reader.to_string()));
            let cut = readers.lines(Mark::default()).into_iter().filter(|line| line.contains(" cut "));
            let gone: Vec<String> = cut.filter_map(|line| line.split(' ').nth(1).map(str::to_owned)).collect();
            (1..=READERS).all(|reader| told(reader) || gone.contains(&reader.to_string())).then_some(gone.len())
        })
    };
    heard(Mark::default(), Duration::from_secs(30));
    let (leader, holder) = (stage.leader(), stage.holder());
    // The one that commits wait for, if there is one such.
    let order = "SELECT application_name FROM pg_stat_replication ORDER BY sync_state = 'sync' DESC, application_name";
    let standbys = stage.sql(leader, order).expect("the leader answers");
    let standby = standbys.lines().find(|name| *name != holder).expect("a standby without the VIP").to_owned();
    let (mark, from, began) = (writer.good(), readers.now(), Instant::now());
    stage.line(&standby, false);
    let gone = heard(from, Duration::from_secs(1) + NOTICED);
    let told = began.elapsed().as_secs_f64();
    let figures = Figures::of(&writer.since(mark));
    stage.line(&standby, true);
    eprintln!(
        "vanished: {standby} was cut off: longest silence {} ms, {gone} of {READERS} readers were told within {told:.0} s",
        figures.gap_ms
    );
    assert!(gone > 0, "no reader was on {standby}: the test shows nothing");
    assert_eq!(figures.lost(stage), Vec::<u64>::new());
    figures.gap_ms
}

/// The leader's host is cut off without a word, with each preset: another leads as soon as its lease has run out. So it does where that host had the
/// VIP too, as after an installation.
pub(super) fn leader_by_preset(stage: &mut Stage) {
    stage.set("timings.loop_wait", Value::Null);
    let rounds = [
        ("fast", 20, "sync", false),
        ("normal", 30, "sync", false),
        ("safe", 60, "sync", false),
        ("normal", 30, "sync", true),
        ("normal", 30, "quorum", false),
    ];
    for (preset, lease, durability, with_vip) in rounds {
        stage.set("timings.preset", json!(preset));
        stage.set("durability", json!(durability));
        stage.run(APPLY).exits(0);
        let leader = if with_vip { stage.leader_with_vip() } else { stage.leader_without_vip() };
        let writer = Client::start(stage, "write", 5000, 1);
        let mark = writer.good();
        stage.line(leader, false);
        let failed = || writer.lines(mark).iter().any(|line| !line.contains(" acked ")).then_some(());
        until("a write that is not acknowledged", Duration::from_secs(10), failed);
        let late = Instant::now() + Duration::from_secs(lease + PROMOTED);
        while Instant::now() < late && !writer.lines(mark).iter().rev().take(3).all(|line| line.contains(" acked ")) {
            std::thread::sleep(Duration::from_millis(500));
        }
        if Instant::now() >= late {
            let others = NODES.into_iter().filter(|node| *node != leader);
            let told =
                others.map(|node| stage.root(node, "patronictl list; journalctl -u patroni -n 40 --no-pager -o cat"));
            eprintln!("{}{}", stage.run(&["status"]).out, told.collect::<Vec<_>>().join("\n"));
        }
        let figures = Figures::of(&writer.since(mark));
        let back = writer.good();
        // Whoever is cut off keeps it until then.
        assert_eq!(stage.holders().len(), 1 + usize::from(with_vip), "{:?}", stage.holders());
        stage.line(leader, true);
        until("one holder of the VIP", Duration::from_secs(10), || (stage.holders().len() == 1).then_some(()));
        eprintln!("vanished: the leader, {preset}, {durability}, with the VIP: {with_vip}: {figures:?}");
        figures.paused_at_most(1, 1000 * (lease + PROMOTED));
        assert_eq!(figures.lost(stage), Vec::<u64>::new());
        stage.root(leader, "systemctl start keepalived");
        stage.run(&["verify", "--wait", "120"]).exits(0);
        let figures = Figures::of(&writer.since(back));
        eprintln!("vanished: its line healed: {figures:?}");
        figures.paused_at_most(1, 5_000);
        assert_eq!((figures.lost(stage), stage.holders().len()), (Vec::<u64>::new(), 1));
    }
}

/// With `sync-strict`, no commit is acknowledged that no standby has.
pub(super) fn no_standby(stage: &mut Stage) {
    stage.set("durability", json!("sync-strict"));
    stage.run(APPLY).exits(0);
    let leader = stage.leader();
    let others = || NODES.into_iter().filter(|node| *node != leader);
    let writer = Client::start(stage, "write", 5000, 1);
    writer.good();
    others().for_each(|node| drop(stage.root(node, "systemctl stop patroni")));
    let alone = writer.now();
    until("a write that is not acknowledged", Duration::from_secs(10), || {
        (writer.lines(alone).len() > 2).then_some(())
    });
    let lines = writer.lines(alone);
    assert!(lines.iter().all(|line| !line.contains(" acked ")), "{lines:?}");
    others().for_each(|node| drop(stage.root(node, "systemctl start patroni")));
    writer.good();
    stage.run(&["verify", "--wait", "60"]).exits(0);
}

/// A client without any limit of its own connects to a leader whose host has vanished: once HAProxy marks that down, it has to tell the client.
pub(super) fn leader(stage: &mut Stage) {
    // So long that the client is still connecting at that moment.
    stage.set("haproxy.timeout_connect", json!("4s"));
    stage.run(APPLY).exits(0);
    let leader = stage.leader_without_vip();
    stage.line(leader, false);
    let words = Stage::python(CONNECTS, VIP);
    let told = Run::of(&mut stage.beside(stage.holder(), &words.each_ref().map(String::as_str)));
    stage.line(leader, true);
    stage.root(leader, "systemctl start keepalived");
    stage.run(&["verify", "--wait", "60"]).exits(0);
    assert_eq!(told.exits(0).out.trim(), "closed", "what a client has from a host that vanished");
    stage.set("haproxy.timeout_connect", Value::Null);
    stage.run(APPLY).exits(0);
}

/// Asks PostgreSQL whether it speaks TLS, and says what came of it within half a minute.
const CONNECTS: &str = r#"
import socket, sys
with socket.create_connection((sys.argv[1], 5000), timeout=30) as line:
    try:
        line.sendall(b"\x00\x00\x00\x08\x04\xd2\x16\x2f")
        print("answered" if line.recv(1) else "closed")
    except ConnectionResetError:
        print("closed")
    except TimeoutError:
        print("nothing")
"#;
