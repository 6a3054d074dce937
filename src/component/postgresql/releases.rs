//! Faults that releases of PostgreSQL are known for, the worst one first. Whoever adds a row has read its source.
//!
//! PostgreSQL 13 is left out: its fixes come from distributions alone, under an unchanged number.

use crate::cluster::Version;
use crate::component::releases::{Fault, Here};
use crate::message::phrase;

/// The releases to go to: of each line the newest that can be installed, the oldest line first.
pub(super) const RECOMMENDED: &[Version] = &[
    Version::of_two(14, 25),
    Version::of_two(15, 20),
    Version::of_two(16, 16),
    Version::of_two(17, 12),
    Version::of_two(18, 7),
];

/// All minor releases before the one that fixes the fault.
const fn major(major: u16, fixed: u16) -> (Version, Version) {
    (Version::of_two(major, 0), Version::of_two(major, fixed))
}

/// The faults.
pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "CVE-2026-14680",
        releases: &[major(14, 24), major(15, 19), major(16, 15), major(17, 11), major(18, 6)],
        here: Here::Harms,
        means: phrase!("any database role can run commands on the host as the user `postgres`"),
        source: "https://www.postgresql.org/support/security/CVE-2026-14680/",
    },
    Fault {
        name: "CVE-2026-6460",
        releases: &[major(14, 25), major(15, 20), major(16, 16), major(17, 12), major(18, 7)],
        here: Here::Harms,
        means: phrase!(
            "any role that can create a table, even a temporary one, can run commands on the host as the user `postgres`"
        ),
        source: "https://www.postgresql.org/support/security/CVE-2026-6460/",
    },
    Fault {
        name: "CVE-2026-6473",
        releases: &[major(14, 23), major(15, 18), major(16, 14), major(17, 10), major(18, 4)],
        here: Here::Harms,
        means: phrase!("any database role can crash the server, and can possibly run commands as the user `postgres`"),
        source: "https://www.postgresql.org/support/security/CVE-2026-6473/",
    },
];
