//! Two clusters side by side, with the default timings. Each event happens to one and then to the other, five times.

use std::path::PathBuf;
use std::process::Command;

use serde_json::json;

use crate::base::hosts_with_packages;
use crate::change::previous::released_binary;
use crate::change::scenario::selected;
use crate::change::stage::Stage;
use crate::change::workload::client;
use crate::harness::{Run, binary, wait_until_healthy};

const PAIRS: usize = 5;
const COMMITS: &str = "commits per second";
const EVENTS: &[&str] = &["switchover", "stop-patroni", "isolate-leader", "isolate-standby", COMMITS];

/// A cluster, and the program that manages it.
struct Side {
    stage: Stage,
    program: PathBuf,
}

impl Side {
    fn install(name: &str, program: PathBuf, durability: Option<&str>) -> Self {
        let mut side = Self { stage: Stage::for_clients(hosts_with_packages(name, 3)), program };
        side.stage.set("durability", json!(durability));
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

    /// Returns the commits per second of eight clients, or the write outage of a drill in milliseconds.
    fn measure(&self, event: &str) -> u64 {
        self.wait_until_healthy();
        if event == COMMITS {
            let pgbench = r"pgbench -n -c 8 -T 8 -f <(echo 'INSERT INTO pooled VALUES (1)') | sed -n 's/^tps = \([0-9]*\).*/\1/p'";
            return Run::of(&mut client(&self.stage, pgbench)).exits(0).out.trim().parse().expect("a number");
        }
        let writer = self.stage.writer();
        let mark = writer.good();
        self.run(&["drill", "run", event, "--yes"]).exits(0);
        writer.since(mark).figures().gap_ms
    }
}

fn compare(sides: [Side; 2]) {
    for event in selected(EVENTS, |event| event) {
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
    compare(["sync-strict", "quorum-strict"].map(|mode| Side::install(mode, binary(), Some(mode))));
}

#[test]
fn released_default() {
    compare([Side::install("bench-old", released_binary(), None), Side::install("bench-new", binary(), None)]);
}
