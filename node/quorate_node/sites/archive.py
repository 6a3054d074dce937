"""Lets the standby leader replay the WAL that only the backup repository has. The postgres user runs these functions."""

from __future__ import annotations

import contextlib
import os
import signal
import time

from ..common.texts import Refusal
from ..patroni import members
from ..pgbackrest import client as pgbackrest
from ..pgbackrest import mark_store, repository, site_mark, spool
from ..pgbackrest.skipped_timelines import newest_history
from ..postgresql import wal
from ..postgresql.psql import SqlError
from ..postgresql.sql import Server
from ..restore.timelines import Timelines

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..pgbackrest.site import Site
    from ..postgresql.installation import Installation
    from ..protocol import ArchiveEnd

# After this time, the repository counts as unreadable.
SEARCH_SECONDS = 30
# One request follows the replay for this long.
STEP_SECONDS = 3


def replayed(site: Installation) -> wal.Position:
    """The history files do not show the timeline, because a standby also receives one that it cannot follow."""
    script = "SELECT pg_last_wal_replay_lsn();\n\\connect -reuse-previous=on replication=database\nIDENTIFY_SYSTEM"
    lsn, system = Server(site, seconds=30).execute(script).split("\n")
    if not lsn:
        raise SqlError("the server is not a standby")
    return wal.Position(int(system.split("|")[1]), wal.parse_lsn(lsn))


def prepare_restart(site: Installation, data: str) -> None:
    """A standby does not start if it cannot follow its newest timeline. With the marker, `fetch-wal` would wait for the repository."""
    position = replayed(site)
    while (history := newest_history(data)).timeline > position.timeline and not history.includes(position):
        spool.remove(f"{data}/pg_wal/{wal.history_name(history.timeline)}")
    for name in spool.names_in(f"{data}/pg_wal"):
        if name.endswith(".history") and name > wal.history_name(history.timeline):
            spool.remove(f"{data}/pg_wal/{name}")
    spool.remove(f"{site.socket_dir}/quorate-wal-catching-up")


def last_active(site: Site, timelines: Timelines, position: wal.Position) -> wal.History:
    """Returns the history of the active site's last timeline. Without a current mark of its leader, the last upload decides."""
    mark = site_mark.last_leader(site, mark_store.read(site))
    if mark and mark.timeline >= position.timeline:
        return timelines.history(mark.timeline)
    try:
        return timelines.of_lost_cluster(position)
    except Refusal as refusal:
        if refusal.token != "ambiguous_timeline":
            raise
        return timelines.history(max(position.timeline, int(str(refusal.values[1]))))


def unmarked_timeline(timelines: Timelines, history: wal.History) -> int | None:
    """Returns a later timeline that was archived last. It came from a promotion by hand, or its leader could not write the mark."""
    uploads = [file for timeline in timelines.numbers if timeline >= history.timeline and (file := timelines.last_segment(timeline))]
    last = max(uploads, key=lambda file: (file.uploaded, file.name), default=None)
    return wal.timeline_of(last.name) if last and wal.timeline_of(last.name) > history.timeline else None


def search(site: Site) -> object:
    """Returns an `ArchiveSearch` of `src/protocol/site.rs`. It ends the process if the repository hangs."""
    with repository.exit_if_hung(SEARCH_SECONDS):
        info = pgbackrest.info(site)
        if not info.archive_id or str(info.system_id) != members.system_identifier(site.data):
            raise OSError(f"no archive of this database ({info.message})")
        size = int(Server(site).execute("SELECT setting FROM pg_settings WHERE name = 'wal_segment_size'"))
        timelines, position = Timelines(site, info.archive_id, size), replayed(site)
        history = last_active(site, timelines, position)
        return {"wal": later_wal(timelines, history, position), "unmarked_timeline": unmarked_timeline(timelines, history)}


def later_wal(timelines: Timelines, history: wal.History, position: wal.Position) -> object:
    if not history.includes(position):
        return {"diverged": history.timeline}
    segment = timelines.newest_segment(history)
    if segment is None or (end := wal.segment_end(segment, timelines.segment_bytes)).lsn <= position.lsn:
        return "nothing"
    text = timelines.history(end.timeline).text
    found: ArchiveEnd = {"segment": segment, "lsn": end.lsn, "bytes": end.lsn - position.lsn, "history": text}
    return {"ahead": found}


def follow_timeline(site: Site, end: ArchiveEnd) -> None:
    """PostgreSQL finds the history file in pg_wal when its stream fails the next time."""
    known, timeline = newest_history(site.data).timeline, wal.timeline_of(end["segment"])
    if timeline > known and end["history"]:
        # In descending order, PostgreSQL finds none of the files before all of them exist.
        history = wal.History(timeline, end["history"])
        for number in range(timeline, known, -1):
            spool.write_text(f"{site.data}/pg_wal/{wal.history_name(number)}", history.file_of(number), sync=True)


def replay(site: Site, end: ArchiveEnd) -> int:
    """Follows the replay for a moment, and returns the bytes that remain."""
    follow_timeline(site, end)
    server, remaining = Server(site, seconds=30), end["bytes"]
    for _ in range(STEP_SECONDS):
        # Patroni may be restarting the server.
        with contextlib.suppress(SqlError, ProcessLookupError):
            before = replayed(site)
            time.sleep(0.5)
            position = replayed(site)
            # The last record of the segment can continue in the next one. A promotion replays all WAL that is in pg_wal.
            has_all = position == before and os.path.exists(spool.status_path(site, end["segment"], "done"))
            remaining = max(0, end["lsn"] - position.lsn)
            # The server can pass the fork with WAL that it had received before.
            if not wal.History(wal.timeline_of(end["segment"]), end["history"]).includes(position):
                return end["bytes"]
            if remaining == 0 or has_all:
                return 0
            if position == before:
                # A WAL receiver waits for minutes for a host that does not respond, and the server reads no archive meanwhile.
                server.execute("SELECT pg_wal_replay_resume()")
                for pid in server.execute("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walreceiver'").split():
                    os.kill(int(pid), signal.SIGTERM)
        time.sleep(0.5)
    return remaining


def unreached_timelines(data: str) -> range:
    """Returns the timelines of which the node has the history file, but no WAL. The stream and `follow_timeline` bring such files."""
    reached = max((wal.timeline_of(name) for name in spool.names_in(f"{data}/pg_wal") if wal.SEGMENT.fullmatch(name)), default=1)
    return range(reached + 1, newest_history(data).timeline + 1)


def drop_unreached_timelines(site: Installation, data: str) -> bool:
    """Returns whether the server must restart. A promotion would record such a timeline as its parent, and no replica could follow it."""
    server = Server(site, seconds=30)
    if not unreached_timelines(data) or not server.is_in_recovery():
        return False
    server.execute("SELECT pg_wal_replay_pause()")
    for number in unreached_timelines(data):
        spool.remove(f"{data}/pg_wal/{wal.history_name(number)}")
    return True
