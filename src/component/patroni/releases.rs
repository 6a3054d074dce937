//! Faults that releases of Patroni are known for, the worst one first. Whoever adds a row has read its source.

use crate::cluster::Version;
use crate::component::releases::{Fault, Here, line};
use crate::message::phrase;

/// The releases to go to: of each line the newest that can be installed, the oldest line first.
pub(super) const RECOMMENDED: &[Version] = &[Version::new(4, 1, 6), Version::new(5, 0, 0)];

/// The faults.
pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "Patroni<4.0.7",
        releases: &[line(4, 0, 7)],
        here: Here::Harms,
        means: phrase!("during an etcd outage, the leader can stop accepting writes although it can reach all members"),
        source: "https://patroni.readthedocs.io/en/latest/releases.html#version-4-0-7",
    },
    Fault {
        name: "Patroni<4.1.1",
        releases: &[line(4, 1, 1)],
        here: Here::Harms,
        means: phrase!("replicas keep using the old password after the replication password is changed"),
        source: "https://patroni.readthedocs.io/en/latest/releases.html#version-4-1-1",
    },
];
