"""The steps of a restore before and after the recovery. src/protocol/restore.rs describes each one."""

from __future__ import annotations

import contextlib
import fcntl
import glob
import json
import os
import signal
import subprocess
import sys
import time

from ..common.texts import Refusal, notice
from ..pgbackrest import client as pgbackrest
from ..pgbackrest import gaps, rescue
from ..pgbackrest.records import Records
from ..postgresql import side_copy, wal
from ..postgresql.psql import SqlError
from ..postgresql.sql import Server, control_data
from . import damage, planning, recovery, slots
from .directories import Directories, ensure_replaceable, remove_file, remove_recovery_files, tablespaces
from .server import TemporaryServer
from .timelines import Timelines

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..pgbackrest.site import Site
    from ..protocol import CopyState, Restored, RestoreState, Shortfall, Verified
    from .records import Plan, Slot

NOTE = "INSERT INTO quorate.backup (kind, said) VALUES (:'kind', :'said') ON CONFLICT (kind) DO UPDATE SET at = now(), said = excluded.said"

# A test replaces the earlier ones that it has covered. The segments are compared without their timelines.
FORGET_TESTS = """
DELETE FROM quorate.backup WHERE kind LIKE 'tried %'
    AND (:'coverage' = 'latest' OR substr(kind, 15) COLLATE "C" <= substr(:'coverage', 9))
"""

UTC_TEXT = "SELECT to_char({} AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US+00') {}"

# The copy knows only the restores before its target. Its new timeline needs a backup of its own.
RECORD_RESTORES = """
INSERT INTO quorate.backup (kind, at, said)
SELECT 'left ' || abandoned_timeline, to_timestamp(performed), to_timestamp(target)::text
FROM json_to_recordset(:'restores') AS (abandoned_timeline int, performed float8, target float8) ON CONFLICT (kind) DO NOTHING;
DELETE FROM quorate.backup WHERE kind IN ('full', 'incr', 'began', 'running', 'failed', 'failures');
"""

# A publisher never sends a change again that the subscription has confirmed, and the original may still use its slot. Without a slot,
# PostgreSQL refuses to enable a subscription. ALTER SUBSCRIPTION would need a session in each database, and fire its event triggers.
DETACH_SUBSCRIPTIONS = "UPDATE pg_subscription SET subenabled = false, subslotname = NULL"

COPY_SCRIPT = "/etc/patroni/copy"

BACKUP_WAIT_SECONDS = 10

# The shutdown checkpoint can take longer than systemd waits for Patroni.
SHUTDOWN_SECONDS = 300
# How long Patroni may take to request a shutdown.
STOP_REQUEST_SECONDS = 10
# A replica whose disk hangs must not hold up the restore.
FLUSH_SECONDS = 600


def status(site: Site, is_held: bool) -> RestoreState:
    directories, in_recovery = Directories(site.data), Server(site).is_in_recovery()
    copy: CopyState | None = None
    if plan := directories.plan():
        is_running = TemporaryServer(site).is_running() and not recovery.why_outdated(site, plan) and not recovery.needs_replay(plan)
        copy = {
            "target": plan["target"],
            "timeline": plan["timeline"],
            "resolution": plan.get("resolution"),
            "purpose": plan["purpose"],
            "stage": plan["stage"],
            "is_released": plan["is_released"],
            "is_running": is_running,
            "expected_loss": damage.warning(loss) if (loss := plan.get("planned_loss") or plan.get("expected_loss")) else None,
        }
    return {
        "role": "stopped" if in_recovery is None else "replica" if in_recovery else "leader",
        "has_data": directories.has_data(),
        # A new replica gets pg_control last.
        "can_start": directories.has_data() and os.path.exists(f"{site.data}/global/pg_control"),
        "has_previous_data": directories.has_previous_data() or (os.path.exists(directories.taken) and os.path.exists(directories.copy)),
        "is_held": is_held,
        "copy": copy,
    }


