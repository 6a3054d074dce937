//! The systems that lab hosts can simulate, and the Debian release on which each one runs.

use serde::{Deserialize, Serialize};

use super::spec::Suite;

/// A simulated system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Like {
    /// A release of RHEL.
    Rhel(Rhel),
    /// A release of Ubuntu.
    Ubuntu(Ubuntu),
}

impl Like {
    /// All simulated systems.
    pub const ALL: [Self; 4] = [
        Self::Rhel(Rhel::Rhel9),
        Self::Rhel(Rhel::Rhel8),
        Self::Ubuntu(Ubuntu::Ubuntu26),
        Self::Ubuntu(Ubuntu::Ubuntu24),
    ];

    /// Its name on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Rhel(Rhel::Rhel9) => "rhel9",
            Self::Rhel(Rhel::Rhel8) => "rhel8",
            Self::Ubuntu(Ubuntu::Ubuntu26) => "ubuntu26",
            Self::Ubuntu(Ubuntu::Ubuntu24) => "ubuntu24",
        }
    }

    /// The Debian release behind it: the one whose systemd, OpenSSL and package names are nearest.
    pub(super) fn suite(self) -> Suite {
        match self {
            Self::Rhel(Rhel::Rhel9) => Suite::Bookworm,
            Self::Rhel(Rhel::Rhel8) => Suite::Bullseye,
            Self::Ubuntu(_) => Suite::Trixie,
        }
    }
}

/// A simulated release of RHEL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Rhel {
    /// RHEL 9.7, PostgreSQL 15 from the PostgreSQL project's archive.
    Rhel9,
    /// RHEL 8.10, PostgreSQL 13 from the PostgreSQL project's archive.
    Rhel8,
}

impl Rhel {
    /// The Debian release after the one behind it, whose single files it gets where its own are too old.
    pub(super) fn later(self) -> Suite {
        match self {
            Self::Rhel9 => Suite::Trixie,
            Self::Rhel8 => Suite::Bookworm,
        }
    }

    /// Major and minor version.
    pub(super) fn version(self) -> (&'static str, &'static str) {
        match self {
            Self::Rhel9 => ("9", "7"),
            Self::Rhel8 => ("8", "10"),
        }
    }
}

/// A simulated release of Ubuntu.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ubuntu {
    /// Ubuntu 26.04, with uutils coreutils and sudo-rs.
    Ubuntu26,
    /// Ubuntu 24.04.
    Ubuntu24,
}

impl Ubuntu {
    /// The version, the code name and the full name, as in `/etc/os-release`.
    pub(super) fn release(self) -> [&'static str; 3] {
        match self {
            Self::Ubuntu26 => ["26.04", "resolute", "Resolute Raccoon"],
            Self::Ubuntu24 => ["24.04", "noble", "Noble Numbat"],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_system_is_recorded_under_its_command_line_name() {
        for like in Like::ALL {
            let recorded = serde_json::to_value(like).unwrap();
            assert_eq!(recorded, like.as_str());
            assert_eq!(serde_json::from_value::<Like>(recorded).unwrap(), like);
        }
    }
}
