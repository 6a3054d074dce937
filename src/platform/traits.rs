//! The four jobs of a [`Platform`](super::Platform).

use super::{Archive, AutomaticUpdates, LibraryUser};
use crate::cluster::{Daemon, PackageSource, Version};

/// PostgreSQL's packages and paths.
pub trait PostgresqlLayout {
    /// Major versions of PostgreSQL that its archive offers, the default first.
    fn postgresql_versions(&self, source: PackageSource) -> &'static [u16];

    /// Packages that bring PostgreSQL's server.
    fn postgresql_packages(&self, major: u16) -> Vec<String>;

    /// The packages of a common extension. There are none for an extension that comes with the server, or that is not known.
    fn extension_packages(&self, extension: &str, major: u16) -> Vec<String>;

    /// The archive that PostgreSQL's packages come from, if it is not the distribution's own.
    fn postgresql_archive(&self, source: PackageSource) -> Option<Archive>;

    /// The package that has the compiled locales of a language, such as `ja`.
    fn locale_package(&self, language: &str) -> String;

    /// Folder of PostgreSQL's programs.
    fn postgresql_bin_dir(&self, major: u16) -> String;

    /// Data folder of the cluster of that scope.
    fn postgresql_data_dir(&self, major: u16, scope: &str) -> String;

    /// Units that start PostgreSQL without Patroni and must therefore be masked.
    fn postgresql_units(&self, major: u16) -> Vec<String>;

    /// Home folder of the account `postgres`.
    fn postgres_home(&self) -> &'static str;

    /// Packages that bring the program which makes backups.
    fn backup_packages(&self) -> &'static [&'static str] {
        &["pgbackrest"]
    }

    /// Returns the additional package repository for a program's libraries, with a requirement that shows whether the host's own
    /// repositories make it unnecessary.
    fn library_archive(&self, _: LibraryUser) -> Option<(Archive, &'static str)> {
        None
    }
}

/// The versions, packages and paths of the daemons, and of the Python and systemd that they run under.
pub trait Daemons {
    /// The version built by default: the one proven on this release.
    fn proven_version(&self, daemon: Daemon) -> Version;

    /// The version that is assumed for this release's own package while no host has reported one; `None` if it has none that works here.
    fn packaged_version(&self, daemon: Daemon) -> Option<Version>;

    /// Whether a daemon's package is an unpatched upstream release. Distributions fix bugs without changing the upstream version, so the
    /// version of their own packages does not show which bugs remain.
    fn packages_upstream_release(&self, _: Daemon) -> bool {
        false
    }

    /// The package of OpenSSL's libraries, on a system whose minor releases have different minor versions of OpenSSL.
    fn changing_openssl(&self) -> Option<&'static str> {
        None
    }

    /// Where the family's package puts a program.
    fn packaged_program(&self, daemon: Daemon) -> &'static str {
        match daemon {
            Daemon::Etcd => "/usr/bin/etcd",
            Daemon::Patroni => "/usr/bin/patroni",
            Daemon::Haproxy => "/usr/sbin/haproxy",
            Daemon::Keepalived => "/usr/sbin/keepalived",
        }
    }

    /// The family's packages that bring a daemon (`install: package`).
    fn daemon_packages(&self, daemon: Daemon) -> &'static [&'static str];

    /// Returns the path of PgBouncer's program in its package.
    fn pgbouncer_program(&self) -> &'static str {
        "/usr/sbin/pgbouncer"
    }

    /// Packages that a source build's result needs to run.
    fn runtime_packages(&self, daemon: Daemon) -> &'static [&'static str];

    /// Packages that unpacking needs: sources come as archives, and so does what was built of them.
    fn archive_packages(&self) -> &'static [&'static str] {
        &[]
    }

    /// Packages that building from source needs, on the host that builds.
    fn build_packages(&self, daemon: Daemon) -> &'static [&'static str];

    /// The Python that Patroni's virtual environment is made with.
    fn python(&self) -> &'static str;

    /// The packages that provide [`python`](Daemons::python).
    fn python_packages(&self) -> &'static [&'static str] {
        self.runtime_packages(Daemon::Patroni)
    }

    /// The Python that the family's package of Patroni runs under.
    fn packaged_python(&self) -> &'static str {
        self.python()
    }

    /// Whether `SELinux`'s policy has a domain of its own for the family's package of a daemon.
    fn has_own_domain(&self, _: Daemon) -> bool {
        false
    }

    /// A script that gives what was brought the labels of its place: arguments are pairs, `path PATH` or `boolean NAME`. It runs only
    /// where `SELinux` judges, which is no family's alone.
    fn selinux_script(&self) -> &'static str {
        include_str!("selinux.sh")
    }

    /// systemd's version: it decides which options `systemd-analyze verify` takes.
    fn systemd_version(&self) -> u16;
}

/// The scripts that query and change the installed packages.
pub trait PackageManager {
    /// A shell command that prints those of its arguments that are installed packages, one in a line, as a name alone or with `installed`
    /// behind it; lines of another form count for nothing.
    fn package_query(&self) -> &'static str;

    /// A command that prints the version of the package that is its argument. Only systems with
    /// [`changing_openssl`](Daemons::changing_openssl) need it.
    fn version_query(&self) -> &'static str {
        "false"
    }

    /// Files that the scripts of this family write beside what packages bring; each has our name in it.
    fn script_files(&self) -> &'static [&'static str] {
        &[]
    }

    /// A script that installs the packages named by its arguments and starts none of their services.
    fn install_script(&self) -> &'static str;

    /// A script that says which release of a package is installed, and which one it could have: `Offer::parse` reads it.
    fn offer_script(&self) -> &'static str;

    /// A script that brings the newest release, or a named one, of a package and of those that belong to it.
    fn upgrade_script(&self) -> &'static str;

    /// A job's script that installs all updates, except for the packages in its arguments and the others from the same sources.
    fn os_update_script(&self) -> &'static str;

    /// A script that tries whether the host reaches the archives of its packages; it prints each that it does not reach, a tab and the reason.
    /// Its arguments are the addresses of those that are still to be set up. The host's own lists stay as they are.
    fn reach_script(&self) -> &'static str;

    /// A script that simulates an installation, also from repositories that are not set up yet; `forecast.sh` describes it.
    fn forecast_script(&self) -> &'static str;

    /// The tool that installs updates automatically.
    fn automatic_updates(&self) -> AutomaticUpdates;

    /// A shell function, `get ADDRESS FILE`, for hosts that may have no program of their own for downloads.
    fn download_function(&self) -> &'static str {
        ""
    }
}

/// The scripts that create and use the packages of an offline bundle.
pub trait Bundles {
    /// A script that fetches packages with all that they depend on, as for a system without any, and makes an index of them: arguments are a
    /// folder that is not there yet, and the packages' names. The host's own lists and packages stay as they are.
    fn fetch_script(&self) -> &'static str;

    /// The prefix of the file names of the package index in a bundle.
    fn bundle_index(&self) -> &'static str;

    /// A script that prints which files of such a folder installing packages on this host would take: arguments are a folder that holds
    /// the index alone, and the packages' names. It changes nothing.
    fn bundle_needs_script(&self) -> &'static str;

    /// As [`forecast_script`](PackageManager::forecast_script), from the package index of a bundle, whose directory is the first argument.
    fn bundle_forecast_script(&self) -> &'static str;

    /// As [`install_script`](PackageManager::install_script), from such a folder alone, which is the first argument.
    fn bundle_install_script(&self) -> &'static str;
}
