"""Explains why a recovery cannot reach its target, and how much is lost if it ends there.

PostgreSQL takes every failed read and every invalid record for the end of the WAL. So the restore_command records each requested file,
and the segment that recovery is waiting for is then read and compared with its checksum.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import time
from typing import NamedTuple

from ..common.texts import Refusal, notice
from ..pgbackrest import client as pgbackrest
from ..pgbackrest import restore_command
from ..postgresql import wal
from . import target
from .directories import remove_file

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from ..pgbackrest.site import Site
    from ..protocol import Notice, WalLoss
    from .records import ChosenBackup


class Fault(NamedTuple):
    """A segment that recovery cannot pass."""

    number: int
    # None if the archive has no file for it.
    reason: str | None


class Requests:
    """The segments that PostgreSQL has asked the restore_command for."""

    FILE = "requested"

    def __init__(self, directory: str, segment_bytes: int) -> None:
        self.path, self.segment_bytes = f"{directory}/{self.FILE}", segment_bytes

    def recording(self, command: str) -> str:
        return f"echo %f >>{restore_command.quote(self.path)}; {command}"

    def furthest(self) -> tuple[int, int]:
        """Returns the number of the segment that recovery has reached, and how often it has tried to read it."""
        names = []
        with contextlib.suppress(FileNotFoundError), open(self.path, "rb") as file:
            file.seek(max(0, file.seek(0, os.SEEK_END) - (1 << 16)))
            names = re.findall(r"^[0-9A-F]{24}$", file.read().decode("ascii", "replace"), re.MULTILINE)
        # Recovery reads the checkpoint first, and then goes back to its redo point. So only the requests since the last new one count.
        # Each attempt asks for the position on one or more timelines.
        recent = names[names.index(list(dict.fromkeys(names))[-1]) :] if names else []
        last = max(recent, key=lambda name: (name[8:], name), default=None)
        return (wal.segment_number(last, self.segment_bytes), names.count(last)) if last else (-1, 0)


class ArchivedWal:
    """The WAL from a backup on. `pg_path` is a directory with the pg_control of its cluster, and `scratch` receives fetched segments."""

    def __init__(self, site: Site, backup: ChosenBackup, pg_path: str, scratch: str, segment_bytes: int) -> None:
        self.site, self.backup, self.pg_path, self.scratch, self.segment_bytes = site, backup, pg_path, scratch, segment_bytes
        self.history = wal.History(backup["timeline"], backup["history"])
        self.backup_start = wal.segment_number(backup["first_segment"], segment_bytes)
        self.backup_end = wal.segment_number(backup["last_segment"], segment_bytes)
        self.newest = wal.segment_number(backup["newest_segment"], segment_bytes)
        # The first record that a recovery must leave out.
        self.limit: int | None = None

    def name(self, number: int) -> str:
        return self.history.segment_name(number, self.segment_bytes)

    def file(self, number: int) -> pgbackrest.SegmentFile | None:
        """Returns None if the archive has no such file, or cannot be listed."""
        with contextlib.suppress(OSError):
            return pgbackrest.Archive(self.site, self.backup["archive_id"]).segment(self.name(number))
        return None

    def inspect(self, number: int) -> Fault | None:
        """Reads a segment. pgBackRest itself does not compare it with the checksum in its name."""
        path, digest = f"{self.scratch}/inspected", hashlib.sha1(usedforsecurity=False)
        try:
            pgbackrest.run(self.site, f"--pg1-path={self.pg_path}", "--no-archive-async", "archive-get", self.name(number), path)
            with open(path, "rb") as fetched:
                while chunk := fetched.read(1 << 20):
                    digest.update(chunk)
                size = fetched.tell()
        except pgbackrest.PgbackrestError as error:
            return Fault(number, None if error.code == 1 else str(error))
        finally:
            remove_file(path)
        if size != self.segment_bytes:
            return Fault(number, f"it has {size} bytes instead of {self.segment_bytes}")
        if (file := self.file(number)) and file.checksum != digest.hexdigest():
            return Fault(number, f"its SHA-1 checksum is {digest.hexdigest()} instead of {file.checksum}")
        return None

    def fault_at(self, number: int) -> Fault | None:
        """Inspects the segment at which a recovery has stopped. The last record may have begun in the previous one."""
        return self.inspect(number) or (self.inspect(number - 1) if number > self.backup_start else None)

    def first_gap(self, last: int) -> Fault | None:
        """Lists the archive from the backup on, so that a missing or empty file is found before the backup is restored."""
        archive = pgbackrest.Archive(self.site, self.backup["archive_id"])
        gaps = (number for number in range(self.backup_start, last + 1) if not archive.has_segment(self.name(number)))
        return next(filter(None, map(self.inspect, gaps)), None)

    def fault_in_backup(self, report: Callable[[int], None] = lambda _: None) -> Fault | None:
        """Reads the segments without which the backup cannot become consistent. `report` receives the bytes so far."""
        for number in range(self.backup_start, self.backup_end + 1):
            report((number - self.backup_start) * self.segment_bytes)
            if fault := self.inspect(number):
                return fault
        return None

    def search(self, recovery_target: str, end: int | None, report: Callable[[int], None]) -> Found | Fault:
        """Searches for the last transaction by the target, in the segments up to `end`."""
        attempts = 3
        while True:
            search = target.Search(self.site, self.pg_path, f"{self.scratch}/scan", self.history, self.segment_bytes)
            search.limit = self.limit
            try:
                lsn = search.find(recovery_target, self.backup["last_segment"], report, end)
            except target.Unreadable as stop:
                # The search also reads the following segment. If both are intact now, a read has failed temporarily.
                fault = self.inspect(stop.number) or (self.inspect(stop.number + 1) if stop.number < self.newest else None)
                if not fault and (attempts := attempts - 1) > 0:
                    continue
                return fault or Fault(stop.number, stop.error)
            fault = self.first_gap(max((lsn or 0) // self.segment_bytes, self.backup_end))
            # The search cannot tell a damaged last segment from one whose last record continues in the next.
            return fault or (self.inspect(end) if end is not None else None) or Found(lsn, search.times.get(lsn), None)

    def locate(self, recovery_target: str, accepts_loss: bool, report: Callable[[int], None], fault: Fault | None = None) -> Found:
        """Returns the recovery target, or with `accepts_loss` the last transaction before the first fault. `fault` is a known one."""
        while True:
            end = fault.number - 1 if fault else self.newest if recovery_target == "latest" else None
            if end is not None and end < self.backup_end:
                raise target.BackupTooLate
            found = self.search(recovery_target, end, report)
            if isinstance(found, Found):
                return found._replace(loss=self.loss(fault, recovery_target, found.time) if fault else None)
            if not accepts_loss:
                raise refusal(self.loss(found, recovery_target))
            # The fault can be in the segment after `end`, if pg_waldump has rejected a record that continues there.
            fault = found if end is None or found.number <= end else found._replace(number=end)

    def archived_at(self, number: int) -> str | None:
        file = self.file(number)
        return utc_text(file.uploaded) if file else None

    def loss(self, fault: Fault, recovery_target: str, last_commit: str | None = None, target_lsn: str | None = None) -> WalLoss:
        """Where no commit is known, the time at which a segment was archived stands for its end."""
        last = max(fault.number, wal.parse_lsn(target_lsn) // self.segment_bytes if target_lsn else self.newest)
        since = last_commit or self.archived_at(fault.number - 1) or utc_text(self.backup.get("stopped", 0))
        until = recovery_target if recovery_target != "latest" else self.archived_at(last) or utc_text(time.time())
        return {
            "first_segment": self.name(fault.number),
            "last_segment": self.name(last),
            "wal_bytes": (last - fault.number + 1) * self.segment_bytes,
            "since": since,
            "until": max(since, until),
            "reason": fault.reason,
        }


class Found(NamedTuple):
    """The record at which recovery must stop. Without an LSN, that is the end of the backup."""

    lsn: int | None
    time: str | None
    loss: WalLoss | None


def utc_text(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S+00", time.gmtime(seconds))


def extent(loss: WalLoss) -> tuple[object, ...]:
    return loss["wal_bytes"] >> 20, loss["last_segment"], loss["since"], loss["until"]


def refusal(loss: WalLoss) -> Refusal:
    if loss["reason"] is None:
        return Refusal("wal_absent", loss["first_segment"], *extent(loss))
    return Refusal("wal_damaged", loss["first_segment"], loss["reason"], *extent(loss))


def failure(error: Exception) -> dict[str, str | None]:
    """Returns the fields that describe a failed rehearsal to `quorate verify`, which has its own hint for a fault in the archive."""
    if not isinstance(error, Refusal) or error.token not in ("wal_absent", "wal_damaged"):
        return {"error": str(error), "segment": None}
    text = notice(error.token, *error.values)
    return {"error": text["message"].format_map(text["arguments"]), "segment": text["arguments"]["segment"]}


def warning(loss: WalLoss) -> Notice:
    return notice("wal_loss", loss["first_segment"], *extent(loss))
