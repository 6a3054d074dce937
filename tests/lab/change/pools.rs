//! A pool of connections without a connect timeout: the kind of client that hangs for ever if nobody answers it.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::stage::Stage;
use super::table::APPLY;
use super::writer::{Client, written};
use crate::harness::until;
use crate::stalls::assert_timely;

/// Who has no answer for so long hangs.
const HANGS: Duration = Duration::from_secs(40);

/// The pool's client program.
pub(super) struct Pool(Client);

impl Pool {
    /// Its connections: most of what HAProxy lets through to a server that has PostgreSQL's own hundred.
    pub(super) const WORKERS: u8 = 85;

    /// Opens all connections.
    pub(super) fn start(stage: &Stage) -> Self {
        let began = Instant::now();
        let client = Client::start(stage, "pool", 5000, Self::WORKERS);
        let all = || written(&client.lines(client.begun())).len() == usize::from(Self::WORKERS);
        until("the whole pool", HANGS, || all().then_some(()));
        eprintln!("{} connections are made in {:.1} s here", Self::WORKERS, began.elapsed().as_secs_f64());
        Self(client)
    }

    /// Demands that every worker writes within a limit from now on, and returns after how many seconds the last one did; says of those that
    /// do not whether they are late or hang.
    #[track_caller]
    pub(super) fn back(&self, limit: Duration) -> f64 {
        let (from, began) = (self.0.now(), Instant::now());
        let rows = || written(&self.0.lines(from));
        while rows().len() < usize::from(Self::WORKERS) && began.elapsed() < HANGS {
            std::thread::sleep(Duration::from_millis(100));
        }
        let rows = rows();
        let hang: Vec<u8> = (1..=Self::WORKERS).filter(|worker| !rows.contains_key(worker)).collect();
        assert!(hang.is_empty(), "{} of {} connections hang: {hang:?}", hang.len(), Self::WORKERS);
        let clock = self.0.clock(from);
        let took = |times: &Vec<u64>| Duration::from_millis(times[0].saturating_sub(clock));
        let last = rows.values().map(took).max().unwrap_or_default().as_secs_f64();
        let late: Vec<u8> = rows.iter().filter(|(_, times)| took(times) > limit).map(|(worker, _)| *worker).collect();
        assert_timely(
            late.is_empty(),
            format_args!("{} connections are back after {last:.1} s only: {late:?}", late.len()),
        );
        last
    }
}

/// More clients than a port takes: `verify` says that it is full, and all is well again once they are fewer.
pub(super) fn full_port(stage: &mut Stage) {
    stage.set("haproxy.max_connections", json!(60));
    stage.run(APPLY).exits(0);
    let crowd = Client::start(stage, "held", 5000, 60);
    let full = until("a full port", Duration::from_secs(30), || {
        let told = stage.run(&["verify"]);
        Some(told).filter(|told| told.out.contains(" is at its connection limit"))
    });
    assert!(full.code == 12 && full.out.contains("port 5000 on"), "{}", full.out);
    drop(crowd);
    stage.run(&["verify", "--wait", "60"]).exits(0);
    stage.set("haproxy.max_connections", Value::Null);
    stage.run(APPLY).exits(0);
}
