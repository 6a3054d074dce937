//! Generates `quorate-backup`: the script that starts the node program's subcommand `backup` with the node's settings.

use serde::Serialize;

use crate::cluster::{Backup, NodeName};
use crate::component::inputs::NodeInputs;
use crate::protocol::program::INSTALLED;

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

const START: &str = r#"    exec(program.read(), {"__name__": "quorate"})
from quorate_node.main import main

sys.exit(main(["backup", *SETTINGS.values(), *sys.argv[1:]]))
"#;

/// The values that pgbackrest.conf does not have, in the order in which `node/quorate_node/main.py` reads them.
#[derive(Serialize)]
struct Settings<'a> {
    node: &'a NodeName,
    bin_dir: String,
    repository: String,
    at: &'a str,
    patroni_python: String,
}

/// Returns the script for a node.
pub(super) fn text(node: &NodeInputs, backup: &Backup) -> String {
    let settings = Settings {
        node: &node.node.name,
        bin_dir: node.postgresql_bin_dir(),
        repository: backup.repository.to_string(),
        at: &backup.at,
        patroni_python: node.patroni_python(),
    };
    // A JSON object of strings is also a Python expression. `backup/requests.py` reads it as JSON.
    let settings = serde_json::to_string_pretty(&settings).unwrap_or_default();
    // The kernel passes everything after the interpreter as one argument.
    let python = node.system_python();
    format!(
        "#!{python} -ISBXutf8\n{DESCRIPTION}import sys\n\nSETTINGS = {settings}\n\n\
         with open(\"{INSTALLED}\", encoding=\"utf-8\") as program:\n{START}"
    )
}
