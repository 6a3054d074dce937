"""Chooses the backup and the timeline for a recovery target."""

from __future__ import annotations

import math
import os
from datetime import datetime

from ..common.texts import Refusal
from ..pgbackrest import client as pgbackrest
from ..postgresql import wal
from ..postgresql.sql import Server, control_data
from . import slots
from .directories import tablespaces
from .timelines import Timelines, may_have_been_restored

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..pgbackrest.site import Site
    from .records import ChosenBackup, Live, Wanted

# The settings that must be at least as high in recovery as on the primary, with their names in the output of pg_controldata.
LIMITS = {
    "max_connections": "max_connections setting",
    "max_worker_processes": "max_worker_processes setting",
    "max_wal_senders": "max_wal_senders setting",
    "max_prepared_transactions": "max_prepared_xacts setting",
    "max_locks_per_transaction": "max_locks_per_xact setting",
}

# pg_control lags behind a timeline switch until the next checkpoint.
TIMELINE = """
SELECT CASE WHEN pg_is_in_recovery()
    THEN greatest(timeline_id, (pg_control_recovery()).min_recovery_end_timeline, (SELECT received_tli FROM pg_stat_wal_receiver))
    ELSE ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int END
FROM pg_control_checkpoint()
"""

RESTORES = """
SELECT coalesce(json_agg(json_build_object('abandoned_timeline', split_part(kind, ' ', 2)::int, 'performed', date_part('epoch', at),
    'target', date_part('epoch', said::timestamptz)) ORDER BY at), '[]')
FROM (SELECT * FROM quorate.backup WHERE kind ~ '^left [0-9]+$' OFFSET 0) restores
"""

VERIFIERS = """
SELECT coalesce(json_object_agg(rolname, rolpassword), '{}') FROM pg_authid
WHERE rolcanlogin AND NOT rolsuper AND rolpassword LIKE 'SCRAM-SHA-256$%'
"""

USER_TABLES = "SELECT count(*) FROM pg_stat_user_tables WHERE relid >= 16384 AND schemaname <> 'quorate'"


def limits(control: dict[str, str]) -> list[int]:
    return [int(control[name]) for name in LIMITS.values()]


def has_table(server: Server) -> bool:
    return server.execute("SELECT to_regclass('quorate.backup') IS NOT NULL") == "t"


def repository_id(site: Site) -> str | None:
    """Returns the content of the repository's marker file, or None if this cluster does not write to a repository."""
    if site.is_read_only or not has_table(server := Server(site)):
        return None
    found: str | None = server.select("SELECT to_json(split_part(said, ' ', 1)) FROM quorate.backup WHERE kind = 'repository'")
    return found


def ensure_mounted(site: Site) -> None:
    marker, known = site.mount_marker, repository_id(site)
    if marker and known:
        try:
            with open(marker, encoding="utf-8", errors="replace") as file:
                found = file.read().strip()
        except OSError:
            found = ""
        if found != known:
            raise Refusal("wrong_mount", os.path.dirname(marker), site.node)


def ensure_no_tables(site: Site) -> None:
    """The data of a lost cluster replaces all tables of this one. A copy is meant to be replaced by a newer one."""
    if site.is_read_only:
        return
    server = Server(site)
    for database in server.select("SELECT json_agg(datname) FROM pg_database WHERE datallowconn AND NOT datistemplate"):
        if server.select(USER_TABLES, database):
            raise Refusal("has_tables", database)


def history_file(site: Site, timeline: int) -> str:
    """Returns the content of a history file of the live data. Timeline 1 has none."""
    try:
        with open(f"{site.data}/pg_wal/{wal.history_name(timeline)}", encoding="utf-8", errors="replace") as file:
            return file.read()
    except FileNotFoundError:
        return ""


def read_live(site: Site) -> Live:
    server, control = Server(site), control_data(site, site.data)
    timeline = server.select(TIMELINE)
    return {
        "system_id": int(control["Database system identifier"]),
        "timeline": timeline,
        "history": history_file(site, timeline),
        "segment_bytes": int(control["Bytes per WAL segment"]),
        "limits": limits(control),
        "owns_backups": repository_id(site) is not None,
        "restores": server.select(RESTORES) if has_table(server) else [],
        "tablespaces": tablespaces(site.data),
        "slots": slots.read(site),
        "verifiers": server.select(VERIFIERS),
    }


def seconds(target: str) -> float:
    return math.inf if target == "latest" else datetime.fromisoformat(f"{target}:00").timestamp()


def backup_end(backup: pgbackrest.Backup, segment_bytes: int) -> wal.Position:
    """Returns the position at which a backup becomes consistent. If pgBackRest does not report it, it is the end of that segment."""
    end = wal.segment_end(backup.last_segment, segment_bytes)
    return wal.Position(end.timeline, backup.stop_lsn or end.lsn)


