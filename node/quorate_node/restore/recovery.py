"""Creates the restored copy. Each stage is recorded in the plan, so an interrupted restore continues where it stopped."""

from __future__ import annotations

import contextlib
import os
import shutil

from ..common.files import write_durably
from ..common.texts import Refusal
from ..pgbackrest import owner, restore_command
from ..postgresql import wal
from ..postgresql.privileges import COPY_HOLDING, PREVIOUS_HOLDING
from ..postgresql.psql import SqlError
from ..postgresql.sql import Server, control_data
from . import damage, files, planning, replay, space, target
from .directories import Directories, ensure_replaceable, remove_tree, tablespaces, version_directories
from .server import TemporaryServer
from .timelines import Timelines

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..common.progress import Progress
    from ..pgbackrest.site import Site
    from ..protocol import RestoreStepPrepare, WalLoss
    from .records import ChosenBackup, Live, Plan


def discard(site: Site) -> None:
    """Stops the temporary server, and deletes the copy. The previous data of an undo is moved back instead."""
    directories = Directories(site.data)
    TemporaryServer(site).stop("fast" if os.path.exists(directories.taken) else "immediate")
    directories.discard()


def new_plan(request: RestoreStepPrepare, live: Live, locations: list[str]) -> Plan:
    return {
        "target": request["target"],
        "timeline": request["timeline"],
        "resolution": request.get("resolution"),
        "purpose": request["purpose"],
        "stage": "planned",
        "is_released": False,
        "live": live,
        "locations": locations,
        "backup": None,
        "settings": None,
        "time": None,
    }


def why_outdated(site: Site, plan: Plan) -> Refusal | None:
    """Returns the reason if a copy with the target `latest` has stopped following the cluster."""
    if plan["target"] != "latest":
        return None
    live, backup, timeline = plan["live"], plan["backup"], plan["live"]["timeline"]
    if Directories(site.data).has_data():
        if tablespaces(site.data) != live["tablespaces"]:
            return Refusal("tablespaces_changed")
        with contextlib.suppress(SqlError):  # PostgreSQL may be stopped.
            timeline = Server(site).select(planning.TIMELINE)
    if backup and plan["timeline"] is None and live["owns_backups"] and timeline != backup["timeline"]:
        return Refusal("timeline_changed")
    # An earlier release accepted a recovery that had ended before the last segment.
    if backup and plan["stage"] == "recovered" and "loss" not in plan:
        if (TemporaryServer(site).last_fetched() or "") < backup["newest_segment"]:
            return Refusal("copy_replaced")
    return None


def has_ended_early(plan: Plan) -> bool:
    """Returns whether a run has left the copy before its target. The archive may have been repaired since, or have a newer backup."""
    return plan["is_released"] and bool(plan.get("loss"))


def needs_replay(plan: Plan) -> bool:
    """Returns whether the next run must continue the recovery of a kept copy. Its `latest` is later than that of the last run."""
    return has_ended_early(plan) or (plan["is_released"] and plan["target"] == "latest")


def advance_target(site: Site, plan: Plan) -> None:
    """Moves the target `latest` to the segment that is the last one now."""
    if (backup := plan["backup"]) and plan["target"] == "latest":
        newest = Timelines(site, backup["archive_id"], plan["live"]["segment_bytes"]).newest_segment(planning.history_of(backup))
        backup["newest_segment"] = max(backup["newest_segment"], newest or "", key=lambda name: name[8:])


