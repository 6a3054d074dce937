"""The work of quorate-backup.timer, which runs on every node every two minutes."""

from __future__ import annotations

import contextlib
import os
import sys
import time
from datetime import datetime, timedelta

from ..common import texts
from ..pgbackrest import access, gaps, owner, repository, rescue, site_mark, spool, unarchived
from ..pgbackrest.records import Records, Row, role
from ..postgresql.psql import SqlError
from . import take

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..pgbackrest.site import Settings, Site

# Half a day less than a week, so that the weekly full backup does not slip by a day.
FULL_INTERVAL = 6.5 * 86_400


def run_due(site: Site, settings: Settings, arguments: list[str]) -> int:
    try:
        archive_and_back_up(site, settings)
    finally:
        with repository.exit_if_hung(repository.RESPONSE_LIMIT), contextlib.suppress(OSError):
            access.update_suspicion(site)
    return 0


def archive_and_back_up(site: Site, settings: Settings) -> None:
    own, records = role(site), Records(site, settings["repository"])
    try:
        # An error of the repository is left to the backup, which reports it better.
        with repository.exit_if_hung(repository.RESPONSE_LIMIT), contextlib.suppress(OSError):
            owner.require(site)
    except texts.Refusal as refusal:
        if own is not None and own.is_leader:
            records.create_table()
            records.fail(str(refusal))
        raise
    if own is None and spool.Postmaster(site).is_running():
        # The server is starting or stopping, and its role is unknown.
        unarchived.separate_all(site, unarchived.kept(site))
    elif own is None or not own.is_leader:
        if own is not None and os.path.exists(spool.dropped_path(site)):
            with contextlib.suppress(SqlError):
                spool.forget_dropped(site, records.first_segment())
        rescue.archive_remaining(site, own.streamed_timeline if own else None)
    elif own.is_archiving:
        site_mark.require_current(site)
        records.create_table()
        with owner.showing_activity(site), take.backup_lock(site, wait=False) as is_held:
            if is_held:
                back_up_if_due(site, records, settings["at"])


def back_up_if_due(site: Site, records: Records, at: str) -> None:
    was_interrupted, now = take.record_interruption(records), datetime.now().astimezone()
    try:
        unarchived.release_ready(site)
        rescue.archive_kept(site)
    except OSError as error:
        print(f"could not archive the WAL that this node has kept: {error}", file=sys.stderr)
    # If this node cannot repair a gap, an hourly check gives the former leader time to do it.
    gap = take.try_to_close_gaps(site, records) if gaps.can_repair(site) or now.minute < 3 else None
    rows = records.rows()
    if backs_off(rows.get("failures"), was_interrupted, time.time() - os.stat(site.configuration).st_ctime):
        return
    kind = due_kind(rows, seconds_since(at, datetime.now().astimezone())) if records.marker() is not None else "full"
    if kind is None and gap is not None:
        texts.report("archive_gap", gap)
        kind = "incr"
    if kind is not None:
        take.take(site, records, kind, is_requested=False)


def seconds_since(at: str, now: datetime) -> float:
    """Returns the time since the clock last showed `at`. The fixed UTC offset of `now` covers an hour that daylight saving time skips."""
    hour, minute = map(int, at.split(":"))
    return ((now - now.replace(hour=hour, minute=minute, second=0, microsecond=0)) % timedelta(days=1)).total_seconds()


def backs_off(failures: Row | None, was_interrupted: bool, configuration_age: float) -> bool:
    """Returns whether a retry must wait: 2 minutes after the first failure, twice as long after each further one, 2 hours at most.

    It does not wait after a single interruption, or after the repository's settings have changed.
    """
    if failures is None or configuration_age < failures.age or (was_interrupted and failures.text == "1"):
        return False
    return failures.age < min(1 << min(int(failures.text), 7), 120) * 60


def due_kind(rows: dict[str, Row], schedule_age: float) -> str | None:
    """Returns the kind of backup that is due. A backup that did not succeed is retried, also one that a user started."""
    if "began" in rows and rows["began"].text == "full":
        return "full"
    is_recent = any(kind in rows and rows[kind].age <= schedule_age for kind in ("full", "incr"))
    if is_recent and "began" not in rows and "failed" not in rows:
        return None
    return "incr" if "full" in rows and rows["full"].age < FULL_INTERVAL else "full"
