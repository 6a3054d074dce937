//! `quorate site switchover`. The writers stay connected to the first site, which forwards them while it is the standby.

use std::process::{Child, Command};

use super::{OSAKA, Site, TOKYO, assert_restorable, assert_roles, drop_logical_slots, text};
use crate::change::kills::{broken_when, killed_when};
use crate::change::stage::Stage;
use crate::harness::Run;
use crate::past::{Part, Past};
use crate::shards::pooler::applications::Pgbench;

fn switch_to(site: Site) -> [&'static str; 5] {
    ["site", "switchover", "--to", site.name, "--yes"]
}

/// Pooled clients get no error, and a database with a past loses only what the command names.
pub(crate) fn there_and_back(stage: &mut Stage) {
    let mut past = Past::create(stage, &[]);
    past.add_client(stage, &stage.safety().pause());
    let writers = Pgbench::writers(stage, 20);
    let run = TOKYO.run(stage, &["site", "switchover", "--yes"]).exits(11);
    for loss in ["must copy the data again: feed", "lose all their rows: lab.past.scratch"] {
        assert!(text(&run).contains(loss), "{}", run.err);
    }
    assert_eq!(
        OSAKA.sql(stage, "SELECT database, plugin, wal_status FROM pg_replication_slots WHERE slot_name = 'feed'"),
        "lab|pgoutput|lost"
    );
    past.drop_client();
    drop_logical_slots(stage, OSAKA.leader(stage));
    eprintln!("{}{}", run.err, run.out);
    stage.writer().good();
    assert_roles(stage, OSAKA);
    assert_restorable(stage, OSAKA);
    OSAKA.run(stage, &["backup", "now"]).exits(0);

    let result = TOKYO.result(stage, &switch_to(TOKYO));
    assert!(result["active_site"] == "tokyo" && result["pause_ms"].is_u64(), "{result}");
    assert_roles(stage, TOKYO);
    eprintln!("{result}: {} pooled writes without an error", writers.finish_writers(stage));
    assert_restorable(stage, TOKYO);
    past.compare(stage, &stage.safety().pause(), 5, &[Part::UnloggedTable]);
    past.drop_subscription(stage);
    assert_eq!(stage.everywhere("SELECT count(*) FROM pg_replication_slots WHERE database = 'lab'"), ["0"; 3]);
}

/// The command has also connected to the other site, whose inventory differs. The hint must name the inventory of the paused site.
pub(super) fn a_refusal_keeps_its_hint(stage: &mut Stage) {
    TOKYO.run(stage, &["pause"]).exits(0);
    for site in [TOKYO, OSAKA] {
        let refusal = text(&site.run(stage, &switch_to(OSAKA)).exits(5));
        assert!(refusal.contains(&format!("/{} resume", TOKYO.file)) && !refusal.contains("outdated"), "{refusal}");
    }
    TOKYO.run(stage, &["resume"]).exits(0);

    OSAKA.run(stage, &["pause"]).exits(0);
    for site in [TOKYO, OSAKA] {
        let refusal = text(&site.run(stage, &switch_to(OSAKA)).exits(5));
        let mut hints = refusal.split('`').filter(|code| code.starts_with("quorate resume")).peekable();
        assert!(hints.peek().is_some() && hints.all(|hint| hint.contains(OSAKA.file)), "{refusal}");
    }
    OSAKA.run(stage, &["resume"]).exits(0);

    let record = r#"{"version": 1, "name": "reboot", "stage": "reboot", "resume": "reboot", "cancel": "reboot --cancel", "sequence": 99}"#;
    stage.root(TOKYO.nodes[0], &format!("echo '{record}' >/var/lib/quorate/workflow"));
    for site in [TOKYO, OSAKA] {
        let refusal = text(&site.run(stage, &switch_to(OSAKA)).exits(5));
        assert!(refusal.contains(&format!("/{} reboot --cancel", TOKYO.file)), "{refusal}");
    }
    stage.root(TOKYO.nodes[0], "rm /var/lib/quorate/workflow");
}

/// The standby site stops replaying after the checks have passed.
pub(super) fn failure_before_the_promotion(stage: &mut Stage) {
    let leader = OSAKA.leader(stage);
    // Patroni would end `pg_wal_replay_pause()`.
    let startup = OSAKA.sql(stage, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'");
    let stall = |quorate: &mut Child| {
        let signal = |name: &str| Run::of(Command::new("kill").args([name, &quorate.id().to_string()])).exits(0);
        signal("-STOP");
        stage.root(leader, &format!("kill -STOP {startup}"));
        signal("-CONT");
    };
    let (step, has_succeeded) = broken_when(stage, &switch_to(OSAKA), |line| line.contains("checkpoint"), stall);
    assert!(!step.is_empty() && !has_succeeded);
    assert!(TOKYO.has_primary(stage) && !OSAKA.has_primary(stage));
    stage.root(leader, &format!("kill -CONT {startup}"));
    assert_roles(stage, TOKYO);
}

/// After each kill, the command is either repeated or reversed. The probe of the safety checks looks for two primaries throughout.
pub(super) fn killed_runs(stage: &mut Stage) {
    let kills = [
        ("pausing pgbouncer-rw", OSAKA, OSAKA),
        ("demoting the site", TOKYO, OSAKA),
        ("replaying the last WAL", TOKYO, TOKYO),
        ("promoting the site", OSAKA, OSAKA),
        ("to stream from the active site", TOKYO, TOKYO),
    ];
    for (step, killed, then) in kills {
        eprintln!("killing the switchover to {} at `{step}`, and switching to {}", killed.name, then.name);
        killed_when(stage, &switch_to(killed), |line| line.contains(step));
        TOKYO.run(stage, &switch_to(then)).exits(0);
        assert!(then.has_primary(stage) && !then.other().has_primary(stage));
        stage.writer().good();
        stage.assert_safe();
    }
    assert_roles(stage, TOKYO);
}
