"""Finds a transaction in the archived WAL by its ID, and the record before which a recovery must stop to leave it out."""

from __future__ import annotations

import contextlib
import re
from datetime import datetime, timedelta
from typing import NamedTuple

from ..common.texts import Refusal
from ..pgbackrest import client as pgbackrest
from ..postgresql import side_copy, wal
from ..postgresql.sql import Server
from . import damage, planning
from .timelines import Timelines
from .wal_reader import Reader, Unreadable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..pgbackrest.site import Site
    from ..protocol import Located
    from .records import ChosenBackup, Live, Wanted

# The WAL has only the lower 32 bits of an ID.
XIDS = 1 << 32

# A busy server logs its running transactions every 15 s.
RUNNING = re.compile(rb"desc: RUNNING_XACTS nextXid ([0-9]+) latestCompletedXid [0-9]+ oldestRunningXid ([0-9]+)")
CHECKPOINT_XID = re.compile(rb"desc: CHECKPOINT_\w+ redo [^\n]*; xid ([0-9]+):([0-9]+);")

# The groups are the length, the ID, the LSN, the previous LSN, the outcome, the ID of a prepared transaction, the time, and the rest.
END = re.compile(
    rb"rmgr: Transaction [^/]*/[^/]*/ *([0-9]+), tx: +([0-9]+), lsn: (\S+), prev (\S+), "
    rb"desc: (COMMIT|ABORT)(?:_PREPARED ([0-9]+):)? ([0-9-]+ [0-9:.]+) UTC([^\n]*)"
)

# DROP DATABASE and DROP TABLESPACE delete their files before they commit.
IRREVERSIBLE = re.compile(rb"(?:Database|Tablespace) .* desc: DROP")
# Before that, DROP DATABASE marks its row of pg_database as invalid, often while it has no ID yet, and then deletes that row.
# The groups are the ID, the LSN, the previous LSN, the action, and the two parts of the row's place.
SHARED_ROW = re.compile(
    rb"rmgr: Heap [^,]*, tx: +([0-9]+), lsn: (\S+), prev (\S+), desc: (INPLACE|DELETE) "
    rb"[^#]*?off:? ([0-9]+)[^#]*#0: rel 1664/(\S+ blk [0-9]+)"
)
SEQUENCE = re.compile(rb"Sequence .* desc: LOG rel [0-9]+/[0-9]+/([0-9]+)")
NEW_FILE = re.compile(rb"Storage .* desc: CREATE \S*/([0-9]+)")
NEW_ROW = re.compile(rb"Heap2? .* desc: (?:HOT_|MULTI_)?(?:INSERT|UPDATE).*? rel [0-9]+/[0-9]+/([0-9]+)")
FIRST_USER_OID = 16384


class Commit(NamedTuple):
    lsn: int
    time: str
    # The first record that a recovery must not replay, and the number of other commits between the two.
    limit: int
    omitted: int


def precedes(one: int, other: int) -> bool:
    return 0 < (other - one) % XIDS < XIDS // 2


def running(reader: Reader, first: int, last: int) -> tuple[int, int] | None:
    """Returns the next ID and the oldest running one, at the first record in these segments that has them."""
    with contextlib.closing(reader.read(first, last)) as chunks:
        found = next(filter(None, map(RUNNING.search, chunks)), None)
    return (int(found[1]), int(found[2])) if found else None


