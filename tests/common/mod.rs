//! Clusters for tests: the article's three nodes, five nodes, and the facts of each operating system.
#![allow(clippy::unwrap_used, reason = "a test that can't be set up has failed")]

pub(crate) mod look;
pub(crate) mod postgres;

use std::collections::BTreeMap;
use std::path::Path;

use proptest::test_runner::{Config, RngSeed};
use quorate::cluster::{
    Arch, Backup, Cluster, Facts, Interface, Node, NodeName, Os, OsFamily, Repository, Secret, SecretName, Secrets,
    Ssh, Version,
};
use quorate::inventory;

/// Returns the configuration of a property test that tries the same cases in every run. `PROPTEST_CASES` overrides `cases`.
pub(crate) fn seeded(cases: u32) -> Config {
    Config { cases, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() }
}

/// Parses an inventory, with `tls: allow` and `firewall: manage` unless it sets these keys. The fake hosts store no modes.
pub(crate) fn pinned(text: &str) -> Cluster {
    let mut cluster = inventory::parse(text, Path::new("/nowhere/ha.yml")).unwrap();
    cluster.tls_origin = quorate::cluster::TlsOrigin::Inventory;
    cluster.firewall.mode.get_or_insert(quorate::cluster::FirewallMode::Manage);
    cluster
}

/// A node with nothing but name and address.
pub(crate) fn node(name: &str, address: &str) -> Node {
    let node = cluster(3).nodes.remove(0);
    let ssh = Ssh { host: address.to_owned(), ..node.ssh };
    Node { name: NodeName::new(name).unwrap(), address: address.parse().unwrap(), ssh, ..node }
}

/// The smallest cluster: the article's addresses, everything else by default.
pub(crate) fn cluster(nodes: u8) -> Cluster {
    let node = |n| format!("  - {{name: db0{n}, address: 192.168.13.{}}}\n", address(n));
    let nodes: String = (1..=nodes).map(node).collect();
    let text = format!("cluster: ha\nnodes:\n{nodes}vip: 192.168.13.48\n");
    pinned(&text)
}

/// Two database nodes, which are also the proxies, and an etcd witness. It needs a VIP.
pub(crate) const WITNESS: &[&str] =
    &["etcd,postgresql,haproxy,keepalived", "etcd,postgresql,haproxy,keepalived", "etcd"];

/// Three database nodes with etcd, and two proxies. It needs a VIP.
pub(crate) const SEPARATE_PROXIES: &[&str] =
    &["etcd,postgresql", "etcd,postgresql", "etcd,postgresql", "haproxy,keepalived", "haproxy,keepalived"];

/// Three database nodes, three voters and two proxies. It needs a VIP.
pub(crate) const DEDICATED: &[&str] =
    &["postgresql", "postgresql", "postgresql", "etcd", "etcd", "etcd", "haproxy,keepalived", "haproxy,keepalived"];

/// A cluster of the nodes db01, db02 and so on. Each item of `roles` is the comma-separated role list of one node.
///
/// `entry` is inventory text, such as `vip: 192.168.13.48` or `vip: none`, and may have further lines. If it sets no
/// VIP, the role `keepalived` is dropped, so that the constants above work with every entry address.
pub(crate) fn shaped(roles: &[&str], entry: &str) -> Cluster {
    let has_vip = entry.lines().any(|line| line.starts_with("vip:") && line.trim_end() != "vip: none");
    let node = |(n, roles): (u8, &&str)| {
        let roles: Vec<_> = roles.split(',').map(str::trim).filter(|role| has_vip || *role != "keepalived").collect();
        format!("  - {{name: db{n:02}, address: 192.168.13.{}, roles: [{}]}}\n", address(n), roles.join(", "))
    };
    let nodes: String = (1..).zip(roles).map(node).collect();
    pinned(&format!("cluster: ha\nnodes:\n{nodes}{entry}\n"))
}

