//! The source code of the node program.

use std::fmt::Write as _;
use std::sync::LazyLock;

use crate::cluster::sha256;

/// The path of the installed copy. fapolicyd's rule for quorate's programs covers this directory.
pub const INSTALLED: &str = "/opt/quorate/node/program.py";

/// The code that imports the modules from memory.
pub const LOADER: &str = include_str!("../../node/quorate_node/loader.py");

/// The modules of the service for replication slots.
pub const SLOT_SERVICE: &str = concat!(
    include_str!("../../node/quorate_node/patroni/slots.py"),
    include_str!("../../node/quorate_node/patroni/slot_copies.py")
);

macro_rules! files {
    ($($name:literal,)*) => { &[$(($name, include_str!(concat!("../../node/quorate_node/", $name, ".py")))),*] };
}

/// The files of the package, except those with only types.
const FILES: &[(&str, &str)] = files![
    "__init__",
    "adoption/__init__",
    "adoption/keep",
    "adoption/server",
    "adoption/state",
    "adoption/steps",
    "adoption/store",
    "adoption/switch",
    "adoption/units",
    "backup/__init__",
    "backup/check",
    "backup/expire",
    "backup/main",
    "backup/rehearsal_schedule",
    "backup/requests",
    "backup/schedule",
    "backup/take",
    "backup/trial",
    "checks/__init__",
    "checks/archive_probe",
    "checks/canceled_commits",
    "checks/client",
    "checks/guards",
    "checks/log_causes",
    "checks/log_failures",
    "checks/log_locale",
    "checks/log_messages",
    "checks/log_reader",
    "checks/logins",
    "checks/logs",
    "checks/probe",
    "checks/programs",
    "checks/resources",
    "checks/runtime",
    "checks/set_aside",
    "checks/startup",
    "checks/state",
    "checks/tls",
    "collation/__init__",
    "collation/catalog",
    "collation/rebuild",
    "common/__init__",
    "common/daemons",
    "common/errors",
    "common/files",
    "common/job_runner",
    "common/jobs",
    "common/lock",
    "common/network",
    "common/process",
    "common/progress",
    "common/rest",
    "common/shell",
    "common/systemd",
    "common/texts",
    "common/unprivileged",
    "drill/__init__",
    "drill/measure",
    "drill/measure_child",
    "etcd/__init__",
    "etcd/client",
    "etcd/control",
    "extract/__init__",
    "extract/archive",
    "extract/catalog",
    "extract/contents",
    "extract/dump",
    "extract/find",
    "extract/find_copy",
    "extract/find_names",
    "extract/find_scan",
    "extract/from_backup",
    "extract/from_directory",
    "extract/load",
    "extract/main",
    "extract/missing",
    "extract/output",
    "extract/session",
    "extract/source_wal",
    "extract/user_code",
    "extract/workspace",
    "haproxy/__init__",
    "haproxy/client",
    "haproxy/control",
    "haproxy/runtime",
    "main",
    "patroni/__init__",
    "patroni/child",
    "patroni/client",
    "patroni/configuration",
    "patroni/control",
    "patroni/delayed",
    "patroni/edit",
    "patroni/members",
    "patroni/slot_copies",
    "patroni/slots",
    "pgbackrest/__init__",
    "pgbackrest/access",
    "pgbackrest/chain",
    "pgbackrest/client",
    "pgbackrest/gaps",
    "pgbackrest/mark_store",
    "pgbackrest/new_replica",
    "pgbackrest/owner",
    "pgbackrest/push",
    "pgbackrest/records",
    "pgbackrest/replica",
    "pgbackrest/replica_choice",
    "pgbackrest/repository",
    "pgbackrest/rescue",
    "pgbackrest/restore_command",
    "pgbackrest/site",
    "pgbackrest/site_mark",
    "pgbackrest/skipped_timelines",
    "pgbackrest/spool",
    "pgbackrest/unarchived",
    "pgbouncer/__init__",
    "pgbouncer/client",
    "pgbouncer/control",
    "pgbouncer/settings",
    "postgresql/__init__",
    "postgresql/certificates",
    "postgresql/client",
    "postgresql/installation",
    "postgresql/privileges",
    "postgresql/psql",
    "postgresql/rehearsal",
    "postgresql/side_copy",
    "postgresql/sql",
    "postgresql/wal",
    "postgresql/wire",
    "release/__init__",
    "release/rehearsal",
    "release/standing",
    "release/steps",
    "restore/__init__",
    "restore/damage",
    "restore/directories",
    "restore/divergence",
    "restore/files",
    "restore/inspection",
    "restore/main",
    "restore/planning",
    "restore/recovery",
    "restore/replay",
    "restore/rewind",
    "restore/server",
    "restore/slots",
    "restore/space",
    "restore/steps",
    "restore/target",
    "restore/timelines",
    "restore/transaction",
    "restore/wal_reader",
    "serve",
    "sites/__init__",
    "sites/archive",
    "sites/guard",
    "sites/lost_slots",
    "sites/ports",
    "sites/rejoin",
    "sites/steps",
    "task",
    "upgrade/__init__",
    "upgrade/afterwards",
    "upgrade/checks",
    "upgrade/collations",
    "upgrade/instance",
    "upgrade/layout",
    "upgrade/main",
    "upgrade/readiness",
    "upgrade/rehearsal",
    "upgrade/service",
    "upgrade/standby",
    "upgrade/state",
    "upgrade/user_files",
];

