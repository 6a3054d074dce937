"""Lets only one cluster write to a backup repository. design/restore.md explains the rules.

A cluster that was restored from another one's backups has the same system identifier, so pgBackRest cannot tell them apart. Patroni's
dynamic configuration can, because no backup contains it.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import re
import tempfile
import threading
import time
from pathlib import Path

from ..common.texts import Refusal
from ..patroni import members
from . import client as pgbackrest
from . import spool
from .skipped_timelines import REQUEST_SECONDS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from .site import Site

# The keys of the dynamic configuration: when this cluster took the repository over, and the repository of which it is a copy.
CLAIMED_AT = "quorate_repository_claimed_at"
COPY_OF = "quorate_copy_of"
# The files in the archive: the time of the latest takeover, and a file that the owner's leader keeps rewriting.
CLAIM = "quorate-owner"
HEARTBEAT = "quorate-owner-heartbeat"
HEARTBEAT_SECONDS = 120
# An owner that has written nothing for this long is lost. Its `spool.OWNER_LEASE_SECONDS` have passed by then.
QUIET_SECONDS = 180
POLL_SECONDS = 5
# The repository's clock can differ from this node's. Only a last write of this age needs no observation.
OLD_SECONDS = 86_400
# This file in the state directory has the last write after which this node has observed silence.
SILENT_AFTER = "owner-silent-after"

SEGMENT_DIRECTORY = re.compile(r"[0-9A-F]{16}")


def listing(site: Site, path: str) -> dict[str, Any]:
    entries: dict[str, Any] = json.loads(pgbackrest.run(site, "--output=json", "repo-ls", path, seconds=REQUEST_SECONDS))
    return entries


def newest_archive(site: Site) -> str | None:
    """Returns the path of the archive of the stanza's current cluster, unless nothing was archived yet."""
    names = [name for name in listing(site, f"archive/{site.stanza}") if re.fullmatch(r"[0-9.]+-[0-9]+", name)]
    return f"archive/{site.stanza}/{max(names, key=lambda name: int(name.partition('-')[2]))}" if names else None


def read_claim(site: Site, archive: str) -> tuple[str, int]:
    """Returns the system identifier and the time of the latest takeover. The owner replaces a damaged claim."""
    try:
        claim = json.loads(pgbackrest.run(site, "repo-get", f"{archive}/{CLAIM}", seconds=REQUEST_SECONDS))
        return str(claim["system"]), int(claim["claimed_at"])
    except pgbackrest.PgbackrestError as error:
        if error.code not in (pgbackrest.FILE_MISSING, pgbackrest.CRYPTO_ERROR):
            raise
    except (ValueError, LookupError, TypeError):
        pass
    return "", 0


def identity(site: Site) -> str:
    """Identifies a repository, wherever it is mounted, by the random key that pgBackRest has created for its archive."""
    text = pgbackrest.run(site, "repo-get", f"archive/{site.stanza}/archive.info", seconds=REQUEST_SECONDS)
    return hashlib.sha256("".join(re.findall(r"(?m)^cipher-pass=.*", text)).encode()).hexdigest()


def store(site: Site, name: str, fields: dict[str, object]) -> None:
    with tempfile.TemporaryDirectory(dir=site.state) as directory:
        Path(directory, name).write_text(json.dumps(fields), encoding="utf-8")
        pgbackrest.push_file(site, f"{directory}/{name}", REQUEST_SECONDS)


def dynamic_configuration(site: Site) -> dict[str, Any]:
    """Patroni's local copy is the second choice, because a replica from a backup can have an old one."""
    live = None
    with contextlib.suppress(OSError):
        live = members.get(f"{members.local_url()}/config", 5)
    settings = live if isinstance(live, dict) and live else members.saved_settings(site.data)
    if settings is None:
        raise OSError("could not read Patroni's dynamic configuration, which says whether this cluster owns the backup repository")
    return settings


