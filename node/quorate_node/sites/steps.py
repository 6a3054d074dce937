"""The steps that demote and promote a site. Patroni does the work, and these steps wait for its result."""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

from ..common.texts import Refusal
from ..patroni import control as patroni_control
from ..patroni import members
from ..patroni.client import PRIMARY_ROLES, is_rewinding
from ..patroni.configuration import configured_directory
from ..pgbackrest import spool
from ..pgbackrest.site import Site
from ..postgresql import wal
from ..postgresql.installation import Installation
from ..postgresql.privileges import as_postgres
from ..postgresql.sql import Server, control_data
from . import archive, lost_slots

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..protocol import LocalPatroni, SiteStep, SiteStepInvalidateSlots

POLL_SECONDS = 0.02
# How long Patroni may take to begin a demotion, and a promotion may make no progress.
PATRONI_SECONDS = 120
# How long crash recovery may take. It reports no position.
RECOVERY_SECONDS = 3600
# How long the standby site may replay nothing before the switchover returns to the old site.
STALL_SECONDS = 15

# `reserve-timelines.py` skips as many timeline numbers as this file says.
OTHER_SITE_LOST = "/run/quorate-site-lost"
# Recovery follows the highest timeline that it finds, so the active site must pass every number that the lost site may have used.
SKIPPED_BY_STANDBY = 10
# The site that replaced a fenced one has skipped numbers itself.
SKIPPED_BY_FENCED_SITE = 3 * SKIPPED_BY_STANDBY


def patch_configuration(patroni: LocalPatroni, patch: dict[str, object]) -> None:
    response = patroni_control.send({**patroni, "seconds": 30, "operation": {"kind": "wake"}}, "PATCH", "/config", patch)
    if response["status"] != 200:
        raise OSError(f"Patroni has answered PATCH /config with HTTP status {response['status']}: {response['body']}")


def status(url: str) -> dict[str, Any]:
    return members.get(f"{url}/patroni", 5) or {}


def replayed(member: dict[str, Any]) -> int:
    position: int = member.get("xlog", {}).get("replayed_location") or 0
    return position


def control() -> dict[str, str]:
    return control_data(Installation(configured_directory("bin_dir"), 0), configured_directory("data_dir"))


def shutdown_checkpoint(fields: dict[str, str]) -> int | None:
    """Returns the location of the last checkpoint if a clean shutdown wrote it. Only such a checkpoint begins at its own record."""
    location = fields["Latest checkpoint location"]
    return wal.parse_lsn(location) if location == fields["Latest checkpoint's REDO location"] else None


def await_shutdown(earlier_checkpoint: int | None) -> int | None:
    """Patroni starts the server again as a standby, so the state `shut down` itself can be missed."""
    deadline = time.monotonic() + PATRONI_SECONDS
    while True:
        fields = control()
        state, checkpoint = fields["Database cluster state"], shutdown_checkpoint(fields)
        if checkpoint not in (None, earlier_checkpoint):
            return checkpoint
        if "recovery" in state:
            return None
        # The stop hook ends a shutdown that makes no progress.
        if state == "shutting down" and os.path.exists(f"{configured_directory('data_dir')}/postmaster.pid"):
            deadline = time.monotonic() + PATRONI_SECONDS
        if time.monotonic() > deadline:
            raise Refusal("site_not_demoted")
        time.sleep(POLL_SECONDS)


def demote(patroni: LocalPatroni, patch: dict[str, object]) -> int | None:
    if status(patroni["url"]).get("role") != "primary":
        raise Refusal("site_not_primary")
    earlier = as_postgres(lambda: shutdown_checkpoint(control()))
    patch_configuration(patroni, patch)
    return as_postgres(lambda: await_shutdown(earlier))


def catch_up(patroni: LocalPatroni, lsn: int) -> None:
    highest, deadline = 0, time.monotonic() + STALL_SECONDS
    while (position := replayed(status(patroni["url"]))) < lsn:
        if position > highest:
            highest, deadline = position, time.monotonic() + STALL_SECONDS
        if time.monotonic() > deadline:
            raise Refusal("site_behind", wal.format_lsn(highest), wal.format_lsn(lsn))
        time.sleep(POLL_SECONDS)


def await_primary(url: str, roles: tuple[str, ...] = PRIMARY_ROLES) -> str:
    """Returns the member that holds the leader lock, once it runs in one of these roles. Another one than this node may have the lock."""
    began = time.monotonic()
    highest, deadline = 0, began + PATRONI_SECONDS
    while time.monotonic() < deadline:
        listed = (members.get(f"{url}/cluster", 5) or {}).get("members", [])
        if any(member.get("state") == "starting" for member in listed) or is_rewinding():
            deadline = max(deadline, min(time.monotonic(), began + RECOVERY_SECONDS) + PATRONI_SECONDS)
        for leader in (member for member in listed if member["role"] in ("leader", "promoted", *roles)):
            own = status(leader["api_url"].removesuffix("/patroni"))
            if own.get("role") in roles and own.get("state") == "running":
                return str(leader["name"])
            if replayed(own) > highest:
                highest, deadline = replayed(own), time.monotonic() + PATRONI_SECONDS
        time.sleep(3 * POLL_SECONDS)
    raise Refusal("upgrade_no_patroni")


