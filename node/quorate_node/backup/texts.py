"""The messages of the backup and restore code. Each has a token, with which src/backup/texts.rs translates it."""

from __future__ import annotations

import os
import re

CORRECT_ACCESS = (
    "Correct the owner and mode of that path, and check that its file system is not read-only. Run pgBackRest only as user postgres."
)
BACK_UP = "Run `quorate backup now --full` to take a new backup, then find out what deleted the files."

# A text is the primary message, followed by the hint if there is one. The numbers refer to the values.
TEXTS = {
    # Backups.
    "readable": "the backup repository is readable",
    "archive_complete": "all WAL since the last backup is in the archive",
    "archive_gap": "WAL file {0} is missing from the archive, so a new backup is taken",
    "archive_repaired": "missing WAL files that were archived from pg_wal: {0}",
    "restore_would_not_fit": (
        "warning: a restored copy would not fit next to the data: it needs {1} MiB in {0}, and {2} MiB are free; "
        "`quorate restore --time TIME --in-place` needs no space for a copy"
    ),
    "backup_done": "backup completed (type {0})",
    "other_cluster": (
        "backup repository {0} contains backups of another cluster that is also named {1}. If the other cluster is still running, or "
        "you do not need its data, choose another `backup.repository`. If that cluster is lost, run `quorate restore --latest` to "
        "replace the data of this cluster with its data."
    ),
    "wrong_passphrase": (
        "the backups in {0} are encrypted with a different `backup_passphrase`. Set the original passphrase in the secrets file, or "
        "choose another `backup.repository`."
    ),
    "untrusted_certificate": (
        "the host does not trust the certificate of {0} ({1}). If your own CA signed the certificate, set `backup.s3.ca_file` to the "
        "certificate of that CA."
    ),
    "sftp_login": (
        "SFTP server {0} rejected the public key for user {1}. Add the output of `quorate backup key` to that user's authorized_keys "
        "file on the server."
    ),
    "sftp_host_key": (
        "the host key of SFTP server {0} does not match `backup.host_key`. If this is the correct server, set `backup.host_key` to the"
        " key printed by `ssh-keyscan -p {1} -t ecdsa {0}`."
    ),
    "killed": "pgbackrest exited without a message; it may have been killed",
    "unreadable_repository": "could not read backup repository {0}",
    "no_postgresql": "PostgreSQL is not accepting connections",
    "archiving_off": "WAL archiving is off until PostgreSQL is restarted",
    "no_directory": "the backup repository directory {0} does not exist",
    "local_disk": (
        "backup repository {0} is on the same file system as / or the data directory. Check that the backup repository directory is "
        "mounted from another machine."
    ),
    "emptied": (
        "backup repository {0} no longer contains the backups of this cluster. Check the mount of the backup repository. If the "
        "repository was emptied on purpose, run `quorate backup now --full` to start over."
    ),
    "not_writable": "user postgres cannot write to backup repository {0}",
    "replaced": (
        "backup repository {0} contains different backups than it did at the last backup. Check the mount of the backup repository. If"
        " the repository was replaced on purpose, run `quorate backup now --full` to start using it."
    ),
    "interrupted": "the backup on {0} was interrupted",
    "not_read_back": "the backup finished, but pgBackRest could not read it back from {0}",
    # Faults of the repository.
    "stop_file": (
        "`pgbackrest stop` has disabled backups and WAL archiving with the file {0}. Delete that file on the node to enable them again."
    ),
    "not_mounted": (
        "{0} does not contain the backup repository of this cluster. Check the mount on the node. If the repository was emptied on "
        "purpose, run `quorate backup now --full`."
    ),
    "not_readable": "user postgres cannot read {0}. " + CORRECT_ACCESS,
    "path_not_writable": "user postgres cannot write to {0}. " + CORRECT_ACCESS,
    "no_backups": "the backup repository has no backup of {0}. " + BACK_UP,
    "repository_error": "could not read the backup repository: {0}. Correct the cause, then run `quorate backup check`.",
    "backup_file_missing": "the newest backup cannot be restored: {0} is missing from the repository. " + BACK_UP,
    "wal_missing": (
        "WAL segment {0} is missing from the archive, so a restore cannot continue past it. Run `quorate backup check`. It archives the "
        "segment again, or takes a new backup."
    ),
    # Restores.
    "incomplete": (
        "warning: the archive extends to WAL segment {1}, but the segment after {0} is missing; the restored copy contains no changes "
        "after {0}"
    ),
    "former_cluster": (
        "this is the data of the former cluster {0}; that cluster must never run again, because both would write to the same backup "
        "repository"
    ),
    "other_timelines": "the archive also has WAL on other timelines, which this restore does not follow: {0}; `--timeline` selects one",
    "position": "recovery ended on timeline {0} at LSN {1}",
    "last_transaction": "last replayed transaction: {0}",
    "no_transaction": "no transaction was replayed after the backup",
    "busy": "another restore is running on this node. Wait for the other restore to finish.",
    "not_stopped": "could not stop the temporary PostgreSQL server in {0}",
    "both_exist": (
        "both {0} and {1} exist, and either may hold the data from before the last restore. Inspect both directories before you delete"
        " one of them."
    ),
    "previous_data": (
        "{0} still holds the data from before the last restore. If you no longer need the data from before the last restore, run "
        "`quorate restore --forget` to delete it."
    ),
    "data_is_link": (
        "data directory {0} is a symbolic link, so a restore cannot replace it. Set `postgresql.data_dir` to the target of the link."
    ),
    "data_is_mount": "data directory {0} is a mount point, so a restore cannot replace it",
    "parent_not_writable": (
        "user postgres cannot write to {0}, so a restore cannot replace the data directory in it. If the directory contains nothing "
        "else, run `chown postgres {0}` on the host."
    ),
    "backup_running": (
        "a backup is running on {0}. Wait for the backup to finish. Alternatively, cancel it with `quorate ssh {0} -- sudo timeout 9 "
        "pkill -x pgbackrest` and start the restore within two minutes, before the backup is retried."
    ),
    "undo_other_cluster": (
        "the last restore cannot be undone: it brought in the data of another cluster, so the previous data in {0} does not match the "
        "backup repository"
    ),
    "undo_no_tablespace": (
        "the last restore cannot be undone: the previous files of the tablespace in {0} no longer exist. Use "
        "`quorate restore --time TIME` to restore to any time that the backups cover."
    ),
    "undo_not_leader": (
        "the data from before the last restore is in {0} on {1}, which is not the leader. Run `quorate switchover --to {1}`, then "
        "repeat the command."
    ),
    "no_space": (
        "not enough free space next to the data directory: the restored copy needs {0} MiB, and {1} MiB are free. Use "
        "`quorate restore --time TIME --in-place`, or test the restore on a replica with `--rehearse --node NAME`."
    ),
    "wal_gap": (
        "the WAL segment after {0} is missing from the archive, so recovery cannot continue past it. Choose a time before the gap in "
        "the WAL archive, or after a later backup. `quorate backup list` shows the backups."
    ),
    "has_tables": (
        "the backups belong to another cluster, and restoring them would destroy the tables in database {0} of this cluster. Restore "
        "into a cluster that has no tables."
    ),
    "no_history": "the history file of timeline {0} is missing from the WAL archive",
    "unreadable_wal": "could not read the archived WAL in or after segment {0}: {1}",
    "wrong_mount": "{0} is not the backup repository of this cluster. Check that the backup repository is mounted on {1}.",
    "too_early": "there is no backup from before {0}. Run `quorate backup list` to see the earliest recovery point.",
    "no_backup": "the backup repository contains no backup, or could not be read. Run `quorate backup list` for details.",
    "unreadable_history": "could not read {0} from the WAL archive",
    "ambiguous_time": (
        "the lost cluster may have been restored before, so the requested time could lie on more than one timeline. Run `quorate "
        "restore --latest` first, then restore to the time that you need. If you know the timeline, name it with --timeline instead."
    ),
    "ambiguous_timeline": (
        "could not determine the timeline of the lost cluster: timeline {0} continues the newest backup, but timeline {1} was archived "
        "last. Compare the two with --rehearse, --timeline and --show. Then name the right one with --timeline."
    ),
    "no_timeline": "timeline {0} is not in the WAL archive. Choose one of these timelines: {1}.",
    "no_backup_for_timeline": (
        "no backup from before the recovery target is in the history of timeline {0}. Choose another recovery target, or another "
        "timeline with --timeline."
    ),
    "wrong_timeline": (
        "recovery ended on timeline {0} at LSN {1}, which is outside the history of timeline {2}. Run the same command again."
    ),
    "timeline_changed": "the cluster has changed to another timeline during the restore. Run the same command again.",
    "nested_tablespace": "tablespace location {0} is inside the data directory or contains it, so it cannot be restored",
    "no_tablespace": (
        "tablespace location {0} is missing or does not belong to user postgres. Create the directory on every node, and make postgres "
        "its owner."
    ),
    "tablespaces_changed": "a tablespace was created or dropped during the restore. Run the same command again.",
    "copy_replaced": "the restored copy no longer exists, or its server has stopped. Run the same command again.",
    "not_shut_down": "PostgreSQL in {0} has not shut down cleanly",
    "not_set_up": "backups are not set up on this host. Run `quorate apply` to set up backups.",
    "in_place_other_cluster": "the backups belong to another cluster, so they cannot be restored in place. Omit --in-place.",
    "unfinished_moves": (
        "an interrupted restore must rename {0} to {1}, which is not empty. Stop Patroni on the node, and move {1} to another place."
    ),
    "no_wal": "the WAL archive is empty, or could not be read",
}


class Refusal(Exception):
    """A failure with a known cause."""

    def __init__(self, token: str, *values: object) -> None:
        self.token, self.values = token, values
        super().__init__(english(token, *values))


def english(token: str, *values: object) -> str:
    return TEXTS[token].format(*values)


def line(token: str, *values: object) -> str:
    """Returns a message as one line. If quorate has set QUORATE_TOKENS, the token and the values follow the text."""
    fields = [english(token, *values), *([token, *values] if os.environ.get("QUORATE_TOKENS") else [])]
    return "\t@".join(re.sub(r"[\t\n]", " ", str(field)) for field in fields)
