"""Searches the archived WAL for the last transaction that ended at or before a time.

A time target is not enough: PostgreSQL replays everything up to the first commit after it. That includes the work of such a transaction
that cannot be rolled back, such as DROP DATABASE, DROP TABLESPACE and setval().
"""

from __future__ import annotations

import os
import re
import subprocess
import time
from typing import NamedTuple

from ..pgbackrest import client as pgbackrest
from ..postgresql import wal
from .directories import remove_tree

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Literal

    from ..pgbackrest.site import Site
    from ..protocol import Resolution

TRANSACTION_END = re.compile(r"Transaction [^;]*? lsn: ([0-9A-F/]+), prev [0-9A-F/]+, desc: (?:COMMIT|ABORT|PREPARE)")
TIMESTAMP = re.compile(r"(?::|COMMIT|ABORT) ([0-9]{4}-[0-9-]{5} [0-9:]{8}\.[0-9]{6}) UTC")
BACKUP_END = re.compile(r"^rmgr: XLOG.* lsn: ([0-9A-F/]+), prev [0-9A-F/]+, desc: BACKUP_END", re.MULTILINE)

RETRY_SECONDS = 5


class BackupTooLate(Exception):
    """The backup ended after the target, or after the usable WAL. pgBackRest rounds the end of a backup down to a second."""


class Unreadable(Exception):
    """The search needs a segment that it could not fetch or decode."""

    def __init__(self, number: int, error: str) -> None:
        super().__init__(number, error)
        self.number, self.error = number, error


class Scanned(NamedTuple):
    # `before`: all transactions ended by the target. `after`: one ended later. `unfinished`: that one ended during the backup.
    outcome: Literal["before", "after", "unfinished", "unfetched", "unreadable"]
    # The last transaction that ended by the target, or the end of the backup.
    lsn: int | None = None
    error: str = ""


def transactions(records: str) -> dict[int, str]:
    """Returns the time of each transaction's end in the output of pg_waldump, by its LSN."""
    found = {}
    for record in re.split(r"^rmgr: ", records, flags=re.MULTILINE):
        # The name of a prepared transaction comes before the timestamp, and may look like one.
        match, times = TRANSACTION_END.match(record), TIMESTAMP.findall(record.replace("\n", ""))
        if match and times:
            found[wal.parse_lsn(match[1])] = times[-1]
    if not found and re.search(r"^rmgr: Transaction .*\b(COMMIT|ABORT)\b", records, re.MULTILINE):
        raise OSError("the output of pg_waldump has an unknown format")
    return found


def is_after(lsn: int, ended: str, target: str, limit: int | None) -> bool:
    """Returns whether a transaction is past the target. `limit` is the first record to leave out, and replaces the time."""
    # Every time sorts before `latest`.
    return lsn >= limit if limit else ended > target.removesuffix("+00")


def limit_of(resolution: Resolution | None) -> int | None:
    return wal.parse_lsn(resolution["limit"]) if resolution and resolution["limit"] else None


def last_transaction(records: str, target: str, backup_end: int | None, limit: int | None = None) -> Scanned:
    """Evaluates the output of pg_waldump."""
    last = backup_end
    if limit and backup_end and limit <= backup_end:
        return Scanned("unfinished")
    for lsn, ended in transactions(records).items():
        in_backup = backup_end is not None and lsn < backup_end
        if is_after(lsn, ended, target, limit):
            return Scanned("unfinished" if in_backup else "after", last)
        if not in_backup:
            last = lsn
    return Scanned("before", last)


