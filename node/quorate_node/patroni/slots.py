"""The subcommand `slots`: maintains the replication slots of one node. quorate-slots.service runs it beside Patroni.

quorate tells Patroni to ignore all unknown slots, so that it never drops a slot of a user. This program does the
cleanup that is still needed, and protects the primary from the slots of absent members. On PostgreSQL 17 and later it
also keeps logical consumers from getting ahead of the standbys. It records a consumer that was ahead at a promotion.
`slot_copies.py` has the tasks for the logical slots that are not in the inventory. design/replication-slots.md explains each task.

The program reads Patroni's configuration file and its local copy of the dynamic configuration. The checksum of
these two modules decides when the service must restart.
"""

from __future__ import annotations

import json
import os
import re
import socket
import struct
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass
from enum import Enum
from functools import partial
from pathlib import Path
from typing import Any

from ..postgresql.installation import Installation
from ..postgresql.sql import control_data
from . import slot_copies
from .configuration import read
from .members import is_standby

# A member counts as absent when its slot has been inactive for this many seconds.
ABSENT_SECONDS = 60
# Below this fraction of free space, absent members no longer retain WAL. `quorate verify` warns at 10 %.
MINIMUM_FREE = 0.08
# Patroni may recreate the slot of a removed member until member_slots_ttl (30 minutes) has passed.
RETIRED_SECONDS = 3600
# How long a retired mirror that has appeared again may stay on the primary.
RELISTING_SECONDS = 60
# A slot must be stranded for this many seconds before it is dropped. Patroni applies a new tag only after a reload.
STRANDED_SECONDS = 5
# The time limit of every call. Advancing a slot gets one more second for each BYTES_PER_SECOND of WAL that it reads.
TIMEOUT_SECONDS = 20
BYTES_PER_SECOND = 4 << 20
# A logical slot follows another one in every round while that reads at most this much WAL.
SHORT_READ_BYTES = 32 << 20
# A replica repeats the trial of an unchanged mirror this often, because another slot may have saved the snapshot that it needs.
TRIAL_SECONDS = 30
# Names are written into SQL, so only the characters that PostgreSQL allows in a slot name are accepted.
SLOT_NAME = re.compile(r"[a-z0-9_]{1,63}")
# Limits that the inventory sets for applications must not apply to this program. PostgreSQL would log five lines for each
# advance of a logical slot, and this program logs its own errors.
SESSION_OPTIONS = "-c search_path=pg_catalog -c lock_timeout=0 -c log_statement=none -c log_min_messages=fatal -c client_encoding=UTF8"
# `quorate verify` reports the service as stuck if this file is old.
HEARTBEAT = Path("/run/quorate-slots/heartbeat")
# `quorate verify` reports each replication origin with this prefix. The rest of its name is the name of a slot.
SKIPPED_PREFIX = "quorate_skipped_"
# PostgreSQL reports only with this message that it can decode a slot's changes from then on. Its level differs by release.
CONSISTENT = b"Mlogical decoding found consistent point"

STATE_QUERY = """
SELECT json_build_object(
    'standby', pg_is_in_recovery(),
    'streaming', EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
    'position', CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0',
    'promoted_at', pg_last_wal_replay_lsn() - '0/0',
    'wal_keep_size', pg_size_bytes(current_setting('wal_keep_size')),
    'next_xid', pg_snapshot_xmax(pg_current_snapshot())::text::numeric,
    'synchronous', current_setting('synchronous_standby_names'),
    'awaited', current_setting('synchronized_standby_slots', true),
    'sender', (SELECT ARRAY[sender_host, sender_port::text] FROM pg_stat_wal_receiver WHERE sender_host IS NOT NULL),
    'can_copy', current_setting('server_version_num')::int >= 160000
        AND current_setting('sync_replication_slots', true) IS DISTINCT FROM 'on',
    'can_decode', coalesce(current_setting('effective_wal_level', true), current_setting('wal_level')) = 'logical',
    'slots', (SELECT coalesce(json_agg(json_build_object(
        'name', s.slot_name, 'database', s.database, 'plugin', s.plugin, 'pid', s.active_pid,
        'streaming', coalesce(r.state = 'streaming', false),
        'requested', (SELECT substring(query FROM '(?i) LOGICAL +([0-9A-F]{1,8}/[0-9A-F]{1,8})')::pg_lsn - '0/0'
            FROM pg_stat_activity a WHERE a.pid = r.pid),
        'lost', coalesce(s.wal_status = 'lost', false),
        'failover', coalesce((to_jsonb(s) ->> 'failover')::bool, false),
        'xmin', coalesce(s.xmin::text::bigint, 0), 'catalog_xmin', coalesce(s.catalog_xmin::text::bigint, 0),
        'restart', coalesce(s.restart_lsn - '0/0', 0), 'position', coalesce(coalesce(s.confirmed_flush_lsn, s.restart_lsn) - '0/0', 0)
    )), '[]') FROM pg_replication_slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid
        WHERE NOT s.temporary AND (s.slot_type = 'physical' OR s.confirmed_flush_lsn IS NOT NULL)))
"""


