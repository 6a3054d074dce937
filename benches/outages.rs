//! Write outages as an independent client sees them. `benches/outages.sh` runs these one at a time, and prints their figures.
//!
//! They are compiled with the lab tests, whose scenarios and safety checks they use. No figure makes them fail.

use serde_json::{Value, json};

use crate::base::Base;
use crate::change::scenario::selected;
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::change::{drivers, events, vanished};
use crate::harness::fed;
use crate::shards::{sites, upgrade};

/// Returns the longest pause of the writer during an event, in milliseconds.
fn outage_ms(stage: &mut Stage, event: impl FnOnce(&mut Stage)) -> u64 {
    let writer = stage.writer();
    let mark = writer.good();
    event(stage);
    writer.since(mark).figures().gap_ms
}

fn apply(stage: &mut Stage, key: &str, value: Value) {
    stage.set(key, value);
    stage.run(APPLY).exits(0);
}

#[test]
fn clients() {
    Stage::copy("bench-clients").play(&[("events", |stage| events::run(stage, events::ALL))]);
}

#[test]
fn drivers() {
    Stage::copy("bench-drivers").play(&[("drivers", drivers::run)]);
}

#[test]
fn presets() {
    let mut stage = Stage::copy("bench-presets");
    stage.set("timings.loop_wait", Value::Null);
    for preset in ["fast", "normal", "safe"] {
        apply(&mut stage, "timings.preset", json!(preset));
        eprintln!("{preset}: an isolated leader stops writes for {} ms", vanished::isolate_leader(&stage, false));
    }
    stage.down();
}

#[test]
fn durability() {
    let mut stage = Stage::copy("bench-modes");
    // The readers have one address, and must use both replicas.
    stage.set("haproxy.replica_balance", json!("leastconn"));
    for mode in ["quorum", "sync"] {
        apply(&mut stage, "durability", json!(mode));
        let switch_over = |stage: &mut Stage| drop(stage.run(&["switchover", "--yes"]).exits(0));
        let switchovers = [(); 4].map(|()| outage_ms(&mut stage, switch_over));
        eprintln!("{mode}: switchovers {switchovers:?} ms, an isolated standby {} ms", vanished::cut_off(&stage));
        stage.wait_until_healthy();
    }
    stage.down();
}

#[test]
fn tls() {
    let mut stage = Stage::copy("bench-tls");
    for mode in ["off", "allow", "off", "allow"] {
        eprintln!("tls {mode}: {} ms", outage_ms(&mut stage, |stage| apply(stage, "tls", json!(mode))));
    }
    stage.down();
}

/// Compares the outage that quorate reports with the one that the independent client sees.
#[test]
fn reported_outages() {
    let mut stage = Stage::copy("bench-drills");
    for drill in quorate::health::drill::Drill::WORDS {
        let mut reported = Value::Null;
        let seen = outage_ms(&mut stage, |stage| {
            let run = stage.run(&["drill", "run", drill, "--yes", "--json"]).exits(0);
            reported = run.records("drill")[0]["write_outage_ms"].clone();
        });
        eprintln!("{drill}: quorate reports {reported} ms, the independent client saw {seen} ms");
    }
    stage.down();
}

/// Measures the pause of a major upgrade beside its prediction, and beside a plain `pg_upgrade --link` of the same files.
#[test]
fn major_upgrade() {
    let mut stage = upgrade::with_pooler_and_backups(Stage::copy_of(Base::Fifteen, "bench-upgrade"));
    let sizes: &[(&str, u32, u32)] = &[("small", 100, 100), ("many", 100, 10_000), ("large", 5000, 100)];
    for (_, megabytes, tables) in selected(sizes, |(name, ..)| name) {
        // With this fill factor, a page of 8 KiB has one row. So the data is loaded and archived quickly.
        let load = format!(
            r"DROP DATABASE IF EXISTS bench; CREATE DATABASE bench; \connect bench
            SET synchronous_commit = off;
            CREATE TABLE large WITH (fillfactor = 10) AS SELECT repeat('x', 500) FROM generate_series(1, {megabytes} * 128);
            SELECT format('CREATE TABLE t%s (id int PRIMARY KEY)', n) FROM generate_series(2, {tables}) n \gexec"
        );
        let psql = "cd / && runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1";
        fed(&mut stage.lab().shell(stage.leader(), psql), &load).exits(0);
        stage.wait_for_replay();
        stage.wait_until_healthy();
        upgrade::require_version(&mut stage, 17);
        let rehearsal = stage.run(&[upgrade::REHEARSE, &["--json"]].concat()).exits(0).records("result").remove(0);
        let pause = upgrade::change_version(&stage, upgrade::UPGRADE)["pause_ms"].clone();
        eprintln!(
            "{megabytes} MB, {tables} tables: pause {pause} ms, predicted {} ms, pg_upgrade alone {} ms",
            rehearsal["predicted_pause_ms"], rehearsal["pg_upgrade_ms"]
        );
        let _pause = stage.safety().pause();
        stage.run(upgrade::UNDO).exits(0);
        stage.safety().accept_missing_rows(stage.lab());
        upgrade::require_version(&mut stage, 15);
        stage.run_services(stage.leader(), "quorate-backup");
    }
    stage.down();
}

/// Each method switches to the standby site and back. The writer stays connected to the first site's proxies.
#[test]
fn site_switchover() {
    let mut stage = sites::copy("bench-sites");
    for _ in 0..2 {
        for target in [sites::OSAKA, sites::TOKYO] {
            let switch = |stage: &mut Stage| drop(target.run(stage, &["site", "switchover", "--yes"]).exits(0));
            eprintln!("quorate, to {}: {} ms", target.name, outage_ms(&mut stage, switch));
        }
    }
    for _ in 0..2 {
        for target in [sites::OSAKA, sites::TOKYO] {
            let (source, hosts) = (target.other(), target.addresses(stage.lab()).join(","));
            let [demoted, promoted] = [source, target].map(|site| site.leader(&stage));
            let switch = |stage: &mut Stage| {
                stage.root(demoted, &format!("patronictl demote-cluster --force --host {hosts} --port 5432"));
                stage.root(promoted, "patronictl promote-cluster --force");
            };
            eprintln!("patronictl, to {}: {} ms", target.name, outage_ms(&mut stage, switch));
            // These commands leave the slots as they were.
            for site in [target, source] {
                site.run(&stage, APPLY).exits(0);
            }
            sites::assert_roles(&stage, target);
        }
    }
    stage.down();
}