def check_replaceable(site: Site) -> None:
    ensure_replaceable(site.data)
    Directories(site.data).ensure_no_previous_data()


def check_no_backup(site: Site) -> None:
    """Replacing the data would abort a running backup."""
    deadline = time.monotonic() + BACKUP_WAIT_SECONDS
    for path in glob.glob(glob.escape(f"{site.options.get('lock-path', '/tmp/pgbackrest')}/{site.stanza}") + "-backup*.lock"):
        while True:
            try:
                with open(path, "rb") as file:
                    fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
                break
            except FileNotFoundError:
                break
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise Refusal("backup_running", site.node) from None
                time.sleep(0.2)


def mark(site: Site, target: str) -> None:
    """Commits a transaction and archives it. A recovery target can only be found if the archive has a later commit."""
    planning.ensure_mounted(site)
    if planning.repository_id(site) is not None:
        Server(site).execute(NOTE, kind="restore", said=target)
        pgbackrest.run(site, "check")
        # After a switchover, the former leader may not have archived its last segments yet. Planning reports any remaining gap.
        repository = Server(site).execute("SELECT said FROM quorate.backup WHERE kind = 'repository'").partition(" ")[2]
        with contextlib.suppress(OSError), contextlib.redirect_stdout(sys.stderr):
            gaps.close(site, Records(site, repository), resume=True)


def list_slots(site: Site, target: str) -> list[Slot]:
    """After a restore in place has stopped the cluster, only its plan has the slots."""
    if Server(site).is_in_recovery() is not None:
        return slots.invalidated(slots.read(site), target)
    plan = Directories(site.data).plan()
    return slots.invalidated(plan["live"]["slots"], target) if plan else []


def checkpoint(site: Site) -> None:
    """Shortens the shutdown of the leader."""
    if Server(site).is_in_recovery() is False:
        Server(site).execute("CHECKPOINT")


def flush(site: Site) -> None:
    """Shortens the shutdown of a replica and the promotion of the copy. Both also work without it, so errors are ignored."""
    directories = Directories(site.data)
    if Server(site).is_in_recovery():
        with contextlib.suppress(SqlError):
            Server(site, seconds=FLUSH_SECONDS).execute("CHECKPOINT")
    if (plan := directories.plan()) and TemporaryServer(site).is_running():
        with contextlib.suppress(SqlError):
            TemporaryServer(site).execute("CHECKPOINT")
        # A restartpoint is skipped if no checkpoint was replayed since the last one.
        subprocess.run(["sync", "--file-system", directories.copy, *plan["locations"]], capture_output=True)


def abort_shutdown(site: Site) -> None:
    """Keeps a standby from writing its dirty buffers. It has flushed its WAL, so its next start recovers them."""
    deadline = time.monotonic() + STOP_REQUEST_SECONDS
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        while os.path.exists(f"{site.data}/standby.signal") and side_copy.is_running(site.data) and time.monotonic() < deadline:
            with open(f"{site.data}/postmaster.pid", encoding="utf-8") as file:
                lines = [line.strip() for line in file]
            # Patroni would start the server again if it had not requested the shutdown.
            if "stopping" in lines:
                return os.kill(int(lines[0]), signal.SIGQUIT)
            time.sleep(0.05)


def record_test(site: Site, coverage: str) -> None:
    if planning.repository_id(site) is not None:
        kind = "tried" if coverage == "latest" else f"tried {coverage}"
        Server(site).execute(f"BEGIN; {FORGET_TESTS}; {NOTE}; COMMIT", coverage=coverage, kind=kind, said="")


def recovered_plan(site: Site, expected_time: str | None = None) -> Plan:
    plan = Directories(site.data).plan()
    if not plan or plan["stage"] != "recovered" or expected_time not in (None, plan["time"]) or not TemporaryServer(site).is_running():
        raise Refusal("copy_replaced")
    return plan


def is_other_cluster(site: Site, plan: Plan) -> bool:
    """An earlier copy has the same system identifier as the original."""
    control = control_data(site, Directories(site.data).copy)
    return site.is_read_only or int(control["Database system identifier"]) != plan["live"]["system_id"]


