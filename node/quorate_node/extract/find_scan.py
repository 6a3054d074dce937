"""Reads the WAL for the commits that have deleted files, and for those that have changed most rows in some files."""

from __future__ import annotations

import heapq
import re
from collections import Counter

from ..postgresql import wal
from ..restore.transaction import END, SHARED_ROW

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    # The OID of a database, and the OID of a relation or the number of its file.
    Key = tuple[int, int]

LARGEST = 10

# COPY logs several rows in one record. VACUUM FULL logs whole pages, and no rows.
ROWS = re.compile(
    rb"rmgr: Heap[^,]*, tx: +([0-9]+), [^d]*desc: (?:HOT_)?(?:([IUD])(?:NSERT|PDATE|ELETE)|MULTI_INSERT\S* (?:ntuples: )?([0-9]+))"
    rb"[^#]*#0: rel [0-9]+/([0-9]+/[0-9]+)"
)
INSERTED = 0
COLUMNS = {b"": INSERTED, b"I": INSERTED, b"U": 1, b"D": 2}

# Every exclusive lock is logged for the standbys. It is the only record that has the OID of a table.
LOCKS = re.compile(rb"desc: LOCK (xid [^\n]*)")
LOCK = re.compile(rb"xid ([0-9]+) db ([0-9]+) rel ([0-9]+)")
STORAGE = re.compile(rb"rmgr: (?:Storage|Database)[^,]*, tx: +([0-9]+), lsn: (\S+), prev (\S+), desc: (?:CREATE|DROP) ([^\n]*)")
FILE = re.compile(rb"(?:base|pg_tblspc/[0-9]+/[^/ ]+)/([0-9]+)/([0-9]+)")
DATABASE_DIRECTORY = re.compile(rb"dir [0-9]+/([0-9]+)")
DELETED = re.compile(rb"; rels:([^;]*)")
CHILDREN = re.compile(rb"; subxacts:([ 0-9]*)")


class Transaction:
    """What a transaction has done, with its committed subtransactions."""

    def __init__(self) -> None:
        self.locked, self.created, self.deleted = set["Key"](), set["Key"](), set["Key"]()
        self.dropped_database: int | None = None
        # Whether it has given a table or an index an empty file, and then another one.
        self.has_replaced_twice = False
        # The LSNs of the record that makes the result visible or the database unusable, and of the one before it.
        self.stop = (0, 0)
        self.xid, self.time, self.lsn, self.length = 0, "", 0, 0


def files_of(text: bytes) -> set[Key]:
    return {(int(database), int(number)) for database, number in FILE.findall(text)}


def lsn_of(text: bytes) -> int:
    return wal.parse_lsn(text.decode())


