"""The temporary PostgreSQL server on the restored copy."""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import time

from ..postgresql import side_copy, wal
from ..postgresql.psql import SqlError
from ..postgresql.sql import control_data
from .damage import Requests
from .directories import Directories, remove_file, remove_tree
from .planning import LIMITS, limits

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from ..pgbackrest.site import Site

# These differ from the isolation of a side copy. So does `max_worker_processes`, which is among the `LIMITS`.
SETTINGS = {
    # Recovery pauses at the target, so that it can continue later. A promoted copy becomes the cluster's data.
    "hot_standby": "on",
    # The log is parsed.
    "log_min_messages": "warning",
    "lc_messages": "C",
    # The wait before a retry shows that recovery has reached the end of the archive. It must outlast two requests to a remote repository.
    "wal_retrieve_retry_interval": "15s",
}

# Values of `LIMITS` that are high enough for nearly every cluster.
GENEROUS_LIMITS = [1000, 100, 100, 1000, 256]

IS_PAUSED = "SELECT pg_is_wal_replay_paused()"

IS_WAITING_FOR_WAL = """
SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval')
"""

REPLAY_POSITION = "SELECT pg_last_wal_replay_lsn(), bytes_per_wal_segment FROM pg_control_init()"


class TemporaryServer(side_copy.SideCopy):
    """It outlives the step that has started it, so its socket and its files are in the copy."""

    def __init__(self, site: Site) -> None:
        self.directories = Directories(site.data)
        super().__init__(site, self.directories.copy, self.directories.copy, f"{self.directories.copy}/restore.")

    def stop(self, mode: str) -> None:
        super().stop(mode)
        side_copy.kill_prefetchers(self.directories.state)

    def failure(self) -> OSError:
        errors = re.findall(r"(FATAL|ERROR|PANIC|HINT): *(.*)", side_copy.log_tail(self.log))[-3:]
        return OSError("\n".join(f"{level}: {text}" for level, text in errors) or f"the temporary server exited; see {self.log}")

    def last_fetched(self) -> str | None:
        """Returns the last segment that recovery has fetched from the archive."""
        return max(re.findall(r'restored log file "([0-9A-F]{24})"', side_copy.log_tail(self.log)), default=None)

    def position(self) -> wal.Position:
        """Returns how far recovery has come. No SQL function reports the timeline that is being replayed."""
        _, timeline, lsn, _ = self.execute("\\connect -reuse-previous=on replication=database\nIDENTIFY_SYSTEM;").split("|")
        return wal.Position(int(timeline), wal.parse_lsn(lsn))

    def start(self, limit_values: list[int], poll: Callable[[], None], overrides: dict[str, str] | None = None) -> bool:
        """Returns whether the server accepts connections. `poll` is called while it starts."""
        remove_file(self.log)
        remove_file(f"{self.path}/postmaster.pid")
        remove_file(f"{self.directories.state}/{Requests.FILE}")
        self.clear_spool()
        try:
            self.launch({**SETTINGS, **dict(zip(LIMITS, map(str, limit_values))), **(overrides or {})}, poll)
        except side_copy.ProgramError:
            return False
        return True

    def clear_spool(self) -> None:
        """Deletes the prefetched WAL, and pgBackRest's notes that a segment is missing."""
        with contextlib.suppress(OSError):  # pgBackRest may be writing to it.
            remove_tree(f"{self.directories.state}/spool")

    def last_message(self) -> str:
        """Returns the last line of the log that is not about fetching WAL. It says why a record was rejected."""
        lines = re.findall(r"LOG: +(?!restored log file|waiting for WAL)(.*)", side_copy.log_tail(self.log))
        return lines[-1] if lines else f"see {self.log}"

    def is_waiting_for_wal(self) -> bool:
        return self.execute(IS_WAITING_FOR_WAL) == "t"

    def has_replayed(self, number: int) -> bool:
        """Returns whether the replay has passed the segment with this number."""
        replayed, segment_bytes = self.execute(REPLAY_POSITION).split("|")
        return wal.parse_lsn(replayed) // int(segment_bytes) > number

    def wait_for_target(self, poll: Callable[[], None], is_at_end: Callable[[], bool]) -> bool:
        """Waits until recovery has paused or `is_at_end`. Returns False if the server exits."""
        started = time.monotonic()
        while self.is_running():
            try:
                if self.execute(IS_PAUSED) == "t" or is_at_end():
                    return True
            except SqlError:
                if self.is_running() and self.accepts_connections() and self.is_in_recovery() is None:
                    raise
            poll()
            time.sleep(0.2 if time.monotonic() - started < 10 else 1)
        return False

    def accepts_connections(self) -> bool:
        command = [self.site.program("pg_isready"), "-q", "-h", self.path, "-p", str(self.site.port), "-d", "postgres"]
        return subprocess.run(command).returncode == 0

    def recover(self, live_limits: list[int], poll: Callable[[], None], is_at_end: Callable[[], bool]) -> None:
        """Starts the server, and waits for the recovery target."""
        self.stop("fast")
        values = live_limits
        while True:
            has_reached = self.start(values, poll) and self.wait_for_target(poll, is_at_end)
            log = side_copy.log_tail(self.log)
            # Recovery pauses or fails if a limit was higher on the primary at that time. PostgreSQL 13 has the second message.
            if "insufficient parameter settings" in log or "is a lower setting than" in log:
                self.stop("fast")
                higher = list(map(max, zip(values, limits(control_data(self.site, self.path)), GENEROUS_LIMITS)))
                if higher == values:
                    raise self.failure()
                values = higher
            elif has_reached:
                return
            else:
                raise self.failure()

    def promote(self, last_timeline: int) -> None:
        """Ends recovery on a timeline after `last_timeline`.

        PostgreSQL takes the first number without a history file, and the archive has none for periods in which archiving was off. So each
        used number gets an empty history file during the promotion.
        """
        paths = [f"{self.path}/pg_wal/{wal.history_name(timeline)}" for timeline in range(2, last_timeline + 1)]
        for path in paths:
            open(path, "ab").close()
        self.clear_spool()
        try:
            self.pg_ctl("promote")
        except side_copy.ProgramError:
            raise self.failure() from None
        finally:
            for path in paths:
                with contextlib.suppress(FileNotFoundError):
                    if os.path.getsize(path) == 0:
                        os.unlink(path)
