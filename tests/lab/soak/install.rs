//! Installs the cluster of a sequence on new hosts with small disks.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use super::hosts;
use super::sequence::{Cluster, Shape};
use crate::base::Base;
use crate::change::stage::Stage;
use crate::change::table::APPLY;
use crate::change::workload::Subscriber;
use crate::harness::{Lab, Run};
use crate::safety::{PASSWORD, ROLE, Target, VIP};

/// The mount points of a host's two small disks.
pub(super) const DATA_DISK: &str = "/var/lib/postgresql";
pub(super) const WAL_DISK: &str = "/srv/wal";

/// The host that no shape uses. It can replace a node.
pub(super) const SPARE_HOST: &str = "db06";

/// Returns the backup repository as this machine sees it.
pub(super) fn repository(stage: &Stage) -> PathBuf {
    stage.shared().join("repository")
}

/// Returns a cluster with backups and a logical slot, whose safety checks are running.
pub(super) fn install(name: &str, cluster: &Cluster) -> Stage {
    let lab = Base::Packages.stopped_copy(name);
    mount_disks(&lab);
    let mut stage = Stage::for_clients(lab);
    let count = if matches!(cluster.shape, Shape::Five | Shape::Proxies) { 5 } else { 3 };
    stage.set("nodes", hosts::nodes(&stage)[..count].into());
    fs::create_dir(repository(&stage)).expect("a directory in the share");
    fs::set_permissions(repository(&stage), fs::Permissions::from_mode(0o777)).expect("a directory in the share");

    let entry = assign_roles(&mut stage, cluster.shape);
    stage.set_durability(json!(cluster.durability).as_str().expect("a word"));
    stage.set("timings.preset", json!(cluster.preset));
    stage.set("postgresql.parameters.wal_level", json!("logical"));
    // The default would be a quarter of this machine's memory for each host.
    stage.set("postgresql.parameters.shared_buffers", json!("48MB"));
    stage.set("backup.repository", json!("/mnt/shared/repository"));
    stage.secret("backup_passphrase", "the-passphrase-of-backups");
    for (key, value) in &cluster.settings {
        stage.set(key, value.clone());
    }
    stage.run(APPLY).exits(0);
    stage.lab().watch_through(entry);

    // The publication must be older than the slot.
    let tables =
        "CREATE TABLE moments (id int); GRANT SELECT ON moments TO PUBLIC; CREATE PUBLICATION written FOR TABLE ledger";
    stage.run(&["psql", "--", "-d", ROLE, "-c", tables]).exits(0);
    Subscriber::declare(&mut stage);
    // PgBouncer rejects the clients' usual role, because the subscriber needs it to have REPLICATION.
    let mut roles = stage.get("postgresql.roles").as_array().expect("a list of roles").clone();
    roles.push(json!({"name": "pooled", "member_of": [ROLE]}));
    stage.set("postgresql.roles", roles.into());
    stage.secret("role_pooled", PASSWORD);
    stage.run(APPLY).exits(0);
    stage
}

/// Gives the nodes the roles of a shape. Returns the entry address.
fn assign_roles(stage: &mut Stage, shape: Shape) -> Target {
    match shape {
        Shape::Three | Shape::Five => {}
        Shape::Witness => stage.set("nodes.2.roles", json!(["etcd"])),
        Shape::Proxies => (0..5).for_each(|index| {
            let roles = if index < 3 { ["etcd", "postgresql"] } else { ["haproxy", "keepalived"] };
            stage.set(&format!("nodes.{index}.roles"), json!(roles));
        }),
        Shape::LeaderVip => {
            stage.set("vip", json!({"address": VIP, "follows": "leader"}));
            stage.set("postgresql.direct_from", json!(["192.168.13.1"]));
            return Target::vip(5432);
        }
        Shape::NoVip => {
            stage.set("vip", json!("none"));
            let address = |node: &Value| node["address"].as_str().expect("an address").to_owned();
            return Target {
                hosts: stage.get("nodes").as_array().expect("nodes").iter().map(address).collect(),
                port: 5000,
            };
        }
    }
    Target::vip(5000)
}

/// Boots the hosts of a lab with their disks. These are mounted in the lab's share on this machine, where they outlive a host's reboot.
/// `lab down` unmounts them.
fn mount_disks(lab: &Lab) {
    // A host sees only the mounts that exist when it boots.
    for (host, disk) in lab.nodes().iter().flat_map(|host| [(host, "data"), (host, "wal")]) {
        let directory = lab.folder().join("shared/disks").join(host).join(disk);
        fs::create_dir_all(&directory).expect("a directory in the share");
        Run::of(Command::new("mount").args(["-t", "tmpfs", "-o", "size=3g,mode=755", "disk"]).arg(directory)).exits(0);
    }
    lab.boot();
    for host in lab.nodes() {
        let script = format!(
            "set -e; mkdir {WAL_DISK}
            printf '/mnt/shared/disks/{host}/%s %s none bind\\n' data {DATA_DISK} wal {WAL_DISK} >>/etc/fstab
            mount -a; chown postgres: {DATA_DISK}"
        );
        lab.root(&host, &script).exits(0);
    }
}
