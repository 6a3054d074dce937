//! RHEL 8, 9 and 10 and their rebuilds, with PostgreSQL from the PostgreSQL project's archive.

use super::rhel8_python::{PYTHON_3_12, default_python};
use super::{
    Archive, AutomaticUpdates, Bundles, Daemons, ETCD, KEEPALIVED, LibraryUser, PATRONI, PGDG, PackageManager,
    PostgresqlLayout,
};
use crate::cluster::{Daemon, Os, PackageSource, Version};
use crate::message::phrase;

/// Home folder of the account `postgres`.
pub(super) const POSTGRES_HOME: &str = "/var/lib/pgsql";

/// Joins the parts of the script that simulates an installation; the argument selects the repositories.
macro_rules! forecast_script {
    ($repositories:literal) => {
        concat!(
            "program() { cat <<'END_OF_PROGRAM'\n",
            include_str!("dnf_forecast.py"),
            "END_OF_PROGRAM\n}\n",
            include_str!($repositories),
            include_str!("forecast.sh"),
            include_str!("dnf-forecast.sh")
        )
    };
}

/// What differs from release to release.
#[derive(Debug)]
pub(super) struct Release {
    systemd: u16,
    python: &'static str,
    python_runtime: &'static [&'static str],
    python_build: &'static [&'static str],
    packaged_haproxy: Option<Version>,
    packaged_keepalived: Option<Version>,
    changing_openssl: bool,
}

static EL8: Release = Release {
    systemd: 239,
    // The platform's own Python is 3.6; Patroni 4.1 needs a later one. It stands beside the platform's own and replaces nothing.
    python: "/usr/bin/python3.12",
    python_runtime: &["python3.12"],
    python_build: &["python3.12", "python3.12-pip"],
    // 1.8 has no `http-check send`.
    packaged_haproxy: None,
    packaged_keepalived: Some(Version::new(2, 1, 5)),
    // All minor releases have OpenSSL 1.1.1.
    changing_openssl: false,
};

static EL8_WITH_PYTHON_3_11: Release = Release {
    python: "/usr/bin/python3.11",
    python_runtime: &["python3.11"],
    python_build: &["python3.11", "python3.11-pip"],
    ..EL8
};

static EL9: Release = Release {
    systemd: 252,
    // 3.9.
    python: "/usr/bin/python3",
    python_runtime: &["python3"],
    python_build: &["python3", "python3-pip"],
    packaged_haproxy: Some(Version::new(2, 4, 22)),
    // That of 9.0; 9.4 has 2.2.8, which takes all that is written for the older one.
    packaged_keepalived: Some(Version::new(2, 2, 4)),
    changing_openssl: true,
};

static EL10: Release = Release {
    systemd: 257,
    // 3.12.
    python: "/usr/bin/python3",
    python_runtime: &["python3"],
    python_build: &["python3", "python3-pip"],
    packaged_haproxy: Some(Version::new(3, 0, 5)),
    packaged_keepalived: Some(Version::new(2, 2, 8)),
    changing_openssl: true,
};

/// The release, if it is one of those known.
pub(super) fn release(os: &Os) -> Option<&'static Release> {
    match os.version.major() {
        8 => Some(el8(default_python(os))),
        9 => Some(&EL9),
        10 => Some(&EL10),
        _ => None,
    }
}

/// Returns RHEL 8 with one of its versions of Python.
pub(super) fn el8(python: Version) -> &'static Release {
    if python == PYTHON_3_12 { &EL8 } else { &EL8_WITH_PYTHON_3_11 }
}

