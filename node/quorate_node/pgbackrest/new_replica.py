"""The data directory of a new replica, until it is complete.

Its files are prepared and recovered in a subdirectory of the data directory. Patroni therefore never manages the temporary server,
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
import time
from pathlib import Path

from ..common.files import sync_directory
from ..postgresql import side_copy, sql, wal
from . import replica_choice, restore_command

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Callable, TextIO

    from .site import Site

# The time limit for a copy or a recovery without progress.
STALL_SECONDS = 600


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


@contextlib.contextmanager
def locked(path: str) -> Iterator[TextIO]:
    """Opens the list of tablespace locations that /etc/patroni/copy cleans up after a crash.

    While the file is locked, a restart of Patroni does not delete the copy.
    """
    with open(path, "a", encoding="utf-8") as unfinished:
        fcntl.flock(unfinished, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield unfinished


class NewReplica:
    """`connection` leads to the source. `wal_directory` is the target of the link pg_wal, and may be empty."""

    def __init__(self, site: Site, connection: str, wal_directory: str, unfinished: TextIO) -> None:
        self.site, self.connection, self.wal_directory, self.unfinished = site, connection, wal_directory, unfinished
        self.lock = unfinished.fileno()
        self.data = Path(site.data)
        self.directory = self.data / "quorate.copy"
        self.scratch = os.path.join(site.state, "replica")
        self.source = replica_choice.query_source(site, connection)
        self.locations: list[str] = []
        self.major = ""

    def tablespace_directories(self) -> list[str]:
        return [path for location in self.locations for path in glob.glob(f"{glob.escape(location)}/PG_{self.major}_*")]

    @contextlib.contextmanager
    def building(self) -> Iterator[None]:
        """Leaves either a complete data directory or no files."""
        self.unfinished.writelines(f"{location}\n" for location in self.locations)
        self.unfinished.flush()
        os.fsync(self.unfinished)
        self.data.mkdir(0o700, parents=True, exist_ok=True)
        try:
            # `quorate destroy` recognizes an incomplete copy by this directory.
            (self.data / "global").mkdir(0o700)
            shutil.rmtree(self.scratch, ignore_errors=True)
            os.mkdir(self.scratch, 0o700)
            yield
            self.install()
        except BaseException:
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            self.discard()
            raise
        finally:
            side_copy.kill_prefetchers(self.scratch)
            shutil.rmtree(self.scratch, ignore_errors=True)

    def create_locations(self) -> None:
        """Patroni deletes the locations with the previous data. Replaying CREATE TABLESPACE needs them."""
        for location in self.source.tablespaces:
            os.makedirs(location, 0o700, exist_ok=True)

    def replay(self, first_segment: str, target: int | None, **settings: object) -> None:
        """Replays the source's history up to an LSN, or until the data is consistent. After a failure, another method can follow."""
        history = self.source.history
        if history.timeline > 1:
            (self.directory / "pg_wal" / wal.history_name(history.timeline)).write_bytes(os.fsencode(history.text))
        self.create_locations()
        log(f"Replaying WAL up to {wal.format_lsn(target) if target else 'a consistent state'} on timeline {history.timeline}")
        command = self.server({**self.recovery_settings(first_segment, target), **settings})
        code = supervise(command, ReplayProgress(), STALL_SECONDS, self.lock)
        control = sql.control_data(self.site, str(self.directory))
        has_ended_backup = wal.parse_lsn(control["Backup start location"]) == 0
        is_consistent = control["Database cluster state"] == "shut down in recovery" and has_ended_backup
        reached = recovered_position(control)
        if code != 0 or not is_consistent or reached.lsn < (target or 0):
            raise OSError("PostgreSQL exited before it reached the recovery target")
        if not history.includes(reached):
            raise OSError(f"recovery ended on timeline {reached.timeline}, outside the history of timeline {history.timeline}")

    def recovery_settings(self, first_segment: str, target: int | None) -> dict[str, object]:
        source, scratch = self.source, self.scratch
        fetch = restore_command.along(self.site, source.history, first_segment, source.segment_bytes, str(self.directory), scratch)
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
        }

    def server(self, recovery_settings: dict[str, object]) -> list[str]:
        """Returns the command of a temporary server that accepts no clients."""
        prepared = int(sql.control_data(self.site, str(self.directory))["max_prepared_xacts setting"])
        settings = {
            **recovery_settings,
            "primary_slot_name": "",
            # A hot standby stops replaying if a limit such as max_connections was higher at any time since the backup.
            "hot_standby": "off",
            "max_prepared_transactions": max(prepared, self.source.max_prepared_transactions),
            "shared_buffers": f"{min(os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') >> 24, 4096)}MB",
            "huge_pages": "off",
            "update_process_title": "on",
            "data_directory": self.directory,
            "hba_file": self.directory / "pg_hba.conf",
            "ident_file": self.directory / "pg_ident.conf",
            "listen_addresses": "",
            "unix_socket_directories": self.scratch,
            "ssl": "off",
            "archive_mode": "off",
            "archive_cleanup_command": "",
            "recovery_min_apply_delay": 0,
            "logging_collector": "off",
        }
        return [self.site.program("postgres"), "-D", str(self.directory), *(f"--{name}={value}" for name, value in settings.items())]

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


def recovered_position(control: dict[str, str]) -> wal.Position:
    """Returns the position that the files of a standby have reached, from its pg_control."""
    return wal.Position(int(control["Min recovery ending loc's timeline"]), wal.parse_lsn(control["Minimum recovery ending location"]))


class ReplayProgress:
    """Returns the position of the latest WAL segment that the startup process of a postmaster has named in its title."""

    def __init__(self) -> None:
        self.position = b""

    def __call__(self, postmaster: int) -> bytes:
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):  # The process has exited.
                if int(Path("/proc", pid, "stat").read_bytes().rpartition(b")")[2].split()[1]) == postmaster:
                    title = Path("/proc", pid, "cmdline").read_bytes()
                    positions = re.findall(rb" (?:recovering|waiting for) [0-9A-F]{8}([0-9A-F]{16})", title)
                    self.position = max([self.position, *positions])
        return self.position


def transferred_mebibytes(group: int) -> int:
    """Returns how much the processes of a process group have read and written. Verifying restored files only reads."""
    total = 0
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # The process has exited.
            if os.getpgid(int(pid)) == group:
                total += sum(map(int, re.findall(r"[rw]char: ([0-9]+)", Path("/proc", pid, "io").read_text())))
    return total >> 20


def supervise(
    command: list[str], progress: Callable[[int], object], stall_seconds: float, *lock: int, output: int | None = None, interval: float = 5
) -> int:
    """Runs a command and returns its exit code. Stops it if the value of `progress` for its PID does not change in time."""
    process = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True, pass_fds=lock, cwd="/"
    )
    try:
        last, changed = None, time.monotonic()
        while True:
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(min(interval, stall_seconds / 4))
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
