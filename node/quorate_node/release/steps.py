"""Performs one step."""

from __future__ import annotations

import contextlib
import json
import os

from ..collation import catalog, rebuild
from ..common.files import write_durably
from ..common.progress import Progress
from ..patroni import configuration, edit
from ..postgresql.installation import Installation
from ..postgresql.privileges import as_postgres
from ..postgresql.sql import Server
from . import rehearsal, standing

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import RebuildMark, Rebuilt, ReleaseStep

# It has the `RebuildMark` of the last crossover.
MARK = "/var/lib/quorate/crossover"

# Each line has a timeline, the start of the server, and an index that was rebuilt then. After a crash or another leader, it may not hold.
REBUILT = "/var/lib/quorate/crossover-indexes"

TIMELINE = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) || ' ' || pg_postmaster_start_time()"


def read(path: str) -> str:
    with contextlib.suppress(FileNotFoundError), open(path, encoding="utf-8") as file:
        return file.read()
    return ""


def rebuild_leader(server: Server, changed: list[str]) -> Rebuilt:
    # A session that was logging in while the server was closed has not been terminated yet.
    standing.terminate_clients(server)
    progress, prefix = Progress(), f"{server.execute(TIMELINE)} "
    skipped = {line.removeprefix(prefix) for line in read(REBUILT).splitlines() if line.startswith(prefix)}
    with open(REBUILT, "a", encoding="utf-8") as record:

        def report(key: str, done: int, total: int) -> None:
            print(prefix + key, file=record, flush=True)
            progress.report("rebuild", done, total)

        return rebuild.rebuild(server, changed, skipped, report)


def write_mark(mark: RebuildMark) -> None:
    if json.loads(read(MARK) or "{}").get("id") != mark["id"]:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(REBUILT)
    write_durably(MARK, json.dumps(mark))


def on_server(step: ReleaseStep) -> object:
    port = int(configuration.required("postgresql", "listen").rpartition(":")[2])
    server = Server(Installation(configuration.configured_directory("bin_dir"), port))
    data = configuration.configured_directory("data_dir")
    if step["kind"] == "list_dependents":
        return catalog.dependents(server)
    if step["kind"] == "list_activity":
        return catalog.activity(server)
    if step["kind"] == "enforce":
        return standing.enforce(server, data, step["is_closed"])
    if step["kind"] == "rebuild":
        return rebuild_leader(server, step["changed"])
    if step["kind"] == "rehearse":
        login = configuration.login("postgresql", "authentication", "replication")
        changed = step["changed"]
        return as_postgres(lambda: rehearsal.rehearse(server, data, login, changed))
    if step["kind"] == "set_work":
        catalog.set_work(server, step["work"], step["is_enabled"])
    return None


def perform(step: ReleaseStep) -> object:
    os.chdir("/")
    if step["kind"] == "read_mark":
        return json.loads(read(MARK) or "null")
    if step["kind"] == "write_mark":
        write_mark(step["mark"])
    elif step["kind"] == "set_standing":
        tags, closing_rules = step["tags"], step["closing_rules"]
        edit.change_and_reload(lambda text: standing.changed(text, tags, closing_rules))
    else:
        return on_server(step)
    return None
