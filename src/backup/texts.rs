//! The translatable form of the messages of `node/quorate_node/backup/texts.py`.

use crate::component::pgbackrest;
use crate::health::RepositoryFault;
use crate::message::{Message, msg};

/// Returns the message and the hint for a token and its values. The hint may be empty.
pub(super) fn of(fields: &[&str]) -> Option<(Message, Message)> {
    let failure = backup_failure(fields).or_else(|| directory_failure(fields)).or_else(|| restore_failure(fields));
    let fault = || match fields {
        [token, value] => RepositoryFault::of(token, value).as_ref().map(pgbackrest::describe_fault),
        _ => None,
    };
    failure.or_else(fault).or_else(|| timeline_failure(fields)).or_else(|| Some((notice(fields)?, Message::default())))
}

/// Progress and results.
fn notice(fields: &[&str]) -> Option<Message> {
    Some(match fields {
        ["readable"] => msg!("the backup repository is readable"),
        ["archive_complete"] => msg!("all WAL since the last backup is in the archive"),
        ["archive_gap", segment] => msg!("WAL file {segment} is missing from the archive, so a new backup is taken"),
        ["archive_repaired", count] => msg!("missing WAL files that were archived from pg_wal: {count}"),
        ["restore_would_not_fit", path, needed, free] => msg!(
            "warning: a restored copy would not fit next to the data: it needs {needed} MiB in {path}, and {free} MiB are free; `quorate restore --time TIME --in-place` needs no space for a copy"
        ),
        ["backup_done", kind] => msg!("backup completed (type {kind})"),
        ["incomplete", segment, newest] => msg!(
            "warning: the archive extends to WAL segment {newest}, but the segment after {segment} is missing; the restored copy contains no changes after {segment}"
        ),
        ["former_cluster", cluster] => msg!(
            "this is the data of the former cluster {cluster}; that cluster must never run again, because both would write to the same backup repository"
        ),
        ["other_timelines", timelines] => msg!(
            "the archive also has WAL on other timelines, which this restore does not follow: {timelines}; `--timeline` selects one"
        ),
        ["position", timeline, lsn] => msg!("recovery ended on timeline {timeline} at LSN {lsn}"),
        ["last_transaction", time] => msg!("last replayed transaction: {time}"),
        ["no_transaction"] => msg!("no transaction was replayed after the backup"),
        _ => return None,
    })
}

/// Why a backup or a check failed.
fn backup_failure(fields: &[&str]) -> Option<(Message, Message)> {
    Some(match fields {
        ["other_cluster", repository, cluster] => (
            msg!("backup repository {repository} contains backups of another cluster that is also named {cluster}"),
            msg!(
                "If the other cluster is still running, or you do not need its data, choose another `backup.repository`. If that cluster is lost, run `quorate restore --latest` to replace the data of this cluster with its data."
            ),
        ),
        ["wrong_passphrase", repository] => (
            msg!("the backups in {repository} are encrypted with a different `backup_passphrase`"),
            msg!("Set the original passphrase in the secrets file, or choose another `backup.repository`."),
        ),
        ["untrusted_certificate", endpoint, reason] => (
            msg!("the host does not trust the certificate of {endpoint} ({reason})"),
            msg!("If your own CA signed the certificate, set `backup.s3.ca_file` to the certificate of that CA."),
        ),
        ["sftp_login", server, user] => (
            msg!("SFTP server {server} rejected the public key for user {user}"),
            msg!("Add the output of `quorate backup key` to that user's authorized_keys file on the server."),
        ),
        ["sftp_host_key", server, port] => (
            msg!("the host key of SFTP server {server} does not match `backup.host_key`"),
            msg!(
                "If this is the correct server, set `backup.host_key` to the key printed by `ssh-keyscan -p {port} -t ecdsa {server}`."
            ),
        ),
        ["killed"] => (msg!("pgbackrest exited without a message; it may have been killed"), Message::default()),
        ["unreadable_repository", repository] => {
            (msg!("could not read backup repository {repository}"), Message::default())
        }
        ["no_postgresql"] => (msg!("PostgreSQL is not accepting connections"), Message::default()),
        ["archiving_off"] => (msg!("WAL archiving is off until PostgreSQL is restarted"), Message::default()),
        ["no_directory", repository] => {
            (msg!("the backup repository directory {repository} does not exist"), Message::default())
        }
        ["local_disk", repository] => (
            msg!("backup repository {repository} is on the same file system as / or the data directory"),
            msg!("Check that the backup repository directory is mounted from another machine."),
        ),
        ["emptied", repository] => (
            msg!("backup repository {repository} no longer contains the backups of this cluster"),
            msg!(
                "Check the mount of the backup repository. If the repository was emptied on purpose, run `quorate backup now --full` to start over."
            ),
        ),
        ["not_writable", repository] => {
            (msg!("user postgres cannot write to backup repository {repository}"), Message::default())
        }
        ["replaced", repository] => (
            msg!("backup repository {repository} contains different backups than it did at the last backup"),
            msg!(
                "Check the mount of the backup repository. If the repository was replaced on purpose, run `quorate backup now --full` to start using it."
            ),
        ),
        ["interrupted", node] => (msg!("the backup on {node} was interrupted"), Message::default()),
        ["not_read_back", repository] => {
            (msg!("the backup finished, but pgBackRest could not read it back from {repository}"), Message::default())
        }
        _ => return None,
    })
}

