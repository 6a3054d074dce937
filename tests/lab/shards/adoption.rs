//! Adoptions of clusters and servers that were built without quorate, under the writers of the safety checks.

mod starting_point;
mod steps;

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};
pub(crate) use starting_point::StartingPoint;
use steps::{Adoption, FINISH};

use super::sites::drop_logical_slots;
use super::upgrade::{self, sql};
use crate::base::{INSTALL_PACKAGES, on_all_hosts};
use crate::change::stage::{NODES, Stage};
use crate::change::table::APPLY;
use crate::harness::{Lab, Run, until};
use crate::past::Part;
use crate::safety::{Client, Mark, Mode, PASSWORD, ROLE, Target};

/// The logical slot that lags until the end of a test.
const UNREAD: &str = "unread";

/// The logins that the scripts create. Only the article has `admin`.
const PASSWORDS: [(&str, &str); 3] = [("postgres", "pos-postgres"), ("admin", "adm-postgres"), ("app", "app-postgres")];

fn begin(point: StartingPoint) -> Adoption {
    Adoption::begin(point, point.copy(), &[])
}

fn sample_standby_names(stage: &Stage) -> Client {
    let command = stage.outside(stage.work(), &["/usr/bin/python3", "-Ic", include_str!("adoption/standby_names.py")]);
    let login = json!({"dbname": ROLE, "user": ROLE, "password": PASSWORD});
    Client::of(command, &json!({"hosts": NODES.map(|node| stage.address(node)), "login": login}).to_string())
}

#[test]
fn the_articles_cluster() {
    let mut adoption = begin(StartingPoint::Article);
    let stage = &adoption.stage;
    let standby_names = sample_standby_names(stage);
    // The local archive cannot be kept.
    assert!(!adoption.consents.is_empty());
    assert_eq!(stage.run(&["adopt", "--yes", "--json"]).exits(5).finding_ids(&["down"]), adoption.consents);
    adoption.assert_old_files();
    adoption.adopt();
    adoption.undo();
    let samples = standby_names.lines(Mark::default());
    let values: BTreeSet<_> = samples.iter().filter_map(|sample| Some(sample.split_once('[')?.1)).collect();
    assert_eq!(values.len(), 1, "the synchronous standby has changed: {values:?}");

    StartingPoint::Article.wait_for_slot(stage);
    let former = stage.leader();
    stage.root(former, "systemctl stop patroni");
    until("a failover of the old cluster", || (stage.leader() != former).then_some(()));
    stage.writer().good();
    stage.root(former, "systemctl start patroni");
    StartingPoint::Article.wait_for_slot(stage);

    let leader = stage.leader();
    adoption.kill_adopt(|| adoption.is_paused(leader));
    adoption.assert_status_names("quorate adopt");
    stage.writer().good();
    adoption.adopt();
    adoption.finish();
    adoption.read_slot();

    let mut samples = standby_names.lines(Mark::default());
    samples.retain(|sample| sample.ends_with("[]"));
    assert!(samples.is_empty(), "the primary could commit without a standby: {samples:#?}");
    adoption.down();
}

#[test]
fn debians_layout_with_a_lost_leader() {
    let mut adoption = begin(StartingPoint::Debian);
    let stage = &adoption.stage;
    let authority = stage.work().join("ca.crt");
    fs::write(&authority, stage.root(NODES[0], "cat /etc/ssl/database/ca.crt")).expect("a file of ours");
    let variables = [("PGSSLMODE", "verify-full"), ("PGSSLROOTCERT", authority.to_str().expect("a path of ours"))];
    let verifying = Client::with_environment(stage.name(), Mode::Login, &Target::vip(5000), 1, &variables);
    verifying.good();

    let leader = stage.leader();
    let is_replaced = "grep -qs /opt/quorate/ /proc/$(systemctl show -P MainPID patroni)/cmdline && echo yes; true";
    adoption.kill_adopt(|| NODES.into_iter().any(|node| node != leader && stage.root(node, is_replaced) == "yes"));
    assert!(adoption.is_paused(leader));
    stage.switch_off(leader);
    until("the host to be off", || (stage.state(leader) == "down").then_some(()));
    adoption.stage.boot_host(leader);
    adoption.assert_status_names("quorate adopt");
    adoption.resume();
    assert_eq!(adoption.stage.leader(), leader);

    for step in [Adoption::adopt, Adoption::undo, Adoption::adopt] {
        step(&adoption);
        verifying.good();
    }
    adoption.finish();
    adoption.read_slot();
    verifying.good();

    enable_tls(&mut adoption);
    verifying.good();
    let mut attempts = verifying.lines(Mark::default());
    attempts.retain(|attempt| attempt.contains("certificate") || attempt.contains("does_not_support_SSL"));
    assert!(attempts.is_empty(), "{attempts:#?}");
    back_up_and_restore(&mut adoption);
    verifying.good();
    adoption.down();
}