/// The `backup` section with default settings for a repository.
pub(crate) fn backup(repository: Repository) -> Backup {
    Backup { repository, ..with_backup("repository: /mnt/backup").backup.unwrap() }
}

/// The smallest cluster with these keys in its `backup` section.
pub(crate) fn with_backup(keys: &str) -> Cluster {
    let nodes = (1..=3).map(|n| format!("{{name: db0{n}, address: 192.168.13.{}}}", address(n))).collect::<Vec<_>>();
    let text = format!("cluster: ha\nnodes: [{}]\nvip: 192.168.13.48\nbackup: {{{keys}}}\n", nodes.join(", "));
    pinned(&text)
}

/// The article's addresses, its VIP left out.
fn address(n: u8) -> u8 {
    if n <= 3 { 44 + n } else { 45 + n }
}

/// An operating system by the key that builds are kept under.
pub(crate) fn os(family: OsFamily, id: &str, version: &str) -> Os {
    Os { family, id: id.to_owned(), version: Version::parse(version).unwrap() }
}

/// Debian of that release.
pub(crate) fn debian(version: &str) -> Os {
    os(OsFamily::Debian, "debian", version)
}

/// The same facts for every node: 4 GiB, the article's interface.
pub(crate) fn facts(cluster: &Cluster, os: &Os) -> BTreeMap<NodeName, Facts> {
    let facts = Facts {
        os: os.clone(),
        arch: Arch::Amd64,
        memory_bytes: 4 << 30,
        database_disk_bytes: Some(40 << 30),
        cpus: 2,
        sessions: None,
        interface: Interface::new("ens192").unwrap(),
        prefix: 24,
        firewalld: None,
        ufw: false,
        access: quorate::cluster::AccessModes::UNRECORDED,
        selinux: false,
        holds_replay: false,
        standing: quorate::cluster::Standing::default(),
        postgresql: quorate::cluster::InstalledServers::default(),
        network_file: None,
        packages: BTreeMap::new(),
        openssl: None,
        python: None,
    };
    cluster.nodes.iter().map(|node| (node.name.clone(), facts.clone())).collect()
}

/// Every secret that the cluster needs, each with its own value.
pub(crate) fn secrets(cluster: &Cluster) -> Secrets {
    let mut secrets = Secrets::default();
    let roles = cluster.postgresql.roles.iter().map(|role| SecretName::Role(role.name.as_str().to_owned()));
    for name in SecretName::BUILT_IN.into_iter().chain([SecretName::Backup, SecretName::BackupKey]).chain(roles) {
        let value = format!("{}-canary-0123456789", name.key());
        secrets.insert(name, Secret::new(value));
    }
    secrets
}

/// Returns the three nodes of [`cluster`] with further lines of the inventory, such as the section `pgbouncer`.
pub(crate) fn cluster_with(lines: &str) -> Cluster {
    let nodes: String = (1..=3)
        .map(|n| format!("  - {{name: db0{n}, address: 192.168.13.{}}}\n", address(n)))
        .collect::<Vec<_>>()
        .concat();
    pinned(&format!("cluster: ha\nnodes:\n{nodes}vip: 192.168.13.48\n{lines}\n"))
}

/// Returns the default cluster as the site `tokyo`.
pub(crate) fn tokyo() -> Cluster {
    let site = |name, other_cluster| {
        Some(quorate::cluster::Site {
            name: quorate::cluster::ClusterName::new(name).unwrap(),
            other: "other.yml".into(),
            other_cluster,
            other_values: std::collections::BTreeMap::new(),
        })
    };
    let nodes = (4..=6).map(|number| node(&format!("db0{number}"), &format!("192.168.14.{number}"))).collect();
    let osaka = Cluster { nodes, site: site("osaka", None), ..cluster(3) };
    Cluster { site: site("tokyo", Some(Box::new(osaka))), ..cluster(3) }
}
