"""Restores the files of one database from a backup. The postgres user runs these functions."""

from __future__ import annotations

import glob
import json
import os
import re
import subprocess
from collections import Counter

from ..common.files import write_durably
from ..common.texts import Refusal
from ..pgbackrest import client as pgbackrest
from ..pgbackrest import restore_command
from ..pgbackrest.site import Site
from ..postgresql import wal
from ..postgresql.sql import control_data
from ..restore import damage, files, planning, target

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import TypedDict

    from ..common.progress import Progress
    from ..protocol import ExtractRequestDump
    from ..restore.records import ChosenBackup, Wanted
    from .records import Attempt, Copy
    from .workspace import Workspace

    class Choice(TypedDict):
        backup: ChosenBackup
        major: int
        locations: list[str]
        options: list[str]
        excluded: list[int]
        fault: tuple[int, str | None] | None
        # The cluster's timeline with its history file, unless the backup belongs to an earlier cluster.
        live: tuple[int, str] | None
        # The copy, if its target is already known.
        copy: Copy | None


# pgBackRest restores these databases in any case.
SYSTEM_DATABASES = ("template0", "template1", "postgres")
FIRST_USER_OID = 16384

# This file marks the directory of a database whose files pgBackRest has filled with zeros. The replay of CREATE DATABASE copies it along.
MARKER = "quorate-excluded"

FILE_ENTRY = re.compile(r'pg_(?:data(?:/base/([0-9]+))?|tblspc/([0-9]+)/[^/]+(?:/([0-9]+))?)/.*[{,]"size":([0-9]+)')


class Manifest:
    """The databases, the tablespaces and their sizes in a backup. The file has a line for each file, so it is read as a stream."""

    def __init__(self, site: Site, label: str) -> None:
        self.databases: dict[str, int] = {}
        self.locations: dict[str, str] = {}
        # pgBackRest can exclude only these databases. The others were dropped during the backup, and have lost their PG_VERSION.
        self.excludable: set[int] = set()
        # The bytes by the OIDs of the tablespace and the database. Both are 0 for other files.
        self.sizes = Counter[tuple[str, int]]()
        command, section = pgbackrest.command(site, "repo-get", f"backup/{site.stanza}/{label}/backup.manifest"), ""
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", errors="replace") as child:
            line = ""
            for line in child.stdout or ():
                if re.fullmatch(r"\[[a-z:]+\]\n", line):
                    section = line.strip()
                elif line.strip():
                    self.read(section, line)
        if child.returncode != 0:
            raise pgbackrest.PgbackrestError(child.returncode, line)
        if not (self.databases and self.sizes):
            raise OSError(f"the manifest of the backup {label} has an unknown format")

    def read(self, section: str, line: str) -> None:
        if section == "[target:file]" and (entry := FILE_ENTRY.match(line)):
            self.sizes[entry[2] or "", int(entry[1] or entry[3] or 0)] += int(entry[4])
            if line.partition("=")[0].endswith("/PG_VERSION"):
                self.excludable.add(int(entry[1] or entry[3] or 0))
        elif section == "[db]" and (entry := re.match(r'(.*)=\{"db-id":([0-9]+)', line)):
            self.databases[entry[1]] = int(entry[2])
        elif section == "[backup:target]" and (entry := re.match(r"pg_tblspc/([0-9]+)=(.*)", line)):
            self.locations[entry[1]] = json.loads(entry[2])["path"].rstrip("/")


def choose(site: Site, workspace: Workspace, request: ExtractRequestDump, attempt: Attempt, progress: Progress) -> Choice:
    """Chooses the backup and its databases, and creates the directories."""
    planning.ensure_mounted(site)
    live, recovery_target = planning.read_live(site), request["target"] or "latest"
    system_id, major = pgbackrest.cluster_before(site, planning.seconds(recovery_target)) or (live["system_id"], None)
    is_own = system_id == live["system_id"]
    live["owns_backups"] &= is_own
    wanted: Wanted = {"target": recovery_target, "timeline": request["timeline"], "purpose": "replace", "live": live}
    try:
        backup = planning.choose(site, wanted, attempt["older_than"], system_id)
    except Refusal as refusal:
        raise Refusal("extract_timeline") if refusal.token in ("ambiguous_time", "ambiguous_timeline") else refusal from None
    programs, manifest = workspace.programs(major), Manifest(site, backup["label"])
    others = {oid for name, oid in manifest.databases.items() if name not in (request["database"], *SYSTEM_DATABASES)}
    excluded = [oid for oid in sorted(others & manifest.excludable) if oid >= FIRST_USER_OID and oid not in attempt["included"]]
    sizes = [(manifest.locations.get(space, ""), size) for (space, database), size in manifest.sizes.items() if database not in excluded]
    locations = workspace.reserve([*manifest.locations.values(), *request["locations"]], sizes)
    homeless = (oid for oid, location in manifest.locations.items() if location not in locations)
    options = [f"--db-exclude={oid}" for oid in excluded]
    options += [f"--tablespace-map={oid}={workspace.scratch}/tablespace-{oid}" for oid in homeless]
    backup["size"] = sum(size for _, size in sizes)
    choice: Choice = {
        "backup": backup, "major": programs["major"], "locations": locations, "options": options, "excluded": excluded,
        "fault": attempt["fault"], "live": (live["timeline"], live["history"]) if is_own else None, "copy": None,
    }  # fmt: skip
    # pgBackRest opens the archive of another cluster only with the restored pg_control.
    if is_own:
        choice["copy"] = find_target(site, workspace, choice, request, site.data, progress)
    return choice


