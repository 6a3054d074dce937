//! The range of versions with which the lab tests run, for each program. docs/reference/systems.md has the same table.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::parts;
use super::releases::Versions;
use crate::cluster::{ComponentName, NodeName, Version};
use crate::health::Finding;
use crate::message::{Message, msg};

/// The finding about a version that is newer than any tested one.
const ID: &str = "version.untested";

/// The tested versions of one program.
#[derive(Debug, Clone, Copy)]
pub struct Tested {
    /// The program.
    pub component: ComponentName,
    /// The oldest version.
    pub oldest: Version,
    /// The newest version.
    pub newest: Version,
    /// The suffix of the newest version, if it is a pre-release.
    pub suffix: &'static str,
}

const fn range(component: ComponentName, oldest: Version, newest: Version) -> Tested {
    Tested { component, oldest, newest, suffix: "" }
}

/// The tested versions of PostgreSQL.
pub const POSTGRESQL: Tested =
    Tested { suffix: "rc1", ..range(ComponentName::Postgresql, Version::of_one(13), Version::of_one(19)) };

/// The tested versions of all programs.
pub const ALL: [Tested; 7] = [
    POSTGRESQL,
    range(ComponentName::Patroni, Version::new(4, 0, 7), Version::new(5, 0, 0)),
    range(ComponentName::Etcd, Version::new(3, 4, 23), Version::new(3, 7, 5)),
    range(ComponentName::Haproxy, Version::new(2, 2, 9), Version::new(3, 4, 7)),
    range(ComponentName::Keepalived, Version::new(2, 2, 7), Version::new(2, 3, 4)),
    range(ComponentName::PgbouncerRw, Version::new(1, 24, 1), Version::new(1, 26, 1)),
    range(ComponentName::Pgbackrest, Version::of_two(2, 45), Version::new(2, 60, 0)),
];

impl Tested {
    fn program(&self) -> &'static str {
        if self.component == ComponentName::PgbouncerRw { "PgBouncer" } else { self.component.title() }
    }

    /// Returns the newest version as its program prints it.
    pub fn newest_text(&self) -> String {
        format!("{}{}", self.newest, self.suffix)
    }

    fn notice(&self, version: Version, nodes: &BTreeSet<&NodeName>) -> Finding {
        let mut release = Message::verbatim(format!("{} {version}", self.program()));
        if !nodes.is_empty() {
            release = msg!("{release} on {nodes}", nodes = parts::listed(nodes.iter().copied()));
        }
        let text = msg!(
            "{release} is newer than {newest}, the newest version with which this release of quorate was tested",
            newest = self.newest_text()
        );
        let hint =
            msg!("This is only a notice. Update quorate, or run `quorate self-test` on spare hosts with this version.");
        Finding::degraded(ID, "cluster", text).naming(nodes.iter().copied()).remedy(hint)
    }
}

/// Returns a notice for each version that is newer than any tested one.
pub fn notices(versions: &Versions<'_>) -> Vec<Finding> {
    let notice = |((component, version), nodes): (&(ComponentName, Version), _)| {
        let tested = ALL.iter().find(|tested| tested.component == *component && tested.newest < *version)?;
        Some(tested.notice(*version, nodes))
    };
    versions.iter().filter_map(notice).collect()
}

/// Returns the table as Markdown.
pub fn table() -> String {
    ALL.iter().fold("| Program | Oldest | Newest |\n|---|---|---|\n".to_owned(), |mut text, one| {
        let _ = writeln!(text, "| {} | {} | {} |", one.program(), one.oldest, one.newest_text());
        text
    })
}