def skip_timelines(count: int) -> None:
    """Makes this node's next promotion skip at least this many numbers."""
    Path(OTHER_SITE_LOST).write_text(str(max(count, int(spool.read_text(OTHER_SITE_LOST) or 0))), encoding="ascii")
    os.chmod(OTHER_SITE_LOST, 0o644)


def replace_lost_site(patroni: LocalPatroni, patch: dict[str, object]) -> str:
    """Returns the name of the primary."""
    skip_timelines(SKIPPED_BY_STANDBY)
    patch_configuration(patroni, patch)
    primary = await_primary(patroni["url"])
    os.unlink(OTHER_SITE_LOST)
    # This marks the backup repository now, instead of at the timer's next run. A cluster without backups has no such unit.
    subprocess.call(["systemctl", "start", "--no-block", "quorate-backup.service"], stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    return primary


def restart(patroni: LocalPatroni, installation: Installation) -> None:
    """Restarts PostgreSQL, and waits until it has replayed as much as before. The node keeps the leader lock."""
    position = replayed(status(patroni["url"]))
    as_postgres(lambda: archive.prepare_restart(installation, configured_directory("data_dir")))
    # Patroni would otherwise give up the lock after `primary_start_timeout`.
    body: dict[str, object] = {"timeout": RECOVERY_SECONDS}
    response = patroni_control.send({**patroni, "seconds": RECOVERY_SECONDS, "operation": {"kind": "wake"}}, "POST", "/restart", body)
    deadline = time.monotonic() + RECOVERY_SECONDS
    if response["status"] != 200 and status(patroni["url"]).get("state") != "starting":
        raise OSError(f"Patroni could not restart PostgreSQL: {response['body']}")
    while status(patroni["url"]).get("state") == "starting" and time.monotonic() < deadline:
        time.sleep(1)
    catch_up(patroni, position)


def invalidate_slots(step: SiteStepInvalidateSlots) -> list[str]:
    server, url = Server(Installation(configured_directory("bin_dir"), step["port"]), seconds=60), step["patroni"]["url"]
    if as_postgres(lambda: lost_slots.write(server, configured_directory("data_dir"), step["slots"], step["keeps_valid"])):
        was_streaming = status(url).get("replication_state") == "streaming"
        restart(step["patroni"], server.site)
        # The primary sends its last WAL only to a standby that is connected when it shuts down.
        deadline = time.monotonic() + STALL_SECONDS
        while was_streaming and status(url).get("replication_state") != "streaming" and time.monotonic() < deadline:
            time.sleep(0.2)
    return as_postgres(lambda: lost_slots.missing(server, step["slots"]))


def backup_site() -> Site:
    return Site("", configured_directory("bin_dir"))


def search_archive() -> object:
    began = time.monotonic()
    try:
        return as_postgres(lambda: archive.search(backup_site()))
    except (OSError, Refusal) as error:
        is_hung = time.monotonic() - began >= archive.SEARCH_SECONDS
        return {"wal": {"unreadable": f"no response within {archive.SEARCH_SECONDS} s" if is_hung else str(error)}}


def promote(patroni: LocalPatroni, patch: dict[str, object], is_other_site_lost: bool, port: int) -> str:
    installation, data = Installation(configured_directory("bin_dir"), port), configured_directory("data_dir")
    if is_other_site_lost:
        if as_postgres(lambda: archive.drop_unreached_timelines(installation, data)):
            restart(patroni, installation)
        return replace_lost_site(patroni, patch)
    patch_configuration(patroni, patch)
    return await_primary(patroni["url"])


def perform(step: SiteStep) -> object:
    if step["kind"] == "demote":
        return demote(step["patroni"], step["patch"])
    if step["kind"] == "promote":
        return promote(step["patroni"], step["patch"], step["is_other_site_lost"], step["port"])
    if step["kind"] == "catch_up":
        catch_up(step["patroni"], step["lsn"])
        return None
    if step["kind"] == "search_archive":
        return search_archive()
    if step["kind"] == "replay_archive":
        return as_postgres(lambda: archive.replay(backup_site(), step["end"]))
    if step["kind"] == "invalidate_slots":
        return invalidate_slots(step)
    if step["kind"] == "drop_logical_slots":
        return as_postgres(lambda: Server(Installation(configured_directory("bin_dir"), step["port"])).execute(lost_slots.DROP_UNUSED))
    from . import rejoin

    return rejoin.perform(step)
