"""Chooses the backup and the timeline for a recovery target."""

from __future__ import annotations

import math
import os
import re
from datetime import datetime

from .. import pgbackrest, wal
from ..sql import Server, control_data
from ..texts import Refusal
from .directories import tablespaces

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..site import Site
    from .records import ChosenBackup, EarlierRestore, Live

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

USER_TABLES = "SELECT count(*) FROM pg_stat_user_tables WHERE relid >= 16384 AND schemaname <> 'quorate'"


def limits(control: dict[str, str]) -> list[int]:
    return [int(control[name]) for name in LIMITS.values()]


def has_table(server: Server) -> bool:
    return server.execute("SELECT to_regclass('quorate.backup') IS NOT NULL") == "t"


def repository_id(server: Server) -> str | None:
    """Returns the content of the repository's marker file, or None if this cluster has never written to a repository."""
    if not has_table(server):
        return None
    found: str | None = server.select("SELECT to_json(split_part(said, ' ', 1)) FROM quorate.backup WHERE kind = 'repository'")
    return found


def ensure_mounted(site: Site) -> None:
    marker, known = site.mount_marker, repository_id(Server(site))
    if marker and known:
        try:
            with open(marker, encoding="utf-8", errors="replace") as file:
                found = file.read().strip()
        except OSError:
            found = ""
        if found != known:
            raise Refusal("wrong_mount", os.path.dirname(marker), site.node)


def ensure_no_tables(site: Site) -> None:
    """The data of a lost cluster replaces all tables of this one."""
    server = Server(site)
    for database in server.select("SELECT json_agg(datname) FROM pg_database WHERE datallowconn AND NOT datistemplate"):
        if server.select(USER_TABLES, database):
            raise Refusal("has_tables", database)


def read_live(site: Site) -> Live:
    server, control = Server(site), control_data(site, site.data)
    timeline = server.select(TIMELINE)
    try:
        with open(f"{site.data}/pg_wal/{wal.history_name(timeline)}", encoding="utf-8", errors="replace") as file:
            history = file.read()
    except FileNotFoundError:
        history = ""
    return {
        "system_id": int(control["Database system identifier"]),
        "timeline": timeline,
        "history": history,
        "segment_bytes": int(control["Bytes per WAL segment"]),
        "limits": limits(control),
        "owns_backups": repository_id(server) is not None,
        "restores": server.select(RESTORES) if has_table(server) else [],
        "tablespaces": tablespaces(site.data),
    }


def seconds(target: str) -> float:
    return math.inf if target == "latest" else datetime.fromisoformat(f"{target}:00").timestamp()


def usable(backups: list[pgbackrest.Backup], restores: list[EarlierRestore], target: float) -> list[pgbackrest.Backup]:
    """Returns the backups from before the target, except those of a period that a restore had already abandoned by then."""
    abandoned = [(restore["target"], restore["performed"]) for restore in restores if restore["performed"] <= target]
    return [backup for backup in backups if backup.stopped < target and not any(low <= backup.stopped <= high for low, high in abandoned)]


def lost_history(archive: pgbackrest.Archive, target: str) -> wal.History | None:
    """Returns the history of the last timeline of a lost cluster. The timelines that its restores abandoned are not part of it."""
    last = max(archive.timelines(), default=None)
    if last is None:
        return None
    try:
        text = archive.history(last)
    except pgbackrest.PgbackrestError:
        raise Refusal("unreadable_history", wal.history_name(last)) from None
    history = wal.History(last, text)
    # The times of the restores are recorded only in the lost database. A restore shows as a timeline that ended at a recovery target, or
    # as a missing timeline number.
    if target != "latest" and (re.search(r"\s(before|after|reached) ", text) or len(history.ends) + 1 < last):
        raise Refusal("ambiguous_time")
    return history


def choose(site: Site, live: Live, target: str, older_than: str | None) -> ChosenBackup:
    """Returns the newest backup in the history of the timeline that was current at the target."""
    info = pgbackrest.info(site)
    if not info.backups or not info.archive_id:
        raise Refusal("no_backup")
    labels = [backup.label for backup in info.backups]
    backups = usable(info.backups[: labels.index(older_than)] if older_than in labels else info.backups, live["restores"], seconds(target))
    history = None if live["owns_backups"] else lost_history(pgbackrest.Archive(site, info.archive_id), target)
    backups = [backup for backup in backups if not history or history.contains(backup.last_segment, live["segment_bytes"])]
    if not backups:
        raise Refusal("too_early", target)
    if not info.newest_segment:
        raise Refusal("no_wal")
    backup = backups[-1]
    details = [detail for detail in pgbackrest.info(site, backup.label).backups if detail.label == backup.label]
    if not details:
        raise Refusal("no_backup")
    return {
        "label": backup.label,
        "size": backup.size,
        "first_segment": backup.first_segment,
        "last_segment": backup.last_segment,
        "locations": sorted(location.rstrip("/") for location in details[0].tablespaces.values()),
        "archive_id": info.archive_id,
        "newest_segment": info.newest_segment,
        "timeline": next((restore["abandoned_timeline"] for restore in live["restores"] if restore["performed"] > seconds(target)), None),
    }


def recovery_history(archive: pgbackrest.Archive, live: Live, backup: ChosenBackup) -> wal.History:
    """Returns the timeline that recovery follows. The archive has no history file for one that began before backups were enabled."""
    chosen, wanted, timelines = wal.timeline_of(backup["last_segment"]), backup["timeline"], archive.timelines()
    if wanted is None:
        # As in PostgreSQL, the search ends at the first missing history file. Timelines that the cluster does not descend from are
        # skipped: a standby that was promoted by hand leaves one in the archive.
        own = {live["timeline"], *wal.History(live["timeline"], live["history"]).ends}
        wanted = candidate = chosen
        while (candidate := candidate + 1) in timelines:
            if candidate in own or not live["owns_backups"]:
                wanted = candidate
    if wanted == chosen:
        return wal.History(chosen, "")
    if wanted not in timelines:
        raise Refusal("no_history", wanted)
    return wal.History(wanted, archive.history(wanted))


def ensure_no_gap(archive: pgbackrest.Archive, history: wal.History, first: str, last_number: int, segment_bytes: int) -> None:
    """Checks the WAL between a backup and the target, so that a gap is found before the files are restored."""
    previous = first
    for number in range(wal.segment_number(first, segment_bytes) + 1, last_number + 1):
        segment = history.segment_name(number, segment_bytes)
        if not archive.has_segment(segment):
            raise Refusal("wal_gap", previous)
        previous = segment