def coverage(plan: Plan, position: wal.Position) -> str:
    """Returns how much of the cluster's own history a recovery has tested."""
    backup, live = plan["backup"], plan["live"]
    if not backup or (live["owns_backups"] and backup["timeline"] != live["timeline"]):
        return "-"
    segment_bytes = live["segment_bytes"]
    return "latest" if plan["target"] == "latest" else wal.segment_name(position.timeline, position.lsn // segment_bytes, segment_bytes)


def describe(site: Site) -> Restored:
    plan, server = recovered_plan(site), TemporaryServer(site)
    reached, backup, loss, notes = plan["target"], plan["backup"], plan.get("loss"), []
    shortfall: Shortfall | None = None
    if loss:
        reached, refusal = loss["since"], damage.refusal(loss)
        shortfall = {"loss": loss, "warning": damage.warning(loss), "refusal": notice(refusal.token, *refusal.values)}
    elif reached == "undo":
        reached = server.execute(UTC_TEXT.format("checkpoint_time", "FROM pg_control_checkpoint()"))
    elif reached == "latest" and backup:
        reached = server.execute(UTC_TEXT.format("coalesce(pg_last_xact_replay_timestamp(), now())", ""))
    if not plan["live"]["owns_backups"]:
        planning.ensure_no_tables(site)
        notes.append(notice("copied_cluster" if site.is_read_only else "former_cluster", site.stanza))
    position, other_timelines = server.position(), backup["other_timelines"] if backup else []
    if other_timelines:
        notes.append(notice("other_timelines", ", ".join(map(str, other_timelines))))
    if backup:
        notes.append(notice("position", str(position.timeline), wal.format_lsn(position.lsn)))
    if backup and not loss:
        replayed = plan.get("last_transaction") or server.execute("SELECT pg_last_xact_replay_timestamp()")
        notes.append(notice("last_transaction", replayed) if replayed else notice("no_transaction"))
    plan["time"], plan["is_released"] = reached, False
    Directories(site.data).save(plan)
    return {
        "time": reached,
        "timeline": position.timeline,
        "other_timelines": other_timelines,
        "is_other_cluster": is_other_cluster(site, plan),
        "shortfall": shortfall,
        "coverage": coverage(plan, position),
        "notes": notes,
    }


def verify(site: Site, expected_time: str) -> Verified:
    """Checks the copy and the repository before the outage begins."""
    directories, plan = Directories(site.data), recovered_plan(site, expected_time)
    if refusal := recovery.why_outdated(site, plan):
        raise refusal
    info = pgbackrest.info(site)
    if not info.archive_id:
        raise Refusal("no_backup")
    if directories.has_data():
        plan["live"] = planning.read_live(site)
        # Archiving would fail in the same way after PostgreSQL has stopped.
        if info.system_id == plan["live"]["system_id"] and not site.is_read_only:
            pgbackrest.run(site, "check")
    directories.save(plan)
    return {
        "is_other_cluster": info.system_id != plan["live"]["system_id"] or site.is_read_only,
        "is_in_place": plan["purpose"] == "in_place",
        "verifiers": plan["live"].get("verifiers", {}),
    }


def wait_for_shutdown(site: Site) -> None:
    deadline = time.monotonic() + SHUTDOWN_SECONDS
    while True:
        try:
            with open(f"{site.data}/postmaster.pid", encoding="utf-8") as file:
                pid = file.readline().strip()
        except FileNotFoundError:
            return
        if not os.path.exists(f"/proc/{pid}/cwd") or time.monotonic() > deadline:
            raise Refusal("not_shut_down", site.data)
        time.sleep(0.2)


def archive_remaining(site: Site) -> None:
    wait_for_shutdown(site)
    if Directories(site.data).has_data():
        rescue.archive_remaining(site)


def read_stopped_data(site: Site, plan: Plan) -> None:
    """Updates the plan from the live data after its shutdown."""
    if Directories(site.data).has_data():
        wait_for_shutdown(site)
        control = control_data(site, site.data)
        live = plan["live"]
        live["timeline"], live["limits"] = int(control["Latest checkpoint's TimeLineID"]), planning.limits(control)
        live["history"] = planning.history_file(site, live["timeline"])


def take_data(site: Site) -> None:
    directories = Directories(site.data)
    plan = directories.plan()
    if not plan or plan["purpose"] != "in_place" or not plan["backup"]:
        raise Refusal("copy_replaced")
    if directories.has_data():
        read_stopped_data(site, plan)
        # A tablespace may have been created since the plan was made.
        plan["locations"] = sorted({*plan["locations"], *tablespaces(site.data).values()})
        directories.save(plan)
        directories.take_data()


def highest_timeline(site: Site, plan: Plan) -> int:
    """Returns the highest timeline in use. The replicas have archived their remaining WAL, which can include a timeline of their own."""
    archive_id = plan["backup"]["archive_id"] if plan["backup"] else pgbackrest.info(site).with_earlier_entries().archive_id
    if not archive_id:
        raise Refusal("no_backup")
    return max([plan["live"]["timeline"], *Timelines(site, archive_id, plan["live"]["segment_bytes"]).numbers])


def promote(site: Site, expected_time: str, roles_sql: str) -> None:
    """The holding directories must be mounted."""
    directories, server, plan = Directories(site.data), TemporaryServer(site), recovered_plan(site, expected_time)
    read_stopped_data(site, plan)
    live, backup = plan["live"], plan["backup"]
    # The abandoned timeline has the changes after the target. In a new cluster, that is the last timeline of the lost cluster.
    abandoned: int | None = live["timeline"]
    if is_other_cluster(site, plan):
        abandoned = backup["timeline"] if backup and (plan["target"] != "latest" or plan.get("loss")) else None
    last_timeline = highest_timeline(site, plan)
    # From here on, the copy cannot be recovered further. `swap` is requested only after this step has succeeded.
    plan["stage"] = "promoted"
    directories.save(plan)
    server.promote(last_timeline)
    server.execute(roles_sql)
    server.execute(DETACH_SUBSCRIPTIONS)
    server.execute(RECORD_RESTORES, restores=json.dumps(live["restores"]))
    if abandoned is not None:
        server.execute(NOTE, kind=f"left {abandoned}", said=expected_time)
    server.execute(NOTE, kind="tried", said="")
    if site.is_read_only:
        server.execute("DELETE FROM quorate.backup")
    server.stop("fast")
    slots.invalidate(server, plan)
    # pg_control records the limits of the last start, and Patroni would not start the server with lower values.
    if planning.limits(control_data(site, directories.copy)) != live["limits"]:
        if not server.start(live["limits"], lambda: None, slots.required_settings(server, plan)):
            raise server.failure()
        server.stop("fast")
    # Patroni must use the dynamic configuration in etcd, not the restored copy of it.
    remove_file(f"{directories.copy}/patroni.dynamic.json")
    remove_recovery_files(directories.copy)


def empty(site: Site) -> None:
    wait_for_shutdown(site)
    recovery.discard(site)
    Directories(site.data).empty()


def keep(site: Site) -> None:
    """Lets the next restore reuse or overwrite the copy. The previous data of an undo is moved back."""
    directories = Directories(site.data)
    plan = directories.plan()
    if not plan or plan["target"] == "undo" or not os.path.exists(directories.copy):
        recovery.discard(site)
    else:
        plan["is_released"] = True
        directories.save(plan)


def forget(site: Site) -> None:
    recovery.discard(site)
    Directories(site.data).delete_previous_data()


def forget_unless_rewound(site: Site) -> None:
    """The script can be from an earlier release, or from the user's own template."""
    with open(COPY_SCRIPT, "rb") as script:
        if b"quorate-backup rewind " not in script.read():
            forget(site)
