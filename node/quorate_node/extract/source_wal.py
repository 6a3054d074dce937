"""The WAL of a data directory that is the source of a copy, and the search for a time in it."""

from __future__ import annotations

import contextlib
import itertools
import os
import struct
import subprocess
import time
from typing import NamedTuple

from ..patroni.configuration import rewind_login
from ..postgresql import wal, wire
from ..restore.directories import remove_tree
from ..restore.target import TIMESTAMP, TRANSACTION_END, is_after

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from ..protocol import LeaderAddress

    Neighbors = tuple["Commit | None", "Commit | None"]

# A message of the client has at most 1 MiB, and a byte has two digits.
CHUNK_BYTES = 256 << 10
QUERY_SECONDS = 60
# With the default `wal_writer_delay`, an asynchronous commit is written within 0.6 s.
WAL_WRITER_SECONDS = 3

# This many segments before the last checkpoint are searched for the last commit.
EARLIER_SEGMENTS = 8


class Leader:
    """The leader's WAL. After a restart or a change of leader, a delayed replica has only its older part."""

    def __init__(self, address: LeaderAddress, seconds: float) -> None:
        """Commits a transaction, so that the WAL has a commit after every past time, at which a held replica stops."""
        login = {**rewind_login(), "application_name": "quorate extract"}
        self.session = wire.log_in(address["host"], address["port"], login, time.monotonic() + seconds)
        # The commit begins at or after this LSN.
        self.start = wal.parse_lsn(self.session.query("SELECT pg_catalog.pg_current_wal_lsn()")[0])
        self.session.query("SET synchronous_commit = local; SELECT pg_catalog.txid_current()")
        # A commit without changes is asynchronous. At a page boundary, the insert position is ahead of all records.
        [end] = self.session.query("SELECT pg_catalog.pg_current_wal_insert_lsn()")
        deadline = time.monotonic() + WAL_WRITER_SECONDS
        while self.session.query(f"SELECT pg_catalog.pg_current_wal_lsn() < '{end}'") == ["t"] and time.monotonic() < deadline:
            time.sleep(0.05)
        [self.last_segment] = self.session.query("SELECT pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn())")
        timeline = wal.timeline_of(self.last_segment)
        self.history = wal.History(timeline, self.read(wal.history_name(timeline), 0).decode("utf-8", "replace"))

    def read(self, name: str, offset: int) -> bytes:
        """Returns no bytes for a missing file."""
        self.session.deadline = time.monotonic() + QUERY_SECONDS
        content = f"pg_catalog.pg_read_binary_file('pg_wal/{name}', {offset}, {CHUNK_BYTES}, true)"
        return bytes.fromhex(self.session.query(f"SELECT pg_catalog.encode({content}, 'hex')")[0])

    def download(self, name: str, path: str, size: int) -> bool:
        with open(path, "wb") as file:
            while file.tell() < size and (chunk := self.read(name, file.tell())):
                file.write(chunk)
            is_complete = file.tell() == size
        if not is_complete:
            os.unlink(path)
        return is_complete


def connect(address: LeaderAddress | None, seconds: float) -> Leader | None:
    """The replica's own WAL is still of use without a leader."""
    with contextlib.suppress(OSError):
        return Leader(address, seconds) if address else None
    return None


class Commit(NamedTuple):
    lsn: int
    time: str


class SourceWal:
    """Collects the segments of one history in `directory`, as links to the source's files or as downloads."""

    def __init__(self, source: str, directory: str, history: wal.History, segment_bytes: int) -> None:
        self.source, self.directory, self.history, self.segment_bytes = f"{source}/pg_wal", directory, history, segment_bytes
        self.numbers = range(0)

    def name(self, number: int) -> str:
        return self.history.segment_name(number, self.segment_bytes)

    def has(self, number: int) -> bool:
        """A recycled file has its future name, but still the address of its former content."""
        with contextlib.suppress(OSError, struct.error), open(f"{self.source}/{self.name(number)}", "rb") as file:
            return bool(struct.unpack("=8xQ", file.read(16))[0] == number * self.segment_bytes)
        return False

    def collect(self, redo: int, leader: Leader | None, downloads: int, check: Callable[[int], None]) -> None:
        """Downloads at most that many further segments. `check` receives the number of bytes so far before each."""
        remove_tree(f"{self.directory}/scan")
        os.makedirs(f"{self.directory}/scan", 0o700)
        first = redo
        while first > max(redo - EARLIER_SEGMENTS, 0) and self.has(first - 1):
            first -= 1
        last = wal.segment_number(leader.last_segment, self.segment_bytes) if leader else -1
        for number in itertools.count(first):
            path = f"{self.directory}/{self.name(number)}"
            if os.path.islink(path):
                os.unlink(path)
            is_downloaded = os.path.exists(path)
            if leader and downloads and number <= last and not is_downloaded and not (self.has(number) and self.has(number + 1)):
                check((number - first) * self.segment_bytes)
                is_downloaded, downloads = leader.download(self.name(number), path, self.segment_bytes), downloads - 1
            if not is_downloaded and not self.has(number):
                self.numbers = range(first, number)
                break
            if not is_downloaded:
                os.symlink(f"{self.source}/{self.name(number)}", path)
            # pg_waldump reads only one timeline.
            os.symlink(path, f"{self.directory}/scan/{wal.segment_name(1, number, self.segment_bytes)}")
        with open(f"{self.directory}/{wal.history_name(self.history.timeline)}", "w", encoding="utf-8") as file:
            file.write(self.history.text)

    def search(self, pg_waldump: str, target: str, limit: int | None, report: Callable[[int], None]) -> Neighbors:
        """Returns the last transaction that ended by the target, and the first one after it."""
        ends = [wal.segment_name(1, number, self.segment_bytes) for number in (self.numbers.start, self.numbers.stop - 1)]
        command, last = [pg_waldump, "-p", f"{self.directory}/scan", "-r", "Transaction", *ends], None
        environment, quiet = {"LC_ALL": "C", "TZ": "UTC"}, subprocess.DEVNULL
        with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=quiet, encoding="utf-8", errors="replace") as dump:
            for line in dump.stdout or ():
                if (record := TRANSACTION_END.match(line, len("rmgr: "))) and (times := TIMESTAMP.findall(line)):
                    commit = Commit(wal.parse_lsn(record[1]), f"{times[-1]}+00")
                    if is_after(commit.lsn, times[-1], target, limit):
                        dump.kill()
                        return last, commit
                    last = commit
                    report((commit.lsn // self.segment_bytes - self.numbers.start) * self.segment_bytes)
        return last, None


def own_history(source: str) -> wal.History:
    """Returns the history of the newest timeline of which a data directory has WAL."""
    timeline = max((wal.timeline_of(name) for name in os.listdir(f"{source}/pg_wal") if wal.SEGMENT.fullmatch(name)), default=1)
    with contextlib.suppress(FileNotFoundError), open(f"{source}/pg_wal/{wal.history_name(timeline)}", encoding="utf-8") as file:
        return wal.History(timeline, file.read())
    return wal.History(timeline, "")