def choose_history(timelines: Timelines, plan: Wanted, newest_backup: pgbackrest.Backup) -> wal.History:
    """Returns the history of the timeline that the operator has named, or else of the one that the cluster was on at the target."""
    live, target, timeline = plan["live"], plan["target"], plan["timeline"]
    if timeline is not None and timeline not in timelines.numbers:
        raise Refusal("no_timeline", timeline, ", ".join(map(str, timelines.numbers)))
    if timeline is None and not live["owns_backups"]:
        history = timelines.of_lost_cluster(backup_end(newest_backup, live["segment_bytes"]))
        # The times of the restores are recorded only in the lost database.
        if target != "latest" and may_have_been_restored(history, min(timelines.numbers, default=1)):
            raise Refusal("ambiguous_time")
        return history
    if timeline is None:
        later_restores = (restore for restore in live["restores"] if restore["performed"] > seconds(target))
        timeline = next((restore["abandoned_timeline"] for restore in later_restores), live["timeline"])
    if live["owns_backups"] and timeline == live["timeline"] and live["history"]:
        return wal.History(timeline, live["history"])
    return timelines.history(timeline)


def newest_in_history(backups: list[pgbackrest.Backup], history: wal.History, newest_segment: str, segment_bytes: int) -> pgbackrest.Backup:
    """Returns the newest backup from which the archived WAL of a history can be replayed."""
    end = wal.segment_end(newest_segment, segment_bytes)
    for backup in reversed(backups):
        if history.leads(backup_end(backup, segment_bytes), end):
            return backup
    if not history.ends and any(wal.timeline_of(backup.last_segment) < history.timeline for backup in backups):
        raise Refusal("no_history", history.timeline)
    raise Refusal("no_backup_for_timeline", history.timeline)


def choose(site: Site, plan: Wanted, older_than: str | None, system_id: int | None = None) -> ChosenBackup:
    """Returns the history to follow, and its newest backup from before the target. `system_id` selects an earlier cluster."""
    info, segment_bytes = pgbackrest.info(site, system_id=system_id).with_earlier_entries(), plan["live"]["segment_bytes"]
    if not info.backups or not info.archive_id:
        raise Refusal("no_backup")
    timelines = Timelines(site, info.archive_id, segment_bytes)
    history = choose_history(timelines, plan, info.backups[-1])
    labels = [backup.label for backup in info.backups]
    backups = info.backups[: labels.index(older_than)] if older_than in labels else info.backups
    backups = [backup for backup in backups if backup.stopped < seconds(plan["target"])]
    if not backups:
        raise Refusal("no_usable_backup") if plan["target"] == "latest" else Refusal("too_early", plan["target"])
    # The last segment of a backup was archived, even if its file is gone.
    known = [backup.last_segment for backup in info.backups if history.contains(backup.last_segment, segment_bytes)]
    newest_segment = max(filter(None, [timelines.newest_segment(history), *known]), key=lambda name: name[8:], default=None)
    if not newest_segment:
        raise Refusal("no_backup_for_timeline", history.timeline) if info.newest_segment else Refusal("no_wal")
    backup = newest_in_history(backups, history, newest_segment, segment_bytes)
    first_timeline = wal.timeline_of(backup.first_segment)
    # A rehearsal must not succeed with a history that only the live cluster has.
    is_rehearsal = plan["purpose"] in ("rehearsal", "scheduled")
    if is_rehearsal and history.timeline != first_timeline and history.timeline not in timelines.history_files:
        raise Refusal("no_history", history.timeline)
    detailed = pgbackrest.info(site, backup.label, system_id=system_id).with_earlier_entries()
    details = [detail for detail in detailed.backups if detail.label == backup.label]
    if not details:
        raise Refusal("no_backup")
    result = chosen(backup, info.archive_id, history, newest_segment)
    result["locations"] = sorted(location.rstrip("/") for location in details[0].tablespaces.values())
    result["other_timelines"] = timelines.not_followed(history, first_timeline)
    return result


def chosen(backup: pgbackrest.Backup, archive_id: str, history: wal.History, newest_segment: str) -> ChosenBackup:
    """Describes a backup and the WAL after it. The caller adds the tablespace locations and the other timelines, if it needs them."""
    return {
        "label": backup.label,
        "size": backup.size,
        "stopped": backup.stopped,
        "first_segment": backup.first_segment,
        "last_segment": backup.last_segment,
        "locations": [],
        "archive_id": archive_id,
        "timeline": history.timeline,
        "history": history.text,
        "newest_segment": newest_segment,
        "other_timelines": [],
    }


def history_of(backup: ChosenBackup) -> wal.History:
    return wal.History(backup["timeline"], backup["history"])
