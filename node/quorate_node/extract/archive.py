"""Reads and replaces the table of contents of a dump in pg_dump's custom format.

pg_dump cannot select a foreign key or a type, and pg_restore cannot write an archive. The statements and the data stay those of pg_dump.
"""

from __future__ import annotations

import dataclasses
import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import BinaryIO

# The format of PostgreSQL 12 to 15, of 16, and since 17.
VERSIONS = (14, 15, 16)

PRE_DATA, DATA, POST_DATA = 2, 3, 4

# The states of an entry's position in the file.
HAS_POSITION, HAS_NO_DATA = 2, 3

PG_CLASS = 1259

CHUNK_BYTES = 8 << 20


class UnknownFormatError(OSError):
    """A newer pg_dump has written the file."""


@dataclasses.dataclass
class Entry:
    """The fields have the order of the file. Text has the encoding of the database."""

    id: int = 0
    has_data: int = 0
    catalog: int = 0
    oid: int = 0
    tag: bytes | None = b""
    kind: bytes | None = b""
    section: int = POST_DATA
    statement: bytes | None = None
    drop: bytes | None = None
    copy: bytes | None = None
    schema: bytes | None = None
    tablespace: bytes | None = None
    access_method: bytes | None = None
    relkind: int = 0
    owner: bytes | None = b""
    dependencies: list[int] = dataclasses.field(default_factory=list)
    state: int = HAS_NO_DATA
    position: int = 0

    @property
    def name(self) -> tuple[bytes | None, bytes | None]:
        return self.schema, self.tag

    @property
    def address(self) -> tuple[int, int]:
        """The rows of a relation and its row security have its OID, but no catalog."""
        return self.catalog or PG_CLASS, self.oid


class Archive:
    def __init__(self, path: str) -> None:
        self.path = path
        with open(path, "rb") as file:
            start = file.read(11)
            self.version, self.integer_bytes, self.position_bytes = start[6], start[8], start[9]
            if start[:6] != b"PGDMP\x01" or self.version not in VERSIONS:
                raise UnknownFormatError(f"pg_dump has written the unknown format {start[5]}.{self.version}")
            # The compression and the time are followed by the name of the database and two versions.
            file.read((1 if self.version >= 15 else 1 + self.integer_bytes) + 7 * (1 + self.integer_bytes))
            for _ in range(3):
                self.read_text(file)
            self.header_end = file.tell()
            self.entries = [self.read_entry(file) for _ in range(self.read_integer(file))]
            self.data_start = file.tell()

    def read_integer(self, file: BinaryIO) -> int:
        field = file.read(1 + self.integer_bytes)
        return int.from_bytes(field[1:], "little") * (-1 if field[0] else 1)

    def read_text(self, file: BinaryIO) -> bytes | None:
        return None if (length := self.read_integer(file)) < 0 else file.read(length)

    def read_entry(self, file: BinaryIO) -> Entry:
        entry = Entry(self.read_integer(file), self.read_integer(file), int(self.read_text(file) or 0), int(self.read_text(file) or 0))
        entry.tag, entry.kind, entry.section = self.read_text(file), self.read_text(file), self.read_integer(file)
        entry.statement, entry.drop, entry.copy, entry.schema, entry.tablespace, entry.access_method = (
            self.read_text(file) for _ in range(6)
        )
        entry.relkind = self.read_integer(file) if self.version >= 16 else 0
        entry.owner, _with_oids = self.read_text(file), self.read_text(file)
        while dependency := self.read_text(file):
            entry.dependencies.append(int(dependency))
        entry.state, entry.position = file.read(1)[0], int.from_bytes(file.read(self.position_bytes), "little")
        return entry

    def encode(self, *fields: int | bytes | None) -> bytes:
        parts = []
        for field in fields:
            number = -1 if field is None else field if isinstance(field, int) else len(field)
            parts += [bytes([number < 0]), abs(number).to_bytes(self.integer_bytes, "little"), field if isinstance(field, bytes) else b""]
        return b"".join(parts)

    def encode_entry(self, entry: Entry) -> bytes:
        """The position is not included."""
        return self.encode(
            entry.id, entry.has_data, b"%d" % entry.catalog, b"%d" % entry.oid, entry.tag, entry.kind, entry.section, entry.statement,
            entry.drop, entry.copy, entry.schema, entry.tablespace, entry.access_method, *([entry.relkind] if self.version >= 16 else []),
            entry.owner, b"false", *(b"%d" % one for one in entry.dependencies), None,
        ) + bytes([entry.state])  # fmt: skip

    def write(self, entries: list[Entry]) -> None:
        """Moves the data within the file, so that it needs no space for a second one. An entry without an id gets one."""
        last = max(entry.id for entry in entries)
        for number, entry in enumerate((entry for entry in entries if not entry.id), last + 1):
            entry.id = number
        count, encoded = self.encode(len(entries)), list(map(self.encode_entry, entries))
        shift = self.header_end + len(count) + sum(len(one) + self.position_bytes for one in encoded) - self.data_start
        with open(self.path, "r+b") as file:
            end = file.seek(0, os.SEEK_END)
            starts = range(self.data_start, end, CHUNK_BYTES)
            for start in reversed(starts) if shift > 0 else starts:
                file.seek(start)
                chunk = file.read(min(CHUNK_BYTES, end - start))
                file.seek(start + shift)
                file.write(chunk)
            file.truncate(end + shift)
            file.seek(self.header_end)
            file.write(count)
            for entry, fields in zip(entries, encoded):
                file.write(fields + (entry.position + shift if entry.state == HAS_POSITION else 0).to_bytes(self.position_bytes, "little"))
