"""The slot service's tasks for logical slots that were created with SQL. design/replication-slots.md explains them.

From PostgreSQL 16 on, a replica can create a logical slot. It keeps a copy of each such slot of the server that it streams from.
"""

from __future__ import annotations

import json
import os
import re
import time
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from ..postgresql import wire
from .configuration import rewind_login

if TYPE_CHECKING:
    from collections.abc import Callable

    from .slots import Configuration, Maintainer, Server, Slot

    Tasks = dict[str, Callable[[], None]]

# quorate's own slots, and those with which a subscription copies one table. `slots/undeclared.rs` has the same rule.
NOT_COPIED = re.compile(r"quorate_.*|pg_\d+_sync_\d+_\d+")
POLL = "the leader's slots"
POLL_SECONDS = 5
# A replica's new slot waits for the leader's next record of the running transactions, which an idle leader does not write.
SNAPSHOT_SECONDS = 60
# It also waits for the end of those transactions.
CREATION_SECONDS = 86_400

# PostgreSQL cannot copy the option `two_phase`, without which a subscriber would wait for its own prepared transaction.
LISTING = """
SELECT coalesce(json_object_agg(slot_name, json_build_array(database, plugin, restart_lsn - '0/0', confirmed_flush_lsn - '0/0')), '{}')
FROM pg_catalog.pg_replication_slots
WHERE NOT (temporary OR two_phase) AND confirmed_flush_lsn IS NOT NULL AND wal_status IS DISTINCT FROM 'lost'
"""


class Original(NamedTuple):
    """A slot of the server that this replica streams from."""

    database: str
    plugin: str
    restart: int
    position: int

    def decodes_like(self, other: Original | Slot) -> bool:
        return (self.database, self.plugin) == (other.database, other.plugin)


def undeclared(server: Server, configuration: Configuration) -> dict[str, Slot]:
    """Returns the logical slots of a server that are not in the inventory."""
    logical = {name: slot for name, slot in server.slots.items() if slot.database and not NOT_COPIED.fullmatch(name)}
    return {name: slot for name, slot in logical.items() if name not in configuration.kinds}


class SlotCopies:
    def __init__(self, maintainer: Maintainer) -> None:
        self.maintainer = maintainer
        self.path = maintainer.data / "quorate-slot-copies.json"
        # The address of a server, and the slots that it had when it was last asked.
        self.listing: tuple[list[str] | None, dict[str, Original]] = (None, {})
        self.next_poll = self.next_snapshot = self.snapshots_until = 0.0
        self.slots_and_standbys: object = None

    def read_own(self) -> dict[str, bool]:
        """Returns the slots that the service may move. A client can also create a slot on a replica, which stays its own.

        The value is False for an original from this node's time as the leader, until the new leader is seen to have that slot.
        """
        try:
            return dict(json.loads(self.path.read_text()))
        except (FileNotFoundError, ValueError):
            return {}

    def tasks(self, server: Server, configuration: Configuration) -> Tasks:
        before = self.read_own()
        if not server.standby:
            own = dict.fromkeys(undeclared(server, configuration), False)
            tasks = self.of_leader(server, configuration)
        elif server.streaming and server.can_copy:
            own = dict(before)
            tasks = self.of_replica(server, configuration, own)
        else:
            return {}
        if own != before:
            with open(new := self.path.with_suffix(".new"), "w", encoding="utf-8") as file:
                json.dump(own, file)
                file.flush()
                os.fsync(file.fileno())
            new.replace(self.path)
        return tasks

    def of_leader(self, server: Server, configuration: Configuration) -> Tasks:
        # After a promotion, the client of a slot without a copy may create an empty one.
        (_, originals), self.listing = self.listing, (None, {})
        self.maintainer.skipped |= originals.keys() - server.slots.keys() - configuration.kinds.keys()
        slots = [slot for slot in undeclared(server, configuration).values() if not slot.lost]
        tasks: Tasks = {}
        if server.awaited is not None:
            tasks = {slot.name: partial(self.maintainer.make_failover_slot, slot) for slot in slots if not slot.failover}
        now, standbys = time.monotonic(), {slot.pid for slot in server.slots.values() if not slot.database}
        if (current := ({slot.name for slot in slots}, standbys)) != self.slots_and_standbys:
            self.slots_and_standbys, self.snapshots_until = current, now + SNAPSHOT_SECONDS
        if slots and server.can_copy and self.next_snapshot <= now < self.snapshots_until:
            self.next_snapshot = now + 1
            tasks["the running transactions"] = partial(self.maintainer.execute, "SELECT pg_log_standby_snapshot()")
        return tasks

    def of_replica(self, server: Server, configuration: Configuration, own: dict[str, bool]) -> Tasks:
        """Also brings `own` up to date."""
        tasks: Tasks = {}
        if configuration.nofailover or configuration.is_standby_cluster or not server.can_decode:
            self.listing = (server.sender, {})
        elif time.monotonic() >= self.next_poll or POLL in self.maintainer.errors:
            self.next_poll = time.monotonic() + POLL_SECONDS / (2 if self.listing[1] else 1)
            tasks[POLL] = partial(self.list_originals, server.sender or [])
        sender, originals = self.listing
        if sender != server.sender:
            return tasks
        for name in own.keys() | originals.keys() | configuration.kinds.keys():
            slot, original = server.slots.get(name), originals.get(name)
            if name in configuration.kinds:
                # The copy of a permanent slot stays in use if that slot leaves the inventory.
                if original and slot:
                    own[name] = True
            elif slot is None and original:
                own[name], tasks[name] = True, partial(self.create, name, original)
            elif slot is None:
                del own[name]
            elif name in own and original and original.decodes_like(slot) and not slot.lost:
                own[name] = True
                tasks[name] = partial(self.maintainer.follow, slot, original._replace(position=min(original.position, server.position)))
            elif slot.pid is None and (name in own if original else own.get(name) and not (slot.lost and configuration.is_standby_cluster)):
                # A standby cluster gets invalid slots on purpose, just before its promotion.
                tasks[name] = partial(self.maintainer.drop, server, slot, "it is no valid copy of a slot of the leader")
        return tasks

    def list_originals(self, sender: list[str]) -> None:
        login = {**rewind_login(), "application_name": "quorate slots"}
        host, port = sender
        with closing(wire.log_in(host, int(port), login, time.monotonic() + 2 * POLL_SECONDS)) as session:
            listed = json.loads(session.query(LISTING)[0])
        self.listing = (sender, {name: Original(*row) for name, row in listed.items() if not NOT_COPIED.fullmatch(name)})

    def create(self, name: str, original: Original) -> None:
        """A new slot begins at the end of the WAL. It gets the original's name only when the client has confirmed that position."""
        with closing(self.maintainer.connect(original.database, replication=True, seconds=CREATION_SECONDS)) as session:
            staged, plugin = session.query("SELECT 'quorate_staged_' || pg_backend_pid()"), original.plugin.replace('"', '""')
            session.query(f"CREATE_REPLICATION_SLOT {staged} TEMPORARY LOGICAL \"{plugin}\" (SNAPSHOT 'nothing')")
            # The wait for the client is no failure, however long it takes.
            self.maintainer.errors.pop(name, None)
            start = f"SELECT confirmed_flush_lsn - '0/0' FROM pg_replication_slots WHERE slot_name = '{staged}'"
            while (current := self.listing[1].get(name)) and current.decodes_like(original):
                if current.position >= int(session.query(start)):
                    session.query(f"SELECT pg_copy_logical_replication_slot('{staged}', '{name}', false) WHERE pg_is_in_recovery()")
                    return
                time.sleep(0.5)
