"""Upgrades a copy of this node's standby, and measures the parts of the pause. The postgres user runs these functions."""

from __future__ import annotations

import os
import time
from concurrent.futures import ThreadPoolExecutor

from ..common.texts import Refusal
from ..postgresql import side_copy
from ..postgresql.privileges import NOT_REWOUND
from ..postgresql.sql import Server, control_data
from ..restore import inspection
from ..restore.directories import remove_file, remove_tree, tablespaces
from . import checks, collations, instance, standby

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from ..postgresql.installation import Installation
    from ..protocol import InstalledVersion, Login, UpgradeStepRehearse
    from .records import Setup

# The directory of the copy in each tablespace location.
HOLDING = f"{NOT_REWOUND}quorate.upgrade"

QUERY_MILLISECONDS = 300_000

SIZES = "SELECT json_object_agg(oid, pg_tablespace_size(oid)) FROM pg_tablespace"


def directory(setup: Setup) -> str:
    return f"{setup['old']['data_dir']}.upgrade-rehearsal"


def discard(setup: Setup) -> None:
    discard_copy(setup["old"]["data_dir"], directory(setup))


def discard_copy(data: str, path: str) -> None:
    """The servers of a rehearsal have ended with its job."""
    for location in tablespaces(data).values():
        remove_tree(f"{location}/{HOLDING}")
    remove_tree(path)


def copy(live: Installation, programs: side_copy.Programs, data: str, login: Login, target: str) -> None:
    """Copies the running server, whose directory is `data`."""
    locations = tablespaces(data)
    sizes = [(locations.get(oid, data), size) for oid, size in Server(live).select(SIZES).items()]
    side_copy.require_space((path, size + size // 10 + checks.RESERVE_BYTES) for path, size in sizes)
    passfile = f"{os.path.dirname(target)}/pgpass"
    with open(os.open(passfile, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
        file.write("*:*:*:*:" + login["password"].replace("\\", "\\\\").replace(":", "\\:") + "\n")
    escaped = [location.replace("=", "\\=") for location in locations.values()]
    arguments = [f"--tablespace-mapping={location}={location}/{HOLDING}" for location in escaped]
    arguments += [f"--host={live.socket_dir}", f"--port={live.port}", f"--username={login['name']}", f"--pgdata={target}"]
    environment = {"PGPASSFILE": passfile, "PGOPTIONS": "-c wal_sender_timeout=10min"}
    side_copy.run(programs, "pg_basebackup", "-w", "--checkpoint=fast", "--no-manifest", *arguments, environment=environment)
    remove_file(passfile)
    # Recovery would create a new tablespace in the location of the live one.
    if tablespaces(data) != locations:
        raise Refusal("upgrade_tablespaces_changed")
    remove_file(f"{target}/standby.signal")


def milliseconds(action: Callable[[], None]) -> int:
    started = time.monotonic()
    action()
    return round(1000 * (time.monotonic() - started))


def sync_and_pack(setup: Setup, old: str, new: str, descriptor: int) -> None:
    """pg_upgrade's own sync would not be enough, because it then starts the new server once more without fsync."""
    segment = control_data(instance.installation(setup, setup["new"]), new)["Latest checkpoint's REDO WAL file"]
    with ThreadPoolExecutor(1) as pool, open(descriptor, "wb", closefd=False) as output:
        synced = pool.submit(side_copy.run, setup["new"], "initdb", "--sync-only", new)
        standby.pack(old, setup["old"]["major"], new, setup["new"]["major"], segment, output)
        synced.result()


def run_query(server: Server, request: UpgradeStepRehearse) -> dict[str, str] | None:
    if request["query"] is None:
        return None
    query = inspection.run_query(
        inspection.Copy(server.site, server.socket_dir),
        {"database": request["database"], "query": request["query"], "timeout_ms": QUERY_MILLISECONDS},
    )
    if query["outcome"] == "no_role":
        raise Refusal("upgrade_no_role", request["database"])
    if query["outcome"] != "done":
        raise Refusal("upgrade_query", query["message"])
    return query


def rehearse(request: UpgradeStepRehearse, login: Login) -> dict[str, object]:
    setup: Setup = {**request["setup"], "install_user": instance.find_install_user(request["setup"])}
    old, new = f"{directory(setup)}/old", f"{directory(setup)}/new"
    version: InstalledVersion = setup["new"]
    discard(setup)
    os.mkdir(directory(setup), 0o700)
    try:
        with side_copy.guarded(directory(setup), tablespaces(setup["old"]["data_dir"]).values()):
            copy(instance.installation(setup, setup["old"]), setup["old"], setup["old"]["data_dir"], login, old)
            with side_copy.running(setup["old"], old) as server:
                at_risk = collations.at_risk(server)
            instance.create(setup, old, new, None)
            instance.configure(setup, old, new)
            try:
                upgrade_ms = milliseconds(lambda: instance.upgrade_unchanged(setup, old, new, at_risk, archive_mode="off"))
            except OSError as error:
                raise Refusal("upgrade_check", version["major"], error) from None
            with open(os.devnull, "wb") as null:
                pack_ms = milliseconds(lambda: sync_and_pack(setup, old, new, null.fileno()))
            with side_copy.running(version, new) as server:
                has_statistics = instance.keeps_statistics(version)
                analyze_ms = 0 if has_statistics else milliseconds(lambda: instance.analyze_roughly(version, server.site))
                rebuilt = collations.rebuild_and_open(server)
                query = None if rebuilt["failures"] else run_query(server, request)
                return {"upgrade_ms": upgrade_ms, "pack_ms": pack_ms, "analyze_ms": analyze_ms, "rebuilt": rebuilt, "query": query}
    finally:
        if not side_copy.is_running(old) and not side_copy.is_running(new):
            discard(setup)
