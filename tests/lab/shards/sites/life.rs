//! The tasks of docs/guides/sites.md that change what a site consists of.

use std::fs;

use serde_json::{Value, json};

use super::{OSAKA, TOKYO, assert_roles, text};
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::harness::{Run, VERIFY, until};
use crate::topology::storage::MOUNT;

/// A standby needs limits that are at least as high as those of its primary.
pub(super) fn limits(stage: &mut Stage) {
    for (value, order) in [(250, [OSAKA, TOKYO]), (180, [TOKYO, OSAKA])] {
        stage.set("postgresql.parameters.max_connections", json!(value));
        assert!(text(&order[1].run(stage, APPLY).exits(5)).contains(&format!("inventory of {} first", order[0].name)));
        for site in order {
            site.run(stage, APPLY).exits(0);
            assert_eq!(site.sql(stage, "SHOW max_connections"), value.to_string());
        }
        assert_roles(stage, TOKYO);
    }
}

/// The standby site follows a leader that was added after it, and no longer knows that node once it is removed.
pub(super) fn added_and_removed_node(stage: &mut Stage) {
    let (nodes, node) = (stage.get("nodes"), stage.lab().add(&[]));
    stage.lab().root(&node, MOUNT).exits(0);
    let address = stage.lab().host_field(&node, "address");
    let mut grown = nodes.as_array().expect("a list").clone();
    grown.push(json!({"name": node, "address": address, "roles": ["postgresql"]}));
    stage.set("nodes", grown.into());
    for site in [OSAKA, TOKYO] {
        site.run(stage, APPLY).exits(0);
    }
    for leader in [node.as_str(), TOKYO.nodes[0]] {
        TOKYO.run(stage, &["switchover", "--to", leader, "--yes"]).exits(0);
        let streams = "SELECT active FROM pg_replication_slots WHERE slot_name = 'quorate_site'";
        until("the stream to the standby site", || {
            (stage.lab().psql(leader, "lab", streams).out.trim() == "t").then_some(())
        });
        OSAKA.run(stage, VERIFY).exits(0);
    }
    TOKYO.run(stage, &["node", "remove", &node, "--yes"]).exits(0);
    stage.set("nodes", nodes);
    for site in [TOKYO, OSAKA] {
        site.run(stage, APPLY).exits(0);
    }
    stage.root(OSAKA.leader(stage), &format!("! patronictl show-config | grep -F {address}"));
    assert_roles(stage, TOKYO);
}

/// The standby site is removed, and then created from the backup repository.
pub(super) fn new_standby_site(stage: &mut Stage) {
    let (site, begin) = (stage.get("site"), stage.writer().good());
    OSAKA.run(stage, &["destroy", "--confirm", "lab"]).exits(0);
    stage.set("site", Value::Null);
    stage.run(APPLY).exits(0);
    stage.run(&["backup", "check"]).exits(0);
    assert_eq!(TOKYO.sql(stage, "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'quorate_site'"), "0");

    stage.set("site", site);
    stage.set("backup.replica_source", json!("repository"));
    TOKYO.run(stage, APPLY).exits(11);
    // `limits` has lowered `max_connections` since the backup, so the copies start with the backup's value.
    assert!(text(&OSAKA.run(stage, APPLY).exits(9)).contains("patroni.pending_restart"));
    OSAKA.run(stage, APPLY).exits(0);
    assert_eq!(OSAKA.sql(stage, "SHOW max_connections"), "180");
    stage.root(OSAKA.leader(stage), "journalctl -u patroni | grep 'Created the replica from backup'");
    stage.writer().since(begin).assert_uninterrupted();
    assert_roles(stage, TOKYO);
}

/// A paused site is promoted, and is lost before the old site has rejoined.
pub(super) fn fenced_site_returns(stage: &mut Stage) {
    assert!(matches!(OSAKA.run(stage, &["pause"]).code, 0 | 11));
    OSAKA.run(stage, &["site", "promote", "--yes"]).exits(0);
    let timeline = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)";
    let abandoned = OSAKA.sql(stage, timeline);
    TOKYO.run(stage, &["site", "promote", "--yes"]).exits(5);
    OSAKA.sql(stage, "CREATE TABLE archived AS SELECT 1");
    super::await_archive(stage, OSAKA.leader(stage));
    for node in OSAKA.nodes {
        stage.switch_off(node);
    }
    TOKYO.run(stage, &["site", "promote", "--yes", "--other-site-is-off"]).exits(0);
    assert!(TOKYO.sql(stage, timeline) > abandoned);
    assert_eq!(TOKYO.sql(stage, "TABLE archived"), "1");
    stage.writer().good();
    stage.safety().accept_missing_rows(stage.lab());
    stage.boot();
    until("the fence", || text(&OSAKA.run(stage, &["status"])).contains("quorate site rejoin osaka").then_some(()));
    OSAKA.run(stage, &["site", "rejoin", "--yes", "--discard"]).exits(0);
    assert_roles(stage, TOKYO);
}

/// The repository has a time of promotion that an earlier cluster has left.
pub(super) fn stale_promotion_time(stage: &mut Stage) {
    let leader = TOKYO.leader(stage);
    stage.root(leader, "date -d '1 hour ago' +%s | runuser -u postgres -- tee /mnt/shared/quorate-lab-promoted");
    TOKYO.run(stage, &["backup", "now"]).exits(0);
    let read = |file: &str| stage.root(leader, &format!("cat /mnt/shared/{file}"));
    let mark: Value = serde_json::from_str(&read("archive/lab/*/quorate-site-mark")).expect("JSON");
    assert_eq!(mark["promoted_at"], 0, "{mark}");
    assert_eq!(mark["supersedes"]["promoted"], read("quorate-lab-promoted"), "{mark}");
}

/// The promoted site continues as an ordinary cluster.
pub(super) fn site_lost_for_good(stage: &mut Stage) {
    stage.safety().follow(OSAKA.entry());
    let pause = stage.safety().pause();
    TOKYO.run(stage, &["destroy", "--confirm", "lab"]).exits(0);
    OSAKA.run(stage, &["site", "promote", "--yes"]).exits(0);
    drop(pause);
    stage.safety().accept_missing_rows(stage.lab());

    let path = stage.work().join(OSAKA.file);
    let mut inventory: Value = serde_json::from_slice(&fs::read(&path).expect("a file of ours")).expect("JSON");
    inventory.as_object_mut().expect("a mapping").remove("site");
    fs::write(&path, inventory.to_string()).expect("a file of ours");
    let run = |verb: &[&str]| Run::of(&mut stage.command_on(&path, verb)).exits(0);
    let commands: [&[&str]; 5] = [
        APPLY,
        &["plan", "--exit-code"],
        &["backup", "now"],
        &["switchover", "--yes"],
        &["restore", "--latest", "--rehearse"],
    ];
    for verb in commands {
        run(verb);
    }
    // The stage's own inventory is that of the destroyed site.
    stage.lab().stop_watching_after(|| run(VERIFY));
}
