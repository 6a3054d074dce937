//! Two clusters side by side, with the default timings. Each event happens to one and then to the other, five times.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use crate::base::hosts_with_packages;
use crate::change::previous::released_binary;
use crate::change::scenario::selected;
use crate::change::stage::Stage;
use crate::change::workload::client;
use crate::harness::{Run, binary, wait_until_healthy};

const PAIRS: usize = 5;
const COMMITS: &str = "commits per second";
const EVENTS: &[&str] = &["switchover", "stop-patroni", "isolate-leader", "isolate-standby", COMMITS];
/// The built-in scripts of pgbench.
const POOLED: &[&str] = &["select-only", "tpcb-like"];

/// A cluster, and the program that manages it.
struct Side {
    stage: Stage,
    program: PathBuf,
}

impl Side {
    fn install(name: &str, program: PathBuf, (key, value): (&str, Value)) -> Self {
        let mut side = Self { stage: Stage::for_clients(hosts_with_packages(name, 3)), program };
        side.stage.set(key, value);
        side.run(&["apply", "--yes"]).exits(0);
        side.stage.watch();
        side
    }

    fn run(&self, verb: &[&str]) -> Run {
        Run::of(Command::new(&self.program).arg("-i").arg(self.stage.written("inventory")).args(verb))
    }

    fn wait_until_healthy(&self) -> Run {
        wait_until_healthy(&self.stage.written("inventory"), |verb| self.run(verb))
    }

    /// Returns the transactions per second of eight clients, or the write outage of a drill in milliseconds.
    fn measure(&self, event: &str) -> u64 {
        self.wait_until_healthy();
        let rate = |pgbench: &str| {
            let script = format!(r"{pgbench} -n -c 8 -T 8 | sed -n 's/^tps = \([0-9]*\).*/\1/p'");
            Run::of(&mut client(&self.stage, &script)).exits(0).out.trim().parse().expect("a number")
        };
        if event == COMMITS {
            return rate("echo 'INSERT INTO pooled VALUES (1)' | pgbench -f -");
        } else if POOLED.contains(&event) {
            return rate(&format!("pgbench -qi -s 8 && pgbench -p 6432 -M prepared -b {event}"));
        }
        let writer = self.stage.writer();
        let mark = writer.good();
        self.run(&["drill", "run", event, "--yes"]).exits(0);
        writer.since(mark).figures().gap_ms
    }
}

fn compare(events: &'static [&'static str], sides: [Side; 2]) {
    for event in selected(events, |event| event) {
        let pairs = [(); PAIRS].map(|()| sides.each_ref().map(|side| side.measure(event)));
        let [first, second] = [0, 1].map(|side| {
            let mut figures = pairs.map(|pair| pair[side]);
            figures.sort_unstable();
            figures[PAIRS / 2]
        });
        eprintln!("{event}: medians {first} and {second} ({} %), pairs {pairs:?}", 100 * second / first.max(1));
    }
    for side in sides {
        side.stage.lab().stop_watching_after(|| side.wait_until_healthy());
        side.stage.into_lab().down();
    }
}

#[test]
fn strict_modes() {
    compare(
        EVENTS,
        ["sync-strict", "quorum-strict"].map(|mode| Side::install(mode, binary(), ("durability", json!(mode)))),
    );
}

/// Returns a cluster of the last release and one of this build.
fn old_and_new(key: &str, value: &Value) -> [Side; 2] {
    [("bench-old", released_binary()), ("bench-new", binary())]
        .map(|(name, program)| Side::install(name, program, (key, value.clone())))
}

#[test]
fn released_default() {
    compare(EVENTS, old_and_new("durability", &Value::Null));
}

#[test]
fn released_pooler() {
    compare(POOLED, old_and_new("pgbouncer", &json!("on")));
}
