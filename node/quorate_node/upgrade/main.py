"""Performs one step of a major upgrade as root. All work on the data runs in child processes as the postgres user."""

from __future__ import annotations

import contextlib
import fcntl
import functools
import os
import time

from ..common import texts
from ..common.texts import Refusal
from ..patroni import configuration
from ..patroni.configuration import PATRONI_CONFIGURATION, configured_directory
from ..patroni.edit import edit_configuration
from ..postgresql import side_copy, wal
from ..postgresql.installation import Installation
from ..postgresql.privileges import as_postgres
from ..postgresql.sql import Server, control_data
from . import afterwards, checks, collations, instance, layout, readiness, rehearsal, service, standby, state, user_files
from .layout import Layout

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..protocol import LostSlot, Notice, StoppedLeader, UpgradeStep, UpgradeStepPrepare
    from .records import Record, Setup

LOCK = "/run/quorate/upgrade.lock"

SUBSCRIPTIONS = """
SELECT coalesce(json_agg(datname || '.' || subname ORDER BY datname, subname), '[]')
FROM pg_subscription JOIN pg_database ON pg_database.oid = subdbid
"""

CONSUMERS = f"""
SELECT json_build_object(
    'slots', (
        SELECT coalesce(json_agg(json_build_object('name', slot_name, 'is_logical', slot_type = 'logical', 'is_active', active)), '[]')
        FROM pg_replication_slots WHERE NOT temporary),
    'subscriptions', ({SUBSCRIPTIONS}),
    'parameters', (SELECT json_agg(lower(name)) FROM pg_settings),
    'prepared', (SELECT coalesce(json_agg(json_build_array(database, quote_literal(gid))), '[]') FROM pg_prepared_xacts))
"""