class ServerError(Exception):
    """PostgreSQL rejected a connection or a statement."""


class MissingFileError(ServerError):
    """A statement needs a file that does not exist, such as a WAL segment (SQLSTATE 58P01)."""


class Connection:
    """A superuser connection through the Unix socket, with peer authentication.

    It speaks the wire protocol itself because psycopg2, which Patroni's packages use, cannot send standby feedback.
    """

    def __init__(self, path: str, database: str, *, replication: bool = False, seconds: int = TIMEOUT_SECONDS) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.has_found_consistent_point = False
        # statement_timeout does not apply to replication commands, or to a server that hangs.
        self.socket.settimeout(seconds + 1)
        self.reader = self.socket.makefile("rb")
        options = {"user": "postgres", "database": database, "application_name": "quorate slots"}
        options["options"] = f"{SESSION_OPTIONS} -c statement_timeout={seconds}s"
        if replication:
            options["replication"] = "database"
        try:
            self.socket.connect(path)
            pairs = "".join(f"{name}\0{value}\0" for name, value in options.items())
            self.send(b"", struct.pack("!I", 3 << 16) + pairs.encode() + b"\0")
            self.read_until(b"Z")
        except (OSError, ServerError):
            self.reader.close()
            self.socket.close()
            raise

    def send(self, kind: bytes, body: bytes) -> None:
        """Sends one message."""
        self.socket.sendall(kind + struct.pack("!I", len(body) + 4) + body)

    def read_until(self, last: bytes) -> str:
        """Reads messages up to one of the given type. Returns the first column of the last row."""
        value = ""
        while True:
            header = self.reader.read(5)
            if len(header) < 5:
                raise ServerError("the server closed the connection")
            kind, body = header[:1], self.reader.read(int.from_bytes(header[1:], "big") - 4)
            if kind == b"E":
                fields = {field[:1]: field[1:] for field in body.split(b"\0")}
                error = MissingFileError if fields.get(b"C") == b"58P01" else ServerError
                raise error(fields.get(b"M", b"").decode(errors="replace"))
            if kind == b"R" and any(body[:4]):
                raise ServerError("the server asked for a password; pg_hba.conf must allow peer authentication")
            if kind == b"N" and CONSISTENT in body:
                self.has_found_consistent_point = True
            if kind == b"D":
                value = body[6 : 6 + max(0, int.from_bytes(body[2:6], "big", signed=True))].decode(errors="replace")
            if kind == last:
                return value

    def query(self, statement: str, until: bytes = b"Z") -> str:
        """Runs a statement and returns its value. After an error the connection must be closed."""
        self.send(b"Q", statement.encode() + b"\0")
        return self.read_until(until)

    def close(self) -> None:
        """Ends the session."""
        with suppress(OSError):  # The server may have closed it already.
            self.send(b"X", b"")
        self.reader.close()
        self.socket.close()


class Kind(Enum):
    """Why Patroni maintains a permanent slot."""

    MEMBER = "member"
    # A copy of a user's failover slot. Patroni does not see failover slots, so it replicates this copy instead.
    MIRROR = "mirror"
    USER = "user"


@dataclass(frozen=True)
class Slot:
    """A row of pg_replication_slots. `position` is confirmed_flush_lsn, or restart_lsn for a physical slot."""

    name: str
    database: str | None
    pid: int | None
    streaming: bool
    lost: bool
    failover: bool
    xmin: int
    catalog_xmin: int
    restart: int
    position: int
    # The position in the START_REPLICATION command of a connected logical consumer.
    requested: int | None = None
    plugin: str | None = None


