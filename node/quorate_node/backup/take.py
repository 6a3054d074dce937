"""Takes a backup on the leader, and records the result."""

from __future__ import annotations

import contextlib
import fcntl
import os
import signal
import sys

from ..common import texts
from ..common.texts import Refusal
from ..pgbackrest import chain, gaps, owner, repository, site_mark, spool
from ..pgbackrest import client as pgbackrest
from ..pgbackrest.records import Records, role
from ..postgresql.psql import SqlError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..pgbackrest.site import Settings, Site

SIGNALS = (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)
# The number of corrupt files that the table records.
MAX_CORRUPT_FILES = 1000


def run_requested(site: Site, settings: Settings, arguments: list[str]) -> int:
    take_on_request(site, settings, arguments[0])
    return 0


def take_on_request(site: Site, settings: Settings, kind: str) -> str | None:
    """Takes a backup if this node is the leader, and returns the type that it took."""
    own = role(site)
    if own is None or not own.is_leader:
        return None
    if not own.is_archiving:
        raise Refusal("archiving_off")
    site_mark.require_current(site)
    with repository.exit_if_hung(repository.RESPONSE_LIMIT), contextlib.suppress(OSError):
        owner.require(site)
    records = Records(site, settings["repository"])
    records.create_table()
    with backup_lock(site, wait=True):
        record_interruption(records)
        # After this backup, the check would no longer cover the WAL before it.
        try_to_close_gaps(site, records)
        return take(site, records, kind, is_requested=True)


@contextlib.contextmanager
def backup_lock(site: Site, wait: bool) -> Iterator[bool]:
    """Takes this node's backup lock, and yields whether it has it."""
    descriptor = os.open(site.state, os.O_RDONLY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
        except BlockingIOError:
            is_held = False
        else:
            is_held = True
        yield is_held
    finally:
        os.close(descriptor)


def record_interruption(records: Records) -> bool:
    """Counts an attempt that could not record its own failure: it was killed, its host crashed, or its node was demoted.

    The caller holds the backup lock. Returns whether there was such an attempt.
    """
    records.clear_attempts()
    node = records.running_node()
    if node:
        records.fail(texts.english("interrupted", node))
    return bool(node)


def try_to_close_gaps(site: Site, records: Records) -> str | None:
    """Returns the first file of a gap that remains. An unreadable archive is not a gap, and does not prevent a backup."""
    try:
        return gaps.close(site, records, resume=True)
    except OSError as error:
        print(f"could not check the WAL archive: {error}", file=sys.stderr)
        return None


def take(site: Site, records: Records, kind: str, is_requested: bool) -> str | None:
    """Takes a backup, and returns its type. If another one holds pgBackRest's lock, a requested one waits, and the timer's is left out."""

    def interrupt(number: int, frame: object) -> None:
        for other in SIGNALS:
            signal.signal(other, signal.SIG_IGN)
        raise Refusal("interrupted", site.node)

    handlers = {number: signal.signal(number, interrupt) for number in SIGNALS}
    try:
        kind, options = attempt(site, records, kind, is_requested)
    except repository.Locked:
        records.withdraw()
        return None
    except (Refusal, OSError) as error:
        # A demoted node cannot write. The next leader finds the `running` row.
        with contextlib.suppress(SqlError):
            records.fail(str(error))
        raise
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
    texts.report("backup_done", kind)
    expire(site, records, options)
    return kind


def attempt(site: Site, records: Records, kind: str, is_requested: bool) -> tuple[str, list[str]]:
    """Takes and records a backup. Returns the type that it took, and the options that pgBackRest needs for this repository."""
    forever, known = float("inf"), records.marker()
    with repository.exit_if_hung(repository.RESPONSE_LIMIT, records.fail):
        marker = repository.identify(site, known, may_start_over=is_requested and kind == "full")
        # pgBackRest would wait minutes for the archiver, and then blame the archive_command.
        if repository.is_full(site):
            raise Refusal("repository_full", records.repository)
    repository.create_stanza(site, records.repository, patience=forever if is_requested else 60)
    with repository.exit_if_hung(repository.RESPONSE_LIMIT, records.fail):
        options = repository.type_options(site)
    records.use_repository(marker)
    records.begin(kind, site.node)
    with repository.exit_if_hung(repository.STALL_LIMIT, records.fail):
        if kind != "full" and chain.is_damaged(site):
            print("the newest backup is incomplete, so a full backup is taken", file=sys.stderr)
            kind = "full"
    # With the automatic expiry, its error would become the exit code of a completed backup.
    arguments = [*options, f"--type={kind}", "--no-expire-auto", "backup"]
    repository.run(site, records.repository, *arguments, patience=forever if is_requested else 0)
    backup = read_back(site, records.repository)
    # pgBackRest only warns about page checksum errors. An incremental backup inherits the errors of the files that it skips, so the
    # newest backup has the complete list.
    corrupt = backup.corrupt_files[:MAX_CORRUPT_FILES]
    if corrupt:
        print(f"pgBackRest found page checksum errors in {', '.join(corrupt)}", file=sys.stderr)
    records.note_corrupt_files(site.node, corrupt)
    # pgBackRest takes a full backup if there is none to build on.
    kind = "full" if backup.kind == "full" else kind
    records.note(kind, backup.first_segment)
    records.clear_attempts()
    spool.forget_dropped(site, backup.first_segment)
    return kind, options


def expire(site: Site, records: Records, options: list[str]) -> None:
    """Deletes the backups and the WAL that are older than the retention period. After a failure, the next backup tries again.

    pgBackRest 2.60 deletes nothing if the oldest remaining backup has corrupt pages. That is needed only while the newest one has too,
    and an earlier one is intact.
    """
    # Without the record of a demoted node, the finding is late by one backup.
    with contextlib.suppress(repository.Locked, SqlError):
        try:
            owner.require(site)
            info = pgbackrest.info(site, seconds=repository.RESPONSE_LIMIT)
            # `info` lists no backup if it cannot read the repository.
            keeps_intact_backup = not info.backups or (info.backups[-1].is_corrupt and info.has_intact_backup)
            with contextlib.nullcontext() if keeps_intact_backup else pgbackrest.accepting_corrupt_pages():
                repository.run(site, records.repository, *options, "expire", patience=60)
        except (Refusal, OSError) as error:
            print(f"could not delete the expired backups: {error}", file=sys.stderr)
            records.note("expire", str(error))
        else:
            records.clear_expiry_error()


def read_back(site: Site, name: str) -> pgbackrest.Backup:
    """Returns the newest backup with its details."""
    try:
        label = pgbackrest.info(site, seconds=repository.RESPONSE_LIMIT).backups[-1].label
        # This reads the manifest, which grows with the number of files.
        return pgbackrest.info(site, label, seconds=repository.STALL_LIMIT).backups[-1]
    except (OSError, IndexError):
        raise Refusal("not_read_back", name) from None
