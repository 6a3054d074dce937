"""Decides whether a new replica is restored from the backup repository, and from which backup."""

from __future__ import annotations

from typing import NamedTuple

from ..postgresql import psql, wal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from .client import Backup, Info
    from .site import Site

# pg_basebackup copies a smaller database within seconds.
MINIMUM_SIZE = 1 << 30

SOURCE_QUERY = """SELECT checkpoint_lsn, pg_size_bytes(current_setting('wal_segment_size')),
    pg_size_bytes(current_setting('wal_keep_size')), current_setting('max_prepared_transactions') FROM pg_control_checkpoint()"""


class Declined(Exception):
    """The repository is not used. The text is the reason."""


class Source(NamedTuple):
    """The server that Patroni has chosen to copy from: the leader, or a replica with the tag `clonefrom`."""

    system_id: int
    position: wal.Position
    # The content of the history file of that position's timeline.
    history_file: str
    # The LSN of the latest checkpoint in that history.
    checkpoint: int
    segment_bytes: int
    wal_keep_size: int
    max_prepared_transactions: int
    tablespaces: list[str]

    @property
    def history(self) -> wal.History:
        return wal.History(self.position.timeline, self.history_file)

    def number(self, segment: str) -> int:
        return wal.segment_number(segment, self.segment_bytes)


def query(site: Site, connection: str, statement: str) -> str:
    environment = {"PGCONNECT_TIMEOUT": "10", "PGOPTIONS": "-c search_path=pg_catalog"}
    done = psql.attempt(site.program("psql"), environment, "-d", connection, "-c", statement, seconds=60, errors="surrogateescape")
    return psql.output(done).removesuffix("\n")


def query_source(site: Site, connection: str) -> Source:
    """Logs in as the replication role. Patroni passes the password file in the environment."""
    replication = f"{connection} replication=true"
    checkpoint, segment_bytes, wal_keep_size, prepared = query(site, connection, SOURCE_QUERY).split("|")
    locations = query(site, connection, "SELECT pg_tablespace_location(oid) FROM pg_tablespace").splitlines()
    system_id, timeline, position, _ = query(site, replication, "IDENTIFY_SYSTEM").split("|")
    history = query(site, replication, f"TIMELINE_HISTORY {timeline}").partition("|")[2] if timeline != "1" else ""
    return Source(
        system_id=int(system_id),
        position=wal.Position(int(timeline), wal.parse_lsn(position)),
        history_file=history,
        checkpoint=wal.parse_lsn(checkpoint),
        segment_bytes=int(segment_bytes),
        wal_keep_size=int(wal_keep_size),
        max_prepared_transactions=int(prepared),
        tablespaces=[location for location in locations if location.startswith("/")],
    )


def leads_to(backup: Backup, source: Source) -> bool:
    """Returns whether replaying WAL can turn a backup into a copy of the source. It cannot if a restore has abandoned the backup."""
    return (
        backup.system_id == source.system_id
        and source.history.contains(backup.last_segment, source.segment_bytes)
        and source.history.leads(wal.segment_start(backup.last_segment, source.segment_bytes), source.position)
    )


def newest_backup(info: Info, source: Source) -> Backup:
    backups = [backup for backup in info.backups if leads_to(backup, source)]
    if not backups:
        raise Declined("the repository has no backup of this cluster in the history of its current timeline")
    return backups[-1]


def require_faster(backup: Backup, source: Source) -> None:
    """A restore runs in parallel, but WAL is replayed by one process, so it counts twice."""
    wal_bytes = source.position.lsn - source.number(backup.first_segment) * source.segment_bytes
    if backup.size < MINIMUM_SIZE:
        raise Declined(f"the database is smaller than {MINIMUM_SIZE >> 30} GiB")
    if 2 * wal_bytes > backup.size:
        raise Declined(f"the {wal_bytes >> 20} MiB of WAL since backup {backup.label} are more than half the size of the database")


def require_wal(backup: Backup, source: Source, newest_segment: str | None, is_archived: Callable[[str], bool]) -> None:
    """Checks the archive for gaps. The source still has the WAL that is not archived yet, and the last `wal_keep_size` of it."""
    last = source.number(backup.last_segment)
    kept = (source.position.lsn - source.wal_keep_size) // source.segment_bytes
    history = source.history
    # The archive's newest segment may be on a timeline that the source does not descend from. It then says nothing about this history.
    archived = source.number(newest_segment) if newest_segment and history.contains(newest_segment, source.segment_bytes) else kept
    for number in range(source.number(backup.first_segment), max(last + 1, min(archived, kept))):
        segment = history.segment_name(number, source.segment_bytes)
        if not is_archived(segment):
            raise Declined(f"WAL segment {segment} is missing from the archive")