impl PostgresqlLayout for Release {
    fn postgresql_versions(&self, _: PackageSource) -> &'static [u16] {
        // The distribution's modules use other paths and units; only the project's own archive is supported.
        &[17, 18, 19, 16, 15, 14, 13]
    }

    fn postgresql_packages(&self, major: u16) -> Vec<String> {
        // The client's programs too: psql and pg_basebackup. The server comes last: it is what an archive is asked for.
        vec![format!("postgresql{major}"), format!("postgresql{major}-contrib"), format!("postgresql{major}-server")]
    }

    fn extension_packages(&self, extension: &str, major: u16) -> Vec<String> {
        let name = match (extension, major) {
            // These names contain the version of the extension.
            ("pgaudit", 13) => "pgaudit15",
            ("pgaudit", 14) => "pgaudit16",
            ("pgaudit", 15) => "pgaudit17",
            ("postgis", ..=17) => "postgis35",
            ("postgis", _) => "postgis36",
            ("pg_cron" | "pg_repack" | "pgaudit", _) => extension,
            ("vector", _) => "pgvector",
            _ => return Vec::new(),
        };
        vec![format!("{name}_{major}")]
    }

    fn postgresql_archive(&self, _: PackageSource) -> Option<Archive> {
        Some(Archive {
            name: PGDG,
            base: "https://download.postgresql.org/pub/repos/yum",
            mark: "/etc/yum.repos.d/pgdg-redhat-all.repo",
            // A package of the same name may be there (`postgresql18-server` in RHEL 10), but not with the same files.
            also_in_distribution: &[],
            version_marker: "",
            script: concat!(include_str!("rhel-transaction.sh"), include_str!("rhel-archive.sh")),
        })
    }

    fn locale_package(&self, language: &str) -> String {
        format!("glibc-langpack-{language}")
    }

    fn postgresql_bin_dir(&self, major: u16) -> String {
        format!("/usr/pgsql-{major}/bin")
    }

    fn postgresql_data_dir(&self, major: u16, _: &str) -> String {
        format!("/var/lib/pgsql/{major}/data")
    }

    fn postgresql_units(&self, major: u16) -> Vec<String> {
        vec![format!("postgresql-{major}.service")]
    }

    fn postgres_home(&self) -> &'static str {
        POSTGRES_HOME
    }

    fn library_archive(&self, user: LibraryUser) -> Option<(Archive, &'static str)> {
        let epel = Archive {
            name: phrase!("the EPEL package repository (for libraries that pgBackRest or PostGIS needs)"),
            base: "https://dl.fedoraproject.org/pub/epel",
            mark: "/etc/yum.repos.d/epel.repo",
            also_in_distribution: &[],
            version_marker: "",
            script: concat!(include_str!("rhel-transaction.sh"), include_str!("rhel-epel.sh")),
        };
        let requirement = match user {
            LibraryUser::Pgbackrest => "libssh2",
            // RHEL 8 may offer 1.8, which has neither ECDSA keys nor SHA-256 fingerprints.
            LibraryUser::PgbackrestWithSftp => "libssh2 >= 1.9",
            LibraryUser::Postgis => "hdf5",
        };
        Some((epel, requirement))
    }
}

impl Daemons for Release {
    fn proven_version(&self, daemon: Daemon) -> Version {
        match daemon {
            Daemon::Etcd => ETCD,
            Daemon::Patroni => PATRONI,
            Daemon::Haproxy => super::HAPROXY,
            Daemon::Keepalived => KEEPALIVED,
        }
    }

    fn packaged_version(&self, daemon: Daemon) -> Option<Version> {
        match daemon {
            // Of the project's own archive too; that of etcd is in its part "extras".
            Daemon::Etcd => Some(Version::new(3, 5, 16)),
            Daemon::Patroni => Some(Version::new(4, 1, 5)),
            Daemon::Haproxy => self.packaged_haproxy,
            Daemon::Keepalived => self.packaged_keepalived,
        }
    }

    fn packages_upstream_release(&self, daemon: Daemon) -> bool {
        // These come from PGDG.
        matches!(daemon, Daemon::Etcd | Daemon::Patroni)
    }

    fn changing_openssl(&self) -> Option<&'static str> {
        self.changing_openssl.then_some("openssl-libs")
    }

    fn daemon_packages(&self, daemon: Daemon) -> &'static [&'static str] {
        match daemon {
            Daemon::Etcd => &["etcd"],
            Daemon::Patroni => &["patroni", "patroni-etcd"],
            Daemon::Haproxy => &["haproxy"],
            Daemon::Keepalived => &["keepalived"],
        }
    }

    fn runtime_packages(&self, daemon: Daemon) -> &'static [&'static str] {
        match daemon {
            // A static program of Go.
            Daemon::Etcd => &[],
            Daemon::Patroni => self.python_runtime,
            Daemon::Haproxy => &["openssl-libs", "pcre2", "systemd-libs", "libxcrypt"],
            Daemon::Keepalived => &["openssl-libs", "systemd-libs"],
        }
    }

    fn archive_packages(&self) -> &'static [&'static str] {
        // A minimal host has none.
        &["tar"]
    }

    fn build_packages(&self, daemon: Daemon) -> &'static [&'static str] {
        match daemon {
            // curl and a Python are there: dnf needs both.
            Daemon::Etcd => &[],
            Daemon::Patroni => self.python_build,
            Daemon::Haproxy => {
                &["gcc", "make", "patch", "xz", "openssl-devel", "pcre2-devel", "systemd-devel", "libxcrypt-devel"]
            }
            // Its configure stops without OpenSSL's headers, though nothing of OpenSSL is linked.
            Daemon::Keepalived => &["gcc", "make", "openssl-devel", "systemd-devel", "pkgconf-pkg-config"],
        }
    }

    fn python(&self) -> &'static str {
        self.python
    }

    fn packaged_python(&self) -> &'static str {
        // The archive's Patroni brings its modules for this one alone.
        "/usr/bin/python3.12"
    }

    fn pgbouncer_program(&self) -> &'static str {
        "/usr/bin/pgbouncer"
    }

    fn has_own_domain(&self, daemon: Daemon) -> bool {
        matches!(daemon, Daemon::Haproxy | Daemon::Keepalived)
    }

    fn systemd_version(&self) -> u16 {
        self.systemd
    }
}

