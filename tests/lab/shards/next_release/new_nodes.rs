//! Debian 13 nodes replace the Debian 12 nodes of a cluster whose collations differ between the releases.

use std::fs;
use std::process::Stdio;

use serde_json::{Value, json};

use super::{
    CROSSOVER, assert_moved, assert_never_wrong, assert_restricted, assert_unrestricted, file_of, leader, run,
    run_with_warnings, sql, upgrade_postgresql, wait_for_warnings,
};
use crate::base::Base;
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::{Lab, Run, until};
use crate::past::{Part, Past};
use crate::safety::{Client, Mode};
use crate::shards::upgrade::text;

/// The hosts that join before the crossover.
const NEW: [&str; 2] = ["db04", "db05"];
const REHEARSE: &[&str] = &["os", "crossover", "--rehearse", "--yes"];
const CANCEL: &[&str] = &["os", "crossover", "--cancel", "--yes"];
const AFFECTED: [&str; 3] = ["words_icu", "words_libc", "words_lower"];
const UNAFFECTED: [&str; 2] = ["public.words_pkey", "public.words_plain"];
const IS_SUBSCRIBED: &str = "SELECT subenabled FROM pg_subscription";

/// The two releases have the same order in every common locale, so this gives the Austrian locale the Swedish order.
const ALTER_LOCALE: &str = "set -e; export DEBIAN_FRONTEND=noninteractive
    apt-get -q update; apt-get install -qy --no-install-recommends locales-all python3
    ln -sf ../sv_SE.utf8/LC_COLLATE /usr/lib/locale/de_AT.utf8/LC_COLLATE";

/// Installs a cluster with PGDG's packages on Debian 12, and adds the hosts [`NEW`] to its lab.
pub(crate) fn install() -> Lab {
    let stage = Stage::install(Lab::fresh(Base::TwoReleases, &["--suite", "bookworm", "--pgdg"]), |stage| {
        stage.short_loop();
        stage.set("pgbouncer", json!({"pool_size": 5}));
        stage.set("postgresql.databases.0.locale", json!("de_AT.UTF-8"));
    });
    for _ in NEW {
        add_host(stage.lab());
    }
    stage.into_lab()
}

fn add_host(lab: &Lab) -> String {
    let host = lab.add(&["--suite", "trixie"]);
    lab.root(&host, ALTER_LOCALE).exits(0);
    host
}

fn set_nodes(stage: &mut Stage, nodes: &[&str]) {
    let entry = |node: &&str| json!({"name": node, "address": stage.lab().host_field(node, "address")});
    let nodes: Value = nodes.iter().map(entry).collect();
    stage.set("nodes", nodes);
}

/// Clients that look words up through the indexes, on the ports for writes and for reads, with and without the pooler.
struct Readers([Client; 4]);

impl Readers {
    fn start(stage: &Stage) -> Self {
        Self([5000, 5001, 6432, 6433].map(|port| stage.client(Mode::Lookup, port, 2)))
    }

    #[track_caller]
    fn assert_never_wrong(&self) {
        self.0.iter().for_each(assert_never_wrong);
    }

    /// Also waits until every port serves.
    #[track_caller]
    fn assert_served(&self) {
        self.assert_never_wrong();
        for client in &self.0 {
            client.good();
        }
        self.assert_never_wrong();
    }
}

pub(super) fn run_test(mut stage: Stage) {
    sql(&stage, include_str!("words.sql"));
    // The others need packages or disks that these hosts lack, or change only files.
    let without =
        [Part::CronJob, Part::Tablespace, Part::UnloggedTable, Part::AlterSystem, Part::LogDirectory, Part::StrayFile];
    let mut past = Past::create(&stage, &without);
    sql(&stage, "CREATE INDEX ON past.received (value)");
    let readers = Readers::start(&stage);

    join(&mut stage);
    readers.assert_served();
    rehearse(&stage);
    kill_and_cancel(&stage);
    readers.assert_served();
    kill_and_continue(&stage, &readers);
    readers.assert_served();
    let nodes = replace_old_nodes(&mut stage);
    readers.assert_served();
    drop(readers);

    assert_moved(&stage, &nodes);
    let pause = stage.safety().pause();
    past.compare(&stage, &pause, 2, &[]);
    drop(pause);
    past.drop_subscription(&stage);
    upgrade_postgresql(stage, &nodes);
}

fn join(stage: &mut Stage) {
    let writer = stage.writer();
    let mark = writer.good();
    set_nodes(stage, &[&NODES[..], &NEW].concat());
    run_with_warnings(stage, APPLY);
    writer.since(mark).assert_uninterrupted();
    wait_for_warnings(stage, &["os.mixed"]);
    for node in NEW {
        assert_restricted(stage, node);
        // A client of this node would get wrong results.
        assert_eq!(stage.sql_in("lab", node, "SELECT wrong_indexes()"), Some(AFFECTED.join(",")), "{node}");
    }
    run(stage, &["switchover", "--to", NEW[0], "--yes"]).exits(5);
}