def archived_wal(site: Site, workspace: Workspace, choice: Choice, pg_path: str) -> damage.ArchivedWal:
    site = Site(site.node, workspace.programs(choice["major"])["bin_dir"], site.configuration)
    return damage.ArchivedWal(site, choice["backup"], pg_path, workspace.scratch, int(control_data(site, pg_path)["Bytes per WAL segment"]))


def find_target(
    site: Site, workspace: Workspace, choice: Choice, request: ExtractRequestDump, pg_path: str, progress: Progress
) -> Copy | None:
    """Returns None if the backup ended after the target. A failed read looks like the end of the archive, so `latest` has an LSN too."""
    archive, fault = archived_wal(site, workspace, choice, pg_path), damage.Fault(*choice["fault"]) if choice["fault"] else None
    archive.limit = target.limit_of(request.get("resolution"))
    try:
        found = archive.locate(request["target"] or "latest", request["accepts_loss"], lambda done: progress.report("search", done), fault)
    except target.BackupTooLate:
        return None
    except Refusal as refusal:
        has_ended = request["timeline"] is not None and not (choice["live"] and choice["live"][0] == request["timeline"])
        if has_ended and refusal.token == "wal_absent" and refusal.values[0] == archive.name(archive.newest + 1):
            raise Refusal("extract_timeline_ended", request["timeline"], request["target"]) from None
        raise
    lsn, history, segment_bytes = found.lsn, archive.history, archive.segment_bytes
    fetch = restore_command.along(site, history, choice["backup"]["first_segment"], segment_bytes, workspace.data, workspace.scratch)
    settings = {
        "restore_command": damage.Requests(workspace.scratch, segment_bytes).recording(fetch),
        **({"recovery_target_lsn": wal.format_lsn(lsn)} if lsn else {"recovery_target": "immediate"}),
        "recovery_target_timeline": str(history.timeline) if history.ends else "current",
    }
    return {
        "locations": choice["locations"],
        "settings": settings,
        "segments": [archive.backup_start, max((lsn or 0) // segment_bytes, archive.backup_end)],
        "last_commit": found.time,
        "notes": [damage.warning(found.loss)] if found.loss else [],
        "loss": found.loss,
        "timeline": history.timeline,
        "is_abandoned": is_abandoned(history, lsn or archive.backup_end * segment_bytes, choice["live"]),
    }


def is_abandoned(history: wal.History, lsn: int, live: tuple[int, str] | None) -> bool | None:
    """Returns whether the record at an LSN is outside the cluster's history, or None if that is unknown."""
    timeline = next((ancestor for ancestor, end in history.ends.items() if lsn < end), history.timeline)
    if not live or (live[0] not in (1, history.timeline) and not live[1]):
        return None
    return live[0] != history.timeline and not wal.History(*live).includes(wal.Position(timeline, lsn + 1))


def find_fault(site: Site, workspace: Workspace, request: ExtractRequestDump, choice: Choice, copy: Copy) -> damage.Fault | None:
    """Returns the segment that explains a failed recovery, if its loss is accepted. The search has not read all segments."""
    archive = archived_wal(site, workspace, choice, workspace.data)
    number, _ = damage.Requests(workspace.scratch, archive.segment_bytes).furthest()
    fault = archive.fault_at(min(number, copy["segments"][1])) if number >= 0 else None
    if fault and not request["accepts_loss"]:
        raise damage.refusal(archive.loss(fault, request["target"] or "latest"))
    return fault


def restore(site: Site, workspace: Workspace, request: ExtractRequestDump, choice: Choice, progress: Progress) -> Copy | None:
    """The holding directories must be mounted. Returns None if an older backup is needed."""
    backup = choice["backup"]
    files.restore(site, backup, progress, workspace.data, workspace.scratch, choice["options"])
    for oid in choice["excluded"]:
        for directory in database_directories(workspace.data, oid):
            with open(f"{directory}/{MARKER}", "w", encoding="ascii") as file:
                file.write(str(oid))
    if backup["history"]:
        write_durably(f"{workspace.data}/pg_wal/{wal.history_name(backup['timeline'])}", backup["history"])
    return choice["copy"] or find_target(site, workspace, choice, request, workspace.data, progress)


def database_directories(data: str, oid: int) -> list[str]:
    return [path for parent in ("base", "pg_tblspc/*/PG_*") for path in glob.glob(f"{glob.escape(data)}/{parent}/{oid}")]


def excluded_origins(data: str, oid: int) -> list[int]:
    """Returns the excluded databases that this one is, under another name, or that it was copied from."""
    found = []
    for path in filter(os.path.exists, (f"{directory}/{MARKER}" for directory in database_directories(data, oid))):
        with open(path, encoding="ascii") as file:
            found.append(int(file.read()))
    return found
