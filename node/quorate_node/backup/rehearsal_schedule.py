"""Scheduled restore rehearsals. quorate-rehearsal.timer runs this as root on every node, and one replica does the work.

The nodes agree through one key in etcd, next to Patroni's keys. A node claims a rehearsal by compare-and-swap.
"""

from __future__ import annotations

import base64
import json
import os
import signal
import subprocess
import sys
import time
from typing import NamedTuple

from ..common.texts import Refusal
from ..etcd import client as etcd
from ..patroni import configuration
from ..postgresql.privileges import as_postgres
from ..postgresql.psql import AS_POSTGRES, SqlError
from ..postgresql.sql import Server

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..pgbackrest.site import Settings, Site

KEY = "quorate-rehearsal"
ETCD_SECONDS = 10
# How long each replica waits for the one before it. This is more than two periods of the timer.
TURN_SECONDS = 300
# The longest time until a rehearsal that did not succeed is repeated.
RETRY_SECONDS = 6 * 3600


class Record(NamedTuple):
    """The value of the key. `state` is `waiting` before the first rehearsal, then `running`, `ok` or `failed`."""

    state: str
    node: str
    # When the rehearsal started, in seconds since the epoch.
    started: int


class View(NamedTuple):
    record: Record | None
    # The key's modification revision, which is 0 if it does not exist.
    revision: int
    leader: str | None
    # The state of each Patroni member. etcd removes a member whose Patroni has stopped.
    members: dict[str, str]
    synchronous: list[str]

    def replicas(self) -> list[str]:
        """Returns the running replicas in the order of their turns. Commits wait for a synchronous standby, so those come last."""
        names = [name for name, state in self.members.items() if state == "running" and name != self.leader]
        return sorted(names, key=lambda name: (name in self.synchronous, name)) if self.leader else []


def parse_view(response: dict[str, Any], prefix: str) -> View:
    """Reads etcd's response with all keys of the cluster."""
    values, revision = {}, 0
    for entry in response.get("kvs", []):
        key = base64.b64decode(entry["key"]).decode().removeprefix(prefix)
        values[key] = base64.b64decode(entry.get("value", "")).decode()
        revision = int(entry["mod_revision"]) if key == KEY else revision
    try:
        state, node, started = values[KEY].split()
        record = Record(state, node, int(started))
    except (KeyError, ValueError):
        record = None
    members = {key[8:]: json.loads(value).get("state", "") for key, value in values.items() if key.startswith("members/")}
    synchronous = json.loads(values.get("sync") or "{}").get("sync_standby") or ""
    return View(record, revision, values.get("leader"), members, synchronous.split(","))


def turn(view: View, record: Record, node: str, interval: int, has_space: bool) -> float:
    """Returns the time from which a node starts a rehearsal. A replica that lacks space comes after all others, and reports that."""
    replicas = view.replicas()
    if node not in replicas or (record.state == "running" and record.node != node and record.node in view.members):
        return float("inf")
    wait = {"waiting": 0, "ok": interval}.get(record.state, min(interval, RETRY_SECONDS))
    return record.started + wait + TURN_SECONDS * (replicas.index(node) + (0 if has_space else len(replicas)))


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Store:
    def __init__(self, prefix: str) -> None:
        self.prefix = prefix

    def post(self, method: str, **body: object) -> dict[str, Any]:
        """Sends the request as postgres, because that user can change the addresses and the paths in patroni.yml."""

        def send() -> dict[str, Any]:
            settings = configuration.read("etcd3")
            return etcd.PatroniSession(settings, self.prefix + KEY, ETCD_SECONDS).post(method, body)

        return as_postgres(send)

    def read(self) -> View:
        # The prefix ends with "/", and "0" is the next character.
        return parse_view(self.post("kv/range", key=encode(self.prefix), range_end=encode(self.prefix[:-1] + "0")), self.prefix)

    def write(self, record: Record, revision: int) -> int | None:
        """Returns the new revision, or None if another node has changed the key since `revision`."""
        key, value = encode(self.prefix + KEY), encode(" ".join(map(str, record)))
        unchanged = {"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": str(revision)}
        response = self.post("kv/txn", compare=[unchanged], success=[{"request_put": {"key": key, "value": value}}])
        return int(response["header"]["revision"]) if response.get("succeeded") else None


def run_rehearse(site: Site, settings: Settings, arguments: list[str]) -> int:
    """Arguments: the interval in seconds, and the prefix of Patroni's keys in etcd."""
    _command, interval, prefix = arguments
    store = Store(prefix)
    view, now = store.read(), int(time.time())
    if view.record and view.record[:2] == ("running", site.node):
        # That rehearsal was killed. Its claim would block the other nodes.
        store.write(view.record._replace(state="failed"), view.revision)
        return 0
    if site.node not in view.replicas():
        return 0
    record, revision = view.record or Record("waiting", site.node, now), view.revision
    if now < record.started - TURN_SECONDS:
        # The clock of the node that wrote the record was wrong.
        record = record._replace(started=now)
    if (record == view.record and now < turn(view, record, site.node, int(interval), True)) or not has_backup(site):
        return 0
    if record != view.record:
        revision = store.write(record, revision) or -1
    from .. import restore
    from ..restore import damage, space

    if revision < 0 or now < turn(view, record, site.node, int(interval), True):
        return 0
    try:
        has_space = space.shortage(site) is None
    except (Refusal, OSError):
        has_space = False
    if now < turn(view, record, site.node, int(interval), has_space):
        return 0
    claim = store.write(Record("running", site.node, now), revision)
    if claim is None:
        return 0
    print("Starting a restore rehearsal", flush=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        try:
            moment, fault = restore.rehearse(site)["time"], None
        except (Refusal, OSError, subprocess.SubprocessError) as failure:
            if isinstance(failure, Refusal) and failure.token == "busy":
                print("The rehearsal is postponed, because a restore is in progress on this node")
                return 0
            moment, fault = "", damage.failure(failure)
        finished, error = int(time.time()), fault["error"] if fault else ""
        result = {"finished": finished, "ok": not error, "seconds": finished - now, "time": moment, "error": error}
        save_result(site, {**result, **(fault or {})})
        print(f"The rehearsal failed: {error}" if error else f"The rehearsal restored the database to {moment}")
        record = Record("failed" if error else "ok", site.node, now)
    finally:
        # A rehearsal that was stopped or postponed is due again.
        store.write(record, claim)
    return 0


def run_discard(site: Site, _: Settings, _arguments: list[str]) -> int:
    """Deletes the copy of a rehearsal that was stopped or killed."""
    from .. import restore

    restore.discard_rehearsal(site)
    return 0


def has_backup(site: Site) -> bool:
    """Returns whether the leader has recorded a backup. There is none right after `backup` is added, or after a restore."""
    try:
        return Server(site).execute("SELECT count(*) > 0 FROM quorate.backup WHERE kind IN ('full', 'incr')") == "t"
    except SqlError:
        return False


def save_result(site: Site, result: dict[str, object]) -> None:
    """Writes the file that `quorate verify` reads. The directory belongs to postgres, so root must not write to it."""
    script = 'umask 022 && cat >"$1.new" && sync "$1.new" && mv -fT "$1.new" "$1"'
    command = [*AS_POSTGRES, "sh", "-c", script, "sh", os.path.join(site.state, "rehearsal-result.json")]
    if subprocess.run(command, input=json.dumps(result).encode(), cwd="/").returncode != 0:
        raise OSError(f"could not write the result of the rehearsal to {site.state}")