@dataclass(frozen=True)
class Server:
    """The result of STATE_QUERY."""

    standby: bool
    # Only streaming proves that another node is the leader: Patroni restarts a crashed leader as a standby, and then promotes it.
    streaming: bool
    position: int
    wal_keep_size: int
    next_xid: int
    synchronous: str
    awaited: str | None
    slots: dict[str, Slot]
    # On a primary, the position at which it was promoted.
    promoted_at: int | None = None
    # The host and port that a replica streams from.
    sender: list[str] | None = None
    # Whether a replica can create logical slots, and PostgreSQL does not synchronize them itself.
    can_copy: bool = False
    can_decode: bool = False

    @classmethod
    def parse(cls, text: str) -> Server:
        """Reads the JSON value that the query returns."""
        fields = json.loads(text)
        fields["slots"] = {row["name"]: Slot(**row) for row in fields["slots"]}
        return cls(**fields)


@dataclass(frozen=True)
class Configuration:
    """The permanent slots in Patroni's dynamic configuration, and this node's tag."""

    kinds: dict[str, Kind]
    # The name of each user's failover slot, mapped to the name of its mirror.
    mirrors: dict[str, str]
    # Whether synchronized_standby_slots is set in the inventory. This program then does not change it.
    awaited_is_fixed: bool
    nofailover: bool
    is_standby_cluster: bool

    @classmethod
    def parse(cls, dynamic: dict[str, Any], nofailover: object) -> Configuration:
        """Reads the contents of patroni.dynamic.json, and the tag in patroni.yml."""
        kinds: dict[str, Kind] = {}
        mirrors: dict[str, str] = {}
        for name, value in (dynamic.get("slots") or {}).items():
            if not SLOT_NAME.fullmatch(name):
                continue
            entry = value if isinstance(value, dict) else {}
            original = str(entry.get("mirror_of", ""))
            if SLOT_NAME.fullmatch(original):
                kinds.update({name: Kind.MIRROR, original: Kind.USER})
                mirrors[original] = name
            else:
                kinds[name] = Kind.MEMBER if entry.get("member") else Kind.USER
        parameters = (dynamic.get("postgresql") or {}).get("parameters") or {}
        is_tagged = str(nofailover).lower() in ("true", "yes", "on")
        return cls(kinds, mirrors, "synchronized_standby_slots" in parameters, is_tagged, is_standby(dynamic))


def lsn(position: int) -> str:
    """Formats a WAL position."""
    return f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"


def log(message: str) -> None:
    """Writes one line to the journal."""
    print(message, flush=True)


def beat() -> None:
    """Records that the service works. A custom unit may not provide the directory."""
    with suppress(OSError):
        HEARTBEAT.touch()


def awaited_slots(server: Server, configuration: Configuration) -> str:
    """Returns the value for synchronized_standby_slots: the slots of the standbys that Patroni may promote."""
    if server.standby or not (configuration.mirrors or slot_copies.undeclared(server, configuration)):
        return ""
    members = [slot for name, slot in sorted(server.slots.items()) if configuration.kinds.get(name) is Kind.MEMBER and not slot.lost]
    # Patroni derives a slot name from a member name in the same way.
    names = re.findall(r"\w+", re.sub(r"[-.]", "_", server.synchronous.lower()))
    synchronous = [slot for slot in members if slot.name in names]
    return ",".join(slot.name for slot in synchronous or [slot for slot in members if slot.streaming])


def feedback_without_xmin(catalog_xmin: int, next_xid: int) -> bytes:
    """Returns a hot standby feedback message that clears a slot's xmin and keeps its catalog_xmin."""
    epoch = (next_xid >> 32) - (catalog_xmin > next_xid & 0xFFFFFFFF)
    return struct.pack("!cqIIII", b"h", 0, 0, 0, catalog_xmin, epoch if catalog_xmin else 0)