def segment_before(reader: Reader, xid: int, low: int, high: int) -> int:
    """Returns a segment shortly before the first record of a transaction, or `low`. It searches backwards, for the newest use of the ID."""
    step = 1
    while high - low > 2:
        number = max(high - step, (low + high) // 2) if step else (low + high) // 2
        try:
            ids = running(reader, number, high - 1)
        except Unreadable as stop:
            # An older gap, such as WAL that has expired, does not matter to a later transaction.
            low = stop.fault.number + 1
            continue
        if ids and not precedes(xid, ids[0]):
            low, step = number, 0
        else:
            high, step = number, step * 2
    return low


def find_commit(reader: Reader, xid: int, first: int, last: int) -> Commit | None:
    """Returns None if the transaction was rolled back, or has not ended in this WAL."""
    records = re.compile(rb"^rmgr: ([^,]*, tx: +%d, lsn: (\S+), .*|Transaction .*|Standby .*|Heap .* desc: INPLACE.*)" % xid, re.MULTILINE)
    commits, created, marks = 0, set[bytes](), dict[tuple[bytes, bytes], tuple[int, int]]()
    # The LSN of a record, and the commits before it.
    irreversible: tuple[int, int] | None = None
    sequence: tuple[int, int] | None = None
    with contextlib.closing(reader.read(first, last)) as chunks:
        for record in (record for chunk in chunks for record in records.finditer(chunk)):
            if end := END.match(record[0]):
                if int(end[6] or end[2]) != xid:
                    commits += end[5] == b"COMMIT"
                    continue
                lsn = wal.parse_lsn(end[3].decode())
                # A subtransaction may have stored the value of the sequence.
                limit, earlier = min(filter(None, [irreversible, None if b"; subxacts:" in end[8] else sequence, (lsn, commits)]))
                return Commit(lsn, f"{end[7].decode()}+00", limit, commits - earlier) if end[5] == b"COMMIT" else None
            if (ids := RUNNING.search(record[1])) and precedes(xid, int(ids[2])):
                return None
            if (row := SHARED_ROW.match(record[0])) and row[4] == b"INPLACE":
                marks[row[5], row[6]] = wal.parse_lsn(row[2].decode()), commits
            elif row:
                irreversible = irreversible or marks.get((row[5], row[6]))
            if not record[2]:
                continue
            here = wal.parse_lsn(record[2].decode()), commits
            if IRREVERSIBLE.match(record[1]):
                irreversible = irreversible or here
            elif found := NEW_FILE.match(record[1]):
                created.add(found[1])
            # The record of setval() equals that of nextval(), whose value the transaction then stores in a row.
            elif (found := SEQUENCE.match(record[1])) and found[1] not in created:
                sequence = sequence or here
            elif (found := NEW_ROW.match(record[1])) and int(found[1]) >= FIRST_USER_OID:
                sequence = None
    return None


def oldest_backups(site: Site, live: Live, timeline: int | None) -> Iterator[ChosenBackup]:
    """Yields the oldest backup of the named history, or of the cluster's own and of each other one that has WAL."""
    info, segment_bytes = pgbackrest.info(site, system_id=live["system_id"]).with_earlier_entries(), live["segment_bytes"]
    if not info.backups or not info.archive_id or not live["owns_backups"]:
        raise Refusal("no_backup")
    timelines = Timelines(site, info.archive_id, segment_bytes)
    wanted: Wanted = {"target": "latest", "timeline": timeline, "purpose": "replace", "live": live}
    own = planning.choose_history(timelines, wanted, info.backups[-1])
    others = [] if timeline else timelines.not_followed(own, wal.timeline_of(info.backups[0].first_segment))
    for history in (own, *map(timelines.history, reversed(others))):
        backup = next((one for one in info.backups if history.includes(planning.backup_end(one, segment_bytes))), None)
        if backup and (newest := timelines.newest_segment(history)):
            yield planning.chosen(backup, info.archive_id, history, newest)


def has_wrapped(site: Site, reader: Reader, xid: int) -> bool:
    """Returns whether the archive spans two transactions with these lower 32 bits."""
    following = int(Server(site).execute("SELECT txid_snapshot_xmax(txid_current_snapshot())"))
    earlier = following - 1 - (following - 1 - xid) % XIDS - XIDS
    if earlier < 0:
        return False
    with contextlib.closing(reader.read(reader.archive.backup_start, reader.archive.newest)) as chunks:
        oldest = next(filter(None, map(CHECKPOINT_XID.search, chunks)), None)
    return bool(oldest and int(oldest[1]) * XIDS + int(oldest[2]) <= earlier)


def timeline_at(history: wal.History, lsn: int) -> int:
    return next((ancestor for ancestor, end in history.ends.items() if lsn < end), history.timeline)


def locate(site: Site, given: int, timeline: int | None) -> Located:
    """After a restore or a failover, each history has given the same IDs to its own transactions."""
    planning.ensure_mounted(site)
    live, xid, found = planning.read_live(site), given % XIDS, dict[tuple[int, int], tuple[int, Commit]]()
    with side_copy.private_socket() as scratch:
        for backup in oldest_backups(site, live, timeline):
            archive = damage.ArchivedWal(site, backup, site.data, scratch, live["segment_bytes"])
            reader = Reader(archive, lambda _: None)
            try:
                first = segment_before(reader, xid, archive.backup_start, archive.newest + 1)
                first -= first > archive.backup_start and archive.file(first - 1) is not None
                if commit := find_commit(reader, xid, first, archive.newest):
                    found.setdefault((timeline_at(archive.history, commit.lsn), commit.lsn), (backup["timeline"], commit))
                    if has_wrapped(site, reader, xid):
                        raise Refusal("xid_wrapped", given)
            except Unreadable as stop:
                raise Refusal("xid_unreadable", given, archive.name(stop.fault.number)) from None
    if not found:
        raise Refusal("xid_unknown", given)
    if len(found) > 1:
        raise Refusal("xid_ambiguous", given, ", ".join(f"{followed} ({commit.time})" for followed, commit in found.values()))
    followed, commit = found.popitem()[1]
    # Commit times are not in the order of the WAL, so this time only chooses the backup and names the copy.
    time = datetime.fromisoformat(commit.time.removesuffix("+00")) - timedelta(microseconds=1)
    return {
        "time": f"{time.isoformat(' ', 'microseconds')}+00",
        "timeline": followed,
        "limit": wal.format_lsn(commit.limit),
        "committed": commit.time,
        "lsn": wal.format_lsn(commit.lsn),
        "omitted_commits": commit.omitted,
    }
