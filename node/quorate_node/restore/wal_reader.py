"""Reads a range of the archived WAL as the text of pg_waldump. Its memory and its disk space do not depend on the range."""

from __future__ import annotations

import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from ..common.files import output_file
from ..postgresql import wal
from . import target
from .damage import Fault
from .directories import remove_file, remove_tree

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Generator, Iterator
    from concurrent.futures import Future
    from typing import Callable

    from .damage import ArchivedWal

# One run of pg_waldump reads at most this much, while the next batch is fetched.
BATCH_BYTES = 64 << 20
CHUNK_BYTES = 1 << 20

POSITION = re.compile(rb"rmgr: [^,]*, tx: +[0-9]+, lsn: ([0-9A-F/]+), ")


class Unreadable(Exception):
    """The WAL ends at a missing or damaged segment."""

    def __init__(self, fault: Fault) -> None:
        super().__init__(fault)
        self.fault = fault


class Reader:
    """`report` receives the number of bytes that all reads have covered."""

    def __init__(self, archive: ArchivedWal, report: Callable[[int], None]) -> None:
        self.archive, self.report, self.segment_bytes, self.bytes_read = archive, report, archive.segment_bytes, 0
        self.files = target.Search(archive.site, archive.pg_path, f"{archive.scratch}/read", archive.history, archive.segment_bytes)
        # The last record that was returned.
        self.position: int | None = None

    def read(self, first: int, last: int) -> Generator[bytes, None, None]:
        """Yields whole lines for the records that begin in these segments. The caller must close an unfinished read."""
        remove_tree(self.files.scratch)
        os.mkdir(self.files.scratch, 0o700)
        self.position, kept, failures = None, first, 0
        try:
            with ThreadPoolExecutor(1) as pool:
                for batch in self.batches(pool, first, last):
                    earlier = self.position
                    # pg_waldump drops a record that continues after its last file, so each run begins at the last complete one.
                    error = yield from self.dump(kept, batch[-1])
                    failures = failures + 1 if error and self.position == earlier else 0
                    reached = max(kept, (self.position or 0) // self.segment_bytes)
                    # An error is harmless if a record merely continues in the next segment.
                    if error and (failures > 2 or batch[-1] == last):
                        self.explain(reached, last, error)
                    for number in range(kept, reached):
                        remove_file(f"{self.files.scratch}/{self.files.local_name(number)}")
                    kept = reached
                    self.bytes_read += len(batch) * self.segment_bytes
                    self.report(self.bytes_read)
        finally:
            remove_tree(self.files.scratch)

    def batches(self, pool: ThreadPoolExecutor, first: int, last: int) -> Iterator[range]:
        """Yields the fetched segments. The batches grow, because most searches end within the first one."""

        def fetch(numbers: range) -> range:
            return range(numbers.start, next((number for number in numbers if not self.files.fetch(number)), numbers.stop))

        wanted, ahead = range(first, min(first + 1, last + 1)), list["Future[range]"]()
        while wanted:
            fetched = ahead.pop().result() if ahead else fetch(wanted)
            size = max(1, min(2 * len(wanted), BATCH_BYTES // self.segment_bytes))
            following = range(wanted.stop, min(wanted.stop + size, last + 1))
            if fetched == wanted and wanted.start > first:
                ahead.append(pool.submit(fetch, following))
            if fetched:
                yield fetched
            if fetched != wanted:
                raise Unreadable(self.archive.inspect(fetched.stop) or Fault(fetched.stop, self.files.unfetched[fetched.stop]))
            wanted = following

    def explain(self, number: int, last: int, error: str) -> None:
        """Raises the reason for which pg_waldump has stopped in a segment, unless the range ends within a record."""
        fault = self.archive.inspect(number) or (self.archive.inspect(number + 1) if number < last else None)
        if fault or number + 1 < last:
            raise Unreadable(fault or Fault(number, error))

    def dump(self, first: int, last: int) -> Generator[bytes, None, str]:
        """Returns the error of pg_waldump."""
        start = ["-s", wal.format_lsn(self.position)] if self.position else []
        files = [self.files.local_name(first), self.files.local_name(last)]
        command = [self.archive.site.program("pg_waldump"), "-p", self.files.scratch, *start, *files]
        with output_file() as errors:
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, env={"LC_ALL": "C", "TZ": "UTC"}) as child:
                if child.stdout and start:
                    child.stdout.readline()
                while child.stdout and (chunk := child.stdout.read(CHUNK_BYTES) + child.stdout.readline()):
                    if record := POSITION.match(chunk, chunk.rfind(b"\nrmgr: ") + 1):
                        self.position = wal.parse_lsn(record[1].decode())
                    elif chunk.startswith(b"rmgr: "):
                        raise OSError("the output of pg_waldump has an unknown format")
                    yield chunk
            errors.seek(0)
            return (errors.readline().strip() or "pg_waldump was killed") if child.returncode else ""
