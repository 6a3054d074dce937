"""The steps that stop a former active site, keep its data, and start it as the standby."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import time

from ..common import process
from ..common.texts import Refusal
from ..patroni import members
from ..patroni.client import is_rewinding
from ..patroni.configuration import PATRONI_CONFIGURATION, configured_directory
from ..patroni.edit import edit_configuration
from ..pgbackrest import site_mark
from ..pgbackrest.site import STATE
from ..postgresql import side_copy, wal
from ..postgresql.privileges import as_postgres
from . import guard, ports, steps

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import SiteStep, StoppedData

STOP_SECONDS = 1500
# The free space that must remain after the copy, as a fraction of the file system.
RESERVE = 0.1

# With these settings, the user can start the copy next to the running server. It runs no subscription and no scheduled job.
COPY_SETTINGS = """
# Added by quorate.
listen_addresses = ''
port = 55432
archive_mode = off
synchronous_standby_names = ''
shared_buffers = 128MB
max_logical_replication_workers = 0
max_worker_processes = 0
"""


def stop_server() -> None:
    """Patroni leaves the server running in maintenance mode, or if it had crashed."""
    data, pg_ctl = configured_directory("data_dir"), f"{configured_directory('bin_dir')}/pg_ctl"
    for mode in ("fast", "immediate"):
        if side_copy.is_running(data):
            subprocess.call([pg_ctl, "stop", "-s", "-D", data, "-m", mode], stdin=subprocess.DEVNULL)
    if side_copy.is_running(data):
        raise OSError("could not stop PostgreSQL")


def fence(is_urgent: bool = False) -> None:
    # A host that was destroyed or reinstalled has no server to stop.
    if not os.path.exists(PATRONI_CONFIGURATION):
        return
    guard.touch(members.FENCE)
    guard.remove(members.HELD)
    if is_urgent:
        # The stop of Patroni begins with a checkpoint, during which the server would accept writes.
        command = [f"{configured_directory('bin_dir')}/pg_ctl", "stop", "-sW", "-m", "fast", "-D", configured_directory("data_dir")]
        as_postgres(lambda: subprocess.call(command, stdin=subprocess.DEVNULL))
    process.run(["systemctl", "stop", "patroni.service"], STOP_SECONDS)
    as_postgres(stop_server)


def unfence() -> bool:
    """Returns whether the node was fenced.

    The caller has given the site its new role, which Patroni's local copy of the configuration does not show yet.
    """
    was_fenced = os.path.exists(members.FENCE)
    guard.touch(guard.CHECKED)
    for path in (members.FENCE, f"{STATE}/{site_mark.REPLACED}"):
        guard.remove(path)
    process.run(["systemctl", "start", "patroni.service"], STOP_SECONDS)
    return was_fenced


def inspect(history: list[list[object]]) -> StoppedData | None:
    """`history` has the end of each timeline of the active site, as Patroni lists it."""
    data = configured_directory("data_dir")
    if not os.path.exists(f"{data}/global/pg_control"):
        return None
    fields = steps.control()
    timeline = max((wal.timeline_of(name) for name in os.listdir(f"{data}/pg_wal") if wal.SEGMENT.fullmatch(name)), default=1)
    lsn = max(wal.parse_lsn(fields[name]) for name in ("Latest checkpoint location", "Minimum recovery ending location"))
    # Without a clean shutdown, the end of the WAL is unknown.
    is_clean = fields["Database cluster state"] == "shut down"
    is_contained = is_clean and any(entry[0] == timeline and isinstance(entry[1], int) and entry[1] > lsn for entry in history)
    return {"timeline": timeline, "was_primary": not os.path.exists(f"{data}/standby.signal"), "lsn": lsn, "is_contained": is_contained}


def keep_data(suffix: str) -> str:
    """Copies the data directory with its WAL and its tablespaces into one directory."""
    data = configured_directory("data_dir")
    target = f"{data}.before-rejoin-{suffix}"
    if os.path.exists(target):
        return target
    partial = f"{target}.partial"
    shutil.rmtree(partial, ignore_errors=True)
    needed = int(subprocess.run(["du", "-sLB1", f"{data}/"], capture_output=True, check=True).stdout.split()[0])
    disk = shutil.disk_usage(os.path.dirname(data))
    if needed > disk.free - disk.total * RESERVE:
        raise Refusal("site_no_space", needed >> 20, os.path.dirname(data), disk.free >> 20)
    result = subprocess.run(["cp", "-aL", "--reflink=auto", f"{data}/.", partial], capture_output=True, encoding="utf-8", errors="replace")
    if result.returncode != 0:
        raise OSError(result.stderr.strip())
    for name in ("postmaster.pid", "standby.signal"):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{partial}/{name}")
    with open(f"{partial}/postgresql.auto.conf", "a", encoding="utf-8") as file:
        file.write(COPY_SETTINGS + ("allow_in_place_tablespaces = on\n" if os.listdir(f"{partial}/pg_tblspc") else ""))
    subprocess.run(["sync", "-f", partial], check=True)
    os.rename(partial, target)
    subprocess.run(["sync", os.path.dirname(target)], check=True)
    return target


def perform(step: SiteStep) -> object:
    if step["kind"] == "inspect":
        history = (members.get(f"{step['active_url']}/history", 10) or []) if step["active_url"] else []
        return as_postgres(lambda: inspect(history))
    if step["kind"] == "keep_data":
        return as_postgres(lambda: keep_data(step["suffix"]))
    if step["kind"] == "reactivate":
        steps.skip_timelines(steps.SKIPPED_BY_FENCED_SITE)
        unfence()
        return steps.await_primary(step["patroni"]["url"], ("standby_leader",))
    if step["kind"] == "edit_configuration":
        edit_configuration(step["patch"])
    elif step["kind"] == "fence":
        fence()
    elif step["kind"] == "fence_after_rewind":
        deadline = time.monotonic() + STOP_SECONDS
        while is_rewinding():
            if time.monotonic() > deadline:
                raise Refusal("site_rewinding")
            time.sleep(1)
        fence()
    elif step["kind"] == "unfence":
        return unfence()
    elif step["kind"] == "close_ports":
        ports.close(waits=True)
    elif step["kind"] == "open_ports":
        ports.reopen()
    else:
        raise ValueError(f"unknown step: {step['kind']}")
    return None