class Maintainer:
    """Runs the tasks and keeps their state between rounds."""

    def __init__(self, data: Path, socket_path: str, patroni_version: str = "") -> None:
        self.data = data
        self.socket_path = socket_path
        self.patroni_advances_physical_slots = not patroni_version.startswith(("3.0.", "3.1."))
        self.stranded_since: dict[str, float] = {}
        self.unlisted_since: dict[str, float] = {}
        self.inactive_since: dict[str, float] = {}
        # The users' slots that followed their mirror while this server was a standby.
        self.followers: set[str] = set()
        # The users' slots whose consumers have not connected since this server was a standby.
        self.unconnected: set[str] = set()
        # The users' slots of which this standby has no copy, not even the mirror.
        self.uncopied: set[str] = set()
        # The state in which a trial has last found each mirror not decodable.
        self.undecodable: dict[str, object] = {}
        # The slots whose consumers have skipped changes, until that is recorded.
        self.skipped: set[str] = set()
        self.threads = ThreadPoolExecutor(max_workers=256)
        self.running: dict[str, Future[None]] = {}
        self.errors: dict[str, str] = {}
        self.copies = slot_copies.SlotCopies(self)

    def connect(self, database: str | None, *, replication: bool = False, seconds: int = TIMEOUT_SECONDS) -> Connection:
        """Opens a session in the database of a slot."""
        return Connection(self.socket_path, database or "postgres", replication=replication, seconds=seconds)

    def execute(self, statement: str, database: str | None = None, *, replication: bool = False, seconds: int = TIMEOUT_SECONDS) -> None:
        """Runs a statement in a new session. An open session would block DROP DATABASE."""
        with closing(self.connect(database, replication=replication, seconds=seconds)) as connection:
            connection.query(statement)

    def drop(self, server: Server, slot: Slot, reason: str) -> None:
        """Drops a slot, unless the server's role has changed since the decision."""
        self.execute(f"SELECT pg_drop_replication_slot('{slot.name}') WHERE pg_is_in_recovery() = {server.standby}")
        log(f"Dropped replication slot {slot.name}: {reason}")

    def advance(self, slot: Slot, position: int) -> None:
        """Moves an inactive slot forward."""
        if slot.pid is None and not slot.lost and slot.position < position:
            seconds = TIMEOUT_SECONDS + (position - slot.restart) // BYTES_PER_SECOND
            self.execute(f"SELECT pg_replication_slot_advance('{slot.name}', '{lsn(position)}')", slot.database, seconds=seconds)

    def follow(self, slot: Slot, source: Slot | slot_copies.Original) -> None:
        """Moves a logical slot to the position of another one, if that is cheap or releases WAL.

        Each call reads all WAL from restart_lsn, which stays at the start of the oldest open write transaction.
        """
        if source.restart > slot.restart or source.position - slot.restart <= SHORT_READ_BYTES:
            self.advance(slot, source.position)

    def is_decodable(self, slot: Slot) -> bool:
        """Returns whether a logical slot would send every change after its position.

        Patroni copies a slot without the leader's saved snapshots. If transactions were open at its restart_lsn, decoding then begins
        only after later ones have ended too, and leaves out the changes until then without an error.
        """
        seconds = TIMEOUT_SECONDS + (slot.position - slot.restart) // BYTES_PER_SECOND
        with closing(self.connect(slot.database, seconds=seconds)) as connection:
            connection.query("SET lc_messages = 'C'; SET client_min_messages = debug1")
            copy = f"pg_copy_logical_replication_slot('{slot.name}', 'quorate_trial_' || pg_backend_pid(), true)"
            name = connection.query(f"SELECT (pg_replication_slot_advance(slot_name, lsn)).slot_name FROM {copy}")
            # The temporary slot would outlast the session by a moment, and the caller may need its place.
            connection.query(f"SELECT pg_drop_replication_slot('{name}')")
            return connection.has_found_consistent_point

    def await_standbys(self, server: Server, configuration: Configuration) -> None:
        """Makes failover slots wait for the standbys. A consumer that is ahead of the promoted standby skips changes."""
        wanted = awaited_slots(server, configuration)
        if server.awaited in (None, wanted) or configuration.awaited_is_fixed:
            return
        # Without logical slots, only a value that this program has set is removed.
        if configuration.mirrors or self.copies.path.exists() or any(kind is Kind.MIRROR for kind, _ in self.read_history().values()):
            change = f"SET synchronized_standby_slots = '{wanted}'" if wanted else "RESET synchronized_standby_slots"
            self.execute(f"ALTER SYSTEM {change}")
            self.execute("SELECT pg_reload_conf()")

    def copy_to_mirror(self, slot: Slot, mirror: str) -> None:
        """Replaces a missing or invalid mirror on the primary. Patroni would create it at the end of the WAL, ahead of the consumer."""
        drop = f"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '{mirror}' AND wal_status = 'lost'"
        copy = f"SELECT pg_copy_logical_replication_slot('{slot.name}', '{mirror}') WHERE NOT pg_is_in_recovery()"
        self.execute(f"{drop} AND NOT pg_is_in_recovery(); {copy}", slot.database)
        log(f"Created replication slot {mirror} from {slot.name}")

    def follow_mirror(self, server: Server, name: str, mirror: Slot) -> None:
        """Keeps a user's slot and its mirror at the same position. The user's slot leads on the primary."""
        slot = server.slots.get(name)
        if server.streaming:
            self.followers.add(name)
        if mirror.lost:
            # Without a valid original, a new mirror would let the consumer continue after a gap.
            return
        if slot is None:
            trial = mirror, server.standby, time.monotonic() // TRIAL_SECONDS
            try:
                is_decodable = self.undecodable.get(name) != trial and self.is_decodable(mirror)
            except MissingFileError:
                # Such a slot leaves out nothing: its client gets an error, and `quorate verify` names the missing WAL.
                is_decodable = True
            except ServerError:
                # The trial waits for open transactions. A leader needs the slot before its client creates an empty one.
                if server.standby:
                    raise
                is_decodable = False
            # Without the slot, `quorate verify` reports that this replica is not ready for a failover.
            if server.standby and not is_decodable:
                self.undecodable[name] = trial
                return
            if not is_decodable:
                self.skipped.add(name)
            self.execute(f"SELECT pg_copy_logical_replication_slot('{mirror.name}', '{name}')", mirror.database)
            log(f"Created replication slot {name} from {mirror.name}")
        elif slot.database != mirror.database:
            raise ServerError(f"replication slot {name} does not belong to the database {mirror.database}")
        elif server.standby:
            if server.streaming and slot.lost:
                self.drop(server, slot, "this copy is invalid and will be created again")
            elif server.streaming:
                try:
                    self.follow(slot, mirror)
                except MissingFileError:
                    # Patroni's first copy of the mirror can be older than a new replica's WAL. Patroni replaces only its own copy.
                    self.drop(server, slot, "this copy needs WAL that the replica lacks, and will be created again")
        elif not slot.lost:
            self.lead_mirror(slot, mirror)

    def lead_mirror(self, slot: Slot, mirror: Slot) -> None:
        """Makes a user's slot on the primary a failover slot, and then lets its mirror follow."""
        if slot.name in self.followers:
            # The server was promoted. The consumer has confirmed everything up to the mirror's position.
            self.followers.discard(slot.name)
            self.advance(slot, mirror.position)
        if slot.failover:
            self.follow(mirror, slot)
        else:
            self.make_failover_slot(slot)

    def make_failover_slot(self, slot: Slot) -> None:
        """Makes a slot on the primary wait for the standbys."""
        # An active slot cannot be altered. The consumer reconnects; if it is quicker, the next round tries again.
        # A newer connection stays, because `check_consumers` would take its successor for the first one.
        # A session that reads the slot with SQL releases it after each call.
        known = f"active_pid IN (SELECT pid FROM pg_stat_replication) AND slot_name = '{slot.name}' AND active_pid = {slot.pid or 0}"
        self.execute(f"SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE {known}")
        self.execute(f'ALTER_REPLICATION_SLOT "{slot.name}" (FAILOVER true)', slot.database, replication=True, seconds=5)
        log(f"Replication slot {slot.name} now waits for the standbys")

    def check_copies(self, server: Server, configuration: Configuration) -> None:
        """Notices a promotion before Patroni has copied a mirror. Patroni then creates it at the end of the WAL."""
        if not server.standby:
            self.skipped |= self.uncopied & configuration.mirrors.keys()
            self.uncopied = set()
            return
        absent = {name for name, mirror in configuration.mirrors.items() if not {name, mirror} & server.slots.keys()}
        # A restore does not stream, and a standby site gets its slots only with its promotion. Their commands name the lost slots.
        self.uncopied &= absent
        if server.streaming and (new := (absent & self.unconnected) - self.uncopied) and self.leader_can_decode():
            self.uncopied |= new

    def leader_can_decode(self) -> bool:
        """Returns whether the leader can have logical slots. Only a standby's pg_control has the leader's wal_level."""
        control = control_data(Installation(read("postgresql", "bin_dir"), 0), str(self.data))
        return control["wal_level setting"] == "logical"

    def check_consumers(self, server: Server, configuration: Configuration) -> None:
        """Notices a consumer whose first request after a promotion is for a position that only the former leader had reached."""
        if server.standby:
            self.unconnected = {name for name, kind in configuration.kinds.items() if kind is Kind.USER}
            self.unconnected |= slot_copies.undeclared(server, configuration).keys()
            return
        for name in self.unconnected & server.slots.keys():
            slot = server.slots[name]
            if slot.requested is None:
                continue
            self.unconnected.discard(name)
            if server.promoted_at is not None and slot.requested > server.promoted_at:
                log(f"The consumer of replication slot {name} skips the changes from {lsn(server.promoted_at)} to {lsn(slot.requested)}")
                self.skipped.add(name)

    def record_skipped(self) -> None:
        """Creates a replication origin for each such consumer. It is replicated, so it outlasts the next change of leader."""
        for name in sorted(self.skipped):
            origin = f"'{SKIPPED_PREFIX}{name}'"
            create = f"SELECT pg_replication_origin_create({origin}) WHERE pg_replication_origin_oid({origin}) IS NULL"
            self.execute(f"SET synchronous_commit = local; {create}")
            self.skipped.discard(name)

    def limit_member(self, server: Server, slot: Slot) -> None:
        """Keeps the slot of an absent member from blocking VACUUM or filling the disk."""
        if slot.pid is not None:
            self.inactive_since.pop(slot.name, None)
            return
        if slot.lost:
            self.drop(server, slot, "it exceeded max_slot_wal_keep_size; Patroni creates a new one")
            return
        if time.monotonic() - self.inactive_since.setdefault(slot.name, time.monotonic()) < ABSENT_SECONDS:
            return
        if slot.xmin and not server.standby:
            # SQL cannot clear xmin without dropping the slot, which would release its WAL too.
            with closing(Connection(self.socket_path, "postgres", replication=True)) as connection:
                connection.query(f'START_REPLICATION SLOT "{slot.name}" PHYSICAL {lsn(server.position)}', until=b"W")
                connection.send(b"d", feedback_without_xmin(slot.catalog_xmin, server.next_xid))
                connection.send(b"c", b"")
                connection.read_until(b"Z")
            log(f"Cleared xmin of replication slot {slot.name}: its member is absent")
        disk = os.statvfs(self.data / "pg_wal")
        kept_anyway = server.position - server.wal_keep_size
        if disk.f_bavail < disk.f_blocks * MINIMUM_FREE and slot.position < kept_anyway:
            self.advance(slot, kept_anyway)
            log(f"Released the WAL of replication slot {slot.name}: the disk is almost full")

    def stranded_reason(self, server: Server, configuration: Configuration, slot: Slot) -> str | None:
        """Returns why nothing will move a replica's copy of a permanent slot forward, if that is so."""
        if not server.streaming or slot.pid is not None:
            return None
        if configuration.nofailover:
            return "Patroni maintains no slots on a node with the tag nofailover"
        if slot.database is None and not self.patroni_advances_physical_slots:
            return "this version of Patroni maintains no physical slots on a replica"
        if slot.database is None and (slot.xmin or slot.catalog_xmin):
            return "it blocks VACUUM on the leader; Patroni creates a new one"
        return None

    def read_history(self) -> dict[str, tuple[Kind, float | None]]:
        """Returns the slots that were permanent recently, each with the time at which it left the configuration."""
        try:
            stored = json.loads((self.data / "quorate-slots.json").read_text())
            return {name: (Kind(kind), removed) for name, (kind, removed) in stored.items()}
        except (FileNotFoundError, ValueError):
            return {}

    def drop_retired(self, server: Server, configuration: Configuration) -> None:
        """Drops the slots that the cluster created and no longer needs. A user's slot stays on the primary."""
        before, earlier, self.unlisted_since = self.read_history(), self.unlisted_since, {}
        history: dict[str, tuple[Kind, float | None]] = {}
        for name, (kind, removed) in before.items():
            if name in configuration.kinds:
                continue
            slot = server.slots.get(name)
            # `quorate apply` creates a mirror shortly before it lists it again.
            if slot is not None and kind is Kind.MIRROR and removed and time.time() - removed > RELISTING_SECONDS and not server.standby:
                self.unlisted_since[name] = earlier.get(name, time.monotonic())
            is_new = time.monotonic() - self.unlisted_since.get(name, -RELISTING_SECONDS) < RELISTING_SECONDS
            is_copy = slot is not None and slot.database is not None and kind is Kind.USER and server.can_copy
            if slot is not None and slot.pid is None and not is_new and not is_copy and (kind is not Kind.USER or server.streaming):
                self.drop(server, slot, "it is no longer in the inventory")
            removed = removed or time.time()
            is_recent = kind is not Kind.USER and time.time() - removed < RETIRED_SECONDS
            if is_recent or (slot is not None and (kind is not Kind.USER or server.standby)):
                history[name] = (kind, removed)
        history.update({name: (kind, None) for name, kind in configuration.kinds.items()})
        if history != before:
            path = self.data / "quorate-slots.json.new"
            path.write_text(json.dumps({name: [kind.value, removed] for name, (kind, removed) in history.items()}))
            path.replace(path.with_suffix(""))

    def tasks(self, server: Server, configuration: Configuration) -> dict[str, Callable[[], None]]:
        """Returns the tasks of a round by their subjects. Each slot has at most one."""
        tasks: dict[str, Callable[[], None]] = {
            "the awaited standbys": partial(self.await_standbys, server, configuration),
            "the retired slots": partial(self.drop_retired, server, configuration),
        }
        self.check_copies(server, configuration)
        self.check_consumers(server, configuration)
        tasks.update(self.copies.tasks(server, configuration))
        if self.skipped and not server.standby:
            tasks["the skipped changes"] = self.record_skipped
        self.followers.intersection_update(configuration.mirrors)
        for name, mirror in configuration.mirrors.items():
            original, copy = server.slots.get(name), server.slots.get(mirror)
            if not server.standby and original and original.database and not original.lost and (copy is None or copy.lost):
                tasks[name] = partial(self.copy_to_mirror, original, mirror)
            elif copy and not (server.standby and configuration.nofailover):
                tasks[name] = partial(self.follow_mirror, server, name, copy)
        now, earlier, self.stranded_since = time.monotonic(), self.stranded_since, {}
        for name in configuration.kinds.keys() & server.slots.keys():
            slot = server.slots[name]
            if reason := self.stranded_reason(server, configuration, slot):
                self.stranded_since[name] = earlier.get(name, now)
                if now - self.stranded_since[name] >= STRANDED_SECONDS:
                    tasks[name] = partial(self.drop, server, slot, reason)
            elif configuration.kinds[name] is Kind.MEMBER:
                tasks[name] = partial(self.limit_member, server, slot)
        return tasks

    def record_error(self, subject: str, error: Exception) -> None:
        """Remembers an error until its task succeeds, and logs it once."""
        if self.errors.get(subject) != str(error):
            log(f"Will retry after an error with {subject}: {error}")
        self.errors[subject] = str(error)

    def run_round(self, connection: Connection, configuration: Configuration) -> Server:
        """Starts each task that is not still running. A task that is slow or fails does not delay the others."""
        for subject in [subject for subject, task in self.running.items() if task.done()]:
            try:
                self.running.pop(subject).result()
                self.errors.pop(subject, None)
            except (OSError, ServerError) as error:
                self.record_error(subject, error)
        # The state is read after the finished tasks were collected, so that it includes their changes.
        server = Server.parse(connection.query(STATE_QUERY))
        for subject, task in self.tasks(server, configuration).items():
            if subject not in self.running:
                self.running[subject] = self.threads.submit(task)
        self.errors = {subject: error for subject, error in list(self.errors.items()) if subject in self.running}
        if not self.errors:
            beat()
        return server

    def run(self) -> None:
        """Runs until systemd stops the service. PostgreSQL may be down for any length of time."""
        beat()
        while True:
            try:
                with closing(Connection(self.socket_path, "postgres")) as connection:
                    while True:
                        dynamic = json.loads((self.data / "patroni.dynamic.json").read_text())
                        configuration = Configuration.parse(dynamic, read("tags", "nofailover"))
                        server = self.run_round(connection, configuration)
                        time.sleep(1 if server.can_decode or Kind.USER in configuration.kinds.values() else 5)
            except (OSError, ServerError, ValueError) as error:
                self.record_error("the server's state", error)
                time.sleep(2)


def main(data_directory: str, socket_path: str, patroni_version: str = "") -> None:
    Maintainer(Path(data_directory), socket_path, patroni_version).run()
