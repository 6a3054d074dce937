//! The hosts before an adoption. The shell scripts in this directory build them without quorate.

use std::fs;

use super::UNREAD;
use crate::base::{Base, on_all_hosts};
use crate::change::stage::{NODES, Stage};
use crate::harness::{Lab, until};
use crate::safety::{PASSWORD, Target};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StartingPoint {
    Article,
    Debian,
    Single,
}

impl StartingPoint {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Article => "article",
            Self::Debian => "debian",
            Self::Single => "single",
        }
    }

    /// Returns the text of its scripts, which is the key of its base.
    pub(crate) const fn source(self) -> &'static str {
        match self {
            Self::Article => concat!(include_str!("common.sh"), include_str!("article.sh")),
            Self::Debian => concat!(include_str!("common.sh"), include_str!("debian.sh")),
            Self::Single => concat!(include_str!("common.sh"), include_str!("single.sh")),
        }
    }

    /// Returns the configuration file of the old Patroni.
    pub(super) const fn patroni_file(self) -> Option<&'static str> {
        match self {
            Self::Article => Some("/etc/patroni.yml"),
            Self::Debian => Some("/etc/patroni/config.yml"),
            Self::Single => None,
        }
    }

    /// Builds its base on bare hosts.
    pub(crate) fn create(self) -> Lab {
        let suite = if self == Self::Article { "bookworm" } else { "trixie" };
        let lab = Lab::fresh(Base::Unadopted(self), &["--suite", suite]);
        self.run_script(&lab, "");
        lab
    }

    pub(super) fn run_script(self, lab: &Lab, arguments: &str) {
        let (directory, common) = (lab.folder().join("shared/fixture"), include_str!("common.sh"));
        fs::create_dir(&directory).expect("a directory of ours");
        for (file, text) in [("common.sh", common), ("build.sh", &self.source()[common.len()..])] {
            fs::write(directory.join(file), text).expect("a file of ours");
        }
        on_all_hosts(lab, &format!("sh /mnt/shared/fixture/build.sh {arguments}"));
        fs::remove_dir_all(directory).expect("a directory of ours");
    }

    /// Boots a copy of its base, and starts the safety checks.
    pub(super) fn copy(self) -> Stage {
        let lab = Base::Unadopted(self).stopped_copy(self.name());
        lab.boot();
        self.watch(lab)
    }

    /// Starts the safety checks. The clients of a single server connect to it directly.
    pub(super) fn watch(self, lab: Lab) -> Stage {
        let stage = Stage::of(lab);
        self.wait_for_standbys(&stage);
        let hash = if self == Self::Article { "md5" } else { "scram-sha-256" };
        let password = PASSWORD.replace('\'', "''");
        let statements = format!("SET password_encryption = '{hash}'; ALTER ROLE lab PASSWORD '{password}'");
        stage.lab().psql(stage.leader(), "postgres", &statements).exits(0);
        let server = Target { hosts: vec![stage.address(NODES[0])], port: 5432 };
        stage.lab().watch_through(if self == Self::Single { server } else { Target::vip(5000) });
        stage.safety().forbid_two_primaries(stage.lab());
        stage.safety().wait_for_probe();
        stage
    }

    /// Waits until the old cluster could fail over.
    pub(super) fn wait_for_standbys(self, stage: &Stage) {
        let standbys = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'";
        let (query, expected) = match self {
            Self::Article => (format!("{standbys} AND current_setting('synchronous_standby_names') !~ '^\\*?$'"), "2"),
            Self::Debian => (standbys.to_owned(), "2"),
            Self::Single => (standbys.to_owned(), "0"),
        };
        until("the standbys", || stage.sql(stage.leader(), &query).filter(|count| count == expected));
    }

    /// Creates the logical slot that the test reads only at its end. With Patroni, it is a permanent slot.
    pub(super) fn create_slot(self, stage: &Stage) {
        let Some(file) = self.patroni_file() else {
            let create = format!("SELECT pg_create_logical_replication_slot('{UNREAD}', 'test_decoding')");
            stage.lab().psql(NODES[0], "lab", &create).exits(0);
            return;
        };
        let keys =
            ["type=logical", "database=lab", "plugin=test_decoding"].map(|key| format!("-s slots.{UNREAD}.{key}"));
        stage.root(NODES[0], &format!("patronictl -c {file} edit-config --force -q {}", keys.join(" ")));
        self.wait_for_slot(stage);
    }

    /// Waits until Patroni has copied the slot to both replicas, which restarts them.
    pub(super) fn wait_for_slot(self, stage: &Stage) {
        let count = format!("SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{UNREAD}'");
        until("the slot on all nodes", || (stage.everywhere(&count) == ["1"; 3]).then_some(()));
        self.wait_for_standbys(stage);
    }
}
