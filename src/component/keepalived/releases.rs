//! Faults that releases of keepalived are known for, the worst one first. Whoever adds a row has read its source.

use crate::component::releases::{Fault, Here, line};
use crate::message::phrase;

/// The faults.
pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "CVE-2021-44225",
        releases: &[line(2, 2, 5)],
        here: Here::Spared,
        means: phrase!("the bug is in the D-Bus policy, and quorate builds keepalived without D-Bus"),
        source: "https://www.cve.org/CVERecord?id=CVE-2021-44225",
    },
    Fault {
        name: "keepalived#2587",
        releases: &[line(2, 2, 8)],
        here: Here::Spared,
        means: phrase!(
            "keepalived's configuration test terminates itself unexpectedly; quorate tests a modified copy of the configuration file that avoids the bug"
        ),
        source: "https://github.com/acassen/keepalived/issues/2587",
    },
];
