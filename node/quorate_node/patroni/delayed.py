"""A delayed replica: the hold of its replay, and whether it has WAL that the cluster has abandoned.

Patroni resumes a paused replay, so the hold sets the longest possible delay in patroni.yml. While `HOLD` exists, `quorate apply` renders
the same value.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
import time

from ..common.files import write_durably
from ..common.texts import Refusal
from ..postgresql import wal
from ..postgresql.privileges import as_postgres
from .configuration import PATRONI_CONFIGURATION, configured_directory
from .edit import change_and_reload

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..postgresql.sql import Server

# It has the value that the hold has replaced.
HOLD = "/var/lib/quorate/replay-hold"

# As in src/component/patroni/delayed.rs.
HELD_DELAY = "'2147483s'"
DELAY = re.compile(r"^( +'?recovery_min_apply_delay'?: +)(\S+)$", re.MULTILINE)

# The longest time for which a hold counts as effective. The rest of `HELD_DELAY` allows for a replica that had fallen behind.
VALID_SECONDS = 24 * 86400

# The units of `recovery_min_apply_delay` in seconds.
UNITS = {"": 0.001, "ms": 0.001, "s": 1, "min": 60, "h": 3600, "d": 86400}

IS_HELD = "SELECT setting = '2147483000' FROM pg_settings WHERE name = 'recovery_min_apply_delay'"
HOLD_SECONDS = 60
# A cycle of Patroni that began before its reload can still write the former value.
STABLE_SECONDS = 1


def set_delay(value: str) -> None:
    change_and_reload(lambda text: DELAY.sub(lambda line: line[1] + value, text))


def is_effective(server: Server) -> bool:
    """Otherwise it gives the server the value, which Patroni would write only in its next cycle. A stopped server gets it at its start.

    A pause cannot bridge that time: PostgreSQL replays a commit whose delay has ended during the pause, whatever the delay is then.
    """
    if server.is_in_recovery() is None or server.execute(IS_HELD) == "t":
        return True
    with open(f"{configured_directory('data_dir')}/postgresql.conf", "a", encoding="utf-8") as file:
        file.write(f"recovery_min_apply_delay = {HELD_DELAY}\n")
    server.execute("SELECT pg_reload_conf()")
    return False


def configured_delay() -> str | None:
    with open(PATRONI_CONFIGURATION, encoding="utf-8") as file:
        return line[2] if (line := DELAY.search(file.read())) else None


def hold(server: Server) -> None:
    if not (delay := configured_delay()) or as_postgres(server.is_in_recovery) is False:
        raise Refusal("extract_not_delayed")
    if as_postgres(lambda: is_effective(server)) and delay == HELD_DELAY and os.path.exists(HOLD):
        return
    if not os.path.exists(HOLD):
        write_durably(HOLD, delay)
    set_delay(HELD_DELAY)
    began = changed = time.monotonic()
    while True:
        if not as_postgres(lambda: is_effective(server)):
            changed = time.monotonic()
        elif time.monotonic() > changed + STABLE_SECONDS:
            return
        if changed > began + HOLD_SECONDS:
            raise Refusal("extract_not_held", HOLD_SECONDS)
        time.sleep(0.1)


def release() -> bool:
    """Returns whether the replica was held."""
    if not os.path.exists(HOLD):
        return False
    with open(HOLD, encoding="utf-8") as file:
        set_delay(file.read())
    os.unlink(HOLD)
    subprocess.run(["sync", os.path.dirname(HOLD)], check=True)
    return True


def seconds_of(delay: str) -> int:
    value = re.search(r"([0-9]+)([a-z]*)", delay)
    return int(int(value[1]) * UNITS.get(value[2], 0)) if value else 0


def describe_hold() -> dict[str, int | bool]:
    """Returns the `ReplayHold` of src/health/replication.rs."""
    size = 0
    with contextlib.suppress(OSError), os.scandir(f"{configured_directory('data_dir')}/pg_wal") as entries:
        size = sum(entry.stat().st_size for entry in entries if wal.SEGMENT.fullmatch(entry.name))
    seconds = max(0, int(time.time() - os.path.getmtime(HOLD)))
    # PostgreSQL counts the delay from the pending commit, which was up to one regular delay old when the hold began.
    with open(HOLD, encoding="utf-8") as file:
        left = max(0, min(VALID_SECONDS, seconds_of(HELD_DELAY) - seconds_of(file.read())) - seconds)
    return {"seconds": seconds, "seconds_left": left, "wal_bytes": size, "is_effective": configured_delay() == HELD_DELAY and left > 0}


def abandoned_wal(history: str, seconds: float) -> str | None:
    """Returns the LSN at which the cluster has left the replica's timeline, if the replica has a record after it.

    `history` is Patroni's list of the timelines that have ended.
    """
    directory = f"{configured_directory('data_dir')}/pg_wal"
    timeline = max((wal.timeline_of(name) for name in os.listdir(directory) if wal.SEGMENT.fullmatch(name)), default=0)
    for fork in (wal.format_lsn(entry[1]) for entry in json.loads(history) if entry[0] == timeline):
        command = [f"{configured_directory('bin_dir')}/pg_waldump", "-p", directory, "-t", str(timeline), "-s", fork, "-n", "1"]
        if b"rmgr: " in subprocess.run(command, capture_output=True, user="postgres", extra_groups=[], timeout=seconds).stdout:
            return fork
    return None
