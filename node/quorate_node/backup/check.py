"""The part of `quorate backup check` that runs on each node."""

from __future__ import annotations

import contextlib
import threading

from . import access, chain, gaps, pgbackrest, repository, take, texts
from .records import Records, role
from .restore import directories, space
from .texts import Refusal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .main import Settings
    from .site import Site

# How long a replica waits for the repository, in seconds.
READ_LIMIT = 60


def run_check(site: Site, settings: Settings, arguments: list[str]) -> int:
    own = role(site)
    if own is None:
        raise Refusal("no_postgresql")
    # pgBackRest would wait for its archive timeout with these faults, and not name them. A missing mount has its own messages.
    with repository.exit_if_hung(repository.RESPONSE_LIMIT):
        if own.is_leader and (fault := next(access.local_faults(site), None)) and fault[0] != "not_mounted":
            raise Refusal(*fault)
    if not own.is_leader:
        # A replica can become the leader.
        if not is_readable(site):
            raise Refusal("unreadable_repository", settings["repository"])
        if fault := next(access.local_faults(site), None):
            raise Refusal(*fault)
        print(texts.line("readable"), flush=True)
    elif own.is_archiving:
        check_archive(site, Records(site, settings["repository"]))
        if pgbackrest.info(site, seconds=READ_LIMIT).backups and (fault := chain.first_fault(site, is_leader=True, is_thorough=True)):
            raise Refusal(*fault)
    else:
        raise Refusal("archiving_off")
    directories.ensure_replaceable(site)
    try:
        if shortage := space.shortage(site):
            print(texts.line("restore_would_not_fit", *shortage))
    except OSError as error:
        print(f"could not measure the space for a restored copy: {error}")
    return 0


def is_readable(site: Site) -> bool:
    results = []

    def read() -> None:
        with contextlib.suppress(OSError):
            results.append(site.is_mounted() and pgbackrest.info(site, seconds=READ_LIMIT).status in repository.USABLE)

    # A mounted directory hangs if its file server does.
    thread = threading.Thread(target=read, daemon=True)
    thread.start()
    thread.join(READ_LIMIT + 5)
    return results == [True]


def check_archive(site: Site, records: Records) -> None:
    """Tests archiving, and checks all WAL since the last backup. A gap that cannot be repaired needs a new backup."""
    records.create_table()
    repository.run(site, records.repository, "check")
    gap = gaps.close(site, records, resume=False)
    if gap is None:
        print(texts.line("archive_complete"), flush=True)
        return
    print(texts.line("archive_gap", gap), flush=True)
    with take.backup_lock(site, wait=True):
        take.record_interruption(records)
        take.take(site, records, "incr", is_requested=True)