class Search:
    """`pg_path` is a directory with the pg_control of the archive's cluster, and `scratch` receives the fetched segments."""

    def __init__(self, site: Site, pg_path: str, scratch: str, history: wal.History, segment_bytes: int) -> None:
        self.site, self.pg_path, self.scratch, self.history, self.segment_bytes = site, pg_path, scratch, history, segment_bytes
        # The time of each LSN that `find` can return. `pg_last_xact_replay_timestamp()` omits the commit that a recovery stops at.
        self.times: dict[int | None, str] = {}
        # The errors of the segments that could not be fetched, by their numbers.
        self.unfetched: dict[int, str] = {}
        # See `is_after`.
        self.limit: int | None = None

    def local_name(self, number: int) -> str:
        """pg_waldump reads only one timeline, so a segment is stored under the name that it would have on timeline 1."""
        return wal.segment_name(1, number, self.segment_bytes)

    def fetch(self, number: int) -> bool:
        """Returns False if the segment is missing or cannot be read. That is an error only before the target."""
        segment, path = self.history.segment_name(number, self.segment_bytes), f"{self.scratch}/{self.local_name(number)}"
        attempts = 3
        while number not in self.unfetched:
            try:
                pgbackrest.run(self.site, f"--pg1-path={self.pg_path}", "--no-archive-async", "archive-get", segment, path)
                return True
            except pgbackrest.PgbackrestError as error:
                if error.code == 1 or (attempts := attempts - 1) == 0:
                    self.unfetched[number] = str(error)
                else:
                    time.sleep(RETRY_SECONDS)
        return False

    def dump(self, first: int, last: int, *options: str) -> subprocess.CompletedProcess[str]:
        command = [self.site.program("pg_waldump"), "-p", self.scratch, *options, self.local_name(first), self.local_name(last)]
        return subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", env={"LC_ALL": "C", "TZ": "UTC"})

    def scan(self, number: int, target: str, is_backup_end: bool) -> Scanned:
        remove_tree(self.scratch)
        os.mkdir(self.scratch)
        if not self.fetch(number):
            return Scanned("unfetched", None, self.unfetched[number])
        # The last record may continue in the following segments, so read up to one in which another record begins.
        last = number
        while self.fetch(last + 1):
            last += 1
            if self.dump(last, last, "-n", "1").stdout:
                break
        end = BACKUP_END.search(self.dump(number, number, "-r", "XLOG").stdout) if is_backup_end else None
        dump = self.dump(number, last, "-r", "Transaction")
        scanned = last_transaction(dump.stdout, target, wal.parse_lsn(end[1]) if end else None, self.limit)
        if ended := transactions(dump.stdout).get(scanned.lsn or 0):
            self.times[scanned.lsn] = f"{ended}+00"
        # Unreadable WAL is harmless only after the target.
        is_unreadable = dump.returncode and scanned.outcome == "before"
        return Scanned("unreadable", scanned.lsn, dump.stderr.partition("\n")[0]) if is_unreadable else scanned

    def find(self, target: str, backup_last_segment: str, report: Callable[[int], None], end: int | None = None) -> int | None:
        """Returns the LSN of the last transaction that ended by the target, or else of the end of the backup, if that is known.

        The step doubles while segments end before the target, and halves otherwise, so few segments of a large archive are read.
        `end` is the number of the last segment to search. The caller must check that this one is intact.
        """
        first = wal.segment_number(backup_last_segment, self.segment_bytes)
        if self.limit and self.limit // self.segment_bytes < first:
            raise BackupTooLate
        results: dict[int, Scanned] = {}
        position, step, lsn = first - 1, 1, None
        while True:
            number = position + step
            if end is not None and number > end:
                if step == 1:
                    return lsn
                step //= 2
                continue
            if number not in results:
                results[number] = self.scan(number, target, number == first)
                report(len(results) * self.segment_bytes)
            scanned = results[number]
            if step > 1 and (scanned.outcome != "before" or scanned.lsn is None):
                step //= 2
                continue
            if scanned.outcome == "unfinished":
                raise BackupTooLate
            # The last record of the archive may continue in a segment that is not archived yet.
            if number == end and scanned.outcome == "unreadable":
                return scanned.lsn or lsn
            if scanned.outcome in ("unfetched", "unreadable"):
                raise Unreadable(number, scanned.error)
            lsn = scanned.lsn or lsn
            if scanned.outcome == "after":
                remove_tree(self.scratch)
                return lsn
            position, step = number, step * 2
