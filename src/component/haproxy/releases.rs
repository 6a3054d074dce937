//! Faults that releases of HAProxy are known for, the worst one first. Whoever adds a row has read its source.

use crate::cluster::Version;
use crate::component::releases::{Fault, Here, line};
use crate::message::phrase;

/// The releases to go to: of each line the newest that can be installed, the oldest line first.
pub(super) const RECOMMENDED: &[Version] = &[Version::new(3, 2, 26), Version::new(3, 4, 7)];

/// A chunked request can make the HTTP parser loop. [`super::chunked`] reports a configuration without the workaround.
pub(super) const CHUNK_SIZE_LOOP: Fault = Fault {
    name: "CVE-2026-110354",
    releases: &[line(3, 0, 30), line(3, 2, 26), line(3, 3, 17), line(3, 4, 6)],
    here: Here::Spared,
    means: phrase!(
        "the bug needs a chunked HTTP request, which quorate's `haproxy.cfg` rejects on every HTTP port; `quorate check` warns if that rule is missing"
    ),
    source: "https://www.cve.org/CVERecord?id=CVE-2026-110354",
};

/// The faults.
pub(super) const FAULTS: &[Fault] = &[
    CHUNK_SIZE_LOOP,
    Fault {
        name: "CVE-2026-26081",
        releases: &[line(3, 0, 12), line(3, 1, 14), line(3, 2, 12), line(3, 3, 3)],
        here: Here::Spared,
        means: phrase!("the bug is in QUIC, which the cluster does not use"),
        source: "https://www.cve.org/CVERecord?id=CVE-2026-26081",
    },
];