def plan_restore(site: Site, request: RestoreStepPrepare, progress: Progress, older_than: str | None = None) -> Plan:
    """Returns the stored plan if it can be continued, or else stores a new one. It changes no live data."""
    directories, recovery_target, purpose = Directories(site.data), request["target"], request["purpose"]
    plan, has_data = directories.plan(), directories.has_data()
    has_same_target = plan is not None and (plan["target"], plan["timeline"]) == (recovery_target, request["timeline"])
    has_same_target &= target.limit_of(plan.get("resolution") if plan else None) == target.limit_of(request.get("resolution"))
    was_taken = plan is not None and plan["purpose"] == "in_place" and not has_data
    if plan and not plan["is_released"] and plan["purpose"] != "scheduled" and not (has_same_target and plan["purpose"] == purpose):
        raise Refusal("busy")
    if was_taken and purpose != "in_place":
        raise Refusal("busy")
    if not plan or "undo" in (recovery_target, plan["target"]) or plan["purpose"] == "scheduled" or (purpose == "in_place" and has_data):
        discard(site)
        plan = None
    reusable = plan if plan and has_same_target and not older_than and not why_outdated(site, plan) else None
    if plan and reusable and not has_ended_early(plan):
        if plan["stage"] == "recovered" or (plan["stage"] != "promoted" and not plan["is_released"]):
            if not plan["live"]["owns_backups"]:
                planning.ensure_no_tables(site)
            if plan["is_released"]:
                advance_target(site, plan)
            plan["purpose"], plan["is_released"], plan["resolution"] = purpose, False, request.get("resolution")
            directories.save(plan)
            return plan
    ensure_replaceable(site.data)
    if recovery_target == "undo":
        return plan_undo(site, request)
    if not was_taken:
        planning.ensure_mounted(site)
    live = plan["live"] if plan and was_taken else planning.read_live(site)
    try:
        new = new_plan(request, live, plan["locations"] if plan else [])
        return plan_backup(site, new, request["accepts_loss"], progress, older_than, reusable)
    except Exception:
        if not directories.plan():
            remove_tree(directories.state)
        raise


def can_continue(earlier: Plan, plan: Plan) -> bool:
    """Returns whether the replay of an earlier plan with the same target can continue, so that no file is restored again."""
    old, new = earlier["backup"], plan["backup"]
    if not old or not new or not has_ended_early(earlier) or earlier["stage"] not in ("copied", "recovered"):
        return False
    return (old["label"], old["timeline"], old["history"]) == (new["label"], new["timeline"], new["history"])


def plan_backup(site: Site, plan: Plan, accepts_loss: bool, progress: Progress, older_than: str | None, earlier: Plan | None) -> Plan:
    directories, live, is_in_place = Directories(site.data), plan["live"], plan["purpose"] == "in_place"
    if is_in_place and not live["owns_backups"]:
        raise Refusal("in_place_other_cluster")
    if plan["purpose"] == "replace" and not live["owns_backups"] and not site.is_read_only and not older_than:
        planning.ensure_no_tables(site)
        owner.await_silence(site)
    # pgBackRest needs a pg_control to read the archive, and deletes that of the copy during a restore.
    control = f"{directories.state}/control"
    if directories.has_data():
        os.makedirs(directories.state, 0o700, exist_ok=True)
        os.makedirs(f"{control}/global", 0o700, exist_ok=True)
        shutil.copyfile(f"{site.data}/global/pg_control", f"{control}/global/pg_control")
    while True:
        plan["backup"] = backup = planning.choose(site, plan, older_than)
        if not live["owns_backups"]:
            planning.ensure_no_tables(site)
        if not is_in_place and (shortage := space.shortage(site, backup["size"])):
            raise Refusal("no_space", shortage.needed_mib, shortage.free_mib)
        try:
            # Only the restored pg_control opens the archive of a lost cluster, so its target is searched for later.
            plan["settings"] = find_target(site, plan, backup, control, accepts_loss, progress) if live["owns_backups"] else None
            break
        except target.BackupTooLate:
            older_than = backup["label"]
    plan["locations"] = sorted({*plan["locations"], *backup["locations"], *live["tablespaces"].values()})
    for location in plan["locations"]:
        ensure_usable(site, location)
    TemporaryServer(site).stop("immediate")
    if earlier and can_continue(earlier, plan):
        plan["stage"] = "copied"
    directories.save(plan)
    return plan


