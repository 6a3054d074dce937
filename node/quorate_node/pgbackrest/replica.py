"""Creates a replica's data directory from the backup repository. /etc/patroni/copy runs pg_basebackup if this fails."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from . import client as pgbackrest
from . import replica_choice
from .new_replica import STALL_SECONDS, NewReplica, locked, log, supervise, transferred_mebibytes
from .replica_choice import Declined

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .client import Backup
    from .replica_choice import Source
    from .site import Settings, Site

# The time limit for one request to the repository.
REQUEST_SECONDS = 60
# How long a backup is not used again after an attempt that did not succeed.
RETRY_SECONDS = 24 * 3600


def run_replica(site: Site, _: Settings, arguments: list[str]) -> int:
    """Arguments: `auto` or `repository`, the source's connection string, the list of tablespace locations that /etc/patroni/copy
    cleans up after a crash, and the target of the link pg_wal, which may be empty."""
    _command, mode, connection, path, wal_directory = arguments
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("The copy from the backup repository was cancelled"))
    try:
        with locked(path) as unfinished:
            copy = Copy(site, connection, wal_directory, unfinished)
            backup = copy.choose(mode)
            copy.create(backup)
    except Declined as reason:
        log(f"Not using the backup repository: {reason}")
        return 1
    except (OSError, subprocess.TimeoutExpired) as error:
        log(f"Could not create the replica from the backup repository: {error}")
        return 1
    log(f"Created the replica from backup {backup.label}")
    return 0


class Copy(NewReplica):
    @property
    def attempt(self) -> Path:
        """Holds the label of the backup until the copy is complete."""
        return Path(self.site.state, "replica-attempt")

    def choose(self, mode: str) -> Backup:
        """Returns the backup to restore, or raises Declined. It writes nothing."""
        site, source = self.site, self.source
        if self.data.exists() and any(self.data.iterdir()):
            raise Declined(f"{self.data} is not empty")
        if site.mount_marker and supervise(["test", "-s", site.mount_marker], lambda _: None, REQUEST_SECONDS) != 0:
            raise Declined(f"{os.path.dirname(site.mount_marker)} is not mounted, or has no backups of this cluster")
        info = pgbackrest.info(site, seconds=REQUEST_SECONDS)
        backup = replica_choice.newest_backup(info, source)
        if mode == "auto":
            replica_choice.require_faster(backup, source)
        with contextlib.suppress(FileNotFoundError):
            if self.attempt.read_text() == backup.label and time.time() - self.attempt.stat().st_mtime < RETRY_SECONDS:
                raise Declined(f"the last attempt with backup {backup.label} did not succeed")
        details = pgbackrest.info(site, backup.label, REQUEST_SECONDS).backups
        if not details or details[0].corrupt_files or info.archive_id is None:
            raise Declined(f"backup {backup.label} has page checksum errors, or has expired")
        archive = pgbackrest.Archive(site, info.archive_id, REQUEST_SECONDS)
        replica_choice.require_wal(backup, source, info.newest_segment, archive.has_segment)
        self.major = info.archive_id.partition("-")[0]
        self.locations = sorted({*details[0].tablespaces.values(), *source.tablespaces})
        for directory in self.tablespace_directories():
            raise Declined(f"{directory} already exists")
        return backup

    def create(self, backup: Backup) -> None:
        self.attempt.write_text(backup.label)
        with self.building():
            self.restore(backup)
            self.recover(backup)
        self.attempt.unlink()

    def restore(self, backup: Backup) -> None:
        log(f"Restoring backup {backup.label} ({backup.size >> 20} MiB) from the backup repository")
        self.directory.mkdir(0o700)
        pgbackrest.complete_restore(lambda: self.restore_files(backup))
        # These settings would override the ones that Patroni writes.
        settings = self.directory / "postgresql.auto.conf"
        with open(settings, "r+b") as file:
            text = re.sub(rb"(?m)^(restore_command|recovery_target|# Recovery settings generated).*\n", b"", file.read())
            file.seek(0)
            file.write(text)
            file.truncate()
            os.fsync(file)
        (self.directory / "patroni.dynamic.json").unlink(missing_ok=True)
        if self.wal_directory:
            shutil.copytree(self.directory / "pg_wal", self.wal_directory, dirs_exist_ok=True)
            shutil.rmtree(self.directory / "pg_wal")
            (self.directory / "pg_wal").symlink_to(self.wal_directory)

    def restore_files(self, backup: Backup) -> None:
        """Runs pgBackRest once. It keeps the files of an earlier attempt that have the right checksum."""
        options = [f"--pg1-path={self.directory}", f"--set={backup.label}", "--type=standby", "--target-timeline=current"]
        if any(self.directory.iterdir()):
            log("Continuing the restore with new SFTP connections. The server may have reached its limit of open files")
            options.append("--delta")
        command = pgbackrest.command(self.site, *options, "restore")
        with tempfile.TemporaryFile(dir=self.site.state) as output:
            code = supervise(command, transferred_mebibytes, STALL_SECONDS, self.lock, output=output.fileno())
            output.seek(0)
            text = output.read().decode(errors="replace")
        print(text, end="", file=sys.stderr, flush=True)
        if code != 0:
            raise pgbackrest.PgbackrestError(code, text)

    def recover(self, backup: Backup) -> None:
        """Replays WAL up to the source's latest checkpoint."""
        # After a failover during the restore, the source may be down. Its earlier state is still a valid target.
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            self.source = replica_choice.query_source(self.site, self.connection)
        if not replica_choice.leads_to(backup, self.source):
            raise OSError(f"the cluster has left the timeline of backup {backup.label}")
        self.replay(backup.first_segment, recovery_target(backup, self.source))


def recovery_target(backup: Backup, source: Source) -> int | None:
    """Returns the LSN of a record that certainly exists, or None if the backup ends after the source's latest checkpoint."""
    return source.checkpoint if source.checkpoint // source.segment_bytes > source.number(backup.last_segment) else None