class Node:
    """A node on which an upgrade was prepared."""

    def __init__(self, name: str, record: Record) -> None:
        self.name, self.record, self.setup = name, record, record["setup"]
        self.layout = Layout(self.setup, record["wal"])

    def has_started(self) -> bool:
        """Returns whether the new version has opened this node's files. The old version cannot use them after that."""
        control, directories = self.record["control"], self.layout
        if control is None or self.record["stage"] == "reverting":
            return False

        def differs() -> bool:
            is_live = not os.path.exists(directories.staged) and layout.major_of(directories.new) == directories.new_major
            return is_live and (side_copy.is_running(directories.new) or layout.control_checksum(directories.new) != control)

        return self.record["stage"] == "completed" or as_postgres(differs)

    def discard(self) -> None:
        if self.record["stage"] == "prepared" and not state.is_held():
            as_postgres(self.layout.discard)
            state.forget()

    def hold(self) -> None:
        state.save(self.record, "stopping")
        state.hold()

    def stopped(self, checkpoint: str) -> str:
        self.record["stopped_at"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        if self.setup["role"] == "fallback":
            self.record["histories"] = as_postgres(lambda: layout.history_files(self.layout.old))
        state.save(self.record, "stopped")
        return checkpoint

    def write_wal(self) -> str:
        return as_postgres(lambda: readiness.write_wal(self.setup))

    def await_wal(self, position: str) -> list[Notice]:
        wait = readiness.await_archive if self.setup["role"] == "leader" else readiness.await_replay
        try:
            as_postgres(lambda: wait(self.setup, position))
        except Refusal as refusal:
            return [notice(refusal)]
        return []

    def test_fallback(self) -> None:
        if state.is_held():
            state.systemctl("stop", "patroni.service")
            as_postgres(lambda: readiness.test_fallback(self.setup))

    def invalidate_slots(self, slots: list[LostSlot]) -> list[str]:
        return as_postgres(lambda: readiness.invalidate_slots(self.setup, slots))

    def stop_leader(self) -> StoppedLeader:
        service.require_paused_leader(self.setup, self.name)
        server = Server(instance.installation(self.setup, self.setup["old"]), seconds=60)
        self.record["collations"] = as_postgres(lambda: collations.at_risk(server))
        # If its server stops first, Patroni can repeat a query for `retry_timeout` before it exits.
        state.systemctl("stop", "patroni.service")
        checkpoint = self.stopped(as_postgres(lambda: service.stop_leader(self.setup)))
        return {"checkpoint": checkpoint, "has_collations": bool(self.record["collations"])}

    def stop_standby(self, checkpoint: str) -> None:
        self.stopped(service.stop(lambda: service.stop_standby(self.setup, checkpoint)))

    def upgraded(self) -> None:
        self.record["control"] = as_postgres(lambda: layout.control_checksum(self.layout.staged))
        state.save(self.record, "upgraded")

    def run_pg_upgrade(self) -> None:
        if self.record["stage"] == "stopped":
            old, new = self.layout.old, self.layout.staged
            as_postgres(lambda: instance.upgrade_unchanged(self.setup, old, new, self.record.get("collations", {})))
            with open(state.ARCHIVE, "wb") as archive:
                as_postgres(lambda: rehearsal.sync_and_pack(self.setup, old, new, archive.fileno()))
                os.fsync(archive.fileno())
            # The first start can depend on these, so each Patroni must find them in etcd. That of the old version ignores them.
            if parameters := self.setup.get("new_parameters"):
                edit_configuration({"postgresql": {"parameters": parameters}})
            self.upgraded()

    def link(self) -> None:
        """Builds the new cluster of a standby, unless an earlier run has done so."""
        if self.record["stage"] != "stopped":
            return
        directories = self.layout

        def build() -> None:
            directories.discard()
            os.mkdir(directories.work, 0o700)
            standby.unpack(archive, directories.old, directories.staged, directories.staged_wal)
            user_files.copy_configuration(directories.old, directories.staged)
            side_copy.run(self.setup["new"], "initdb", "--sync-only", directories.staged)

        with open(state.ARCHIVE, "rb") as archive:
            as_postgres(build)
        self.upgraded()

    def swap(self) -> None:
        """Changes to the new version, and starts Patroni. In maintenance mode, Patroni does not start PostgreSQL."""
        if self.record["stage"] == "upgraded":
            as_postgres(self.layout.swap)
            state.use_files(is_new=True)
        self.start_patroni()

    def start_patroni(self) -> None:
        if self.record["stage"] == "undoing" and self.setup["role"] == "fallback" and self.record.get("subscriptions") and state.is_held():
            as_postgres(lambda: readiness.detach_subscriptions(self.setup))
        service.start_patroni()

    def revert(self) -> None:
        """Returns to the old version. An old server that is still running is not stopped."""
        if self.record["control"] is not None and self.record["stage"] != "reverting":
            state.hold()
            if not self.has_started():
                state.systemctl("stop", "patroni.service")
            if self.has_started():
                raise Refusal("upgrade_has_started")
        state.save(self.record, "reverting")
        as_postgres(self.layout.revert)
        state.use_files(is_new=False)

    def halt(self) -> None:
        """Stops the server of either version, whose data is about to be deleted."""
        state.hold()
        state.systemctl("stop", "patroni.service")
        for version in (self.setup["old"], self.setup["new"]):
            with contextlib.suppress(OSError):  # Both versions can have the same directory.
                as_postgres(functools.partial(service.stop_server, version, "immediate"))
        if any(as_postgres(functools.partial(side_copy.is_running, data)) for data in (self.layout.old, self.layout.new)):
            raise OSError("could not stop PostgreSQL")

    def rebuild(self, is_new: bool) -> None:
        """Deletes the data, and starts Patroni, which copies the leader's."""
        self.halt()
        as_postgres(lambda: self.layout.erase(is_new))
        state.use_files(is_new)
        self.start_patroni()
        state.forget()

    def complete(self) -> None:
        as_postgres(self.layout.remove_previous)
        state.remove_archive()
        state.save(self.record, "completed")

    def await_indexes(self) -> None:
        as_postgres(lambda: service.await_opening(self.setup))

    def on_primary(self, kind: str) -> object:
        """Performs a step only if this node is the leader, which may have changed since the start."""
        version = self.setup["old" if self.setup["role"] == "fallback" else "new"]
        server = Server(instance.installation(self.setup, version))
        if as_postgres(server.is_in_recovery) is not False:
            return None
        if kind == "rebuild_indexes":
            # The WAL of the rebuild could fill the disk while archiving fails. A later step reports a fault of the repository.
            if as_postgres(lambda: collations.is_closed(server)):
                with contextlib.suppress(Refusal, OSError):
                    as_postgres(lambda: afterwards.adopt_backups(self.name, version["bin_dir"], is_undo=False))
            return as_postgres(lambda: collations.rebuild_and_open(server))["failures"]
        if kind == "update_extensions":
            return as_postgres(lambda: afterwards.update_extensions(server))
        if kind == "detach_subscriptions":
            return as_postgres(lambda: afterwards.detach_subscriptions(server))
        if kind == "analyze":
            as_postgres(lambda: instance.analyze(version, server.site))
        elif as_postgres(lambda: afterwards.adopt_backups(self.name, version["bin_dir"], is_undo=version == self.setup["old"])):
            state.systemctl("start", "--no-block", "quorate-backup.service")
        return []


def notice(refusal: Refusal) -> Notice:
    return texts.notice(refusal.token, *refusal.values)


def rank(programs: Installation, data: str) -> list[int]:
    """Orders stopped servers by how current their data is: by timeline, a primary before its standbys, and by WAL position."""
    control = control_data(programs, data)
    timeline = max(int(control["Latest checkpoint's TimeLineID"]), int(control["Min recovery ending loc's timeline"]))
    return [timeline, int(not os.path.exists(f"{data}/standby.signal")), wal.parse_lsn(control["Minimum recovery ending location"])]


def status(name: str) -> dict[str, object]:
    # The host may have been reinstalled.
    if not os.path.exists(PATRONI_CONFIGURATION):
        return {}
    record, data = state.read(), configured_directory("data_dir")

    def read_server() -> dict[str, object]:
        is_running = side_copy.is_running(data)
        is_standby = os.path.exists(f"{data}/standby.signal")
        is_primary = is_running and not is_standby
        found: dict[str, object] = {"major": layout.major_of(data), "is_running": is_running, "is_primary": is_primary}
        # Patroni also starts a former primary as a standby.
        newest = max(layout.history_files(data), default="")
        was_promoted = record is not None and "histories" in record and newest > max(record["histories"], default="")
        found.update(is_standby=is_standby and not was_promoted, data_dir=data, user_files=user_files.names(data))
        if record and record["stage"] == "undoing" and not is_running:
            with contextlib.suppress(OSError):  # The data is partly deleted.
                found["rank"] = rank(Installation(bin_dir, 0), data)
        if is_primary and (record is None or record["stage"] == "prepared"):
            with open(f"{data}/postmaster.pid", encoding="utf-8") as file:
                port = int(file.readlines()[3])
            found.update(Server(Installation(bin_dir, port), seconds=60).select(CONSUMERS))
        return found

    bin_dir = configured_directory("bin_dir")
    progress = record and {
        "role": record["setup"]["role"],
        "from": record["setup"]["old"]["major"],
        "to": record["setup"]["new"]["major"],
        "stage": record["stage"],
        "stopped_at": record["stopped_at"],
        "subscriptions": record.get("subscriptions", []),
        "has_started": Node(name, record).has_started(),
    }
    return {**as_postgres(read_server), "is_held": state.is_held(), "progress": progress}


def prepare(name: str, step: UpgradeStepPrepare) -> dict[str, object]:
    if (earlier := state.read()) is not None and earlier["stage"] != "prepared":
        raise Refusal("upgrade_has_started")
    setup: Setup = {**step["setup"], "install_user": as_postgres(lambda: instance.find_install_user(step["setup"]))}
    target = as_postgres(lambda: layout.wal_target(setup["old"]["data_dir"]))
    record: Record = {"format": state.FORMAT, "setup": setup, "stage": "prepared", "wal": target, "stopped_at": None, "control": None}
    record["subscriptions"] = as_postgres(lambda: Server(instance.installation(setup, setup["old"])).select(SUBSCRIPTIONS))
    state.create(record, step["files"])

    def check() -> dict[str, object]:
        rehearsal.discard(setup)
        obstacles, objects = checks.prepare(setup, Layout(setup, target), step["runs_check"])
        return {"obstacles": [*map(notice, [*readiness.outdated_programs(setup, name), *obstacles])], "objects": objects}

    return as_postgres(check)


@contextlib.contextmanager
def locked() -> Iterator[None]:
    """A step of a killed run may still be running."""
    os.makedirs(os.path.dirname(LOCK), 0o700, exist_ok=True)
    with open(LOCK, "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def perform(name: str, step: UpgradeStep) -> object:
    """A step does nothing on a node without a record, because that node has already completed a cleanup."""
    os.umask(0o077)
    if step["kind"] == "status":
        return status(name)
    if step["kind"] == "rehearse":
        login = configuration.login("postgresql", "authentication", "replication")
        return as_postgres(lambda: rehearsal.rehearse(step, login))
    with locked():
        if step["kind"] == "prepare":
            return prepare(name, step)
        if (record := state.read()) is None:
            return None
        node = Node(name, record)
        if step["kind"] == "lead":
            return service.lead(node.setup, node.setup["new" if step["is_new"] else "old"], name, is_alone=record["stage"] == "undoing")
        if step["kind"] == "await_wal":
            return node.await_wal(step["position"])
        if step["kind"] == "invalidate_slots":
            return node.invalidate_slots(step["slots"])
        if step["kind"] in ("rebuild_indexes", "adopt_backups", "detach_subscriptions", "update_extensions", "analyze"):
            return node.on_primary(step["kind"])
        if step["kind"] == "mark":
            state.save(record, step["stage"])
        elif step["kind"] == "stop_standby":
            node.stop_standby(step["checkpoint"])
        elif step["kind"] == "rebuild":
            node.rebuild(step["is_new"])
        elif step["kind"] == "forget":
            state.forget()
        else:
            return getattr(node, step["kind"])()
        return None
