"""Tests what the pause and the way back depend on: replay, archiving, the other programs, and the data of the fallback node."""

from __future__ import annotations

import contextlib
import os
import re
import time
from pathlib import Path

from ..common import process
from ..common.texts import Refusal
from ..pgbackrest import spool
from ..pgbackrest.site import CONFIGURATION
from ..postgresql import side_copy, wal
from ..postgresql.sql import Server, control_data
from ..restore.directories import tablespaces, version_directories
from ..restore.steps import DETACH_SUBSCRIPTIONS
from ..sites import lost_slots
from . import checks, instance, service
from .layout import history_files

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Callable

    from ..protocol import LostSlot
    from .records import Setup

# The first release that supports each major version, from the release notes.
OLDEST_PGBACKREST = {14: "2.34", 15: "2.39", 16: "2.46", 17: "2.53.1", 18: "2.55.0", 19: "2.60.0"}
OLDEST_PATRONI = {16: "3.0.3", 17: "4.0.0", 18: "4.0.7", 19: "4.1.6"}

# How long replay and archiving may make no progress.
REPLAY_SECONDS, ARCHIVE_SECONDS = 15, 30

# A commit is what `recovery_min_apply_delay` holds back, and a complete segment is what the archiver needs.
NEW_WAL = "SET synchronous_commit = local; SELECT pg_current_xact_id() \\gset\nSELECT pg_switch_wal()"

# A standby that neither follows a server nor reads the archive replays only its own WAL.
ALONE = {"hot_standby": "on", "primary_conninfo": "", "restore_command": "", "recovery_target_timeline": "current"}


def numbers(version: str) -> list[int]:
    return [*map(int, re.findall(r"[0-9]+", version)), 0, 0, 0][:3]


def outdated_programs(setup: Setup, name: str) -> Iterator[Refusal]:
    major = setup["new"]["major"]
    patroni = service.Member(setup, name).get("/patroni").get("patroni", {}).get("version")
    pgbackrest = process.run(["pgbackrest", "version"], 30).split()[-1] if os.path.exists(CONFIGURATION) else None
    for program, installed, oldest in (("Patroni", patroni, OLDEST_PATRONI), ("pgBackRest", pgbackrest, OLDEST_PGBACKREST)):
        if installed and major in oldest and numbers(installed) < numbers(oldest[major]):
            yield Refusal("upgrade_old_program", program, installed, major, oldest[major])


def write_wal(setup: Setup) -> str:
    return Server(instance.installation(setup, setup["old"])).execute(NEW_WAL)


def drains(remaining: Callable[[], int], seconds: float) -> bool:
    """Returns whether an amount falls to zero without standing still for this long."""
    least, deadline = remaining(), time.monotonic() + seconds
    while least > 0 and time.monotonic() < deadline:
        time.sleep(2 * service.POLL_SECONDS)
        if (amount := remaining()) < least:
            least, deadline = amount, time.monotonic() + seconds
    return least <= 0


def await_archive(setup: Setup, position: str) -> None:
    segment = Server(instance.installation(setup, setup["old"])).execute("SELECT pg_walfile_name(:'position')", position=position)
    directory = f"{setup['old']['data_dir']}/pg_wal/archive_status"
    if not drains(lambda: sum(name.endswith(".ready") and name[:24] <= segment for name in spool.names_in(directory)), ARCHIVE_SECONDS):
        raise Refusal("upgrade_no_archiving", ARCHIVE_SECONDS)


def await_replay(setup: Setup, position: str) -> None:
    """Patroni resumes a paused replay in each cycle, but not in maintenance mode. So progress alone is not enough."""
    server = Server(instance.installation(setup, setup["old"]))

    def remaining() -> int:
        replayed, is_paused = server.select("SELECT json_build_array(pg_last_wal_replay_lsn(), pg_is_wal_replay_paused())")
        if is_paused:
            raise Refusal("upgrade_replay_paused")
        return wal.parse_lsn(position) - wal.parse_lsn(replayed)

    if not drains(remaining, REPLAY_SECONDS):
        raise Refusal("upgrade_no_replay", REPLAY_SECONDS)
    time.sleep(0.5)
    remaining()


@contextlib.contextmanager
def private_fallback(setup: Setup) -> Iterator[Server]:
    """Runs the old version as a standby that no client can reach."""
    old = setup["old"]
    service.stop_server(old, "fast")
    control = control_data(instance.installation(setup, old), old["data_dir"])
    with side_copy.running(old, old["data_dir"], **ALONE, max_worker_processes=control["max_worker_processes setting"]) as server:
        yield server


def invalidate_slots(setup: Setup, slots: list[LostSlot]) -> list[str]:
    """Returns the names that stay free. PostgreSQL reads the new slots at its next start."""
    data = setup["old"]["data_dir"]
    # A standby refuses to drop a slot that `sync_replication_slots` has created. It deletes a directory with this suffix at its start.
    service.stop_server(setup["old"], "fast")
    for slot in slots:
        with contextlib.suppress(FileNotFoundError):
            os.rename(f"{data}/pg_replslot/{slot['name']}", f"{data}/pg_replslot/{slot['name']}.removed.tmp")
    with private_fallback(setup) as server:
        lost_slots.write(server, data, slots, keeps_valid=False)
    return sorted({slot["name"] for slot in slots} - set(os.listdir(f"{data}/pg_replslot")))


def detach_subscriptions(setup: Setup) -> None:
    """Promotes the fallback before Patroni does, because its subscriptions would start with that promotion and skip changes."""
    data = setup["old"]["data_dir"]
    with private_fallback(setup) as server:
        if server.is_in_recovery():
            server.execute(f"SELECT pg_promote(true, {side_copy.WAIT_SECONDS})")
        server.execute(DETACH_SUBSCRIPTIONS)
    # The private server does not archive, and a restore needs the history of the new timeline.
    Path(data, "pg_wal/archive_status", f"{max(history_files(data))}.ready").touch()


def test_fallback(setup: Setup) -> None:
    """Starts the old version as a private standby, and loads the libraries that its databases use."""
    old = setup["old"]
    try:
        for location in tablespaces(old["data_dir"]).values():
            if not version_directories(location, old["data_dir"]):
                raise OSError(f"the tablespace in {location} is missing")
        with private_fallback(setup) as server:
            for database in server.select(checks.DATABASES):
                for library in server.select(checks.LIBRARIES, database) or []:
                    server.execute("LOAD :'library'", library=library)
    except OSError as error:
        raise Refusal("upgrade_broken_fallback", old["major"], error) from None
