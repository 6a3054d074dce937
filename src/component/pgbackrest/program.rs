//! Generates `quorate-backup`: one Python file with the node's settings and the backup modules of the node program.

use std::borrow::Cow;
use std::fmt::Write as _;

use serde::Serialize;

use super::PROGRAM;
use crate::cluster::{Backup, Daemon, InstallMethod, NodeName, NodeRole, sha256};
use crate::component::inputs::NodeInputs;
use crate::component::patroni;
use crate::protocol::sources::{BACKUP_MODULES, LOADER, RESTORE_MODULES};

/// The line that separates the settings from the code.
const CODE_FOLLOWS: &str = "# The code below is the same on every node.\n";

const DESCRIPTION: &str = "\
# Managed by quorate. Do not edit: `quorate apply` overwrites this file.
#
# Takes pgBackRest backups and archives WAL. Runs as postgres. Arguments:
#   due                   take a backup if one is due, and archive the WAL that PostgreSQL has left (quorate-backup.timer)
#   incr, full            take an incremental or a full backup now, if this node is the leader
#   check                 check that this node can read the repository; on the leader, also check the WAL archive
#   health, incomplete    print the first fault of the repository, and the labels of the backups that cannot be restored
#   pgbackrest-push PATH  archive one WAL file (PostgreSQL's archive_command)
#   replica ...           create a replica's data directory from the repository (/etc/patroni/copy)
#   rehearse ..., discard-rehearsal   as root: perform a restore rehearsal if one is due, and delete its copy (quorate-rehearsal.timer)
";

/// The settings are JSON, which is a Python expression with these three names.
const JSON_NAMES: &str = "null, false, true = None, False, True\n";

const START: &str = r#"exec(SOURCES.pop("loader"))
sys.meta_path.insert(0, Loader(SOURCES))
from quorate_node.backup.main import main
sys.exit(main(SETTINGS, sys.argv[1:]))
"#;

const GATEWAY_CLIENT: &str = include_str!("gateway_client.py");
const GATEWAY_STORE: &str = include_str!("gateway_store.py");

/// The values that pgbackrest.conf does not have. `Settings` in `node/quorate_node/backup/main.py` has the same fields.
#[derive(Serialize)]
struct Settings<'a> {
    node: &'a NodeName,
    bin_dir: String,
    repository: String,
    at: &'a str,
}

/// Returns the program for a node.
pub(super) fn text(node: &NodeInputs, backup: &Backup) -> String {
    let settings = Settings {
        node: &node.node.name,
        bin_dir: node.postgresql_bin_dir(),
        repository: backup.repository.to_string(),
        at: &backup.at,
    };
    // Only the Python that Patroni needs is certain to be installed. The python3 of RHEL 8 is too old.
    let python = match node.method(Daemon::Patroni) {
        InstallMethod::Source | InstallMethod::Release => node.platform.python(),
        InstallMethod::Package => node.platform.packaged_python(),
    };
    let lacks_etcdctl = backup.rehearse_every.is_some() && !node.node.has_role(NodeRole::Voter);
    let additions = if lacks_etcdctl { gateway_store(&node.patroni_python()) } else { String::new() };
    assemble(python, &serde_json::to_string_pretty(&settings).unwrap_or_default(), &additions)
}

/// Returns the statements that make scheduled rehearsals use etcd's JSON gateway. Only a voter has `etcdctl`.
fn gateway_store(patroni_python: &str) -> String {
    let command = serde_json::json!([patroni_python, "-IB", "-c", GATEWAY_CLIENT, patroni::CONFIGURATION]);
    let replacement =
        format!("\n\nGATEWAY_CLIENT = {command}\nfrom .gateway_store import Store\nStore.client = GATEWAY_CLIENT\n");
    format!(
        "SOURCES[\"quorate_node.backup.gateway_store\"] = {}SOURCES[\"quorate_node.backup.rehearsal_schedule\"] += {}",
        literal(GATEWAY_STORE),
        literal(&replacement)
    )
}

/// Returns a Python string literal, followed by a line break.
fn literal(source: &str) -> String {
    format!("'''\\\n{}'''\n", source.replace('\\', r"\\").replace("'''", r"\'\'\'"))
}

/// Each module is a string, so that a command compiles only the modules that it imports.
fn assemble(python: &str, settings: &str, additions: &str) -> String {
    // The kernel passes everything after the interpreter as one argument.
    let mut text = format!("#!{python} -ISBXutf8\n{DESCRIPTION}{JSON_NAMES}SETTINGS = {settings}\n{CODE_FOLLOWS}");
    text.push_str("import sys\nSOURCES = {}\n");
    for (name, source) in [("loader", LOADER), ("quorate_node", "")].iter().chain(BACKUP_MODULES).chain(RESTORE_MODULES)
    {
        let _ = write!(text, "SOURCES[\"{name}\"] = {}", literal(source));
    }
    text + additions + START
}

/// Returns a file's text for a diff. The code of `quorate-backup` is replaced by one line with its checksum.
pub fn abridged<'a>(path: &str, text: &'a str) -> Cow<'a, str> {
    match text.split_once(CODE_FOLLOWS).filter(|_| path == PROGRAM) {
        Some((settings, code)) => {
            let (lines, checksum) = (code.lines().count(), sha256(code.as_bytes()));
            format!("{settings}{CODE_FOLLOWS}# ({lines} lines, SHA-256 {checksum:.16})\n").into()
        }
        None => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::{BACKUP_MODULES, PROGRAM, abridged, assemble};

    /// Runs the program with other last lines.
    fn run(settings: &str, end: &str) -> String {
        let text = assemble("/usr/bin/python3", settings, "").replace("sys.exit(main(SETTINGS, sys.argv[1:]))", end);
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        let output = Command::new("python3").arg("-ISBXutf8").arg(file.path()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn the_settings_and_the_sources_arrive_unchanged() {
        let value = "a'''b\"\\n\n\u{1}é";
        let settings = serde_json::json!({"text": value, "absent": null}).to_string();
        assert_eq!(run(&settings, "print(SETTINGS['text'], SETTINGS['absent'], end='')"), format!("{value} None"));
        for (name, source) in BACKUP_MODULES {
            assert_eq!(run("{}", &format!("__import__('{name}'); print(SOURCES['{name}'], end='')")), *source);
        }
    }

    #[test]
    fn archiving_a_segment_loads_no_slow_module() {
        let slow = "{'re', 'json', 'typing', 'subprocess', 'enum', 'collections'}";
        let end = format!("import quorate_node.backup.push; print(sorted({slow} & set(sys.modules)))");
        assert_eq!(run("{}", &end), "[]\n");
    }

    #[test]
    fn a_diff_shows_the_settings_and_whether_the_code_has_changed() {
        let text = assemble("/usr/bin/python3", r#"{"at": "01:30"}"#, "");
        let short = abridged(PROGRAM, &text);
        assert!(short.lines().count() < 20 && short.contains("01:30"), "{short}");
        assert_ne!(abridged(PROGRAM, &text.replace("def main(", "def other(")), short);
        assert_eq!(abridged(PROGRAM, "#!/bin/sh\n"), "#!/bin/sh\n");
        assert_eq!(abridged("/etc/other", &text), text);
    }
}
