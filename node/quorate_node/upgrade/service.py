"""Stops and starts PostgreSQL and Patroni. Patroni is in maintenance mode meanwhile, so it neither starts a server nor fails over."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import time

from ..common import rest
from ..common.texts import Refusal
from ..patroni import control as patroni_control
from ..patroni import members
from ..pgbackrest import spool
from ..postgresql import side_copy, wal
from ..postgresql.client import Postgresql
from ..postgresql.installation import SOCKET_DIRECTORY
from ..postgresql.privileges import as_postgres
from ..postgresql.psql import SqlError
from ..postgresql.sql import Server, control_data
from . import collations, instance, state

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any, Callable

    from ..protocol import InstalledVersion, PatroniRequest
    from .records import Setup

# It supervises a shutdown, and escalates one that makes no progress.
HANDOVER = "/etc/patroni/handover"

POLL_SECONDS = 0.05
PATRONI_SECONDS = 120
# A standby may take this long without replaying any WAL, and this long to become synchronous.
STANDBY_SECONDS = 60

SYNCHRONOUS = "SELECT count(*) FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')"


def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(POLL_SECONDS)
    return True


def stop_server(version: InstalledVersion, mode: str) -> None:
    if side_copy.is_running(version["data_dir"]):
        if os.path.exists(HANDOVER):
            subprocess.call(["/bin/sh", HANDOVER], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            side_copy.run(version, "pg_ctl", "-s", "-w", "-t", side_copy.WAIT_SECONDS, "-D", version["data_dir"], "-m", mode, "stop")
        except OSError:
            # While Patroni's unit is stopping, the script stops the server itself.
            if side_copy.is_running(version["data_dir"]):
                raise


def stop(action: Callable[[], str]) -> str:
    """Stops Patroni while the postgres user runs `action`."""
    with subprocess.Popen(["systemctl", "stop", "patroni.service"], stdin=subprocess.DEVNULL) as patroni:
        result = as_postgres(action)
    if patroni.returncode != 0:
        raise OSError("could not stop Patroni")
    return result


def last_checkpoint(setup: Setup, expected_state: str) -> str:
    data = setup["old"]["data_dir"]
    control = control_data(instance.installation(setup, setup["old"]), data)
    if control["Database cluster state"] != expected_state:
        raise Refusal("not_shut_down", data)
    return control["Latest checkpoint location"]


def stop_leader(setup: Setup) -> str:
    """Returns the location of the shutdown checkpoint."""
    # Patroni's unit has left this marker, with which the hook would stop the server before pg_ctl does.
    spool.remove(f"{SOCKET_DIRECTORY}/quorate-stopping")
    stop_server(setup["old"], "fast")
    checkpoint = last_checkpoint(setup, "shut down")
    # The archive accepts no WAL of the old version after the upgrade.
    if any(name.endswith(".ready") for name in spool.names_in(f"{setup['old']['data_dir']}/pg_wal/archive_status")):
        raise Refusal("upgrade_unarchived")
    return checkpoint


def stop_standby(setup: Setup, checkpoint: str) -> str:
    """Stops the server when it has replayed the leader's shutdown checkpoint. Its files are then the same as the leader's."""
    server = Server(instance.installation(setup, setup["old"]))

    def replayed() -> int:
        return wal.parse_lsn(server.execute("SELECT coalesce(pg_last_wal_replay_lsn(), '0/0')"))

    while (position := replayed()) <= wal.parse_lsn(checkpoint) and wait_until(lambda: replayed() > position, STANDBY_SECONDS):
        pass
    stop_server(setup["old"], "fast")
    if (own := last_checkpoint(setup, "shut down in recovery")) != checkpoint:
        raise Refusal("upgrade_behind", own, checkpoint)
    return own


def await_opening(setup: Setup) -> None:
    """Waits until a standby has replayed the rebuild, for as long as it makes progress. One that accepts no connections needs no wait."""
    server = Server(instance.installation(setup, setup["new"]))

    def replayed() -> str:
        return server.execute("SELECT pg_last_wal_replay_lsn()")

    with contextlib.suppress(SqlError):
        position = replayed()
        while not wait_until(lambda: not collations.is_closed(server), STANDBY_SECONDS) and position != (position := replayed()):
            pass


def start_patroni() -> None:
    state.release()
    state.systemctl("start", "patroni.service")


class Member:
    """This node's Patroni."""

    def __init__(self, setup: Setup, name: str) -> None:
        self.name, self.url = name, setup["patroni_url"]
        self.request: PatroniRequest = {"url": self.url, "python": setup["patroni_python"], "seconds": 30, "operation": {"kind": "wake"}}

    def get(self, path: str) -> dict[str, Any]:
        """Returns nothing while Patroni does not respond."""
        try:
            result: dict[str, Any] = json.loads(rest.request("GET", self.url + path, None, 5)["text"])
        except (OSError, ValueError):
            return {}
        return result

    def roles(self) -> dict[str, str]:
        return {member["name"]: member["role"] for member in self.get("/cluster").get("members", [])}

    def leader(self) -> str | None:
        return next((name for name, role in self.roles().items() if role in ("leader", "promoted")), None)

    def send(self, method: str, path: str, body: dict[str, object], seconds: int = 30) -> None:
        response = patroni_control.send({**self.request, "seconds": seconds}, method, path, body)
        if response["status"] != 200:
            raise OSError(f"Patroni has answered {method} {path} with HTTP status {response['status']}: {response['body']}")

    def drive_until(self, condition: Callable[[], object], seconds: float) -> bool:
        """Starts one cycle of Patroni after another, instead of waiting for `loop_wait`."""

        def is_met() -> bool:
            if condition():
                return True
            self.send("PATCH", "/config", {"quorate-wake": None})
            time.sleep(2 * POLL_SECONDS)
            return False

        return wait_until(is_met, seconds)


