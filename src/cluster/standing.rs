//! The part that a database node may take while the nodes sort or fold text differently. design/releases.md has the reasons.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Tags, words};

words! {
    /// Rules for text that a host's libraries provide, and that can differ between two hosts.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum TextRules {
        /// Every locale of the C library, except `C`, `POSIX` and `C.UTF-8`.
        Libc = "libc",
        /// Every locale of ICU.
        Icu = "icu",
        /// The sort order of `C.UTF-8`.
        Utf8Order = "utf8_order",
        /// The case mappings and character classes of `C.UTF-8`.
        Utf8Classes = "utf8_classes",
    }
}

/// The versions of the [`TextRules`] on one host. An empty version is unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Libraries {
    /// The release, such as `debian-13`.
    pub release: String,
    /// The version of glibc.
    pub libc: String,
    /// The major version of the ICU that PostgreSQL is linked against.
    pub icu: String,
    /// A checksum of the sort order of `C.UTF-8`.
    pub utf8_order: String,
    /// A checksum of its case mappings and character classes.
    pub utf8_classes: String,
}

impl Libraries {
    /// Reads the five words that `Display` writes. A hyphen is an unknown version.
    pub fn parse(text: &str) -> Option<Self> {
        let words: Vec<String> = text.split_whitespace().map(plain_word).collect();
        let [release, libc, icu, utf8_order, utf8_classes] = words.try_into().ok()?;
        Some(Self { release, libc, icu, utf8_order, utf8_classes })
    }

    /// Returns the rules that may differ. An unknown version differs only between two releases.
    pub fn differences(&self, other: &Self) -> BTreeSet<TextRules> {
        let differs = |one: &str, another: &str| {
            if one.is_empty() || another.is_empty() { self.release != other.release } else { one != another }
        };
        let all = [
            (TextRules::Libc, differs(&self.libc, &other.libc)),
            (TextRules::Icu, differs(&self.icu, &other.icu)),
            (TextRules::Utf8Order, differs(&self.utf8_order, &other.utf8_order)),
            (TextRules::Utf8Classes, differs(&self.utf8_classes, &other.utf8_classes)),
        ];
        all.into_iter().filter_map(|(rules, differ)| differ.then_some(rules)).collect()
    }
}

impl fmt::Display for Libraries {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = [&self.release, &self.libc, &self.icu, &self.utf8_order, &self.utf8_classes];
        formatter.write_str(&words.map(|word| if word.is_empty() { "-" } else { word }).join(" "))
    }
}

/// Keeps the characters of a version, because a host has reported the word and it is written to `patroni.yml`.
fn plain_word(word: &str) -> String {
    word.trim_matches('-').chars().filter(|c| c.is_ascii_alphanumeric() || ".-_".contains(*c)).collect()
}

/// What a node may do for clients.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Duty {
    /// All that the inventory allows.
    #[default]
    Full,
    /// Like [`Self::Restricted`], for as long as the host runs this release.
    Prepared(String),
    /// It rejects all clients, and is not promoted automatically. Patroni then prefers any other synchronous standby.
    Restricted,
    /// During a crossover: it can be promoted, but rejects all clients.
    Closed,
    /// It is leaving the routes for reads, and keeps its clients. The old leader of a crossover has this duty, because with
    /// `nofailover`, Patroni would stop maintaining its replication slots.
    Outgoing,
}

/// The state of a node in a change of release. Two tags in its `patroni.yml` store it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// What it may do.
    pub duty: Duty,
    /// The libraries that the indexes were built with, if the node's own ones could give other results.
    pub indexed_with: Option<Libraries>,
}

impl Standing {
    /// The tag with the [`Duty`].
    pub const DUTY_TAG: &str = "os_change";
    /// The tag with [`Self::indexed_with`].
    pub const LIBRARIES_TAG: &str = "indexed_with";

    /// The comment at the end of each rule of `pg_hba.conf` that rejects the clients, or that exempts the cluster's own roles from that.
    pub const CLOSING_MARK: &str = "# closed by quorate os";

    /// Reads the values of the two tags. A duty of a later release of quorate counts as a restriction.
    pub fn of_tags(duty: Option<&str>, libraries: Option<&str>) -> Self {
        let duty = match duty {
            None => Duty::Full,
            Some("closed") => Duty::Closed,
            Some("outgoing") => Duty::Outgoing,
            Some(other) => {
                other.strip_prefix("prepared ").map_or(Duty::Restricted, |on| Duty::Prepared(plain_word(on)))
            }
        };
        Self { duty, indexed_with: libraries.and_then(Libraries::parse) }
    }

    /// Returns the value of [`Self::DUTY_TAG`], if the node has that tag.
    pub fn duty_tag(&self) -> Option<String> {
        Some(match &self.duty {
            Duty::Full => return None,
            Duty::Prepared(release) => format!("prepared {release}"),
            Duty::Restricted => "restricted".to_owned(),
            Duty::Closed => "closed".to_owned(),
            Duty::Outgoing => "outgoing".to_owned(),
        })
    }

    /// Returns whether Patroni never promotes the node.
    pub const fn is_restricted(&self) -> bool {
        matches!(self.duty, Duty::Prepared(_) | Duty::Restricted)
    }

    /// Returns whether `pg_hba.conf` rejects all clients. The tags alone are not enough, because HAProxy can route to any server until
    /// its first health check.
    pub const fn is_closed(&self) -> bool {
        self.is_restricted() || matches!(self.duty, Duty::Closed)
    }

    /// Returns the same standing with another duty.
    #[must_use]
    pub fn with_duty(&self, duty: Duty) -> Self {
        Self { duty, indexed_with: self.indexed_with.clone() }
    }

    /// Returns the inventory's tags of a node, with those that the standing implies.
    pub fn applied_to(&self, tags: &Tags) -> Tags {
        Tags {
            nofailover: tags.nofailover || self.is_restricted(),
            failover_priority: tags.failover_priority.filter(|_| !self.is_restricted()),
            noloadbalance: tags.noloadbalance || self.duty != Duty::Full,
            ..tags.clone()
        }
    }
}
