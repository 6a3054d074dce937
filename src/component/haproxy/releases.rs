//! Faults that releases of HAProxy are known for, the worst one first. Whoever adds a row has read its source.

use crate::cluster::Version;
use crate::component::releases::{Fault, Here, line};
use crate::message::phrase;

/// The releases to go to: of each line the newest that can be installed, the oldest line first.
pub(super) const RECOMMENDED: &[Version] = &[Version::new(3, 2, 26), Version::new(3, 4, 7)];

/// The faults.
pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "CVE-2026-110354",
        releases: &[line(3, 2, 26), line(3, 3, 17), line(3, 4, 6)],
        here: Here::Harms,
        means: phrase!("any local user on a node can overload HAProxy so that it stops serving clients"),
        source: "https://www.cve.org/CVERecord?id=CVE-2026-110354",
    },
    Fault {
        name: "CVE-2026-110354",
        releases: &[line(3, 0, 30)],
        here: Here::Open,
        means: phrase!(
            "any local user on a node can overload HAProxy; 3.2.26 fixes the bug, but quorate has not been tested with that release yet"
        ),
        source: "https://www.cve.org/CVERecord?id=CVE-2026-110354",
    },
    Fault {
        name: "CVE-2026-26081",
        releases: &[line(3, 0, 12), line(3, 1, 14), line(3, 2, 12), line(3, 3, 3)],
        here: Here::Spared,
        means: phrase!("the bug is in QUIC, which the cluster does not use"),
        source: "https://www.cve.org/CVERecord?id=CVE-2026-26081",
    },
];
