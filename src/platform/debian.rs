//! Debian 11, 12 and 13; what Ubuntu has in common with them.

use std::sync::LazyLock;

use super::{
    Archive, AutomaticUpdates, Bundles, Daemons, ETCD, KEEPALIVED, PATRONI, PGDG, PackageManager, PostgresqlLayout,
};
use crate::cluster::{ComponentName, Daemon, Os, PackageSource, Version};

/// Home folder of the account `postgres`.
pub(super) const POSTGRES_HOME: &str = "/var/lib/postgresql";

/// What differs from release to release.
#[derive(Debug)]
pub(super) struct Release {
    pub(super) postgresql: &'static [u16],
    pub(super) packaged_etcd: Option<Version>,
    pub(super) packaged_patroni: Option<Version>,
    pub(super) packaged_haproxy: Version,
    pub(super) packaged_keepalived: Version,
    pub(super) haproxy_runtime: &'static [&'static str],
    pub(super) keepalived_runtime: &'static [&'static str],
    pub(super) systemd: u16,
}

static BULLSEYE: Release = Release {
    postgresql: &[13],
    // 3.3.25 lacks the pre-vote and learners; 2.0.2 lacks etcd v3 as we use it. Both are refused, not tried.
    packaged_etcd: None,
    packaged_patroni: None,
    packaged_haproxy: Version::new(2, 2, 9),
    packaged_keepalived: Version::new(2, 1, 5),
    haproxy_runtime: &["libssl1.1", "libpcre2-8-0", "libpcre2-posix2", "libcrypt1", "libsystemd0"],
    keepalived_runtime: &["libssl1.1", "libsystemd0"],
    systemd: 247,
};

static BOOKWORM: Release = Release {
    postgresql: &[15],
    packaged_etcd: Some(Version::new(3, 4, 23)),
    packaged_patroni: Some(Version::new(3, 0, 2)),
    packaged_haproxy: Version::new(2, 6, 12),
    packaged_keepalived: Version::new(2, 2, 7),
    haproxy_runtime: &["libssl3", "libpcre2-8-0", "libpcre2-posix3", "libcrypt1", "libsystemd0"],
    keepalived_runtime: &["libssl3", "libsystemd0"],
    systemd: 252,
};

static TRIXIE: Release = Release {
    postgresql: &[17],
    packaged_etcd: Some(Version::new(3, 5, 16)),
    packaged_patroni: Some(Version::new(4, 0, 7)),
    packaged_haproxy: Version::new(3, 0, 11),
    packaged_keepalived: Version::new(2, 3, 3),
    haproxy_runtime: &["libssl3t64", "libpcre2-8-0", "libpcre2-posix3", "libcrypt1", "libsystemd0"],
    keepalived_runtime: &["libssl3t64", "libsystemd0"],
    systemd: 257,
};

/// The release, if it is one of those known.
pub(super) fn release(os: &Os) -> Option<&'static Release> {
    match (os.id.as_str(), os.version.major()) {
        ("debian", 11) => Some(&BULLSEYE),
        ("debian", 12) => Some(&BOOKWORM),
        ("debian", 13) => Some(&TRIXIE),
        _ => None,
    }
}

/// Returns the script that consists of these parts and `debian-install.sh`, which needs the units of the components' packages.
macro_rules! installing {
    ($($part:expr),+) => {{
        static SCRIPT: LazyLock<String> = LazyLock::new(|| {
            let units: Vec<String> = ComponentName::services().map(ComponentName::unit).collect();
            format!("service_units='{}'\n{}", units.join(" "), concat!($($part),+, include_str!("debian-install.sh")))
        });
        &SCRIPT
    }};
}

