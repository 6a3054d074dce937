//! Clusters that move from Debian 12 to Debian 13, and then from PostgreSQL 15 to 17.

mod failover;
mod in_place;
mod new_nodes;
mod unprepared;

use serde_json::{Value, json};

use super::upgrade;
use crate::base::Base;
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::harness::{Lab, Run, until};
use crate::safety::{Client, Mark};

pub(crate) use new_nodes::install as install_with_new_hosts;

const CROSSOVER: &[&str] = &["os", "crossover", "--yes"];

/// The steps of Debian's release notes. Nobody reads the excluded files on a lab host, and they are half of all files.
const UPGRADE_SYSTEM: &str = "set -e; export DEBIAN_FRONTEND=noninteractive
    printf 'path-exclude=/usr/share/%s/*\\n' doc info locale >/etc/dpkg/dpkg.cfg.d/next-release
    sed -i s/bookworm/trixie/g /etc/apt/sources.list
    apt-get -q update
    apt-get -qy -o Dpkg::Options::=--force-confold --no-install-recommends full-upgrade >/var/log/full-upgrade.log 2>&1";

/// Installs a cluster with Debian 12's packages, the default locale and a job.
pub(crate) fn install() -> Lab {
    let stage = Stage::install(Lab::fresh(Base::Bookworm, &["--suite", "bookworm"]), |stage| {
        stage.short_loop();
        stage.set("postgresql.databases.0.extensions", json!(["pg_cron", "amcheck"]));
    });
    sql(
        &stage,
        r"CREATE TABLE words AS SELECT U&'\A7CB' || md5(n::text) AS word FROM generate_series(1, 1000) n;
        CREATE INDEX words_plain ON words (word);
        SELECT cron.schedule('* * * * *', 'SELECT count(*) FROM words')",
    );
    stage.into_lab()
}

/// Runs a command, and logs its output, because a test that takes this long is not repeated to see it.
#[track_caller]
fn run(stage: &Stage, verb: &[&str]) -> Run {
    let run = stage.run(verb);
    eprintln!("$ quorate {} (exit code {}, {:.0?})\n{}{}", verb.join(" "), run.code, run.took, run.out, run.err);
    run
}

/// Runs a command that succeeds, but may end with the warnings about two releases.
#[track_caller]
fn run_with_warnings(stage: &Stage, verb: &[&str]) -> Run {
    run(stage, verb).exits_with_any(&[0, 11])
}

/// Returns the host whose server accepts writes, which may be an added one.
#[track_caller]
fn leader(stage: &Stage) -> String {
    let leads = |node: &String| stage.sql(node, "SELECT pg_is_in_recovery()").as_deref() == Some("f");
    until("a leader", || stage.lab().pids().into_keys().find(leads))
}

#[track_caller]
fn sql(stage: &Stage, script: &str) -> String {
    stage.lab().psql(&leader(stage), "lab", script).exits(0).out.trim().to_owned()
}

/// Returns the file of an index. `REINDEX` gives it another one.
#[track_caller]
fn file_of(stage: &Stage, index: &str) -> String {
    sql(stage, &format!("SELECT relfilenode FROM pg_class WHERE oid = '{index}'::regclass"))
}

#[track_caller]
fn tags(stage: &Stage, node: &str) -> Value {
    stage.patroni(node, "GET", "/patroni", None).1["tags"].clone()
}

/// Requires that Patroni neither promotes the node nor offers it for reads.
#[track_caller]
fn assert_excluded(stage: &Stage, node: &str, reason: &str) {
    let tags = tags(stage, node);
    assert!(tags["os_change"] == reason && tags["nofailover"] == true, "{node}: {tags}");
    assert_eq!(stage.patroni(node, "GET", "/replica", None).0, 503, "{node}: {tags}");
}

#[track_caller]
fn assert_restricted(stage: &Stage, node: &str) {
    assert_excluded(stage, node, "restricted");
}

#[track_caller]
fn assert_unrestricted(stage: &Stage, node: &str) {
    let tags = tags(stage, node);
    assert!(
        tags["os_change"].is_null() && tags["nofailover"] != true && tags["noloadbalance"] != true,
        "{node}: {tags}"
    );
}

