"""Inspects the restored copy while its temporary server is still in recovery."""

from __future__ import annotations

import json
import os
import re
import struct
import subprocess
import tempfile
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from ..postgresql.psql import STOP_ON_ERROR, SqlError
from ..postgresql.sql import Server
from ..postgresql.wal import parse_lsn
from .directories import Directories

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..pgbackrest.site import Site
    from ..postgresql.installation import Installation
    from ..protocol import InspectionRequest

# The first field of TwoPhaseFileHeader, with which both a state file and the data of a PREPARE record begin.
TWOPHASE_MAGIC = struct.pack("=I", 0x57F94534)
# Enough for a WAL record's header, TwoPhaseFileHeader and the longest transaction identifier.
STATE_BYTES = 512

# The query must not run as a superuser if another role could have put a view or function in its way. The preferred role is the owner of the
# database, then the role that owns the most tables.
QUERY_ROLE = """
SELECT to_json(coalesce(
    (SELECT rolname FROM pg_roles r, LATERAL (SELECT count(*) AS tables FROM pg_class WHERE relowner = r.oid) owned
     WHERE rolcanlogin AND NOT rolsuper AND (pg_has_role(r.oid, datdba, 'USAGE') OR tables > 0)
     ORDER BY pg_has_role(r.oid, datdba, 'USAGE') DESC, tables DESC LIMIT 1),
    (SELECT current_user WHERE NOT EXISTS (
        SELECT FROM pg_roles r WHERE NOT rolsuper AND (r.oid = datdba OR r.oid IN (
            SELECT refobjid FROM pg_shdepend WHERE dbid = d.oid AND deptype = 'o')))),
    ''))
FROM pg_database d WHERE datname = current_database()
"""

SUBSCRIPTIONS = """
SELECT coalesce(json_agg(format('%s.%s (slot_name = %s)', datname, subname, coalesce(subslotname, 'NONE')) ORDER BY datname, subname), '[]')
FROM pg_subscription JOIN pg_database d ON d.oid = subdbid
"""


class Copy:
    """The restored copy and its server."""

    def __init__(self, site: Installation, path: str) -> None:
        """The server's socket is in `path`."""
        self.site, self.path = site, Path(path)

    def psql(self, statement: str, database: str = "postgres", role: str = "postgres", options: str = "") -> str:
        """Runs a statement on the restored server. Recovery is paused, so a lock that is held now will never be released."""
        server = Server(self.site, str(self.path), role=role)
        server.environment.update(LC_ALL="C", PGCONNECT_TIMEOUT="30")
        arguments = STOP_ON_ERROR, "--set=VERBOSITY=verbose", "-c", statement
        return server.psql(*arguments, database=database, options=f"-c lock_timeout=2s {options}")

    def select(self, statement: str, database: str = "postgres") -> Any:
        """Runs one of this module's own statements, which returns one JSON value."""
        return json.loads(self.psql(statement, database, options="-c search_path=pg_catalog -c statement_timeout=60s"))


def run_query(copy: Copy, request: InspectionRequest) -> dict[str, str]:
    """Runs the user's query."""
    try:
        role = copy.select(QUERY_ROLE, request["database"])
        if not role:
            return {"outcome": "no_role"}
        output = copy.psql(request["query"] or "", request["database"], role, f"-c statement_timeout={request['timeout_ms']}")
        return {"outcome": "done", "role": role, "output": output}
    except SqlError as error:
        sqlstate = re.search(r"^\w+:  ([0-9A-Z]{5}): ", str(error), re.MULTILINE)
        outcome = {"55P03": "locked", "57014": "timed_out"}.get(sqlstate[1] if sqlstate else "", "failed")
        return {"outcome": outcome, "message": re.sub(r"^LOCATION: .*\n?", "", str(error), flags=re.MULTILINE).strip()}