impl PostgresqlLayout for Release {
    fn postgresql_versions(&self, source: PackageSource) -> &'static [u16] {
        match source {
            PackageSource::Distribution => self.postgresql,
            PackageSource::Pgdg => &[17, 18, 19, 16, 15, 14, 13],
        }
    }

    fn postgresql_packages(&self, major: u16) -> Vec<String> {
        vec!["postgresql-common".to_owned(), format!("postgresql-{major}")]
    }

    fn extension_packages(&self, extension: &str, major: u16) -> Vec<String> {
        let names: &[&str] = match extension {
            "pg_cron" => &["cron"],
            "pg_repack" => &["repack"],
            "pgaudit" => &["pgaudit"],
            // In some releases, the first package only recommends the second, which has the control files.
            "postgis" => &["postgis-3", "postgis-3-scripts"],
            "vector" => &["pgvector"],
            _ => &[],
        };
        names.iter().map(|name| format!("postgresql-{major}-{name}")).collect()
    }

    fn postgresql_archive(&self, source: PackageSource) -> Option<Archive> {
        (source == PackageSource::Pgdg).then_some(Archive {
            name: PGDG,
            base: "https://apt.postgresql.org/pub/repos/apt",
            mark: "/etc/apt/sources.list.d/pgdg.sources",
            also_in_distribution: self.postgresql,
            version_marker: "pgdg",
            script: concat!(
                "pgdg_key='",
                include_str!("pgdg.asc"),
                "'\n",
                include_str!("debian-apt.sh"),
                include_str!("debian-archive.sh")
            ),
        })
    }

    /// A running server finds these locales without a restart, unlike those that `locale-gen` adds to the locale archive.
    fn locale_package(&self, _: &str) -> String {
        "locales-all".to_owned()
    }

    fn postgresql_bin_dir(&self, major: u16) -> String {
        format!("/usr/lib/postgresql/{major}/bin")
    }

    fn postgresql_data_dir(&self, major: u16, scope: &str) -> String {
        format!("/var/lib/postgresql/{major}/{scope}")
    }

    fn postgresql_units(&self, major: u16) -> Vec<String> {
        vec!["postgresql.service".to_owned(), format!("postgresql@{major}-main.service")]
    }

    fn postgres_home(&self) -> &'static str {
        POSTGRES_HOME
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
            Daemon::Etcd => self.packaged_etcd,
            Daemon::Patroni => self.packaged_patroni,
            Daemon::Haproxy => Some(self.packaged_haproxy),
            Daemon::Keepalived => Some(self.packaged_keepalived),
        }
    }

    fn daemon_packages(&self, daemon: Daemon) -> &'static [&'static str] {
        match daemon {
            Daemon::Etcd => &["etcd-server", "etcd-client"],
            // The package is content with any one store's client; without etcd's it knows no etcd.
            Daemon::Patroni => &["patroni", "python3-etcd"],
            Daemon::Haproxy => &["haproxy"],
            Daemon::Keepalived => &["keepalived"],
        }
    }

    fn runtime_packages(&self, daemon: Daemon) -> &'static [&'static str] {
        match daemon {
            // A static program of Go.
            Daemon::Etcd => &[],
            // The virtual environment links to the system's Python; psycopg's wheel brings libpq along.
            Daemon::Patroni => &["python3"],
            Daemon::Haproxy => self.haproxy_runtime,
            // Its build takes OpenSSL's hashes where it finds them.
            Daemon::Keepalived => self.keepalived_runtime,
        }
    }

    fn build_packages(&self, daemon: Daemon) -> &'static [&'static str] {
        match daemon {
            // To download its modules, and Go with them.
            Daemon::Etcd => &["ca-certificates", "curl", "python3"],
            Daemon::Patroni => &["python3-venv", "python3-pip"],
            Daemon::Haproxy => &[
                "gcc",
                "make",
                "patch",
                "xz-utils",
                "libc6-dev",
                "libssl-dev",
                "libpcre2-dev",
                "libsystemd-dev",
                "libcrypt-dev",
            ],
            // Its configure stops without OpenSSL's headers, though nothing of OpenSSL is linked.
            Daemon::Keepalived => &["gcc", "make", "libc6-dev", "libssl-dev", "libsystemd-dev", "pkg-config"],
        }
    }

    fn python(&self) -> &'static str {
        "/usr/bin/python3"
    }

    fn systemd_version(&self) -> u16 {
        self.systemd
    }
}

impl PackageManager for Release {
    fn package_query(&self) -> &'static str {
        r#"dpkg-query -W -f '${Package} ${db:Status-Status}\n' "$@""#
    }

    fn script_files(&self) -> &'static [&'static str] {
        &[
            "/etc/postgresql-common/createcluster.conf",
            "/usr/sbin/policy-rc.d",
            "/etc/apt/sources.list.d/pgdg.sources",
            "/usr/share/keyrings/quorate-pgdg.asc",
        ]
    }

    fn install_script(&self) -> &'static str {
        installing!(include_str!("debian-apt.sh"))
    }

    fn offer_script(&self) -> &'static str {
        concat!(
            include_str!("debian-apt.sh"),
            include_str!("matching.sh"),
            include_str!("debian-siblings.sh"),
            include_str!("debian-offer.sh")
        )
    }

    fn upgrade_script(&self) -> &'static str {
        installing!(
            include_str!("debian-apt.sh"),
            include_str!("debian-siblings.sh"),
            include_str!("debian-upgrade.sh")
        )
    }

    fn os_update_script(&self) -> &'static str {
        installing!(
            include_str!("os-update.sh"),
            include_str!("debian-apt.sh"),
            include_str!("debian-siblings.sh"),
            include_str!("debian-os-update.sh")
        )
    }

    fn reach_script(&self) -> &'static str {
        concat!(include_str!("debian-get.sh"), include_str!("debian-reach.sh"))
    }

    fn forecast_script(&self) -> &'static str {
        concat!(include_str!("forecast.sh"), include_str!("apt-forecast.sh"))
    }

    fn automatic_updates(&self) -> AutomaticUpdates {
        AutomaticUpdates {
            name: "unattended-upgrades",
            script: include_str!("apt-updates.sh"),
            upgrades_daemons: false,
            file: "/etc/apt/apt.conf.d/50unattended-upgrades",
            sections: None,
            exclusion: |_| r#"Unattended-Upgrade::Package-Blacklist { "postgresql-"; };"#.to_owned(),
            no_reboot: r#"Unattended-Upgrade::Automatic-Reboot "false";"#,
        }
    }

    fn download_function(&self) -> &'static str {
        include_str!("debian-get.sh")
    }
}

impl Bundles for Release {
    fn fetch_script(&self) -> &'static str {
        include_str!("debian-fetch.sh")
    }

    fn bundle_index(&self) -> &'static str {
        "Packages"
    }

    fn bundle_needs_script(&self) -> &'static str {
        concat!(include_str!("debian-local.sh"), include_str!("debian-needs.sh"))
    }

    fn bundle_forecast_script(&self) -> &'static str {
        concat!(include_str!("debian-local.sh"), include_str!("forecast.sh"), include_str!("apt-forecast.sh"))
    }

    fn bundle_install_script(&self) -> &'static str {
        installing!(include_str!("debian-apt.sh"), include_str!("debian-local.sh"))
    }
}