/// Waits until `verify` has exactly these warnings. Debian 13 has no updates for Debian 12's PostgreSQL, which is not counted.
#[track_caller]
fn wait_for_warnings(stage: &Stage, expected: &[&str]) {
    until(&format!("only the warnings {expected:?}"), || {
        let verified = stage.run(&["verify", "--json"]);
        let mut ids = verified.finding_ids(&["degraded", "down"]);
        let code = if ids.is_empty() { 0 } else { 11 };
        ids.retain(|id| id != "version.unmaintained");
        (ids == expected && verified.code == code).then_some(())
    });
}

/// Requires that a client in the mode `Lookup` has had no wrong result.
#[track_caller]
fn assert_never_wrong(client: &Client) {
    let lines = client.lines(Mark::default());
    let wrong: Vec<&String> = lines.iter().filter(|line| line.split(' ').nth(1) == Some("wrong")).collect();
    assert!(wrong.is_empty(), "a client got wrong results: {wrong:#?}");
}

fn upgrade_system(stage: &Stage, nodes: &[&str]) {
    let began = std::time::Instant::now();
    std::thread::scope(|threads| {
        for node in nodes {
            let lab = stage.lab();
            threads.spawn(move || lab.root(node, UPGRADE_SYSTEM).exits(0));
        }
    });
    eprintln!("upgraded {nodes:?} in {:.0?}", began.elapsed());
}

#[track_caller]
fn reboot(stage: &mut Stage, node: &str) {
    stage.root(node, "systemctl --no-block poweroff");
    until("the host to be off", || (stage.state(node) == "down").then_some(()));
    stage.boot_host(node);
}

#[track_caller]
fn prepare(stage: &Stage, node: &str) {
    run_with_warnings(stage, &["os", "prepare", node, "--yes"]);
    assert_excluded(stage, node, "prepared debian-12");
}

/// Takes a replica through the steps of the guide.
#[track_caller]
fn move_host(stage: &mut Stage, node: &str) {
    prepare(stage, node);
    upgrade_system(stage, &[node]);
    reboot(stage, node);
    run_with_warnings(stage, APPLY);
}

/// Requires an empty plan, PostgreSQL 15 on Debian 13 without a restriction, and valid indexes on these nodes.
#[track_caller]
fn assert_moved(stage: &Stage, nodes: &[&str]) {
    wait_for_warnings(stage, &[]);
    run(stage, &["plan", "--exit-code"]).exits(0);
    for node in nodes {
        assert_unrestricted(stage, node);
        assert_eq!(stage.root(node, "cat /opt/quorate/patroni-*/.quorate-build"), "debian-13-amd64");
    }
    assert_valid_indexes(stage, nodes, 15);
}

#[track_caller]
fn assert_valid_indexes(stage: &Stage, nodes: &[&str], major: u16) {
    for node in nodes {
        let version = stage.sql(node, "SELECT current_setting('server_version_num')::int / 10000");
        assert_eq!(version, Some(major.to_string()), "{node}");
        let check = format!("/usr/lib/postgresql/{major}/bin/pg_amcheck --heapallindexed -d lab");
        stage.root(node, &format!("cd / && runuser -u postgres -- {check}"));
    }
}

/// Upgrades to PostgreSQL 17, and ends the test.
#[track_caller]
fn upgrade_postgresql(mut stage: Stage, nodes: &[&str]) {
    let rows = sql(&stage, "SELECT count(*) FROM words");
    stage.set("postgresql.version", json!(17));
    upgrade::change_version(&stage, &[upgrade::UPGRADE, &["--ignore", "upgrade.backup"]].concat());
    run(&stage, upgrade::FINISH).exits(0);
    assert_valid_indexes(&stage, nodes, 17);
    assert_eq!(sql(&stage, "SELECT count(*) FROM words"), rows);
    stage.down();
}

#[test]
fn in_place() {
    in_place::run_test(Stage::copy_of(Base::Bookworm, "in-place"));
}

#[test]
fn new_nodes_with_other_collations() {
    new_nodes::run_test(Stage::copy_of(Base::TwoReleases, "new-nodes"));
}

#[test]
fn failover_to_a_restricted_node() {
    failover::run_test(Stage::copy_of(Base::Bookworm, "failover"));
}

#[test]
fn without_preparation() {
    unprepared::run_test(Stage::copy_of(Base::Bookworm, "unprepared"));
}