/// Why the state of a node prevents a restore.
fn directory_failure(fields: &[&str]) -> Option<(Message, Message)> {
    Some(match fields {
        ["busy"] => (msg!("another restore is running on this node"), msg!("Wait for the other restore to finish.")),
        ["not_stopped", copy] => (msg!("could not stop the temporary PostgreSQL server in {copy}"), Message::default()),
        ["both_exist", copy, previous] => (
            msg!("both {copy} and {previous} exist, and either may hold the data from before the last restore"),
            msg!("Inspect both directories before you delete one of them."),
        ),
        ["previous_data", previous] => (
            msg!("{previous} still holds the data from before the last restore"),
            msg!(
                "If you no longer need the data from before the last restore, run `quorate restore --forget` to delete it."
            ),
        ),
        ["data_is_link", data] => (
            msg!("data directory {data} is a symbolic link, so a restore cannot replace it"),
            msg!("Set `postgresql.data_dir` to the target of the link."),
        ),
        ["data_is_mount", data] => {
            (msg!("data directory {data} is a mount point, so a restore cannot replace it"), Message::default())
        }
        ["parent_not_writable", parent] => (
            msg!("user postgres cannot write to {parent}, so a restore cannot replace the data directory in it"),
            msg!("If the directory contains nothing else, run `chown postgres {parent}` on the host."),
        ),
        ["backup_running", node] => (
            msg!("a backup is running on {node}"),
            msg!(
                "Wait for the backup to finish. Alternatively, cancel it with `quorate ssh {node} -- sudo timeout 9 pkill -x pgbackrest` and start the restore within two minutes, before the backup is retried."
            ),
        ),
        ["undo_no_tablespace", location] => (
            msg!(
                "the last restore cannot be undone: the previous files of the tablespace in {location} no longer exist"
            ),
            msg!("Use `quorate restore --time TIME` to restore to any time that the backups cover."),
        ),
        ["undo_other_cluster", previous] => (
            msg!(
                "the last restore cannot be undone: it brought in the data of another cluster, so the previous data in {previous} does not match the backup repository"
            ),
            Message::default(),
        ),
        ["undo_not_leader", previous, node] => (
            msg!("the data from before the last restore is in {previous} on {node}, which is not the leader"),
            msg!("Run `quorate switchover --to {node}`, then repeat the command."),
        ),
        ["no_space", needed, free] => (
            msg!(
                "not enough free space next to the data directory: the restored copy needs {needed} MiB, and {free} MiB are free"
            ),
            msg!(
                "Use `quorate restore --time TIME --in-place`, or test the restore on a replica with `--rehearse --node NAME`."
            ),
        ),
        ["not_shut_down", data] => (msg!("PostgreSQL in {data} has not shut down cleanly"), Message::default()),
        ["not_set_up"] => (msg!("backups are not set up on this host"), msg!("Run `quorate apply` to set up backups.")),
        ["copy_replaced"] => {
            (msg!("the restored copy no longer exists, or its server has stopped"), msg!("Run the same command again."))
        }
        ["unfinished_moves", source, target] => (
            msg!("an interrupted restore must rename {source} to {target}, which is not empty"),
            msg!("Stop Patroni on the node, and move {target} to another place."),
        ),
        _ => return None,
    })
}

