"""Upgrades a standby without a copy of its tables. The postgres user runs these functions.

The leader packs the files that pg_upgrade has created. For a file that pg_upgrade has linked, the archive has only the old and the new
name, and the standby links its own copy. PostgreSQL's manual describes the same method with rsync.
"""

from __future__ import annotations

import collections
import gzip
import io
import os
import re
import shutil
import tarfile
from concurrent.futures import Future, ThreadPoolExecutor

from ..common.texts import Refusal
from ..restore.directories import tablespaces
from . import user_files
from .layout import tablespace_directories

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import IO

    from _typeshed import ReadableBuffer

RELATION_FILE = re.compile(r"(?P<relation>.*/[0-9]+)(?P<fork>_fsm|_vm)?(?P<segment>\.[0-9]+)?")

# A standby gets these directories without their content.
NOT_REPLICATED = ("pg_wal/", "pg_stat/", "pg_stat_tmp/")

# The mode of an entry for a link whose old file may be missing on a standby.
OPTIONAL = 0o400

BLOCK_BYTES = 1 << 20


class ParallelGzip(io.BytesIO):
    """Compresses blocks on several cores. Each block is a gzip member of its own, and gzip reads them as one stream."""

    def __init__(self, output: IO[bytes]) -> None:
        super().__init__()
        self.output, self.cores, self.position = output, min(os.cpu_count() or 1, 8), 0
        self.pool, self.blocks = ThreadPoolExecutor(self.cores), collections.deque[Future[bytes]]()

    def tell(self) -> int:
        return self.position + super().tell()

    def write(self, data: ReadableBuffer) -> int:
        written = super().write(data)
        if super().tell() >= BLOCK_BYTES:
            self.compress(2 * self.cores)
        return written

    def compress(self, pending_blocks: int) -> None:
        """Ends the current block, and writes the compressed ones until at most this number is pending."""
        self.blocks.append(self.pool.submit(gzip.compress, self.getvalue(), 1))
        self.position = self.tell()
        self.truncate(self.seek(0))
        while len(self.blocks) > pending_blocks:
            self.output.write(self.blocks.popleft().result())


def walk(data: str, major: int) -> Iterator[tuple[str, os.stat_result | None]]:
    """Yields the directories and, with their status, the files of a cluster. The paths are relative to the data directory."""
    names = {os.path.basename(path) for path in tablespace_directories(data, major)}
    left_out = {"pg_upgrade_output.d", *user_files.names(data)}
    pending = [entry.name for entry in os.scandir(data) if entry.is_dir() and entry.name not in left_out]
    while pending:
        directory = pending.pop()
        if directory != "pg_wal" and os.path.dirname(directory) != "pg_tblspc":
            yield directory, None
        for entry in os.scandir(f"{data}/{directory}"):
            # A tablespace location also has the directory of the other version.
            if os.path.dirname(directory) == "pg_tblspc" and entry.name not in names:
                continue
            if entry.is_dir():
                pending.append(f"{directory}/{entry.name}")
            else:
                yield f"{directory}/{entry.name}", entry.stat()


def has_no_data(path: str) -> bool:
    with open(path, "rb") as file:
        return not any(file.read(8192))


def pack(old: str, old_major: int, new: str, new_major: int, segment: str, output: IO[bytes]) -> None:
    """`segment` is the WAL file with the last checkpoint of the new cluster."""
    linked = {(status.st_dev, status.st_ino): path for path, status in walk(old, old_major) if status and status.st_nlink > 1}
    # pg_upgrade creates the logical slots again. A standby does not start with a slot's directory that lacks its state file.
    entries = [(path, status) for path, status in walk(new, new_major) if not path.startswith("pg_replslot/")]
    unlogged = {path.removesuffix("_init") for path, _ in entries if path.endswith("_init")}
    entries += [("PG_VERSION", os.stat(f"{new}/PG_VERSION"))]
    compressed = ParallelGzip(output)
    with compressed.pool, tarfile.open(fileobj=compressed, mode="w") as archive:
        for path, status in entries:
            entry, relation = tarfile.TarInfo(path), RELATION_FILE.fullmatch(path)
            if status is None:
                entry.type = tarfile.DIRTYPE
                archive.addfile(entry)
            elif (relation and relation["relation"] in unlogged) or (path.startswith(NOT_REPLICATED) and path != f"pg_wal/{segment}"):
                continue
            elif source := linked.get((status.st_dev, status.st_ino)):
                entry.type, entry.linkname = tarfile.LNKTYPE, source
                # PostgreSQL rebuilds these two forks. The extension of a table is not in the WAL, so a standby can lack unused pages.
                if relation and (relation["fork"] or (relation["segment"] and has_no_data(f"{new}/{path}"))):
                    entry.mode = OPTIONAL
                archive.addfile(entry)
            else:
                entry.size = status.st_size
                with open(f"{new}/{path}", "rb") as file:
                    archive.addfile(entry, file)
        archive.close()
        compressed.compress(0)


def below(directory: str, path: str) -> str:
    if path.startswith("/") or ".." in path.split("/"):
        raise OSError(f"the archive has the invalid path {path!r}")
    return f"{directory}/{path}"


def unpack(source: IO[bytes], old: str, new: str, wal: str | None) -> None:
    os.makedirs(f"{new}/pg_tblspc", 0o700)
    os.mkdir(wal or f"{new}/pg_wal", 0o700)
    if wal:
        os.symlink(wal, f"{new}/pg_wal")
    for oid, location in tablespaces(old).items():
        os.symlink(location, f"{new}/pg_tblspc/{oid}")
    with gzip.GzipFile(fileobj=source) as compressed:
        with tarfile.open(fileobj=compressed, mode="r:") as archive:
            for entry in archive:
                path = below(new, entry.name)
                if entry.isdir():
                    os.makedirs(path, 0o700, exist_ok=True)
                elif not entry.islnk():
                    with open(path, "xb") as file:
                        shutil.copyfileobj(archive.extractfile(entry) or source, file, 1 << 20)
                elif os.path.exists(own := below(old, entry.linkname)):
                    os.link(own, path)
                elif entry.mode != OPTIONAL:
                    raise Refusal("upgrade_missing_file", own)
        # gzip verifies its checksum only at the end of the stream.
        compressed.read()
    # An archive that is cut between two blocks has valid checksums. This file is its last entry.
    if not os.path.exists(f"{new}/PG_VERSION"):
        raise OSError("the archive of the files that pg_upgrade has created is incomplete")
    open(f"{new}/standby.signal", "xb").close()
