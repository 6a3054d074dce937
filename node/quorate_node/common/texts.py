"""The messages of backups, restores, major upgrades and sites. quorate translates them by their English text, like its own messages."""

from __future__ import annotations

import re

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import Notice


class Text:
    """A primary message and its hint. Values fill the placeholders in the order in which these first appear."""

    def __init__(self, message: str, hint: str = "") -> None:
        self.message, self.hint = message, hint


ACCEPT_LOSS = (
    "Ending there loses up to {size} MiB of WAL, through segment {last}, with the changes from about {since} to {until}. To accept "
    "that, add `--ignore recovery.incomplete`. Otherwise, repair the archive and repeat the command, or choose a time before the loss "
    "or after a later backup. If the cluster is running, run `quorate backup now`: the new backup does not need that segment."
)

TEXTS = {
    # A change of the operating system.
    "release_template": Text(
        "{path} has no section `tags` or no list `pg_hba` in block style",
        "Restore them as in quorate's own template, and run `quorate apply`.",
    ),
    # Backups.
    "readable": Text("the backup repository is readable"),
    "archive_complete": Text("all WAL since the last backup is in the archive"),
    "archive_gap": Text("WAL file {segment} is empty or missing in the archive, so a new backup is taken"),
    "archive_repaired": Text("missing WAL files that were archived from pg_wal: {count}"),
    "restore_would_not_fit": Text(
        "warning: a restored copy would not fit next to the data: it needs {needed} MiB in {path}, and {free} MiB are free; `quorate "
        "restore --time TIME --in-place` needs no space for a copy",
    ),
    "unknown_space": Text("could not measure the space for a restored copy: {error}"),
    "backup_done": Text("backup completed (type {kind})"),
    "other_cluster": Text(
        "backup repository {repository} contains backups of another cluster that is also named {cluster}",
        "If that cluster is lost, run `quorate restore --latest` to replace the data of this cluster with its data. To make a copy of "
        "it, set `backup.read_only: yes`. Otherwise, choose another `backup.repository`.",
    ),
    "wrong_passphrase": Text(
        "the backups in {repository} are encrypted with a different `backup_passphrase`",
        "Set the original passphrase in the secrets file, or choose another `backup.repository`.",
    ),
    "foreign_repository": Text(
        "{repository} belongs to another cluster with the same name, so this cluster could not archive its WAL there",
        "Choose another `backup.repository`. To restore the other cluster's data here, first apply the inventory without `backup`.",
    ),
    "untrusted_certificate": Text(
        "the host does not trust the certificate of {endpoint} ({reason})",
        "If your own CA signed the certificate, set `backup.s3.ca_file` to the certificate of that CA.",
    ),
    "sftp_login": Text(
        "SFTP server {server} rejected the public key for user {user}",
        "Add the output of `quorate backup key` to that user's authorized_keys file on the server.",
    ),
    "sftp_host_key": Text(
        "the host key of SFTP server {server} does not match `backup.host_key`",
        "If this is the correct server, set `backup.host_key` to the key printed by `ssh-keyscan -p {port} -t ecdsa {server}`.",
    ),
    "killed": Text("pgbackrest exited without a message; it may have been killed"),
    "no_postgresql": Text("PostgreSQL is not accepting connections"),
    "archiving_off": Text("WAL archiving is off until PostgreSQL is restarted"),
    "no_directory": Text("the backup repository directory {repository} does not exist"),
    "local_disk": Text(
        "backup repository {repository} is on the same file system as / or the data directory",
        "Check that the backup repository directory is mounted from another machine.",
    ),
    "emptied": Text(
        "backup repository {repository} no longer contains the backups of this cluster",
        "Check the mount of the backup repository. If the repository was emptied on purpose, run `quorate backup now --full` to start "
        "over.",
    ),
    "not_writable": Text("user postgres cannot write to backup repository {repository}"),
    "repository_full": Text(
        "no space is left in backup repository {repository}",
        "Enlarge its file system, or run `quorate backup expire` to delete the oldest backup. Never delete files in the repository by "
        "hand.",
    ),
    "remaining_backups_damaged": Text(
        "nothing was deleted, because the newer backups have damaged WAL and cannot be restored",
        "Enlarge the repository if it is full, and run `quorate backup now --full`. Then repeat the command.",
    ),
    "replaced": Text(
        "backup repository {repository} contains different backups than it did at the last backup",
        "Check the mount of the backup repository. If the repository was replaced on purpose, run `quorate backup now --full` to start "
        "using it.",
    ),
    "interrupted": Text("the backup on {node} was interrupted"),
    "not_read_back": Text("the backup finished, but pgBackRest could not read it back from {repository}"),
    # Faults of the repository.
    "stop_file": Text(
        "`pgbackrest stop` has disabled backups and WAL archiving with the file {path}",
        "Delete that file on the node to enable them again.",
    ),
    "not_mounted": Text(
        "{path} does not contain the backup repository of this cluster",
        "Check the mount on the node. If the repository was emptied on purpose, run `quorate backup now --full`.",
    ),
    "not_readable": Text(
        "user postgres cannot read {path}",
        "Correct the owner and mode of that path, and check that its file system is not read-only. Run pgBackRest only as user postgres.",
    ),
    "path_not_writable": Text(
        "user postgres cannot write to {path}",
        "Correct the owner and mode of that path, and check that its file system is not read-only. Run pgBackRest only as user postgres.",
    ),
    "no_backups": Text(
        "the backup repository has no backup of {cluster}",
        "Run `quorate backup now --full` to take a new backup, then find out what deleted the files.",
    ),
    "repository_error": Text("could not read the backup repository: {error}", "Correct the cause, then run `quorate backup check`."),
    "backup_file_missing": Text(
        "the newest backup cannot be restored: {path} is missing from the repository",
        "Run `quorate backup now --full` to take a new backup, then find out what deleted the files.",
    ),
    "wal_missing": Text(
        "WAL segment {segment} is missing from the archive, so a restore cannot continue past it",
        "Run `quorate backup check`. It archives the segment again, or takes a new backup.",
    ),
    # Restores.
    "wal_absent": Text("WAL segment {segment} is missing from the archive, so recovery cannot continue to its target", ACCEPT_LOSS),
    "wal_damaged": Text(
        "the archived WAL segment {segment} is damaged or unreadable, so recovery cannot continue to its target: {reason}", ACCEPT_LOSS
    ),
    "wal_loss": Text(
        "recovery ends before its target, at WAL segment {segment}: the restored data lacks up to {size} MiB of WAL, through segment "
        "{last}, with the changes from about {since} to {until}",
    ),
    "no_usable_backup": Text(
        "no backup can be recovered, because the WAL that was written during the oldest one is damaged or missing",
        "Repair the archive. If the cluster is running, run `quorate backup now`.",
    ),
    "former_cluster": Text("this is the data of the former cluster {cluster}, whose backup repository this cluster takes over"),
    "copied_cluster": Text("this is a copy of the cluster {cluster}; it does not write to the backup repository"),
    "owner_is_running": Text(
        "another cluster named {cluster} is still writing to the backup repository",
        "To make a copy of it, set `backup.read_only: yes` and run `quorate apply` first. To replace it, stop it first.",
    ),
    "repository_taken": Text(
        "another cluster was restored from the backup repository and has taken it over, so this cluster archives no WAL",
        "Stop this cluster if that one has replaced it. If that one is gone, run `patronictl edit-config -s "
        "quorate_repository_claimed_at=$(date +%s)` on a database node. Otherwise, set another `backup.repository`.",
    ),
    "repository_of_original": Text(
        "this cluster is a copy, and the backup repository belongs to the original",
        "Set `backup.read_only: yes` again, or set another `backup.repository`. Then run `quorate apply`.",
    ),
    "repository_not_own": Text("the backup repository belongs to another cluster", "Run `quorate verify` to see the next step."),
    "other_timelines": Text(
        "the archive also has WAL on other timelines, which this restore does not follow: {timelines}; `--timeline` selects one",
    ),
    "position": Text("recovery ended on timeline {timeline} at LSN {lsn}"),
    "last_transaction": Text("last replayed transaction: {time}"),
    "no_transaction": Text("no transaction was replayed after the backup"),
    "busy": Text("another restore is running on this node", "Wait for the other restore to finish."),
    "not_stopped": Text("could not stop the temporary PostgreSQL server in {copy}"),
    "both_exist": Text(
        "both {copy} and {previous} exist, and either may hold the data from before the last restore",
        "Inspect both directories before you delete one of them.",
    ),
    "previous_data": Text(
        "{previous} still holds the data from before the last restore",
        "If you no longer need the data from before the last restore, run `quorate restore --forget` to delete it.",
    ),
    "data_is_link": Text(
        "data directory {data} is a symbolic link, so a restore cannot replace it",
        "Set `postgresql.data_dir` to the target of the link.",
    ),
    "data_is_mount": Text("data directory {data} is a mount point, so a restore cannot replace it"),
    "parent_not_writable": Text(
        "user postgres cannot write to {parent}, so a restore cannot replace the data directory in it",
        "If the directory contains nothing else, run `chown postgres {parent}` on the host.",
    ),
    "backup_running": Text(
        "a backup is running on {node}",
        "Wait for the backup to finish. Alternatively, cancel it with `quorate ssh {node} -- sudo timeout 9 pkill -x pgbackrest` and "
        "start the restore within two minutes, before the backup is retried.",
    ),
    "undo_other_cluster": Text(
        "the last restore cannot be undone: it brought in the data of another cluster, so the previous data in {previous} does not "
        "match the backup repository",
    ),
    "undo_no_tablespace": Text(
        "the last restore cannot be undone: the previous files of the tablespace in {location} no longer exist",
        "Use `quorate restore --time TIME` to restore to any time that the backups cover.",
    ),
    "undo_not_leader": Text(
        "the data from before the last restore is in {previous} on {node}, which is not the leader",
        "Run `quorate switchover --to {node}`, then repeat the command.",
    ),
    "no_space": Text(
        "not enough free space next to the data directory: the restored copy needs {needed} MiB, and {free} MiB are free",
        "Use `quorate restore --time TIME --in-place`, or test the restore on a replica with `--rehearse --node NAME`.",
    ),
    "has_tables": Text(
        "the backups belong to another cluster, and restoring them would destroy the tables in database {database} of this cluster",
        "Restore into a cluster that has no tables.",
    ),
    "no_history": Text("the history file of timeline {timeline} is missing from the WAL archive"),
    "wrong_mount": Text(
        "{repository} is not the backup repository of this cluster",
        "Check that the backup repository is mounted on {node}.",
    ),
    "too_early": Text("there is no backup from before {time}", "Run `quorate backup list` to see the earliest recovery point."),
    "no_backup": Text("the backup repository contains no backup, or could not be read", "Run `quorate backup list` for details."),
    "unreadable_history": Text("could not read {file} from the WAL archive"),
    "ambiguous_time": Text(
        "the lost cluster may have been restored before, so the requested time could lie on more than one timeline",
        "Run `quorate restore --latest` first, then restore to the time that you need. If you know the timeline, name it with "
        "--timeline instead.",
    ),
    "ambiguous_timeline": Text(
        "could not determine the timeline of the lost cluster: timeline {of_backup} continues the newest backup, but timeline "
        "{archived_last} was archived last",
        "Compare the two with --rehearse, --timeline and --show. Then name the right one with --timeline.",
    ),
    "no_timeline": Text("timeline {timeline} is not in the WAL archive", "Choose one of these timelines: {timelines}."),
    "no_backup_for_timeline": Text(
        "no backup from before the recovery target is in the history of timeline {timeline}",
        "Choose another recovery target, or another timeline with --timeline.",
    ),
    "wrong_timeline": Text(
        "recovery ended on timeline {reached} at LSN {lsn}, which is outside the history of timeline {timeline}",
        "Run the same command again.",
    ),
    "timeline_changed": Text("the cluster has changed to another timeline during the restore", "Run the same command again."),
    "nested_tablespace": Text("tablespace location {location} is inside the data directory or contains it, so it cannot be restored"),
    "no_tablespace": Text(
        "tablespace location {location} is missing or does not belong to user postgres",
        "Create the directory on every node, and make postgres its owner.",
    ),
    "tablespaces_changed": Text("a tablespace was created or dropped during the restore", "Run the same command again."),
    "copy_replaced": Text("the restored copy no longer exists, or its server has stopped", "Run the same command again."),
    "not_shut_down": Text("PostgreSQL in {data} has not shut down cleanly"),
    "not_set_up": Text("backups are not set up on this host", "Run `quorate apply` to set up backups."),
    "in_place_other_cluster": Text("the backups belong to another cluster, so they cannot be restored in place", "Omit --in-place."),
    "unfinished_moves": Text(
        "an interrupted restore must rename {source} to {target}, which is not empty",
        "Stop Patroni on the node, and move {target} to another place.",
    ),
    "no_wal": Text("the WAL archive is empty, or could not be read"),
    # Side copies and extractions.
    "copy_no_space": Text(
        "not enough free space in {path}: {needed} MiB are needed, and {free} MiB are free above the reserve of the running node",
        "Free up space or enlarge the disk.",
    ),
    "copy_filled_disk": Text(
        "the work was stopped, because the file system of {path} had only the reserve of the running node left",
        "Free up space or enlarge the disk.",
    ),
    "extract_no_space": Text(
        "not enough free space in {path}: {needed} MiB are needed, and {free} MiB are free above the reserve of the running node",
        "Free up space, or put the copy on another disk of the node with `--directory DIR`.",
    ),
    "extract_filled_disk": Text(
        "the work was stopped, because the file system of {path} had only the reserve of the running node left",
        "Free up space, or put the copy on another disk of the node with `--directory DIR`.",
    ),
    "extract_bad_directory": Text(
        "{path} is not a directory in which user postgres can write",
        "Create it on this node and make postgres its owner, or choose another path for `--directory`.",
    ),
    "extract_directory_name": Text(
        "PostgreSQL cannot run in {path}, which has a special character",
        "Choose a path for `--directory` without double quotes, backticks, backslashes, dollar signs and control characters.",
    ),
    "extract_directory_inside": Text(
        "{path} is inside {directory}, which has the files of a database", "Choose another path for `--directory`."
    ),
    "extract_not_writable": Text(
        "user postgres cannot create the copy in {parent}",
        "If the directory contains nothing else, run `chown postgres {parent}` on the host.",
    ),
    "extract_no_programs": Text(
        "the data belongs to PostgreSQL {major}, whose programs are not installed on this node",
        "Install the server package of that version.",
    ),
    "extract_timeline": Text(
        "could not determine the timeline that the earlier cluster was on at that time",
        "Name it with `--timeline`, and check the data with `--show`.",
    ),
    "extract_timeline_ended": Text(
        "timeline {timeline} has ended, and has no archived transaction after {time}",
        "Replace `--time` with `--latest` to get its last state, or omit `--timeline` to follow the cluster's history.",
    ),
    "extract_copy_left": Text("could not delete the copy: {error}"),
    "extract_not_delayed": Text("this node does not run as a delayed replica", "Run `quorate plan` to see the pending changes."),
    "extract_not_held": Text(
        "the replica has not kept the hold within {seconds} s",
        "Stop the replay with `systemctl stop patroni` on the node, and run the same command again.",
    ),
    "extract_incomplete_source": Text("{path} lacks files that a copy needs", "Extract from a backup instead, without `--from`."),
    "extract_source_running": Text("a PostgreSQL server is running in {path}", "Stop that server first."),
    "extract_source_changed": Text("{path} has changed while it was copied", "Run the same command again."),
    "extract_replayed": Text(
        "the delayed replica has already replayed the WAL after {time}", "Extract from a backup instead, without `--from`."
    ),
    "extract_drop_replayed": Text(
        "the delayed replica has already replayed the deletion of database {name}", "Extract from a backup instead, without `--from`."
    ),
    "extract_later_data": Text(
        "{path} already has the changes after {time}", "Omit `--time` to get its last state, or extract from a backup."
    ),
    "extract_wal_ends": Text(
        "the WAL of the delayed replica ends before the recovery target: the changes after {time} (LSN {lsn}) may be missing",
        "Repeat the command when the leader is reachable, or extract from a backup. To accept the loss, add `--ignore "
        "recovery.incomplete`.",
    ),
    "xid_unknown": Text(
        "the WAL archive has no commit of transaction {xid}",
        "The transaction was rolled back, is a subtransaction, or is older than the backups. `extract --find` lists the IDs.",
    ),
    "xid_ambiguous": Text(
        "transaction {xid} was committed on more than one timeline: {timelines}", "Choose one of these timelines with `--timeline`."
    ),
    "xid_other_history": Text("the data in {path} is not on the timeline of that transaction", "Use `--time`, or omit `--from`."),
    "xid_wrapped": Text(
        "the WAL archive has more than one transaction with the ID {xid}, because the IDs have wrapped around", "Use `--time` instead."
    ),
    "xid_unreadable": Text(
        "the search for transaction {xid} needs WAL segment {segment}, which is missing or damaged",
        "Repair the archive, or use `--time` instead. If that segment is on another timeline, name yours with `--timeline`.",
    ),
    "find_later_start": Text("the search begins at {time}, because there is no earlier backup"),
    "find_other_timelines": Text(
        "the archive also has WAL on other timelines, which were not searched: {timelines}; `--timeline` selects one"
    ),
    "find_unreadable": Text(
        "the search ends at about {time}, because WAL segment {segment} is missing or damaged",
        "Add `--ignore recovery.incomplete` to see the transactions before that, or choose a later time for `--since`.",
    ),
    "find_unnamed": Text("the tables at transaction {xid} of {time} could not be read, so the list may be incomplete: {error}"),
    "find_rewritten": Text("transaction {xid} of {time} has rewritten {names}, and may also have truncated it"),
    "find_not_replayed": Text(
        "the copy that names the tables cannot be read at LSN {lsn}",
        "Choose an earlier time for `--since`, so that an earlier backup is used. `quorate backup list` shows the backups.",
    ),
    "find_no_database": Text(
        "database {name} does not exist, and was not dropped since {time}", "Check the name, or choose an earlier time for `--since`."
    ),
    "find_no_table": Text(
        "table {name} does not exist in database {database}, and was not dropped since {time}",
        "Check the name, or choose an earlier time for `--since`. Without `--table`, quorate lists all dropped tables.",
    ),
    "extract_no_database": Text(
        "database {name} does not exist in the copy, which has these: {names}",
        "Check the name, or choose a time at which the database existed.",
    ),
    "extract_invalid_database": Text("database {name} was already being dropped at that time", "Choose an earlier time."),
    "extract_no_table": Text(
        "table {name} does not exist in database {database} of the copy (last commit: {time}), whose tables include: {names}",
        "Check the name, or choose a time at which the table existed.",
    ),
    "extract_ambiguous_table": Text("more than one table has the name {name}: {names}", "Add the schema, and quote both names as in SQL."),
    "extract_view": Text("{name} is a view, not a table", "To get it back with the objects that it needs, use `--dependents --output`."),
    "extract_nothing_missing": Text(
        "the cluster still has {names}, and every object that belongs there", "To get earlier rows, omit `--dependents`, and use `--into`."
    ),
    "extract_tables_exist": Text("the file lacks these tables and their rows, because the cluster has tables of that name: {names}"),
    "extract_not_included": Text(
        "the cluster lacks these parts of existing objects, which a dump cannot add: {names}", "Extract their tables with `--into`."
    ),
    "extract_published": Text(
        "the subscribers of {names} get the rows that you load; after a DROP TABLE, they still have them, so empty their table first"
    ),
    "extract_prepared": Text("prepared transactions that were open at that time are left out: {count}"),
    "extract_large_objects": Text("the tables may refer to large objects, which only an extraction of the whole database includes"),
    "extract_tables_alone": Text(
        "could not load the tables without the rest of their database: {error}", "Omit `--table`, or use `--output`."
    ),
    "extract_query": Text("the --show query failed: {error}", "Correct the query, or choose another time."),
    "extract_name_taken": Text("database {name} already exists", "Choose another name for `--into`."),
    "extract_no_roles": Text(
        "the new database needs these roles, which the cluster no longer has: {names}",
        "Create them, or use `--output` and `pg_restore --no-owner --no-acl`.",
    ),
    "extract_no_tablespaces": Text(
        "the new database needs these tablespaces, which the cluster no longer has: {names}",
        "Create them, or use `--output` and `pg_restore --no-tablespaces`.",
    ),
    # Major upgrades.
    "upgrade_directory": Text(
        "{path} is a symbolic link or a mount point, or user postgres cannot rename it",
        "The upgrade needs a second directory next to it. Move the data below the mount point, into a directory that postgres owns.",
    ),
    "upgrade_other_disk": Text(
        "the new data directory {new} is not on the file system of {old}, so pg_upgrade cannot link the files",
        "Mount the data disk on a directory that contains both, and keep the path of the old data directory.",
    ),
    "upgrade_taken": Text("{path} already exists, and the upgrade needs that name", "Check its content, then move it to another place."),
    "upgrade_no_space": Text(
        "not enough free space in {path}: {needed} MiB are needed, and {free} MiB are free",
        "Free up space or enlarge the disk.",
    ),
    "upgrade_no_extension": Text(
        "PostgreSQL {major} lacks these extensions, which the databases use: {names}",
        "Add them to `postgresql.extensions` or update their `package`, install them on each database node, or drop them.",
    ),
    "upgrade_check": Text("PostgreSQL {major} cannot take over this cluster: {error}", "Correct the cause in the running cluster."),
    "upgrade_no_library": Text(
        "PostgreSQL {major} cannot load the library {name}: {error}",
        "Install its package for the new version on each database node, or drop the functions that use it.",
    ),
    "upgrade_setting": Text(
        "PostgreSQL {major} rejects the parameter {name} in {path}: {error}",
        "Remove it from that file. If the inventory sets it, remove it there, and apply that with the old version.",
    ),
    "upgrade_altered_setting": Text(
        "PostgreSQL {major} rejects the parameter {name} in {path}: {error}",
        "Run `ALTER SYSTEM RESET {name}` on this node.",
    ),
    "upgrade_role_setting": Text(
        "PostgreSQL {major} lacks the parameter {name}, which is set for {owner}",
        "Run `ALTER {owner} RESET {name}`.",
    ),
    "upgrade_role_value": Text(
        "PostgreSQL {major} rejects the value of {name} that is set for {owner}: {error}",
        "Run `ALTER {owner} RESET {name}`.",
    ),
    "upgrade_column_option": Text(
        "the installed release of PostgreSQL {major} lacks the column option {name}, which the database uses",
        "Install the newest minor release of PostgreSQL {major} on each database node, or wait until one has that option.",
    ),
    "upgrade_inside": Text(
        "the tablespace or WAL directory {path} is inside a data directory, which the upgrade renames",
        "Move its content to a location outside the data directory.",
    ),
    "upgrade_immovable": Text(
        "{path} is a mount point, or user postgres cannot write to it, so it cannot move to the new data directory",
        "Move it out of the data directory. You can leave a symbolic link.",
    ),
    "upgrade_old_program": Text(
        "{program} {installed} does not support PostgreSQL {major}",
        "Upgrade it to {oldest} or later on each database node first.",
    ),
    "upgrade_no_archiving": Text(
        "the leader has archived no WAL for {seconds} s, and the upgrade must archive all WAL of the old version",
        "Run `quorate backup check`, or repair your own `archive_command`.",
    ),
    "upgrade_no_replay": Text(
        "the standby has replayed no new WAL for {seconds} s, and the pause would wait for it",
        "On this node, end the queries that block the replay, and remove any `recovery_min_apply_delay`.",
    ),
    "upgrade_replay_paused": Text(
        "WAL replay is paused on this standby, and the pause of the upgrade would wait for it",
        "Stop the program that pauses it, and run `SELECT pg_wal_replay_resume()` on this node.",
    ),
    "upgrade_not_paused": Text("this node is no longer the leader, or maintenance mode has ended"),
    "upgrade_written": Text(
        "the table file {path} was changed while pg_upgrade ran, so the standbys would have other data",
        "Find the extension or program that writes without a client, and disable it for the upgrade.",
    ),
    "upgrade_broken_fallback": Text(
        "PostgreSQL {major} cannot start on the fallback node: {error}",
        "Install the packages of that version again, and mount its disks.",
    ),
    "upgrade_missing_file": Text("the standby lacks the file {path}, which the leader has", "Run `quorate reinit` for this node."),
    "upgrade_unarchived": Text("the leader could not archive its last WAL during the shutdown", "Run `quorate backup check`."),
    "upgrade_behind": Text("the standby has stopped at the checkpoint {own}, but the leader at {checkpoint}"),
    "upgrade_no_patroni": Text(
        "Patroni has not started PostgreSQL as the leader in time",
        "Run `journalctl -u patroni` on the node to see why.",
    ),
    "upgrade_has_started": Text(
        "an earlier run has already continued the upgrade on this node",
        "Run `quorate status` to see how to continue.",
    ),
    "upgrade_newer_release": Text("a newer release of quorate has started the upgrade", "Use that release to continue it."),
    "upgrade_tablespaces_changed": Text("a tablespace was created or dropped during the copy", "Run the same command again."),
    "upgrade_query": Text("the query failed on the upgraded copy: {error}"),
    "upgrade_no_role": Text("database {database} has no role that could run the query without the privileges of a superuser"),
    # Sites.
    "site_not_primary": Text("this node is no longer the primary"),
    "site_not_demoted": Text("Patroni has not stopped the primary in time", "Run `journalctl -u patroni` on the node to see why."),
    "site_behind": Text("the replay has stopped at {own}, but the other site has written up to {other}"),
    "site_rewinding": Text("pg_rewind is still running", "Run the same command again."),
    "site_no_space": Text(
        "a copy of the data needs {needed} MiB in {path}, and {free} MiB are free",
        "Free up space there, and repeat the command. To keep no copy, add `--discard`.",
    ),
    "site_replaced": Text(
        "the other site was promoted, so this site no longer writes to the backup repository",
        "Run `quorate status` to see the next step.",
    ),
    # Adoptions.
    "adoption_not_paused": Text(
        "Patroni is not in maintenance mode, so stopping it would stop PostgreSQL",
        "Do not run `patronictl resume` during an adoption.",
    ),
    "adoption_vip_held": Text(
        "another host still answers for the VIP {vip}",
        "Stop keepalived on that host, and check with `ip address` that the VIP is gone.",
    ),
    "adoption_patroni_silent": Text("Patroni has not started its REST API", "Run `journalctl -u {unit}` on the node to see why."),
    "adoption_format": Text("a newer release of quorate has begun this adoption", "Use that release to finish or undo it."),
    "adoption_files_missing": Text(
        "the files of the adoption are missing in {path}",
        "If the host was replaced, power it off, and add `--skip-unreachable` with its name.",
    ),
}

# The messages that `report` has printed. A task returns them to quorate.
REPORTED: list[Notice] = []


class Refusal(Exception):
    """A failure with a known cause."""

    def __init__(self, token: str, *values: object) -> None:
        self.token, self.values = token, values
        super().__init__(english(token, *values))


def notice(token: str, *values: object) -> Notice:
    """Returns a message in the form in which quorate receives it."""
    text = TEXTS[token]
    names = dict.fromkeys(re.findall(r"{(\w+)}", text.message + text.hint))
    return {"message": text.message, "hint": text.hint, "arguments": {name: str(value) for name, value in zip(names, values)}}


def english(token: str, *values: object) -> str:
    """Returns a message and its hint as one line."""
    parts = notice(token, *values)
    return re.sub(r"[\t\n]", " ", ". ".join(filter(None, [parts["message"], parts["hint"]])).format_map(parts["arguments"]))


def report(token: str, *values: object) -> None:
    """Prints a message for the journal, and keeps it for quorate."""
    REPORTED.append(notice(token, *values))
    print(english(token, *values), flush=True)