/// Returns the name and the source code of each module.
pub fn modules() -> impl Iterator<Item = (String, &'static str)> {
    let name = |file: &str| format!("quorate_node/{file}").trim_end_matches("/__init__").replace('/', ".");
    FILES.iter().map(move |(file, source)| (name(file), *source))
}

/// Identifies the source code. A host uses stored bytecode only if it has this checksum.
pub static CHECKSUM: LazyLock<String> = LazyLock::new(|| {
    let parts = FILES.iter().flat_map(|(file, source)| [*file, *source]).chain([LOADER]);
    sha256(parts.collect::<Vec<_>>().join("\0").as_bytes())
});

/// The first lines of the installed copy.
const HEADER: &str = "\
# Managed by quorate. Do not edit: `quorate apply` overwrites this file.
# The node program. quorate's services and timers run its subcommands.
";

/// The text of the installed copy. Each module is a string, so that a subcommand compiles only the modules that it imports.
pub static TEXT: LazyLock<String> = LazyLock::new(|| {
    let mut text = format!("{HEADER}{LOADER}\n\nCHECKSUM = \"{}\"\nSOURCES = {{}}\n", *CHECKSUM);
    for (name, source) in modules() {
        let literal = source.replace('\\', r"\\").replace("'''", r"\'\'\'");
        let _ = writeln!(text, "SOURCES[\"{name}\"] = '''\\\n{literal}'''");
    }
    text + "sys.meta_path.insert(0, Loader(SOURCES, CHECKSUM))\n"
});

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::process::Command;

    use super::*;

    /// Runs the installed copy, followed by more code.
    fn run(code: &str) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, format!("{}{code}", *TEXT)).unwrap();
        let output = Command::new("python3").arg("-ISBXutf8").arg(file.path()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn every_module_is_embedded() {
        let separate = ["extract/records", "haproxy/watch", "loader", "protocol", "restore/records", "upgrade/records"];
        let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../node/quorate_node"));
        let mut paths = vec![root.to_owned()];
        while let Some(path) = paths.pop() {
            paths.extend(std::fs::read_dir(&path).into_iter().flatten().map(|entry| entry.unwrap().path()));
            if let Some(name) = path.strip_prefix(root).unwrap().to_str().unwrap().strip_suffix(".py") {
                assert!(separate.contains(&name) || FILES.iter().any(|(file, _)| *file == name), "add {name} to FILES");
            }
        }
    }

    #[test]
    fn the_installed_copy_has_the_unchanged_sources_and_can_import_them() {
        let printed = run("for name in SOURCES: __import__(name); print(SOURCES[name], end='')");
        assert_eq!(printed, modules().map(|(_, source)| source).collect::<String>());
        assert!(LOADER.contains(&format!("INSTALLED = \"{INSTALLED}\"")));
    }

    #[test]
    fn archiving_a_segment_loads_no_slow_module() {
        let imports = "import quorate_node.main, quorate_node.backup.main, quorate_node.pgbackrest.push";
        let slow = "{'re', 'json', 'typing', 'subprocess', 'enum', 'collections'}";
        assert_eq!(run(&format!("{imports}; print(sorted({slow} & set(sys.modules)))")), "[]\n");
    }
}
