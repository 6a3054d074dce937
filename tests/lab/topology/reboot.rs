//! Rolling reboots while a client writes through the entry address.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;

use super::cluster::Cluster;
use super::{DATABASE_AND_ETCD, PROXY};
use crate::harness::{binary, until};

/// Replaces the host's repositories with one that has a newer version of an ordinary package, a held one and PostgreSQL's wrapper.
/// The ordinary package has a configuration file that both the administrator and the new version have changed.
const OFFER_UPDATES: &str = r#"set -e
mkdir /srv/updates && cd /srv/updates
build() {
    mkdir -p tree/DEBIAN tree/etc
    printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: test\nDescription: test\n' "$1" "$2" >tree/DEBIAN/control
    echo "$2" >"tree/etc/$1.conf" && echo "/etc/$1.conf" >tree/DEBIAN/conffiles
    dpkg-deb -Znone -b tree "$1.deb" >/dev/null && rm -r tree
}
for package in ordinary held; do build $package 1 && dpkg -i $package.deb >/dev/null; done
apt-mark hold held >/dev/null
echo edited >/etc/ordinary.conf
for package in ordinary held postgresql-common; do
    build $package 9999
    dpkg-deb -f $package.deb
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' $package.deb "$(wc -c <$package.deb)" "$(sha256sum <$package.deb | cut -d' ' -f1)"
done >Packages
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] copy:/srv/updates ./' >/etc/apt/sources.list.d/updates.list"#;

/// Prints the packages of that repository that were updated, the configuration file, and the holds.
const UPDATED: &str =
    r"dpkg-query -W -f '${Package} ${Version}\n' | sed -n 's/ 9999$//p'; cat /etc/ordinary.conf; apt-mark showhold";

/// Returns the boot id of a host, or `None` while it is down.
fn boot_id(cluster: &Cluster, node: &str) -> Option<String> {
    let read = cluster.lab.root(node, "cat /proc/sys/kernel/random/boot_id");
    (read.code == 0).then_some(read.out)
}

fn boot_ids(cluster: &Cluster) -> BTreeMap<String, String> {
    cluster.nodes().into_iter().map(|node| (node.clone(), boot_id(cluster, &node).expect("a running host"))).collect()
}

/// Starts `quorate reboot`, and kills it when it has sent the reboot command to its second host. Returns both hosts.
fn kill_during_second_reboot(cluster: &Cluster) -> [String; 2] {
    let mut command = Command::new(binary());
    command.args(["reboot", "--yes", "--json", "-i"]).arg(cluster.lab.inventory());
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().expect("quorate starts");
    let mut lines = BufReader::new(child.stdout.take().expect("a pipe")).lines();
    let records = lines.by_ref().map_while(Result::ok).filter_map(|line| serde_json::from_str::<Value>(&line).ok());
    // The record of a finished step has its duration.
    let reboots = records.filter(|record| record["step"] == "rebooting the host" && record["ms"].is_number());
    let hosts: Vec<String> =
        reboots.take(2).map(|record| record["host"].as_str().expect("a host").to_owned()).collect();
    child.kill().expect("quorate can be killed");
    child.wait().expect("quorate exits");
    hosts.try_into().expect("quorate has rebooted two hosts")
}

/// Asserts that the cluster is healthy, and that no host keeps a record or a job of the reboot.
fn assert_finished(cluster: &Cluster) {
    cluster.run(&["verify"]).exits(0);
    for node in cluster.nodes() {
        cluster.lab.root(&node, "cd /var/lib/quorate && test ! -e workflow && test ! -e jobs/os-update").exits(0);
    }
}

/// The default shape. quorate is killed while the second host is down, and the same command finishes the reboot.
pub(crate) fn killed_and_resumed() {
    let cluster = Cluster::copy("reboot");
    let (leader, before) = (cluster.leader(), boot_ids(&cluster));
    let [first, second] = kill_during_second_reboot(&cluster);
    assert!(first != leader && second != leader, "the leader must reboot last");
    let after_first = boot_id(&cluster, &first).expect("a running host");
    until("the shutdown", || (boot_id(&cluster, &second).as_ref() != Some(&before[&second])).then_some(()));

    let resumed = cluster.run(&["reboot", "--yes", "--json"]).exits(0);
    let planned: Vec<Value> = resumed.records("action").iter().map(|action| action["id"].clone()).collect();
    let switchover = format!("{leader}/postgresql/switchover");
    assert_eq!(planned, ["cluster/host/resume-reboot".to_owned(), switchover, format!("{leader}/host/reboot")]);
    let after = boot_ids(&cluster);
    assert_eq!(after[&first], after_first);
    for node in cluster.nodes() {
        assert_ne!(after[&node], before[&node], "{node} has not rebooted");
    }
    assert_ne!(cluster.leader(), leader);
    assert_finished(&cluster);
    cluster.down();
}

/// Three database nodes and two proxies, with `--update`.
pub(crate) fn with_updates() {
    let shape = [DATABASE_AND_ETCD, DATABASE_AND_ETCD, DATABASE_AND_ETCD, PROXY, PROXY];
    let cluster = Cluster::boot("patching", &shape, &[]);
    cluster.apply(&[]);
    for node in cluster.nodes() {
        cluster.lab.root(&node, OFFER_UPDATES).exits(0);
    }
    let before = boot_ids(&cluster);

    // A failed update stops before the reboot.
    cluster.lab.root("db05", "mv /srv/updates /srv/away").exits(0);
    cluster.run(&["reboot", "db05", "--update", "--yes"]).exits(9);
    assert_eq!(boot_ids(&cluster), before);
    cluster.lab.root("db05", "mv /srv/away /srv/updates").exits(0);
    cluster.wait_until_healthy();

    cluster.run(&["reboot", "--update", "--yes"]).exits(0);
    for (node, after) in boot_ids(&cluster) {
        assert_ne!(after, before[&node], "{node} has not rebooted");
        assert_eq!(cluster.lab.root(&node, UPDATED).exits(0).out, "ordinary\nedited\nheld\n", "{node}");
    }
    assert_finished(&cluster);
    cluster.down();
}
