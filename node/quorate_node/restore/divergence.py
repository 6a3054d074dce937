"""Finds where a replica's WAL leaves the restored history, and the changes after that point which pg_rewind does not track."""

from __future__ import annotations

import contextlib
import glob
import os
import re
import subprocess

from ..common.files import output_file
from ..pgbackrest.replica_choice import Declined
from ..postgresql import wal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..pgbackrest.site import Site

TRUNCATION = re.compile(r"desc: TRUNCATE (\S+) to ([0-9]+) blocks flags ([0-9]+)$")
# The flag of a truncation that includes the table's own file.
TRUNCATES_TABLE = 1
# A prepared transaction can still commit in either history.
OUTCOME = re.compile(r"tx: +([0-9]+), .*?desc: (?:COMMIT|PREPARE) |desc: (?:COMMIT|ABORT)_PREPARED ([0-9]+):")
CHECKPOINT = re.compile(r"desc: CHECKPOINT_(?:ONLINE|SHUTDOWN) .*?; xid [0-9]+:([0-9]+);")
DATABASE_COPY = re.compile(r"desc: CREATE\w* (?:copy dir [0-9/]+ to|create dir) [0-9]+/([0-9]+)$")


def last_common_lsn(history: wal.History, position: wal.Position, other: wal.History) -> int:
    """Returns how much of the WAL up to a position of `history` is also part of the other history."""
    own, others = ({**each.ends, each.timeline: position.lsn} for each in (history, other))
    return min(position.lsn, max((min(end, others[timeline]) for timeline, end in own.items() if timeline in others), default=0))


def history_for_rewind(history: wal.History, common: int) -> str:
    """Returns a history file in which the timelines end in ascending order from the last common LSN on.

    After a restore to a time before an earlier promotion they do not, and pg_rewind would read the wrong timeline. It compares the
    earlier entries with the source's, so they stay as they are.
    """

    def corrected(entry: re.Match[str]) -> str:
        end = history.ends[int(entry[1])]
        return f"{entry[1]}\t{wal.format_lsn(end)}" if end >= common else entry[0]

    return re.sub(r"(?m)^[ \t]*([0-9]+)\s+[0-9A-F]+/[0-9A-F]+", corrected, history.text)


def records(site: Site, directory: str, manager: str, start: int, end: int) -> Iterator[str]:
    """Yields the records of one resource manager. The segments in `directory` are named as on timeline 1."""
    command = [site.program("pg_waldump"), "-p", directory, "-r", manager, "-s", wal.format_lsn(start), "-e", wal.format_lsn(end)]
    with output_file() as errors:
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, errors="replace", env={"LC_ALL": "C"}) as child:
            yield from (line.rstrip() for line in child.stdout or () if line.startswith("rmgr: "))
        if child.returncode != 0:
            errors.seek(0)
            raise OSError(errors.read().strip() or "pg_waldump was killed")


def parsed(pattern: re.Pattern[str], kind: str, lines: Iterator[str]) -> Iterator[re.Match[str]]:
    """Yields the match of each record of one kind. None may be left out."""
    for line in lines:
        if match := pattern.search(line):
            yield match
        elif f"desc: {kind}" in line:
            raise OSError("the output of pg_waldump has an unknown format")


def remove_untracked_blocks(site: Site, data: str, control: dict[str, str], directory: str, start: int, end: int) -> None:
    """Removes the blocks that have changed without a WAL record of their own, so that pg_rewind copies them.

    A table that was truncated and has grown again has empty pages wherever no row was written. A database that was moved to another
    tablespace and back has changed under another path.
    """
    block_bytes, file_blocks = int(control["Database block size"]), int(control["Blocks per segment of large relation"])
    for match in parsed(TRUNCATION, "TRUNCATE", records(site, directory, "Storage", start, end)):
        if int(match[3]) & TRUNCATES_TABLE:
            truncate_table(f"{data}/{match[1]}", int(match[2]) * block_bytes, file_blocks * block_bytes)
    for match in parsed(DATABASE_COPY, "CREATE", records(site, directory, "Database", start, end)):
        for parent in ("base", "pg_tblspc/*/PG_*"):
            for path in glob.glob(f"{glob.escape(data)}/{parent}/{match[1]}/*"):
                os.unlink(path)


def truncate_table(path: str, size: int, file_bytes: int) -> None:
    """Shortens the files `path`, `path.1` and so on to at most this size in total."""
    number, rest = divmod(size, file_bytes)
    with contextlib.suppress(FileNotFoundError):
        while True:
            name = f"{path}.{number}" if number else path
            os.truncate(name, min(rest, os.path.getsize(name)))
            number, rest = number + 1, 0


def precedes(first: int, second: int) -> bool:
    """Compares two transaction IDs, which wrap around."""
    return (first - second) % (1 << 32) >= 1 << 31


def oldest_outcome(site: Site, directory: str, start: int, end: int) -> int | None:
    """Returns the oldest transaction whose outcome this WAL decides."""
    oldest = None
    for match in parsed(OUTCOME, "COMMIT", records(site, directory, "Transaction", start, end)):
        xid = int(match[1] or match[2])
        oldest = xid if oldest is None or precedes(xid, oldest) else oldest
    return oldest


def check_rewound(site: Site, directory: str, start: int, common: int, end: int, abandoned_outcome: int | None) -> None:
    """Raises Declined if a rewind and the replay of the source's WAL in `directory` may have left wrong data.

    `start` is the redo position of the last common checkpoint. `abandoned_outcome` is the `oldest_outcome` of the abandoned WAL.
    """
    # The replay has copied the files as they were after the rewind, or has found none.
    if any(" copy dir " in line for line in records(site, directory, "Database", start, end)):
        raise Declined("a database was copied or moved to another tablespace, which cannot be replayed after pg_rewind")
    checkpoint = next(parsed(CHECKPOINT, "CHECKPOINT_ONLINE", records(site, directory, "XLOG", start, common)), None)
    if not checkpoint:
        raise OSError("the output of pg_waldump has an unknown format")
    # A standby sets hint bits without a WAL record, and pg_rewind keeps the pages that have not changed since that checkpoint.
    for xid in (abandoned_outcome, oldest_outcome(site, directory, common, end)):
        if xid is not None and precedes(xid, int(checkpoint[1])):
            raise Declined(f"transaction {xid} began before the last common checkpoint, and ended after the recovery target")
