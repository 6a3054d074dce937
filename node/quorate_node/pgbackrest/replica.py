"""Creates a replica's data directory from the backup repository. /etc/patroni/copy runs pg_basebackup if this fails.

The backup is restored and recovered in a subdirectory of the data directory. Patroni therefore never manages the temporary server,
and finds pg_control only when the copy is complete.
"""

from __future__ import annotations

import contextlib
import fcntl
import glob
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from ..common.files import sync_directory
from ..postgresql import side_copy, sql, wal
from . import client as pgbackrest
from . import replica_choice, restore_command
from .replica_choice import Declined

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from .client import Backup
    from .replica_choice import Source
    from .site import Settings, Site

# The time limit for one request to the repository, and for a restore or a recovery without progress.
REQUEST_SECONDS = 60
STALL_SECONDS = 600
# How long a backup is not used again after an attempt that did not succeed.
RETRY_SECONDS = 24 * 3600


def run_replica(site: Site, _: Settings, arguments: list[str]) -> int:
    """Arguments: `auto` or `repository`, the source's connection string, the list of tablespace locations that /etc/patroni/copy
    cleans up after a crash, and the target of the link pg_wal, which may be empty."""
    _command, mode, connection, unfinished, wal_directory = arguments
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("The copy from the backup repository was cancelled"))
    try:
        with open(unfinished, "a", encoding="utf-8") as locations:
            # While the file is locked, a restart of Patroni does not delete the copy.
            fcntl.flock(locations, fcntl.LOCK_EX | fcntl.LOCK_NB)
            copy = Copy(site, connection, wal_directory, locations.fileno())
            backup = copy.choose(mode)
            locations.writelines(f"{location}\n" for location in copy.locations)
            locations.flush()
            os.fsync(locations)
            copy.create(backup)
    except Declined as reason:
        log(f"Not using the backup repository: {reason}")
        return 1
    except (OSError, subprocess.TimeoutExpired) as error:
        log(f"Could not create the replica from the backup repository: {error}")
        return 1
    log(f"Created the replica from backup {backup.label}")
    return 0


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


