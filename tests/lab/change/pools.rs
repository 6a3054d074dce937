//! A pool of connections without a connect timeout: the kind of client that hangs for ever if nobody answers it.

use serde_json::{Value, json};

use super::stage::Stage;
use super::table::APPLY;
use crate::harness::until;
use crate::safety::{Client, Mark, Mode};

/// The pool's client program.
pub(crate) struct Pool(Client);

impl Pool {
    /// Its connections: most of what HAProxy lets through to a server that has PostgreSQL's own hundred.
    pub(crate) const WORKERS: u8 = 85;

    /// Opens all connections.
    #[track_caller]
    pub(crate) fn start(stage: &Stage) -> Self {
        let pool = Self(stage.client(Mode::Pool, 5000, Self::WORKERS));
        pool.wait_for_all();
        pool
    }

    /// Waits until every worker has written another row, which a worker that hangs never does. Returns the position before these rows.
    #[track_caller]
    pub(crate) fn wait_for_all(&self) -> Mark {
        let (from, workers) = (self.0.now(), usize::from(Self::WORKERS));
        until("a row of every worker of the pool", || {
            (self.0.successes_by_worker(from).len() == workers).then_some(from)
        })
    }

    /// Returns the longest time between two rows of one worker, without its pause of one second.
    pub(crate) fn longest_wait_ms(&self, from: Mark) -> u64 {
        let times = self.0.successes_by_worker(from);
        let gaps = times.values().flat_map(|times| times.windows(2).map(|pair| pair[1] - pair[0]));
        gaps.max().unwrap_or_default().saturating_sub(1000)
    }
}

/// More clients than a port takes: `verify` says that it is full, and all is well again once they are fewer.
pub(crate) fn full_port(stage: &mut Stage) {
    stage.set("haproxy.max_connections", json!(60));
    stage.run(APPLY).exits(0);
    let crowd = stage.client(Mode::Held, 5000, 60);
    let full = until("a full port", || {
        let told = stage.run(&["verify"]);
        Some(told).filter(|told| told.out.contains(" is at its connection limit"))
    });
    assert!(full.code == 12 && full.out.contains("port 5000 on"), "{}", full.out);
    drop(crowd);
    stage.wait_until_healthy();
    stage.set("haproxy.max_connections", Value::Null);
    stage.run(APPLY).exits(0);
}
