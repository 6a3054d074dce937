//! etcd loses its majority for good, and what it says to do brings it back, from the side of clients that write meanwhile.

use std::process::Command;
use std::time::Duration;

use super::stage::{NODES, Stage};
use super::table::APPLY;
use crate::harness::{Run, binary, until};
use crate::safety::AllowedLoss;

/// The data of two members is gone: PostgreSQL serves all the time, and the commands that are printed end it.
pub(crate) fn two_folders_lost(stage: &mut Stage) {
    let writer = stage.writer();
    let (mark, survivor) = (writer.good(), stage.etcd_leader());
    for node in NODES.into_iter().filter(|node| *node != survivor) {
        stage.root(node, "systemctl stop etcd; rm -rf /var/lib/etcd/data/member");
    }
    let other = NODES.into_iter().find(|node| *node != survivor).expect("a second node");
    let refused = stage.run(APPLY).exits(5);
    let told = format!("`quorate etcd recover --survivor {survivor} ");
    assert!(refused.err.contains(&told), "{}", refused.err);
    assert!(stage.run(&["etcd", "recover", "--survivor", other, "--yes"]).exits(5).err.contains("has newer data than"));

    stage.run(&["etcd", "recover", "--survivor", survivor, "--yes"]).exits(0);
    let refused = stage.run(&["etcd", "recover", "--survivor", survivor, "--yes"]).exits(5);
    assert!(refused.err.contains("etcd has not lost its quorum"), "{}", refused.err);
    stage.run(APPLY).exits(0);
    stage.run(&["verify"]).exits(0);
    writer.since(mark).assert_uninterrupted();
}

/// The data of one member is gone, and another is only stopped: `apply` alone ends it.
pub(crate) fn one_lost_and_one_stopped(stage: &mut Stage) {
    // What a recovery has set aside is no data.
    let aside = |node: &&str| !stage.root(node, "ls /var/lib/etcd/data | grep before-recovery || true").is_empty();
    let lost = NODES.into_iter().find(aside).expect("the survivor of the part before");
    stage.root(lost, "systemctl stop etcd; rm -rf /var/lib/etcd/data/member");
    let stopped = NODES.into_iter().find(|node| *node != lost).expect("a second node");
    stage.root(stopped, "systemctl stop etcd");
    let refused = stage.run(&["etcd", "recover", "--survivor", stopped, "--yes"]).exits(5);
    assert!(refused.err.contains("a majority of the etcd members still have their data"), "{}", refused.err);
    stage.run(APPLY).exits(0);
    stage.run(&["verify"]).exits(0);
}

/// Two members lose their data while the third host is down: they do not begin anew without it, and its data leads out.
pub(crate) fn two_folders_lost_without_the_third(stage: &mut Stage) {
    let writer = stage.writer();
    let leader = stage.leader();
    let waited_for = "SELECT application_name FROM pg_stat_replication WHERE sync_state <> 'async'";
    let down = stage.standbys()[0].to_owned();
    let id = "etcdctl endpoint status -w fields | grep ClusterID";
    let cluster = stage.root(leader, id);
    stage.switch_off(&down);
    until("another standby", || stage.sql(leader, waited_for).filter(|name| !name.is_empty() && !name.contains(&down)));
    // What it does not know of any more.
    writer.good();
    let wiped: Vec<&str> = NODES.into_iter().filter(|node| *node != down).collect();
    for node in &wiped {
        stage.root(node, "systemctl stop etcd; rm -rf /var/lib/etcd/data/member");
    }
    for node in &wiped {
        stage.root(node, "! systemctl start etcd && ! ls /var/lib/etcd/data/member");
    }
    // It counts as up only when its etcd serves, and that needs the others.
    let mut boot = Command::new(binary());
    boot.args(["lab", "up", "--name", stage.name()]);
    let boots = std::thread::spawn(move || Run::of(&mut boot));
    let told = format!("`quorate etcd recover --survivor {down} ");
    until("what leads out", || stage.run(APPLY).err.contains(&told).then_some(()));
    stage.run(&["etcd", "recover", "--survivor", &down, "--yes"]).exits(0);
    boots.join().expect("its end").exits(0);
    stage.boot();
    stage.run(APPLY).exits(0);
    stage.run(&["verify"]).exits(0);
    assert_eq!(stage.root(leader, id), cluster);
}

/// Two hosts are lost at once: the last one takes writes again by one command; what boots later joins anew.
pub(crate) fn two_hosts_lost(stage: &mut Stage) {
    let writer = stage.writer();
    let leader = stage.leader();
    let lost: Vec<&str> = NODES.into_iter().filter(|node| *node != leader).collect();
    for node in &lost {
        stage.root(node, "systemctl --no-block poweroff");
    }
    let words = ["etcd", "recover", "--survivor", leader, "--yes"];
    until("nobody leads", || (stage.sql(leader, "SELECT pg_is_in_recovery()")? == "t").then_some(()));
    stage.run(&words).exits(4);
    let skip = ["--skip-unreachable", lost[0], "--skip-unreachable", lost[1]];
    stage.run(&[words.as_slice(), &skip].concat()).exits(0);
    writer.good();

    stage.boot();
    stage.run(APPLY).exits(0);
    stage.run(&["verify"]).exits(0);
}