class Wal:
    """The WAL that the restored server has replayed since its last restartpoint."""

    def __init__(self, copy: Copy) -> None:
        self.waldump = copy.site.program("pg_waldump")
        self.start, self.end, self.segment_size, self.page_size = copy.select(
            "SELECT json_build_array(redo_lsn, pg_last_wal_replay_lsn(), bytes_per_wal_segment, wal_block_size)"
            " FROM pg_control_checkpoint(), pg_control_init()"
        )
        # Of several files for the same position, recovery has read the one with the highest timeline.
        self.files = {path.name[8:]: path for path in sorted((copy.path / "pg_wal").iterdir()) if re.fullmatch("[0-9A-F]{24}", path.name)}

    def read(self, lsn: int, length: int) -> bytes:
        """Returns the bytes from `lsn` on, without the page headers. The result is shorter at the end of the WAL."""
        data = b""
        while len(data) < length and (path := self.files.get(f"{lsn >> 32:08X}{(lsn & 0xFFFFFFFF) // self.segment_size:08X}")):
            if lsn % self.page_size == 0:
                lsn += 40 if lsn % self.segment_size == 0 else 24
            count = self.page_size - lsn % self.page_size
            with path.open("rb") as file:
                file.seek(lsn % self.segment_size)
                data += file.read(count)
            lsn += count
        return data[:length]

    def open_prepares(self) -> list[bytes]:
        """Returns the state data of the PREPARE records that no COMMIT PREPARED or ROLLBACK PREPARED follows."""
        record = re.compile(
            rb"rmgr: Transaction .*?tx: +(\d+), lsn: (\S+), prev \S+, desc: (?:PREPARE |(?:COMMIT|ABORT)_PREPARED (\d+):)"
        )
        prepares: dict[bytes, int] = {}
        with tempfile.TemporaryDirectory() as directory:
            # pg_waldump reads only one timeline.
            for position, path in self.files.items():
                if position >= f"{parse_lsn(self.start) >> 32:08X}{(parse_lsn(self.start) & 0xFFFFFFFF) // self.segment_size:08X}":
                    os.symlink(path, f"{directory}/00000001{position}")
            command = [self.waldump, "-p", directory, "-r", "Transaction", "-s", self.start, "-e", self.end]
            with subprocess.Popen(command, env={"LC_ALL": "C"}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as dump:
                line = b""
                for line in dump.stdout or ():
                    if match := record.match(line):
                        if match[3]:
                            prepares.pop(match[3], None)
                        else:
                            prepares[match[1]] = parse_lsn(match[2].decode())
            if dump.returncode != 0:
                raise SqlError(line.decode(errors="replace"))
        records = (self.read(lsn, STATE_BYTES) for lsn in prepares.values())
        return [data[data.index(TWOPHASE_MAGIC, 24) :] for data in records]


def prepared_transactions(copy: Copy) -> list[dict[str, Any]]:
    """Returns the open prepared transactions. pg_prepared_xacts is empty during recovery, so they are read as PostgreSQL stores them:
    in pg_twophase if they are older than the last restartpoint, and otherwise in the WAL."""
    if copy.select("SELECT current_setting('max_prepared_transactions')") == 0:
        return []
    # A restartpoint that is still in progress could remove WAL while it is being read.
    copy.psql("CHECKPOINT", options="-c statement_timeout=0")
    states = Wal(copy).open_prepares() + [path.read_bytes()[:STATE_BYTES] for path in (copy.path / "pg_twophase").iterdir()]
    databases = copy.select("SELECT json_object_agg(oid, datname) FROM pg_database")
    roles = copy.select("SELECT json_object_agg(oid, rolname) FROM pg_roles")
    # PostgreSQL 15 added two counters for statistics to the header.
    counters = 6 if int((copy.path / "PG_VERSION").read_text()) >= 15 else 4
    header = struct.Struct(f"=8xIIqI{counters * 4 + 2}xH16x")
    found = {}
    for state in states:
        xid, database, microseconds, owner, gid_length = header.unpack_from(state)
        prepared = datetime(2000, 1, 1) + timedelta(microseconds=microseconds)
        found[microseconds, xid] = {
            "gid": state[header.size : header.size + gid_length - 1].decode(errors="replace"),
            "database": databases.get(str(database), str(database)),
            "owner": roles.get(str(owner), str(owner)),
            "prepared": prepared.isoformat(" ", "microseconds") + "+00",
        }
    return [found[key] for key in sorted(found)]


def inspect(site: Site, request: InspectionRequest) -> dict[str, Any]:
    copy = Copy(site, Directories(site.data).copy)
    invalid = copy.select("SELECT coalesce(json_agg(datname ORDER BY datname), '[]') FROM pg_database WHERE datconnlimit = -2")
    result = {"invalid_databases": invalid, "subscriptions": copy.select(SUBSCRIPTIONS)}
    result["databases"] = copy.select("SELECT json_agg(datname) FROM pg_database")
    try:
        result["prepared"] = prepared_transactions(copy)
    except (OSError, ValueError, struct.error) as error:
        result.update(prepared=[], prepared_error=str(error).strip())
    if request["query"]:
        result["query"] = run_query(copy, request)
    return result
