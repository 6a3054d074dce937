//! All kinds of clients at once, through everything that happens to a cluster: who hung, who was cut without need, how long nobody could
//! write, and which acknowledged rows are gone.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use serde_json::{Value, json};

use super::held::Held;
use super::pools::Pool;
use super::stage::Stage;
use super::table::{APPLY, drawn};
use super::vanished;
use super::writer::{Client, Figures};
use crate::harness::until;

/// How long after the leader has moved the last connection of a pool may be back: HAProxy asks every second who leads, waits a second before it
/// repeats a try, and each worker writes a row a second.
const BACK: Duration = Duration::from_secs(4);

/// Something that happens to a cluster.
pub(super) struct Event {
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

const HEAD: [&str; 7] = ["event", "times", "pool back s", "held cut", "logins failed", "write gap ms", "rows lost"];

/// A restart parameter by the tool: a rolling restart with a switchover.
pub(super) const RESTART: Event = Event::new("apply: a restart parameter", Spares::None, |stage, time| {
    apply(stage, "postgresql.parameters.track_activity_query_size", json!(2048 * (time + 1)));
});
/// Patroni's own switchover, without the tool.
pub(super) const SWITCHOVER: Event = Event::new("patronictl switchover", Spares::None, |stage, _| {
    let leader = stage.leader();
    let (status, answer) = stage.patroni(leader, "POST", "/switchover", Some(&json!({"leader": leader})));
    assert_eq!(status, 200, "{answer}");
    until("another leader", Duration::from_secs(30), || (stage.leader() != leader).then_some(()));
});
/// PostgreSQL dies on the leader, and comes back there.
pub(super) const KILLED: Event = Event::new("postmaster killed", Spares::Readers, |stage, _| {
    let leader = stage.leader();
    stage.root(leader, "kill -9 $(head -n 1 /var/lib/postgresql/*/lab/postmaster.pid)");
    until("the end of PostgreSQL", Duration::from_secs(5), || stage.sql(leader, "SELECT 1").is_none().then_some(()));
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
pub(super) const ALL: &[(&Event, usize)] = &[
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

/// Measures what each way to commit costs: how long nobody can write at a switchover, and while a standby is cut off without a word.
pub(super) fn durability(stage: &mut Stage) {
    const TIMES: usize = 4;
    // The readers have one address, and must use both replicas.
    stage.set("haproxy.replica_balance", json!("leastconn"));
    let mut table = vec![["durability", "switchover ms", "standby cut off ms"].map(str::to_owned)];
    for (round, mode) in ["quorum", "sync"].into_iter().enumerate() {
        apply(stage, "durability", json!(mode));
        let writer = Client::start(stage, "write", 5000, 1);
        let gaps: Vec<String> = (0..TIMES)
            .map(|time| {
                let mark = writer.good();
                (RESTART.happen)(stage, round * TIMES + time);
                Figures::of(&writer.since(mark)).gap_ms.to_string()
            })
            .collect();
        drop(writer);
        let cut_off = vanished::cut_off(stage);
        stage.run(&["verify", "--wait", "120"]).exits(0);
        table.push([mode.to_owned(), gaps.join(" "), cut_off.to_string()]);
    }
    eprintln!("\n{}", drawn(&table));
}

/// Runs events under all clients and demands that none hangs, none is cut without need, and no acknowledged row is lost.
pub(super) fn run(stage: &mut Stage, events: &[(&Event, usize)]) {
    let pool = Pool::start(stage);
    let writer = Client::start(stage, "write", 5000, 1);
    let logins = [5000, 5001].map(|port| Client::start(stage, "login", port, 1));
    let mut table = vec![HEAD.map(str::to_owned)];
    let (mut wrong, mut failed_logins) = (Vec::new(), 0);
    for (event, times) in events {
        let spared = event.spares.ports();
        let held = spared.start.lt(&spared.end).then(|| Held::start(stage));
        let (mut back, mut failed, mut gap, mut lost) = (0.0_f64, 0, 0, BTreeSet::new());
        for time in 0..*times {
            eprintln!("event: {} {time}", event.name);
            let (mark, marks) = (writer.good(), logins.each_ref().map(Client::good));
            (event.happen)(stage, time);
            back = back.max(pool.back(BACK));
            let figures = Figures::of(&writer.since(mark));
            gap = gap.max(figures.gap_ms);
            lost.extend(figures.lost(stage));
            for port in spared.clone() {
                let tries = logins[port].since(marks[port]);
                for line in tries.iter().filter(|line| line.split(' ').nth(1) == Some("failed")) {
                    eprintln!("{}: a login at port {}: {line}", event.name, 5000 + port);
                    failed += 1;
                }
            }
            stage.run(&["verify", "--wait", "60"]).exits(0);
        }
        let cut = held.map_or(0, |held| held.cut(spared).len());
        if cut + lost.len() > 0 {
            wrong.push(event.name);
        }
        failed_logins += failed;
        table.push([
            event.name.to_owned(),
            times.to_string(),
            format!("{back:.1}"),
            cut.to_string(),
            failed.to_string(),
            gap.to_string(),
            lost.len().to_string(),
        ]);
    }
    eprintln!("\n{}", drawn(&table));
    assert!(wrong.is_empty(), "clients suffered without need: {}", wrong.join(", "));
    crate::stalls::assert_timely(
        failed_logins == 0,
        format_args!("{failed_logins} logins failed or took more than a second"),
    );
}