/// Why the backups cannot be restored.
fn restore_failure(fields: &[&str]) -> Option<(Message, Message)> {
    Some(match fields {
        ["wal_gap", segment] => (
            msg!("the WAL segment after {segment} is missing from the archive, so recovery cannot continue past it"),
            msg!(
                "Choose a time before the gap in the WAL archive, or after a later backup. `quorate backup list` shows the backups."
            ),
        ),
        ["has_tables", database] => (
            msg!(
                "the backups belong to another cluster, and restoring them would destroy the tables in database {database} of this cluster"
            ),
            msg!("Restore into a cluster that has no tables."),
        ),
        ["no_history", timeline] => {
            (msg!("the history file of timeline {timeline} is missing from the WAL archive"), Message::default())
        }
        ["unreadable_wal", segment, reason] => {
            (msg!("could not read the archived WAL in or after segment {segment}: {reason}"), Message::default())
        }
        ["wrong_mount", repository, node] => (
            msg!("{repository} is not the backup repository of this cluster"),
            msg!("Check that the backup repository is mounted on {node}."),
        ),
        ["too_early", time] => (
            msg!("there is no backup from before {time}"),
            msg!("Run `quorate backup list` to see the earliest recovery point."),
        ),
        ["no_backup"] => (
            msg!("the backup repository contains no backup, or could not be read"),
            msg!("Run `quorate backup list` for details."),
        ),
        ["unreadable_history", file] => (msg!("could not read {file} from the WAL archive"), Message::default()),
        ["ambiguous_time"] => (
            msg!(
                "the lost cluster may have been restored before, so the requested time could lie on more than one timeline"
            ),
            msg!(
                "Run `quorate restore --latest` first, then restore to the time that you need. If you know the timeline, name it with --timeline instead."
            ),
        ),
        ["nested_tablespace", location] => (
            msg!(
                "tablespace location {location} is inside the data directory or contains it, so it cannot be restored"
            ),
            Message::default(),
        ),
        ["no_tablespace", location] => (
            msg!("tablespace location {location} is missing or does not belong to user postgres"),
            msg!("Create the directory on every node, and make postgres its owner."),
        ),
        ["tablespaces_changed"] => {
            (msg!("a tablespace was created or dropped during the restore"), msg!("Run the same command again."))
        }
        ["in_place_other_cluster"] => (
            msg!("the backups belong to another cluster, so they cannot be restored in place"),
            msg!("Omit --in-place."),
        ),
        ["no_wal"] => (msg!("the WAL archive is empty, or could not be read"), Message::default()),
        _ => return None,
    })
}

/// Why a restore cannot follow a timeline.
fn timeline_failure(fields: &[&str]) -> Option<(Message, Message)> {
    Some(match fields {
        ["ambiguous_timeline", of_backup, archived_last] => (
            msg!(
                "could not determine the timeline of the lost cluster: timeline {of_backup} continues the newest backup, but timeline {archived_last} was archived last"
            ),
            msg!("Compare the two with --rehearse, --timeline and --show. Then name the right one with --timeline."),
        ),
        ["no_timeline", timeline, timelines] => {
            (msg!("timeline {timeline} is not in the WAL archive"), msg!("Choose one of these timelines: {timelines}."))
        }
        ["no_backup_for_timeline", timeline] => (
            msg!("no backup from before the recovery target is in the history of timeline {timeline}"),
            msg!("Choose another recovery target, or another timeline with --timeline."),
        ),
        ["wrong_timeline", reached, lsn, timeline] => (
            msg!(
                "recovery ended on timeline {reached} at LSN {lsn}, which is outside the history of timeline {timeline}"
            ),
            msg!("Run the same command again."),
        ),
        ["timeline_changed"] => (
            msg!("the cluster has changed to another timeline during the restore"),
            msg!("Run the same command again."),
        ),
        _ => return None,
    })
}