class Copy:
    def __init__(self, site: Site, connection: str, wal_directory: str, lock: int) -> None:
        self.site, self.connection, self.wal_directory, self.lock = site, connection, wal_directory, lock
        self.data = Path(site.data)
        self.directory = self.data / "quorate.copy"
        # Holds the label of the backup until the copy is complete.
        self.attempt = Path(site.state, "replica-attempt")
        self.source = replica_choice.query_source(site, connection)
        self.locations: list[str] = []
        self.major = ""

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

    def tablespace_directories(self) -> list[str]:
        return [path for location in self.locations for path in glob.glob(f"{glob.escape(location)}/PG_{self.major}_*")]

    def create(self, backup: Backup) -> None:
        """Leaves either a complete data directory or no files."""
        self.attempt.write_text(backup.label)
        self.data.mkdir(0o700, parents=True, exist_ok=True)
        try:
            # `quorate destroy` recognizes an incomplete copy by this directory.
            (self.data / "global").mkdir(0o700)
            self.restore(backup)
            self.recover(backup)
            self.install()
        except BaseException:
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            self.discard()
            raise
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
        """Replays WAL up to the source's latest checkpoint. A failure here can still fall back to pg_basebackup."""
        # After a failover during the restore, the source may be down. Its earlier state is still a valid target.
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            self.source = replica_choice.query_source(self.site, self.connection)
        source = self.source
        if not replica_choice.leads_to(backup, source):
            raise OSError(f"the cluster has left the timeline of backup {backup.label}")
        history = source.history
        if history.timeline > 1:
            (self.directory / "pg_wal" / wal.history_name(history.timeline)).write_bytes(os.fsencode(source.history_file))
        # Patroni deletes the locations with the previous data. Replaying CREATE TABLESPACE needs them.
        for location in source.tablespaces:
            os.makedirs(location, 0o700, exist_ok=True)
        target = recovery_target(backup, source)
        log(f"Replaying WAL up to {wal.format_lsn(target) if target else 'the end of the backup'} on timeline {history.timeline}")
        scratch = os.path.join(self.site.state, "replica")
        shutil.rmtree(scratch, ignore_errors=True)
        os.mkdir(scratch, 0o700)
        try:
            command = [self.site.program("postgres"), "-D", str(self.directory)]
            command += [f"--{name}={value}" for name, value in self.recovery_settings(backup, target, scratch).items()]
            code = supervise(command, lambda _: newest_position(self.directory / "pg_wal"), STALL_SECONDS, self.lock)
        finally:
            side_copy.kill_prefetchers(scratch)
            shutil.rmtree(scratch, ignore_errors=True)
        control = sql.control_data(self.site, str(self.directory))
        has_ended_backup = wal.parse_lsn(control["Backup start location"]) == 0
        is_consistent = control["Database cluster state"] == "shut down in recovery" and has_ended_backup
        timeline, lsn = control["Min recovery ending loc's timeline"], control["Minimum recovery ending location"]
        reached = wal.Position(int(timeline), wal.parse_lsn(lsn))
        if code != 0 or not is_consistent or reached.lsn < (target or 0):
            raise OSError("PostgreSQL exited before it reached the recovery target")
        if not history.includes(reached):
            raise OSError(f"recovery ended on timeline {reached.timeline}, outside the history of timeline {history.timeline}")

    def recovery_settings(self, backup: Backup, target: int | None, scratch: str) -> dict[str, object]:
        source = self.source
        prepared = int(sql.control_data(self.site, str(self.directory))["max_prepared_xacts setting"])
        fetch = restore_command.along(self.site, source.history, backup.first_segment, source.segment_bytes, str(self.directory), scratch)
        name, value = ("recovery_target_lsn", wal.format_lsn(target)) if target else ("recovery_target", "immediate")
        # Patroni leaves empty targets in postgresql.conf, and PostgreSQL rejects an empty target after another one is set.
        targets = [f"recovery_target{suffix}" for suffix in ("", "_lsn", "_name", "_time", "_xid")]
        return {
            **{other: "" for other in targets if other != name},
            name: value,
            "recovery_target_timeline": source.position.timeline,
            "recovery_target_action": "shutdown",
            "restore_command": fetch,
            # With the member's name, the leader could choose this server as a synchronous standby.
            "primary_conninfo": f"{self.connection} application_name=quorate-copy options='-c wal_sender_timeout=10min'",
            "primary_slot_name": "",
            # A hot standby stops replaying if a limit such as max_connections was higher at any time since the backup.
            "hot_standby": "off",
            "max_prepared_transactions": max(prepared, source.max_prepared_transactions),
            "shared_buffers": f"{min(os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') >> 24, 4096)}MB",
            "huge_pages": "off",
            # Recycled segments would hide the progress.
            "wal_recycle": "off",
            "data_directory": self.directory,
            "hba_file": self.directory / "pg_hba.conf",
            "ident_file": self.directory / "pg_ident.conf",
            "listen_addresses": "",
            "unix_socket_directories": scratch,
            "ssl": "off",
            "archive_mode": "off",
            "archive_cleanup_command": "",
            "recovery_min_apply_delay": 0,
            "logging_collector": "off",
        }

    def install(self) -> None:
        """Moves the copy into the data directory, with pg_control last."""
        # quorate reads the age of a copy from these files.
        for name in ("PG_VERSION", "backup_label.old"):
            (self.directory / name).touch()
        for name in os.listdir(self.directory):
            if name != "global":
                (self.directory / name).rename(self.data / name)
        sync_directory(str(self.data))
        (self.directory / "global").rename(self.data / "global")
        self.directory.rmdir()
        sync_directory(str(self.data))

    def discard(self) -> None:
        (self.data / "global" / "pg_control").unlink(missing_ok=True)
        entries = [*map(Path, self.tablespace_directories()), *self.data.iterdir()]
        entries += Path(self.wal_directory).iterdir() if self.wal_directory and os.path.isdir(self.wal_directory) else []
        for entry in entries:
            if entry.is_dir() and not entry.is_symlink():
                shutil.rmtree(entry)
            else:
                entry.unlink()


def recovery_target(backup: Backup, source: Source) -> int | None:
    """Returns the LSN of a record that certainly exists, or None if the backup ends after the source's latest checkpoint."""
    return source.checkpoint if source.checkpoint // source.segment_bytes > source.number(backup.last_segment) else None


def newest_position(directory: Path) -> str:
    return max((name[8:] for name in os.listdir(directory) if wal.SEGMENT.fullmatch(name)), default="")


def transferred_mebibytes(group: int) -> int:
    """Returns how much the processes of a process group have read and written. Verifying restored files only reads."""
    total = 0
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # The process has exited.
            if os.getpgid(int(pid)) == group:
                total += sum(map(int, re.findall(r"[rw]char: ([0-9]+)", Path("/proc", pid, "io").read_text())))
    return total >> 20


def supervise(command: list[str], progress: Callable[[int], object], stall_seconds: float, *lock: int, output: int | None = None) -> int:
    """Runs a command and returns its exit code. Stops it if the value of `progress` for its PID does not change in time."""
    process = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True, pass_fds=lock, cwd="/"
    )
    try:
        last, changed = None, time.monotonic()
        while True:
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(min(5, stall_seconds / 4))
            current = progress(process.pid)
            if current != last:
                last, changed = current, time.monotonic()
            elif time.monotonic() - changed > stall_seconds:
                raise TimeoutError(f"{os.path.basename(command[0])} made no progress for {stall_seconds:.0f} s")
    finally:
        # SIGQUIT makes the postmaster stop its children, which have their own sessions. A process that reads from an
        # unreachable file server may not exit at all.
        for number in (signal.SIGQUIT if command[0].endswith("/postgres") else signal.SIGTERM, signal.SIGKILL):
            with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
                os.killpg(process.pid, number)
                process.wait(6)