class Scan:
    """Keeps only the open transactions, the commits that have deleted files, and the largest changes."""

    def __init__(self, since: str, files: Iterable[Key]) -> None:
        self.since, self.files = since.removesuffix("+00").encode(), {b"%d/%d" % file for file in files}
        self.rows: dict[bytes, dict[tuple[bytes, int], int]] = {}
        self.open: dict[bytes, Transaction] = {}
        # The last change in place of each row of pg_database.
        self.marks: dict[tuple[bytes, ...], tuple[int, int]] = {}
        self.deletions: list[Transaction] = []
        # The number of rows, the negated LSN, the ID, the time, and the rows by file and column.
        self.largest: list[tuple[int, int, int, str, dict[tuple[bytes, int], int]]] = []
        # The first transaction that has ended in the period, and the last one.
        self.first_end: Transaction | None = None
        self.last_end: Transaction | None = None

    def transaction(self, xid: bytes) -> Transaction:
        return self.open.setdefault(xid, Transaction())

    def read(self, chunk: bytes) -> None:
        """A transaction's records precede its end, so each kind of record can have a pass of its own."""
        for (xid, kind, tuples, file), count in Counter(ROWS.findall(chunk) if self.files else ()).items():
            if file in self.files:
                rows, key = self.rows.setdefault(xid, {}), (file, COLUMNS[kind])
                rows[key] = rows.get(key, 0) + count * int(tuples or 1)
        for xid, database, oid in LOCK.findall(b"".join(LOCKS.findall(chunk))):
            self.transaction(xid).locked.add((int(database), int(oid)))
        for xid, lsn, previous, action, *place in SHARED_ROW.findall(chunk) if b"rel 1664/" in chunk else ():
            if action == b"INPLACE":
                self.marks[tuple(place)] = lsn_of(lsn), lsn_of(previous)
            elif tuple(place) in self.marks:
                self.transaction(xid).stop = self.marks.pop(tuple(place))
        for xid, lsn, previous, rest in STORAGE.findall(chunk):
            if dropped := DATABASE_DIRECTORY.match(rest):
                transaction = self.transaction(xid)
                transaction.dropped_database = int(dropped[1])
                transaction.stop = transaction.stop if any(transaction.stop) else (lsn_of(lsn), lsn_of(previous))
            elif xid != b"0":
                self.transaction(xid).created |= files_of(rest)
        ends = END.findall(chunk)
        for end in ends:
            xid, rest = end[5] or end[1], end[7]
            if rest or xid in self.rows or xid in self.open:
                self.finish(end, [xid, *(found[1].split() if rest and (found := CHILDREN.search(rest)) else ())])
        if not self.first_end and (first := next((end for end in ends if end[6] >= self.since), None)):
            self.first_end = ended(Transaction(), first)
        if ends:
            self.last_end = ended(Transaction(), ends[-1])

    def finish(self, end: tuple[bytes, ...], xids: list[bytes]) -> None:
        parts = [self.open.pop(xid) for xid in xids if xid in self.open] if self.open else []
        counts = [self.rows.pop(xid) for xid in xids if xid in self.rows]
        if end[4] != b"COMMIT" or end[6] < self.since:
            return
        rows = counts[0] if counts else {}
        for key, count in (item for child in counts[1:] for item in child.items()):
            rows[key] = rows.get(key, 0) + count
        deleted = DELETED.search(end[7]) if end[7] else None
        if deleted or (parts and parts[0].dropped_database):
            whole = self.note_deletion(end, parts, files_of(deleted[1] if deleted else b""))
            # ALTER TABLE copies the rows into the file of a temporary table.
            copies = {b"%d/%d" % file for file in whole.created & whole.locked} if whole.deleted else set()
            rows = {key: count for key, count in rows.items() if key[0] not in copies or key[1] != INSERTED}
        # Of two equal transactions, the earlier one stays.
        if rows and (len(self.largest) < LARGEST or sum(rows.values()) > self.largest[0][0]):
            heapq.heappush(self.largest, (sum(rows.values()), -lsn_of(end[2]), int(xids[0]), f"{end[6].decode()}+00", rows))
            if len(self.largest) > LARGEST:
                heapq.heappop(self.largest)

    def note_deletion(self, end: tuple[bytes, ...], parts: list[Transaction], files: set[Key]) -> Transaction:
        whole = parts[0] if parts and parts[0].dropped_database else Transaction()
        for part in parts:
            whole.locked |= part.locked
            whole.created |= part.created
        whole.deleted, whole.has_replaced_twice = files - whole.created, bool(files & whole.created - whole.locked)
        if whole.deleted or whole.dropped_database:
            self.deletions.append(ended(whole, end))
        return whole


def ended(transaction: Transaction, end: tuple[bytes, ...]) -> Transaction:
    transaction.xid, transaction.time = int(end[5] or end[1]), f"{end[6].decode()}+00"
    transaction.lsn, transaction.length = lsn_of(end[2]), int(end[0])
    transaction.stop = transaction.stop if any(transaction.stop) else (transaction.lsn, lsn_of(end[3]))
    return transaction
