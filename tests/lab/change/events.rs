//! All kinds of clients at once, through everything that happens to a cluster: who hung, who was cut without need, how long nobody could
//! write, and which acknowledged rows are gone.

use std::ops::Range;

use serde_json::{Value, json};

use super::held::Held;
use super::pools::Pool;
use super::stage::Stage;
use super::table::{APPLY, drawn};

use crate::harness::until;
use crate::safety::{Client, Mode};

/// Something that happens to a cluster.
pub(crate) struct Event {
    name: &'static str,
    /// Makes it happen for the nth time.
    happen: fn(&mut Stage, usize),
    spares: Spares,
}

/// Which sessions an event leaves alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Spares {
    /// All: it must cut none.
    All,
    /// Those of the replicas' port, and logins there.
    Readers,
    /// None that goes through the node it concerns.
    None,
}

impl Spares {
    /// The places of those ports among the two: 5000, 5001.
    fn ports(self) -> Range<usize> {
        match self {
            Self::All => 0..2,
            Self::Readers => 1..2,
            Self::None => 0..0,
        }
    }
}

impl Event {
    const fn new(name: &'static str, spares: Spares, happen: fn(&mut Stage, usize)) -> Self {
        Self { name, happen, spares }
    }
}

const HEAD: [&str; 4] = ["event", "times", "longest wait of the pool, ms", "write outage, ms"];

/// A restart parameter by the tool: a rolling restart with a switchover.
pub(crate) const RESTART: Event = Event::new("apply: a restart parameter", Spares::None, |stage, time| {
    apply(stage, "postgresql.parameters.track_activity_query_size", json!(2048 * (time + 1)));
});
/// Patroni's own switchover, without the tool.
pub(crate) const SWITCHOVER: Event = Event::new("patronictl switchover", Spares::None, |stage, _| {
    let leader = stage.leader();
    let (status, answer) = stage.patroni(leader, "POST", "/switchover", Some(&json!({"leader": leader})));
    assert_eq!(status, 200, "{answer}");
    until("another leader", || (stage.leader() != leader).then_some(()));
});
/// PostgreSQL dies on the leader, and comes back there.
pub(crate) const KILLED: Event = Event::new("postmaster killed", Spares::Readers, |stage, _| {
    stage.kill_postmaster();
    stage.leader();
});
/// A reload of HAProxy by the tool.
const RELOAD: Event = Event::new("apply: a reload", Spares::All, |stage, time| {
    apply(stage, "haproxy.timeout_queue", json!(format!("{}s", 11 + time)));
});
const SETTING: Event = Event::new("apply: a setting", Spares::All, |stage, time| {
    apply(stage, "postgresql.parameters.work_mem", json!(format!("{}MB", 8 + time)));
});
const MANAGER: Event = Event::new("apply: Patroni restarts", Spares::All, |stage, time| {
    own_unit(stage, "patroni", time);
});
const ROUTER: Event =
    Event::new("apply: HAProxy restarts", Spares::None, |stage, time| own_unit(stage, "haproxy", time));
const HOLDER: Event = Event::new("apply: keepalived restarts", Spares::None, |stage, time| {
    own_unit(stage, "keepalived", time);
});

/// What a bench of clients goes through, and how often.
pub(crate) const ALL: &[(&Event, usize)] = &[
    (&RELOAD, 20),
    (&SETTING, 2),
    (&MANAGER, 2),
    (&ROUTER, 2),
    (&HOLDER, 2),
    (&RESTART, 2),
    (&SWITCHOVER, 10),
    (&KILLED, 3),
];

fn apply(stage: &mut Stage, key: &str, value: Value) {
    stage.set(key, value);
    stage.run(APPLY).exits(0);
}

/// Another environment for a service: it has to restart.
fn own_unit(stage: &mut Stage, component: &str, time: usize) {
    let template = format!("{component}/{component}.service");
    stage.template(&template, "[Install]\n", &format!("[Service]\nEnvironment=LAB_EVENT={time}\n[Install]\n"));
    stage.run(APPLY).exits(0);
}

/// Runs each event once.
pub(crate) fn each_once(stage: &mut Stage) {
    run(stage, &ALL.iter().map(|(event, _)| (*event, 1)).collect::<Vec<_>>());
}

/// Runs the events that move or restart the leader.
pub(crate) fn leader_changes(stage: &mut Stage) {
    run(stage, &[(&RESTART, 1), (&SWITCHOVER, 1), (&KILLED, 1)]);
}

/// Runs events under all kinds of clients. No client may hang, and those that an event spares may see no error.
pub(crate) fn run(stage: &mut Stage, events: &[(&Event, usize)]) {
    let (pool, writer) = (Pool::start(stage), stage.writer());
    let logins = [5000, 5001].map(|port| stage.client(Mode::Login, port, 1));
    let mut table = vec![HEAD.map(str::to_owned)];
    for (event, times) in events {
        let spared = event.spares.ports();
        let held = (!spared.is_empty()).then(|| Held::start(stage));
        let (mut wait_ms, mut gap_ms) = (0, 0);
        for time in 0..*times {
            eprintln!("event: {} {time}", event.name);
            let (mark, marks, from) = (writer.good(), logins.each_ref().map(Client::good), pool.wait_for_all());
            (event.happen)(stage, time);
            pool.wait_for_all();
            wait_ms = wait_ms.max(pool.longest_wait_ms(from));
            gap_ms = gap_ms.max(writer.since(mark).figures().gap_ms);
            for port in spared.clone() {
                logins[port].since(marks[port]).assert_uninterrupted();
            }
            stage.wait_until_healthy();
        }
        assert_eq!(held.map_or_default(|held| held.cut(spared)), [""; 0], "{}", event.name);
        table.push([event.name.to_owned(), times.to_string(), wait_ms.to_string(), gap_ms.to_string()]);
    }
    eprintln!("\n{}", drawn(&table));
}