def ensure_usable(site: Site, location: str) -> None:
    """The holding directory is mounted over the location, which must therefore neither contain the data nor move with it."""
    real, data = os.path.realpath(location), os.path.realpath(site.data)
    if os.path.commonpath([real, data]) in (real, data):
        raise Refusal("nested_tablespace", location)
    if not os.path.isdir(location) or not os.access(location, os.W_OK):
        raise Refusal("no_tablespace", location)


def plan_undo(site: Site, request: RestoreStepPrepare) -> Plan:
    directories, live = Directories(site.data), planning.read_live(site)
    if site.is_read_only or int(control_data(site, directories.previous)["Database system identifier"]) != live["system_id"]:
        raise Refusal("undo_other_cluster", directories.previous)
    if Server(site).is_in_recovery() is not False:
        raise Refusal("undo_not_leader", directories.previous, site.node)
    for location in tablespaces(directories.previous).values():
        # pg_rewind and `quorate reinit` empty the tablespace locations of a former leader.
        if not version_directories(f"{location}/{PREVIOUS_HOLDING}", directories.previous):
            raise Refusal("undo_no_tablespace", location)
    plan = new_plan(request, live, sorted(tablespaces(directories.previous).values()))
    # The previous data stays on its own timeline. It still needs the archive's history files: after an abandoned undo, one of its
    # timelines may have the same number as the cluster's.
    fetch = restore_command.archive_get(site, directories.copy)
    plan["settings"] = {"recovery_target_timeline": "current", "restore_command": f"test ! -e pg_wal/%f && {fetch}"}
    plan["stage"] = "copied"
    directories.take_previous_data()
    directories.save(plan)
    return plan


def fetch_command(site: Site, backup: ChosenBackup, segment_bytes: int) -> str:
    """Returns the restore_command. The history file that recovery follows is in pg_wal, so that it is the one that was planned with."""
    directories = Directories(site.data)
    other_history = f"exec {restore_command.archive_get(site, directories.copy)}"
    histories = f"case %f in {wal.history_name(backup['timeline'])}) exit 1 ;; *.history) {other_history} ;; esac"
    history, first = planning.history_of(backup), backup["first_segment"]
    return f"{histories}; {restore_command.along(site, history, first, segment_bytes, directories.copy, directories.state)}"


def expect_loss(plan: Plan, loss: WalLoss, accepts_loss: bool) -> None:
    """Keeps the earliest loss, because an older backup must pass the damage that has ruled out a newer one."""
    if not accepts_loss:
        raise damage.refusal(loss)
    plan["expected_loss"] = min(loss, plan.get("expected_loss", loss), key=lambda one: one["first_segment"][8:])


def find_target(site: Site, plan: Plan, backup: ChosenBackup, pg_path: str, accepts_loss: bool, progress: Progress) -> dict[str, str]:
    """Returns the recovery settings, and checks that the archive has the WAL up to the target."""
    state, history = Directories(site.data).state, planning.history_of(backup)
    segment_bytes = int(control_data(site, pg_path)["Bytes per WAL segment"])
    archive, fetch = damage.ArchivedWal(site, backup, pg_path, state, segment_bytes), fetch_command(site, backup, segment_bytes)
    # PostgreSQL accepts a number only with a history file. Without one, the backup itself is on the timeline.
    timeline = str(history.timeline) if history.ends else "current"
    # A restore in place gives up the working data before the replay could find that the backup is useless.
    if plan["purpose"] == "in_place" and (fault := archive.fault_in_backup(lambda done: progress.report("search", done))):
        expect_loss(plan, archive.loss(fault, plan["target"]), accepts_loss)
        raise target.BackupTooLate
    if plan["target"] == "latest":
        if plan["purpose"] == "in_place":
            if fault := archive.first_gap(archive.newest):
                expect_loss(plan, archive.loss(fault, "latest"), accepts_loss)
            return {"restore_command": fetch, "recovery_target_timeline": timeline}
        # Replaying a new CREATE TABLESPACE would write into the directory that the live server uses.
        links = restore_command.quote(f"{site.data}/pg_tblspc")
        known = restore_command.quote(" ".join(sorted(os.listdir(f"{site.data}/pg_tblspc"))))
        guard = f'test "$(LC_ALL=C ls {links} | xargs)" = {known} || exit 1'
        return {"restore_command": f"{guard}; {fetch}", "recovery_target_timeline": timeline}
    archive.limit = target.limit_of(plan.get("resolution"))
    found = archive.locate(plan["target"], accepts_loss, lambda done: progress.report("search", done))
    lsn, plan["last_transaction"], plan["planned_loss"] = found
    return {
        "restore_command": fetch,
        **({"recovery_target_lsn": wal.format_lsn(lsn)} if lsn else {"recovery_target": "immediate"}),
        "recovery_target_timeline": timeline,
        "recovery_target_action": "pause",
    }


