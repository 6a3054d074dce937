//! Faults that releases of etcd are known for, the worst one first. Whoever adds a row has read its source.

use crate::cluster::{Cluster, ComponentName, InstallMethod, Version};
use crate::component::releases::{Fault, Here, inventory_hint, line};
use crate::message::{Message, phrase};

/// The releases to go to: of each line the newest that can be installed, the oldest line first.
pub(super) const RECOMMENDED: &[Version] = &[Version::new(3, 5, 37), Version::new(3, 6, 18), Version::new(3, 7, 5)];

/// Returns the newest release of each minor version that this method can install, in ascending order.
pub(super) const fn installable(method: InstallMethod) -> &'static [Version] {
    match method {
        InstallMethod::Source => RECOMMENDED,
        InstallMethod::Release => const { &[Version::new(3, 5, 33), Version::new(3, 6, 16)] },
        // An archive has one alone.
        InstallMethod::Package => &[],
    }
}

/// Returns the hint for an upgrade. Some versions can be built from source but have no pinned release binaries.
pub(in crate::component) fn upgrade_hint(cluster: &Cluster, to: Version) -> Message {
    let prebuilt = matches!(cluster.etcd.install, Some(InstallMethod::Release | InstallMethod::Package));
    inventory_hint(ComponentName::Etcd, to, prebuilt)
}

/// The faults.
pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "etcd#20616",
        releases: &[line(3, 5, 23), line(3, 6, 5)],
        here: Here::Harms,
        means: phrase!("etcd can confirm the renewal of Patroni's leader lease although the lease has expired"),
        source: "https://github.com/etcd-io/etcd/pull/20616",
    },
    Fault {
        name: "etcd#20653",
        releases: &[line(3, 5, 23), line(3, 6, 5)],
        here: Here::Harms,
        means: phrase!("defragmenting an etcd member while it catches up with the others can corrupt its data"),
        source: "https://github.com/etcd-io/etcd/pull/20653",
    },
    Fault {
        name: "CVE-2026-33413",
        releases: &[line(3, 4, 42), line(3, 5, 28), line(3, 6, 9)],
        here: Here::Harms,
        means: phrase!(
            "any client that can connect to etcd can interfere with Patroni's leader lease, even with etcd authentication enabled"
        ),
        source: "https://github.com/etcd-io/etcd/security/advisories/GHSA-q8m4-xhhv-38mg",
    },
    Fault {
        name: "etcd#22161",
        releases: &[line(3, 5, 33), line(3, 6, 14)],
        here: Here::Harms,
        means: phrase!("any client that can connect to etcd's peer port can exhaust a member's memory"),
        source: "https://github.com/etcd-io/etcd/pull/22161",
    },
    Fault {
        name: "CVE-2026-73499",
        releases: &[(Version::new(3, 4, 0), Version::new(3, 5, 33)), line(3, 6, 14), line(3, 7, 1)],
        here: Here::Harms,
        means: phrase!(
            "with etcd authentication enabled, a user with read access to one key can watch all keys that sort after it"
        ),
        source: "https://github.com/etcd-io/etcd/security/advisories/GHSA-xg4h-6gfc-h4m8",
    },
];