def require_paused_leader(setup: Setup, name: str) -> None:
    """Outside maintenance mode, a Patroni that stops gives up the leader lock, and a standby is promoted."""
    status = Member(setup, name).get("/patroni")
    if not status.get("pause") or status.get("role") not in ("primary", "master"):
        raise Refusal("upgrade_not_paused")


def set_lock_limit(member: Member, version: InstalledVersion) -> None:
    """Unlike the other settings that depend on the version, this one needs a restart. So Patroni must have it before the start."""

    def parameters(settings: Any) -> Any:
        return ((settings or {}).get("postgresql") or {}).get("parameters") or {}

    name, wanted = "max_locks_per_transaction", parameters(version["settings"])
    if name in wanted:
        member.send("PATCH", "/config", {"postgresql": {"parameters": {name: wanted[name]}}})
        member.drive_until(lambda: parameters(members.saved_settings(version["data_dir"])).get(name) == wanted[name], STANDBY_SECONDS)


def lead(setup: Setup, version: InstalledVersion, name: str, is_alone: bool) -> bool:
    """Starts this node's server, and ends maintenance mode. Returns whether the leader has its synchronous standbys.

    Outside maintenance mode, Patroni would start the server as a standby and promote it, which empties the unlogged tables.
    """
    member, data = Member(setup, name), version["data_dir"]
    if not wait_until(lambda: name in member.roles(), PATRONI_SECONDS):
        raise Refusal("upgrade_no_patroni")
    if member.get("/config").get("pause") and member.leader() in (None, name) and not os.path.exists(f"{data}/standby.signal"):
        if not as_postgres(lambda: side_copy.is_running(data)):
            set_lock_limit(member, version)
            member.send("POST", "/restart", {}, int(side_copy.WAIT_SECONDS))
        member.drive_until(member.leader, PATRONI_SECONDS)
    member.send("PATCH", "/config", {**version["settings"], "pause": None})
    server = Postgresql(setup["port"], 30, 5, version["bin_dir"])

    def is_writable() -> bool:
        return (leader := member.leader()) is not None and (leader != name or server.query("SELECT pg_is_in_recovery()") == "f")

    if not member.drive_until(is_writable, PATRONI_SECONDS):
        raise Refusal("upgrade_no_patroni")
    if member.leader() != name or is_alone:
        return True
    with collecting_statistics(setup, version):
        needed = setup["synchronous_standbys"] if setup["role"] == "leader" else 0
        return member.drive_until(lambda: int(server.query(SYNCHRONOUS) or 0) >= needed, STANDBY_SECONDS)


@contextlib.contextmanager
def collecting_statistics(setup: Setup, version: InstalledVersion) -> Iterator[None]:
    """Collects rough planner statistics in a child process. After a failure, the complete ANALYZE still follows."""
    is_needed = version == setup["new"] and not instance.keeps_statistics(version)
    if is_needed and (child := os.fork()) == 0:
        try:
            as_postgres(lambda: instance.analyze_roughly(version, instance.installation(setup, version)))
        finally:
            os._exit(0)
    yield
    if is_needed:
        os.waitpid(child, 0)
