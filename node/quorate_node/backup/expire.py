"""The tasks of `quorate backup expire`, which deletes the oldest backups before their retention period has ended."""

from __future__ import annotations

import contextlib
import json
import re
import shutil
import tempfile

from ..common.texts import Refusal
from ..pgbackrest import chain, owner, repository
from ..pgbackrest import client as pgbackrest
from ..pgbackrest.records import role
from ..postgresql import sql, wal
from ..restore import damage, planning
from . import take

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..pgbackrest.site import Site
    from ..protocol import Expiry

LABEL = re.compile(r"[0-9]{8}-[0-9]{6}F(_[0-9]{8}-[0-9]{6}[DI])?")
# The status of `pgbackrest info` before the first backup.
NO_STANZA = 1


def full_label(label: str) -> str:
    """Returns the label of the full backup on which a backup depends. These labels sort by time."""
    return label.partition("_")[0]


def current_history(site: Site, control: dict[str, str]) -> wal.History:
    """Reads this node's history from pg_wal, because a full repository may lack its file."""
    timeline = max(int(control[name]) for name in ("Latest checkpoint's TimeLineID", "Min recovery ending loc's timeline"))
    text = ""
    with contextlib.suppress(FileNotFoundError), open(f"{site.data}/pg_wal/{wal.history_name(timeline)}", errors="replace") as file:
        text = file.read()
    return wal.History(timeline, text)


def usable(site: Site, corrupt: set[str], reads_wal: bool) -> Iterator[str]:
    """Yields the backups that can restore the current data, newest first. Those with page checksum errors are the last choice."""
    control, files = sql.control_data(site, site.data), chain.Repository(site)
    history, segment_bytes = current_history(site, control), int(control["Bytes per WAL segment"])
    info = pgbackrest.info(site, seconds=repository.RESPONSE_LIMIT, system_id=int(control["Database system identifier"]))
    info = info.with_earlier_entries()
    for backup in sorted(info.backups, key=lambda backup: (backup.label not in corrupt, backup.stopped), reverse=True):
        # A restore abandons the backups after its target.
        if history.includes(planning.backup_end(backup, segment_bytes)) and not any(chain.damage(files, backup, is_thorough=True)):
            chosen = planning.chosen(backup, info.archive_id or "", history, backup.last_segment)
            with tempfile.TemporaryDirectory() as scratch:
                archive = damage.ArchivedWal(site, chosen, site.data, scratch, segment_bytes)
                fault = archive.fault_in_backup() if reads_wal else archive.first_gap(archive.backup_end)
            if not fault:
                yield backup.label


def choose(site: Site) -> Expiry:
    """Chooses the oldest full backup with its incremental ones, unless it is still needed, and whatever has no manifest."""
    files, own = chain.Repository(site), role(site)
    info = pgbackrest.run(site, "--output=json", "info", seconds=repository.RESPONSE_LIMIT)
    stanza = json.loads(info)[0]
    if stanza["status"]["code"] == NO_STANZA:
        return {"is_leader": own is not None and own.is_leader, "info": info, "deleted": [], "kept": []}
    if stanza["status"]["code"] not in repository.USABLE:
        raise OSError(f"pgbackrest: {pgbackrest.parse_info(info).message}")
    stored = {name for name in files.names(files.backups) if LABEL.fullmatch(name)}
    listed = {backup["label"]: backup for backup in stanza["backup"]}
    intact = {label for label in stored if files.has_manifest(label)}
    # pgBackRest deletes a backup without a manifest, and those that depend on it, in every expiry.
    kept = {label for label in intact if intact.issuperset(listed.get(label, {}).get("reference") or ())}
    corrupt = {label for label, backup in listed.items() if backup.get("error")}
    # After a major upgrade, the backups of the former version are the only ones until a new one has succeeded.
    if kept:
        needed = next(usable(site, corrupt, reads_wal=False), max(kept))
        oldest = full_label(min(kept))
        kept = {label for label in kept if full_label(label) != oldest or oldest == full_label(needed)}
    deleted = sorted((stored | listed.keys()) - kept) if kept else []
    return {"is_leader": own is not None and own.is_leader, "info": info, "deleted": deleted, "kept": sorted(kept)}


def preview(site: Site) -> Expiry:
    """Waits for a running backup, which has no manifest yet."""
    with take.backup_lock(site, wait=True):
        return choose(site)


def expire(site: Site, name: str, confirmed: list[str]) -> Expiry:
    """Deletes the chosen backups, and the WAL that only they need. The failed attempts since the preview need no confirmation."""
    with take.backup_lock(site, wait=True), pgbackrest.accepting_corrupt_pages():
        owner.require(site)
        expiry, files = choose(site), chain.Repository(site)
        if not expiry["kept"] or any(files.has_manifest(label) for label in expiry["deleted"] if label not in confirmed):
            raise OSError("the backups have changed since they were listed")
        # Reading the WAL takes long, so the preview only lists it.
        if any(map(files.has_manifest, expiry["deleted"])) and next(usable(site, set(), reads_wal=True), None) in expiry["deleted"]:
            raise Refusal("remaining_backups_damaged")
        count = len(set(map(full_label, expiry["kept"])))
        # `--set` would keep the WAL, and the files of a failed backup.
        retention = ["--repo1-retention-full-type=count", f"--repo1-retention-full={count}", f"--repo1-retention-archive={count}"]
        arguments = [*repository.type_options(site), *retention, "--repo1-retention-archive-type=full", "expire"]
        try:
            repository.run(site, name, *arguments)
        except (OSError, Refusal):
            # pgBackRest removes the manifests first, and the other files only after it has saved its catalog. That needs free space.
            invalid = [label for label in expiry["deleted"] if not files.has_manifest(label)]
            if files.root is None or not invalid:
                raise
            for label in invalid:
                shutil.rmtree(f"{files.root}/{files.backups}/{label}", ignore_errors=True)
            repository.run(site, name, *arguments)
        return expiry
