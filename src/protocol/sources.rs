//! The source code of the node program.

macro_rules! modules {
    ($($name:literal,)*) => {
        &[$((concat!("quorate_node.", $name), include_str!(concat!("../../node/quorate_node/", $name, ".py")))),*]
    };
}

/// The modules that run on a host, by name.
pub const MODULES: &[(&str, &str)] = modules![
    "archive_probe",
    "certificates",
    "client",
    "etcd",
    "etcd_control",
    "haproxy",
    "haproxy_control",
    "haproxy_runtime",
    "job_runner",
    "jobs",
    "log_causes",
    "log_failures",
    "log_locale",
    "log_messages",
    "log_reader",
    "logs",
    "measure",
    "measure_child",
    "network",
    "patroni",
    "patroni_child",
    "patroni_control",
    "postgresql",
    "probe",
    "process",
    "rehearsal",
    "resources",
    "rest",
    "runtime",
    "serve",
    "set_aside",
    "shell",
    "startup",
    "systemd",
    "tls",
    "unprivileged",
];

/// Lists a package and its modules. The arguments are the package's name and its directory in `node/`.
macro_rules! package {
    ($package:literal in $directory:literal: $($name:literal,)*) => {
        &[
            ($package, include_str!(concat!("../../node/", $directory, "/__init__.py"))),
            $((concat!($package, ".", $name), include_str!(concat!("../../node/", $directory, "/", $name, ".py")))),*
        ]
    };
}

/// The modules for backups and WAL archiving. They run in a process of their own, so they are not sent with [`MODULES`].
pub const BACKUP_MODULES: &[(&str, &str)] = package!("quorate_node.backup" in "quorate_node/backup":
    "access",
    "chain",
    "check",
    "gaps",
    "main",
    "pgbackrest",
    "push",
    "records",
    "rehearsal_schedule",
    "replica",
    "replica_choice",
    "repository",
    "rescue",
    "restore_command",
    "schedule",
    "site",
    "spool",
    "sql",
    "take",
    "texts",
    "unarchived",
    "wal",
);

/// The part of [`BACKUP_MODULES`] with which the probe checks the repository. It is sent with [`MODULES`].
pub const REPOSITORY_MODULES: &[(&str, &str)] = package!("quorate_node.backup" in "quorate_node/backup":
    "access",
    "chain",
    "pgbackrest",
    "site",
    "wal",
);

/// The modules for restores. They need [`BACKUP_MODULES`].
pub const RESTORE_MODULES: &[(&str, &str)] = package!("quorate_node.backup.restore" in "quorate_node/backup/restore":
    "directories",
    "files",
    "main",
    "planning",
    "privileges",
    "progress",
    "recovery",
    "server",
    "slots",
    "space",
    "steps",
    "target",
    "timelines",
);

/// The entry point of a restore step that quorate requests. It needs [`RESTORE_MODULES`].
pub const RESTORE_ENTRY: &[(&str, &str)] =
    &[("quorate_node.restore_step", include_str!("../../node/quorate_node/restore_step.py"))];

/// The code that imports these modules from memory.
pub const LOADER: &str = include_str!("../../node/quorate_node/loader.py");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_module_is_embedded() {
        for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/node/quorate_node")).unwrap() {
            let file = entry.unwrap().file_name().into_string().unwrap();
            let Some(name) = file
                .strip_suffix(".py")
                .filter(|name| !["__init__", "haproxy_watch", "loader", "messages"].contains(name))
            else {
                continue;
            };
            assert!(
                MODULES.iter().chain(RESTORE_ENTRY).any(|(module, _)| *module == format!("quorate_node.{name}")),
                "add {name} to MODULES"
            );
        }
    }
}