def require(site: Site) -> None:
    """Raises Refusal if another cluster owns the repository, and OSError if that is unknown. Otherwise renews this node's lease."""
    marker = f"{site.state}/{spool.NOT_OWNER}"
    claimed_at, system, stored = 0, members.system_identifier(site.data), 0
    if not site.is_mounted():
        raise OSError(f"the backup repository is not mounted: {site.mount_marker} is missing")
    if archive := newest_archive(site):
        settings, (claimed_system, stored) = dynamic_configuration(site), read_claim(site, archive)
        claimed_at = int(settings.get(CLAIMED_AT) or 0)
        refused = f"{site.location} {max(claimed_at, members.promoted_at(settings))}"
        is_copy = COPY_OF in settings and settings[COPY_OF] == identity(site)
        # A second site has no claim of its own. Its promotion counts as one, so that only the latest leader writes.
        if stored and not members.is_standby(settings):
            claimed_at = max(claimed_at, members.promoted_at(settings))
        is_outbid = stored > claimed_at and not members.is_standby(settings)
        # A major upgrade of either cluster hides the claim, but does not end it.
        is_replaced = is_outbid if claimed_system == system else spool.read_text(marker) == refused
        if is_copy or is_replaced:
            spool.remove(f"{site.state}/{spool.OWNER_LEASE}")
            spool.write_text(marker, refused)
            raise Refusal("repository_of_original" if is_copy else "repository_taken")
    spool.remove(marker)
    if claimed_at > stored:
        store(site, CLAIM, {"system": system, "claimed_at": claimed_at})
    # Archiving must work on a full disk.
    with contextlib.suppress(OSError):
        spool.write_text(f"{site.state}/{spool.OWNER_LEASE}", site.node)


@contextlib.contextmanager
def showing_activity(site: Site) -> Iterator[None]:
    """Writes the heartbeat now, and again for as long as the block lasts. An idle cluster archives no WAL, and a backup can take hours."""
    is_done = threading.Event()

    def beat() -> None:
        while True:
            # The backup and the archiver report the faults of the repository.
            with contextlib.suppress(OSError, Refusal):
                if site.is_mounted():
                    store(site, HEARTBEAT, {"node": site.node})
            if is_done.wait(HEARTBEAT_SECONDS):
                return

    thread = threading.Thread(target=beat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        is_done.set()
        thread.join(REQUEST_SECONDS)


def last_write(site: Site) -> int:
    """Returns when the owner has last written its heartbeat or WAL, by the repository's clock."""
    if (archive := newest_archive(site)) is None:
        return 0
    entries = listing(site, archive)
    last_directories = {name[:8]: name for name in sorted(entries) if SEGMENT_DIRECTORY.fullmatch(name)}
    for directory in sorted(last_directories.values())[-3:]:
        entries.update(listing(site, f"{archive}/{directory}"))
    return max((int(entry.get("time", 0)) for entry in entries.values()), default=0)


def await_silence(site: Site) -> None:
    """Returns when the owner has written nothing for `QUIET_SECONDS`. Raises Refusal as soon as it writes again."""
    last, record = last_write(site), f"{site.state}/{SILENT_AFTER}"
    if time.time() - last > OLD_SECONDS or spool.read_text(record) == str(last):
        return
    deadline = time.monotonic() + QUIET_SECONDS
    while (remaining := deadline - time.monotonic()) > 0:
        time.sleep(min(remaining, POLL_SECONDS))
        if last_write(site) != last:
            raise Refusal("owner_is_running", site.stanza)
    spool.write_text(record, str(last))


def settings_after_restore(site: Site) -> dict[str, object]:
    """Returns the change of the dynamic configuration for a cluster that gets the data of another one."""
    if site.is_read_only:
        return {COPY_OF: identity(site), CLAIMED_AT: None}
    await_silence(site)
    archive = newest_archive(site)
    return {COPY_OF: None, CLAIMED_AT: max(int(time.time()), read_claim(site, archive)[1] + 1 if archive else 0)}