impl PackageManager for Release {
    fn package_query(&self) -> &'static str {
        // A name that is not installed is told in the host's own language: only what carries our marker is a name.
        r#"rpm -q --qf '+%{NAME}\n' -- "$@" | sed -n 's/^+//p' | sort -u"#
    }

    fn version_query(&self) -> &'static str {
        r#"rpm -q --qf '%{VERSION}\n' -- "$1""#
    }

    fn install_script(&self) -> &'static str {
        concat!(
            include_str!("rhel-transaction.sh"),
            include_str!("rhel-repositories.sh"),
            include_str!("rhel-install.sh")
        )
    }

    fn offer_script(&self) -> &'static str {
        concat!(include_str!("matching.sh"), include_str!("rhel-repositories.sh"), include_str!("rhel-offer.sh"))
    }

    fn upgrade_script(&self) -> &'static str {
        concat!(
            include_str!("rhel-transaction.sh"),
            include_str!("rhel-repositories.sh"),
            include_str!("rhel-upgrade.sh")
        )
    }

    fn os_update_script(&self) -> &'static str {
        concat!(
            include_str!("os-update.sh"),
            include_str!("rhel-transaction.sh"),
            include_str!("rhel-repositories.sh"),
            include_str!("rhel-os-update.sh")
        )
    }

    fn reach_script(&self) -> &'static str {
        include_str!("rhel-reach.sh")
    }

    fn forecast_script(&self) -> &'static str {
        forecast_script!("rhel-repositories.sh")
    }

    fn automatic_updates(&self) -> AutomaticUpdates {
        AutomaticUpdates {
            name: "dnf-automatic",
            script: include_str!("dnf-updates.sh"),
            upgrades_daemons: true,
            file: "/etc/dnf/automatic.conf",
            sections: Some(["base", "commands"]),
            // In dnf.conf, the exclusion would hide the packages from quorate too.
            exclusion: |daemons| {
                daemons.iter().fold("excludepkgs=postgresql*".to_owned(), |list, name| format!("{list},{name}*"))
            },
            no_reboot: "reboot=never",
        }
    }
}

impl Bundles for Release {
    fn fetch_script(&self) -> &'static str {
        concat!(
            include_str!("rhel-transaction.sh"),
            include_str!("rhel-repositories.sh"),
            include_str!("rhel-fetch.sh")
        )
    }

    fn bundle_index(&self) -> &'static str {
        "repodata/"
    }

    fn bundle_needs_script(&self) -> &'static str {
        concat!(include_str!("rhel-local.sh"), include_str!("rhel-needs.sh"))
    }

    fn bundle_forecast_script(&self) -> &'static str {
        forecast_script!("rhel-local.sh")
    }

    fn bundle_install_script(&self) -> &'static str {
        concat!(include_str!("rhel-transaction.sh"), include_str!("rhel-local.sh"), include_str!("rhel-bundle.sh"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What rpm 4.16 prints: the answer to `rpm -q --qf '+%{NAME}\n' -- bash gcc glibc`, glibc for two architectures.
    #[test]
    fn the_query_names_what_is_installed_in_any_language() {
        for missing in ["package gcc is not installed", "パッケージ gcc はインストールされていません。"]
        {
            let script = format!(
                "rpm() {{ printf '+bash\\n{missing}\\n+glibc\\n+glibc\\n'; return 1; }}\nset -- bash gcc glibc\n{}",
                EL9.package_query()
            );
            let output = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
            assert_eq!(String::from_utf8_lossy(&output.stdout), "bash\nglibc\n");
        }
    }
}
