//! Faults that releases of HAProxy are known for, the worst one first. Whoever adds a row has read its source.

use crate::cluster::{ComponentName, Version};
use crate::component::releases::{Fault, Here, ID, line};
use crate::component::{Desired, DesiredNode};
use crate::health::Finding;
use crate::message::{msg, phrase};

/// The releases to go to: of each line the newest that can be installed, the oldest line first.
pub(super) const RECOMMENDED: &[Version] = &[Version::new(3, 2, 26), Version::new(3, 4, 7)];

/// A chunked request can make the HTTP parser loop.
pub(super) const CHUNK_SIZE_LOOP: Fault = Fault {
    name: "CVE-2026-110354",
    releases: &[line(3, 0, 30), line(3, 2, 26), line(3, 3, 17), line(3, 4, 6)],
    here: Here::Spared,
    means: phrase!(
        "the bug needs a chunked HTTP request, which quorate's `haproxy.cfg` rejects in these versions; the default build has the fix"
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

/// Warns if an override of `haproxy.cfg` accepts chunked requests in a version that has [`CHUNK_SIZE_LOOP`]. A package does not count,
/// because a distribution fixes a bug without changing the version.
pub fn missing_workaround(desired: &Desired) -> Option<Finding> {
    let is_exposed = |node: &DesiredNode| {
        let mut programs = node.programs.iter().filter(|program| program.component == ComponentName::Haproxy);
        let mut files = node.files.iter().filter(|file| file.path == super::CONFIGURATION);
        programs.any(|program| CHUNK_SIZE_LOOP.is_in(program.version) && !program.has_patches())
            && files.any(|file| !file.content.expose().contains("req.hdr(transfer-encoding)"))
    };
    let text = msg!("your template of haproxy.cfg does not work around {bug}", bug = CHUNK_SIZE_LOOP.name);
    let remedy = msg!("Remove `haproxy.version` from the inventory. The default version does not have this bug.");
    desired.nodes.values().any(is_exposed).then(|| Finding::degraded(ID, "cluster", text).remedy(remedy))
}