/// The rehearsal finds two words that differ only in a case that Debian 12 does not know, and changes nothing.
fn rehearse(stage: &Stage) {
    let (writer, old_leader, files) = (stage.writer(), leader(stage), AFFECTED.map(|index| file_of(stage, index)));
    let mark = writer.good();
    sql(stage, r"INSERT INTO words (id, folded) VALUES (-1, U&'\A7CB'), (-2, U&'\0264')");
    let refused = run(stage, &[REHEARSE, &["--json"]].concat()).exits(5);
    assert_eq!(refused.finding_ids(&["down"]), ["os.rehearsal"]);
    assert!(refused.out.contains("words_lower"), "{}", refused.out);

    sql(stage, "DELETE FROM words WHERE id = -2");
    let listed = text(&run_with_warnings(stage, REHEARSE));
    for name in AFFECTED.into_iter().chain(["ranges"]) {
        assert!(listed.contains(name), "{name} is not in: {listed}");
    }
    assert!(UNAFFECTED.iter().all(|index| !listed.contains(index)), "{listed}");
    writer.since(mark).assert_uninterrupted();
    assert_eq!((leader(stage), AFFECTED.map(|index| file_of(stage, index))), (old_leader, files));
}

/// Starts the crossover, and kills quorate as soon as a query is true on one of the nodes.
#[track_caller]
fn kill_when(stage: &Stage, nodes: &[&str], query: &str) {
    let mut command = stage.command(CROSSOVER);
    let mut child = command.stdin(Stdio::null()).spawn().expect("the program starts");
    until(query, || {
        assert_eq!(child.try_wait().expect("a child"), None, "the crossover has ended before: {query}");
        nodes.iter().any(|node| stage.sql_in("lab", node, query).as_deref() == Some("t")).then_some(())
    });
    child.kill().and_then(|()| child.wait()).expect("it can be killed");
}

/// Runs a command as soon as the lock of the killed one is free.
#[track_caller]
fn run_after_kill(stage: &Stage, verb: &[&str]) -> Run {
    until("the lock to be free", || Some(run(stage, verb)).filter(|run| run.code != 6))
}

#[track_caller]
fn assert_only_restricted(stage: &Stage, restricted: &[&str]) {
    for node in NODES.into_iter().chain(NEW) {
        if restricted.contains(&node) {
            assert_restricted(stage, node);
        } else {
            assert_unrestricted(stage, node);
        }
    }
}

fn kill_and_cancel(stage: &Stage) {
    kill_when(stage, &[&leader(stage)], "SELECT NOT subenabled FROM pg_subscription");
    run_after_kill(stage, CANCEL).exits_with_any(&[0, 11]);
    assert!(NODES.contains(&leader(stage).as_str()));
    assert_eq!(sql(stage, IS_SUBSCRIBED), "t");
    assert_only_restricted(stage, &NEW);
    wait_for_warnings(stage, &["os.mixed"]);
}

fn kill_and_continue(stage: &Stage, readers: &Readers) {
    let affected = AFFECTED.map(|index| file_of(stage, index));
    let unaffected = UNAFFECTED.map(|index| file_of(stage, index));
    let hold = stage.shared().join("hold");
    fs::write(&hold, "").expect("the shared directory can be written");
    kill_when(stage, &NEW, "SELECT EXISTS (SELECT FROM pg_stat_progress_create_index WHERE relid = 'held'::regclass)");

    // Without quorate, the writers and the subscription keep waiting, and there is no way back.
    let rows = "SELECT (SELECT count(*) FROM ledger), (SELECT count(*) FROM past.received)";
    let before = sql(stage, rows);
    run_after_kill(stage, CANCEL).exits(5);
    assert_eq!(sql(stage, &format!("DO 'BEGIN PERFORM pg_sleep(5); END'; {rows}")), before);
    readers.assert_never_wrong();

    fs::remove_file(hold).expect("the shared directory can be written");
    run_after_kill(stage, CROSSOVER).exits_with_any(&[0, 11]);
    assert!(NEW.contains(&leader(stage).as_str()));
    assert_only_restricted(stage, &NODES);
    assert_eq!(sql(stage, IS_SUBSCRIBED), "t");
    assert_eq!(UNAFFECTED.map(|index| file_of(stage, index)), unaffected);
    for (index, file) in AFFECTED.into_iter().zip(affected) {
        assert_ne!(file_of(stage, index), file, "{index}");
    }
    let outdated = "SELECT datname FROM pg_database WHERE datcollversion <> pg_database_collation_actual_version(oid)
        UNION SELECT collname FROM pg_collation WHERE collname IN ('en-x-icu', 'de-x-icu') AND collversion <> pg_collation_actual_version(oid)";
    assert_eq!(sql(stage, outdated), "");
    wait_for_warnings(stage, &["os.mixed"]);
}

/// etcd has three or five members, so the last old node leaves on its own, and a third new one takes its place.
fn replace_old_nodes(stage: &mut Stage) -> [&'static str; 3] {
    run_with_warnings(stage, &["node", "remove", "db01", "db02", "--yes"]);
    set_nodes(stage, &["db03", "db04", "db05"]);
    run_with_warnings(stage, APPLY);
    assert_restricted(stage, "db03");

    run_with_warnings(stage, &["node", "remove", "db03", "--yes"]);
    let host = add_host(stage.lab());
    stage.boot_host(&host);
    let nodes = ["db04", "db05", "db06"];
    set_nodes(stage, &nodes);
    run(stage, APPLY).exits(0);
    nodes
}