/// The leader and its synchronous standby are lost at once: the last replica leads only if somebody says so, and nothing but its data is left.
pub(crate) fn last_replica(stage: &mut Stage) {
    let survivor = stage.standbys()[1].to_owned();
    let lost: Vec<&str> = NODES.into_iter().filter(|node| *node != survivor).collect();
    stage.safety().allow(AllowedLoss::EndOfTimeline);
    let writer = stage.writer();
    // An orderly shutdown of the leader would promote the survivor.
    for node in &lost {
        stage.switch_off(node);
    }
    let skip = ["--skip-unreachable", lost[0], "--skip-unreachable", lost[1]];
    let failover = [&["failover", &survivor, "--yes"][..], &skip].concat();
    // A run that comes while etcd still seems to serve waits for a minute in vain.
    until("a refusal for want of etcd", || stage.run(&failover).err.contains("while etcd has no quorum").then_some(()));
    let recovered = stage.run(&[&["etcd", "recover", "--survivor", &survivor, "--yes"][..], &skip].concat());
    assert!(recovered.out.contains("quorate failover --help"), "{}", recovered.out);
    // The survivor has no standby, so its commits wait until the operator follows the plan's advice.
    let advice = "patronictl edit-config -s synchronous_mode_strict=false";
    assert!(stage.run(&failover).exits(12).err.contains(advice));
    stage.root(&survivor, &format!("{advice} --force"));
    writer.good();
    stage.boot();
    stage.run(APPLY).exits(0);
    stage.run(&["verify"]).exits(0);
    assert!(stage.run(&["failover", lost[0], "--yes"]).exits(5).err.contains("quorate switchover --to"));
}

/// Members of etcd restart one after the other, each once the one before it is well: Patroni's lease lasts, nobody else leads, no write waits.
pub(crate) fn restarted_again_and_again(stage: &mut Stage) {
    short_tokens(stage);
    let writer = stage.writer();
    let (mark, leader) = (writer.good(), stage.leader());
    let timeline = || stage.sql(leader, "SELECT timeline_id FROM pg_control_checkpoint()");
    let (before, since) = (timeline(), stage.root(leader, "date +%s"));
    for _ in 0..4 {
        for node in NODES {
            stage.root(node, "systemctl restart etcd");
            until("it serves again", || {
                (stage.root(node, "etcdctl endpoint health 2>&1 || true").contains("is healthy")).then_some(())
            });

            next_token(stage, leader);
        }
    }
    let period = writer.since(mark);
    assert_eq!((stage.leader(), timeline()), (leader, before), "somebody else leads");
    eprintln!("the leader's token has ended {} times", next_token(stage, leader));
    let demoted = format!("journalctl -u patroni --since @{since} | grep -ciE 'demot(ed|ing)' || true");
    assert_eq!(NODES.map(|node| stage.root(node, &demoted)), ["0"; 3]);
    period.assert_uninterrupted();
}

/// The leader's token ends while etcd has no majority, so it gets no new one: it leads on, as it does without a login.
pub(crate) fn no_token_without_a_majority(stage: &mut Stage) {
    short_tokens(stage);
    let writer = stage.writer();
    let (mark, leader) = (writer.good(), stage.leader());
    let turns = || {
        let said = stage.root(leader, "journalctl -u patroni -b --no-pager | grep -c 'because failsafe mode' || true");
        said.parse::<u32>().expect("a number")
    };
    let before = turns();
    for node in ["db01", "db02"] {
        stage.root(node, "systemctl stop etcd");
    }
    until("the leader has made four turns without etcd", || (turns() > before + 3).then_some(()));
    stage.run(APPLY).exits(0);
    let period = writer.since(mark);
    period.assert_uninterrupted();
    assert_eq!(stage.leader(), leader);
    stage.built_in("etcd/etcd.env");
    stage.run(APPLY).exits(0);
}

/// Lets Patroni's tokens last 6 s.
fn short_tokens(stage: &mut Stage) {
    stage.template("etcd/etcd.env", "ttl=24h", "ttl=6s");
    stage.run(APPLY).exits(0);
    // Any change of the roles ends those that it has.
    stage.root("db01", "etcdctl role add none && etcdctl role delete none");
    next_token(stage, stage.leader());
}

/// Waits until a Patroni's token has ended once more; how often it has.
fn next_token(stage: &Stage, node: &str) -> String {
    let ended = || stage.root(node, "journalctl -u patroni -b -o cat | grep -c 'Invalid auth token' || true");
    let before = ended();
    until("a token ends", || {
        // The journal is long, and reading it must not hold the writer up.
        std::thread::sleep(Duration::from_secs(2));
        Some(ended()).filter(|now| *now != before)
    })
}