def create_holdings(site: Site, plan: Plan) -> None:
    """Creates the directories that hold the copy's tablespaces, and removes the files that pgBackRest would not overwrite."""
    directories, backup = Directories(site.data), plan["backup"]
    if backup and plan["stage"] == "planned":
        directories.delete_unplanned_tablespaces(plan["locations"])
        # Without one of these files, pgBackRest refuses a delta restore.
        if not any(os.path.exists(f"{directories.copy}/{name}") for name in ("PG_VERSION", "backup.manifest")):
            remove_tree(directories.copy)
        for location in plan["locations"]:
            if location not in backup["locations"] or not os.path.exists(directories.copy):
                remove_tree(f"{location}/{COPY_HOLDING}")
    for location in plan["locations"]:
        os.makedirs(f"{location}/{COPY_HOLDING}", 0o700, exist_ok=True)


def recover(site: Site, plan: Plan, accepts_loss: bool, progress: Progress) -> bool:
    """Restores the files and replays the WAL. The holding directories must be mounted. Returns False if an older backup is needed."""
    directories, backup, server = Directories(site.data), plan["backup"], TemporaryServer(site)
    if backup:
        if plan["stage"] == "planned":
            files.restore(site, backup, progress, directories.copy, directories.state)
        try:
            plan["settings"] = plan["settings"] or find_target(site, plan, backup, directories.copy, accepts_loss, progress)
        except target.BackupTooLate:
            return False
        if backup["history"]:
            write_durably(f"{directories.copy}/pg_wal/{wal.history_name(backup['timeline'])}", backup["history"])
        if plan["purpose"] == "in_place":
            # The cluster has archived more WAL between the planning and its shutdown.
            advance_target(site, plan)
        plan["stage"] = "copied"
        directories.save(plan)
        if not replay.Replay(site, plan, backup, progress).run(accepts_loss):
            return False
    else:
        replay.set_standby(directories.copy, plan["settings"] or {})
        progress.report("replay")
        server.recover(plan["live"]["limits"], lambda: None, server.is_waiting_for_wal)
    if backup and not planning.history_of(backup).includes(reached := server.position()):
        raise Refusal("wrong_timeline", reached.timeline, wal.format_lsn(reached.lsn), backup["timeline"])
    plan["stage"] = "recovered"
    directories.save(plan)
    return True


def abandon(site: Site) -> None:
    """Cleans up after a failed recovery. The copy is kept for another attempt, unless it threatens to fill the disk.

    A rehearsal that has found a fault in the archive is finished.
    """
    directories = Directories(site.data)
    plan = directories.plan()
    if not plan:
        return
    is_full = space.is_nearly_full([os.path.dirname(site.data), *plan["locations"]])
    has_result = plan["purpose"] == "rehearsal" and bool(plan.get("loss"))
    if plan["purpose"] != "in_place" and (is_full or has_result or plan["target"] == "undo" or not os.path.exists(directories.copy)):
        discard(site)
    else:
        TemporaryServer(site).stop("immediate")
        plan["is_released"] = True
        directories.save(plan)
