//! Faults that take long, or need a program that the lab's hosts don't have.

use std::collections::BTreeSet;

use serde_json::Value;

use super::processes::Processes;
use super::stage::{NODES, Stage};
use super::table::APPLY;
use super::truth::commands;
use crate::harness::{Run, until};
use crate::safety::Client;

/// The finding of a verb, once it is there.
fn finding(stage: &Stage, verb: &str, id: &str) -> Value {
    until(&format!("{verb} finds {id}"), || {
        let told = stage.run(&[verb, "--json"]).out;
        let mut records = told.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        records.find(|record| record["id"] == id && record["level"] == "down")
    })
}

/// Runs the last command of a finding's remedy on a node. The commands before it only identify that node.
fn follow(stage: &Stage, node: &str, finding: &Value) {
    let [.., command] = commands(finding)[..] else { panic!("no command: {finding}") };
    Run::of(&mut stage.inside(node, &["bash", "-c", command])).exits(0);
}

/// Somebody takes a voter out of etcd, which never lets its data in again: `apply` adds it anew.
pub(crate) fn a_voter_taken_out(stage: &mut Stage) {
    let id = stage.root("db01", "etcdctl member list | sed -n 's/, started, db03,.*//p'");
    until("etcd lets a member go", || {
        let remove = format!("etcdctl member remove {id}");
        (Run::of(&mut stage.inside("db01", &["sh", "-c", &remove])).code == 0).then_some(())
    });
    stage.run(APPLY).exits(0);
    stage.wait_until_healthy();
}

/// Patroni hangs on the leader, and another node is promoted: the former leader's server still takes writes.
pub(crate) fn two_that_take_writes(stage: &mut Stage) {
    let former = stage.leader();
    stage.safety().with_two_primaries(|| {
        stage.root(former, "kill -STOP $(systemctl show -p MainPID --value patroni)");
        let two = finding(stage, "verify", "postgresql.primary");
        assert!(two["text"].as_str().is_some_and(|text| text.contains(former)), "{two}");
        follow(stage, former, &two);
        stage.wait_until_healthy();
    });
    assert_ne!(stage.leader(), former);
}

/// needrestart, told to restart whatever runs on an old library, restarts others and none of the cluster's; without our file it does.
pub(crate) fn needrestart(stage: &mut Stage) {
    let restarts = |node: &str| {
        let before = Processes::of(stage);
        let update = "DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install needrestart >/dev/null; \
                      for library in /usr/lib/*/libc.so.6; do cp -p $library $library.new && mv -f $library.new $library; done; \
                      needrestart -r a 2>&1 </dev/null";
        let told = stage.root(node, update);
        assert!(told.contains("systemctl restart ") && told.contains("ssh.service"), "nothing was restarted: {told}");
        Processes::of(stage).restarted(&before)
    };
    assert_eq!(restarts("db02"), BTreeSet::new());
    stage.root("db03", "rm /etc/needrestart/conf.d/quorate.conf");
    let restarted = restarts("db03");
    assert!(["haproxy db03", "patroni db03"].iter().all(|one| restarted.contains(*one)), "{restarted:?}");
    stage.run(APPLY).exits(0);
    stage.wait_until_healthy();
}

/// Waits until the folder above the data is being put right, and puts a link to root's programs in the data's place for a moment.
const EXCHANGE: &str = "
import ctypes, os, sys, time
above = os.path.dirname(sys.argv[1])
link = above + '/link'
os.symlink('/usr/local/sbin', link)
exchange = lambda: ctypes.CDLL(None).renameat2(-100, link.encode(), -100, sys.argv[1].encode(), 2)
print('ready', flush=True)
end = time.monotonic() + 300
while os.stat(above).st_mode & 0o777 != 0o700:
    if time.monotonic() > end:
        sys.exit('nobody puts it right')
exchange()
time.sleep(1)
exchange()
os.unlink(link)
";

/// Whoever is `postgres` on a host races with an apply that puts its folders right, and never gets a folder of root's.
pub(crate) fn folders_exchanged(stage: &mut Stage) {
    let node = NODES.into_iter().find(|node| *node != stage.leader()).expect("three nodes");
    let data = "/var/lib/postgresql/17/lab";
    let roots = "stat -c '%U %G %a' /usr/local/sbin";
    let before = stage.root(node, roots);
    for round in 0..3 {
        stage.root(node, &format!("chmod 0750 {data} {data}/.."));
        let exchange = stage.by_account(node, "postgres", EXCHANGE, data);
        let attack = Client::of(exchange, "");
        stage.run(APPLY).exits_with_any(&[0, 5, 6, 9, 10, 11]);
        assert_eq!(stage.root(node, roots), before, "after {round} rounds");
        assert!(attack.stop(), "the link was never put in place");
    }
    stage.run(APPLY).exits(0);
    stage.wait_until_healthy();
}
