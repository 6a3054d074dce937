//! A WAL directory and a tablespace on other mounts, through the life of a cluster.

use serde_json::json;

use super::cluster::Cluster;
use super::{DEFAULT, ETCD};
use crate::change::restores::rewinding;
use crate::harness::until;

pub(crate) const MOUNT: &str = "for disk in wal fast; do mkdir -p /srv/$disk /srv/disks/$disk && \
    echo \"/srv/disks/$disk /srv/$disk none bind,nofail 0 0\" >>/etc/fstab && mount /srv/$disk || exit 1; done; systemctl daemon-reload";
const ROWS: &str = "SELECT count(*) FROM stored WHERE pg_relation_filepath('stored') LIKE 'pg_tblspc/%'";

/// Asserts that both database nodes have the rows in the tablespace, and their WAL on its disk.
#[track_caller]
fn assert_stored(cluster: &Cluster, rows: &str) {
    cluster.wait_until_healthy();
    for node in cluster.with_role("postgresql") {
        until("the rows in the tablespace", || (cluster.sql(&node, ROWS).out.trim() == rows).then_some(()));
        let link = cluster.lab.root(&node, "readlink /var/lib/postgresql/*/lab/pg_wal").exits(0).out;
        assert_eq!(link.trim(), "/srv/wal/pg_wal", "{node}");
    }
}

pub(crate) fn run() {
    let mut cluster = Cluster::boot("storage", &[DEFAULT, DEFAULT, ETCD], &[]);
    cluster.part("install", |cluster| {
        let postgresql = json!({
            "wal_dir": "/srv/wal",
            "roles": ["app"],
            "tablespaces": [{"name": "fast", "location": "/srv/fast/pg", "owner": "app"}],
            "databases": [{"name": "app", "owner": "app", "tablespace": "fast"}],
        });
        cluster.set("postgresql", postgresql);
        let refused = cluster.run(&["apply", "--yes"]);
        assert!(refused.code != 0 && format!("{}{}", refused.out, refused.err).contains("root file system"));
        for node in cluster.with_role("postgresql") {
            cluster.lab.root(&node, MOUNT).exits(0);
        }
        cluster.apply(&[]);
        cluster.sql(&cluster.leader(), "CREATE TABLE stored AS SELECT generate_series(1, 100) n").exits(0);
        assert_stored(cluster, "100");
    });
    cluster.part("failover, and a boot without the WAL disk", |cluster| {
        let (leader, standby) = (cluster.leader(), cluster.synchronous_standby());
        cluster
            .lab
            .root(&leader, "cp /etc/fstab /etc/fstab.all && sed -i '/srv.wal/d' /etc/fstab && sync -d /etc/fstab")
            .exits(0);
        cluster.power_off(&leader);
        assert_eq!(cluster.leader(), standby);
        cluster.lab.boot_host(&leader);
        let journal = "journalctl -u patroni -b | grep -q 'on the root file system'";
        until("Patroni's refusal to start", || (cluster.lab.root(&leader, journal).code == 0).then_some(()));
        assert_eq!(cluster.lab.root(&leader, "ls -A /srv/wal").out.trim(), "");
        cluster.lab.root(&leader, "cp /etc/fstab.all /etc/fstab && mount /srv/wal").exits(0);
        assert_stored(cluster, "100");
    });
    cluster.part("reinit from a backup", |cluster| {
        cluster.set("backup", json!({"repository": "/mnt/shared", "replica_source": "repository"}));
        cluster.run(&["secrets", "add"]).exits(0);
        cluster.run(&["apply", "--yes"]).exits(0);
        cluster.run(&["backup", "now"]).exits(0);
        cluster.run(&["reinit", &cluster.synchronous_standby(), "--yes", "--ignore", "change.candidate"]).exits(0);
        assert_stored(cluster, "100");
    });
    cluster.part("restore, undo and restore in place", |cluster| {
        let _pause = cluster.lab.safety().pause();
        let leader = cluster.leader();
        let target = cluster.lab.root(&leader, "date -u +%FT%T.%6NZ").exits(0).out;
        cluster.sql(&leader, "DELETE FROM stored WHERE n > 10").exits(0);
        let replicas = cluster.with_role("postgresql").len() - 1;
        let restore = |options: &[&str]| {
            rewinding(&cluster.lab, replicas, || cluster.run(&[&["restore", "--yes"], options].concat()).exits(0))
        };
        restore(&["--time", target.trim()]);
        assert_stored(cluster, "100");
        // A restore starts a backup, and this command waits for its end.
        cluster.run(&["backup", "now"]).exits(0);
        restore(&["--undo"]);
        assert_stored(cluster, "10");
        cluster.run(&["restore", "--forget", "--yes"]).exits(0);
        cluster.run(&["backup", "now"]).exits(0);
        restore(&["--latest", "--in-place"]);
        assert_stored(cluster, "10");
        for node in cluster.with_role("postgresql") {
            assert_eq!(cluster.lab.root(&node, "ls /srv/wal").out.trim(), "pg_wal", "{node}");
        }
        cluster.run(&["plan", "--exit-code"]).exits(0);
    });
    cluster.lab.stop_watching();
    cluster.run(&["destroy", "--confirm", "lab"]).exits(0);
    for node in cluster.with_role("postgresql") {
        assert_eq!(cluster.lab.root(&node, "find /srv/wal /srv/fast -type f").out.trim(), "", "{node}");
    }
    cluster.down();
}