fn enable_tls(adoption: &mut Adoption) {
    adoption.stage.set("tls", json!("require"));
    adoption.run(APPLY);
    let stage = &adoption.stage;
    stage.run(&["plan", "--exit-code"]).exits(0);
    let url = format!("http://{}:2379/version", stage.address(NODES[0]));
    let plain = Run::of(&mut stage.outside(stage.work(), &["curl", "-sm5", "--noproxy", "*", &url]));
    assert!(!plain.out.contains("etcdserver"), "etcd answers without TLS");
}

/// A restore would invalidate the slots and stop the subscription, so they are removed first.
fn back_up_and_restore(adoption: &mut Adoption) {
    adoption.past.drop_subscription(&adoption.stage);
    adoption.stage.set("postgresql.slots", Value::Null);
    adoption.stage.set("backup", json!({"repository": "/mnt/shared"}));
    adoption.stage.secret("backup_passphrase", "the-passphrase-of-backups");
    adoption.run(APPLY);
    let stage = &adoption.stage;
    drop_logical_slots(stage, stage.leader());
    adoption.run(&["backup", "now"]);

    let _pause = stage.safety().pause();
    let moment = stage.root(stage.leader(), "sleep 1; date -u +%FT%T.%6NZ");
    sql(stage, "DELETE FROM past.elsewhere");
    adoption.run(&["restore", "--time", &moment, "--yes"]);
    assert_eq!(sql(stage, "SELECT count(*) FROM past.elsewhere"), "5000");
}

#[test]
fn a_single_server() {
    let mut adoption = begin(StartingPoint::Single);
    adoption.adopt();
    adoption.undo();
    adoption.adopt();
    let refused = adoption.stage.run(&[FINISH, &["--json"]].concat()).exits(5);
    assert_eq!(refused.finding_ids(&["down"]), ["adopt.direct-clients"]);
    adoption.finish();

    // The copies of the slot on the new replicas begin later, so a switchover is refused until it has been read.
    adoption.read_slot();
    let former = adoption.stage.leader();
    until("the replicas to protect the slot", || {
        // A slot releases its old WAL only in later reads.
        sql(&adoption.stage, &format!("SELECT count(*) FROM pg_logical_slot_get_changes('{UNREAD}', NULL, NULL)"));
        let switchover = adoption.stage.run(&["switchover", "--yes"]);
        (!switchover.err.contains("change.slot_sync")).then(|| switchover.exits_with_any(&[0, 11]))
    });
    assert_ne!(adoption.stage.leader(), former);
    let settings = "SELECT current_setting('work_mem'), current_setting('max_connections'), current_setting('ssl')";
    assert_eq!(adoption.stage.everywhere(settings), ["9MB|150|on"; 3]);
    adoption.down();
}

/// All hosts already have the packages of both versions, because Debian 13 lacks version 15.
#[test]
fn a_major_upgrade_afterwards() {
    let lab = Lab::fresh("fifteen", &[]);
    on_all_hosts(&lab, INSTALL_PACKAGES);
    on_all_hosts(&lab, upgrade::ADD_VERSION_15);
    let point = StartingPoint::Single;
    point.run_script(&lab, "15");
    // The shard `upgrade` tests how an upgrade treats these parts.
    let mut adoption = Adoption::begin(point, point.watch(lab), &[Part::Subscription, Part::Collation]);
    upgrade::require_version(&mut adoption.stage, 15);
    adoption.adopt();
    adoption.finish();
    adoption.read_slot();

    adoption.stage.set("postgresql.slots", Value::Null);
    adoption.run(APPLY);
    drop_logical_slots(&adoption.stage, adoption.stage.leader());
    upgrade::require_version(&mut adoption.stage, 17);
    // The new version begins at timeline 1.
    let pause = adoption.stage.safety().pause();
    adoption.run(&[upgrade::UPGRADE, &["--ignore", "upgrade.backup"]].concat());
    drop(pause);
    adoption.run(upgrade::FINISH);
    assert_eq!(adoption.stage.everywhere("SELECT current_setting('server_version_num')::int / 10000"), ["17"; 3]);
    adoption.stage.run(&["plan", "--exit-code"]).exits(0);
    adoption.down();
}
