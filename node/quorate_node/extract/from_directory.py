"""Copies a held replica, or data that was set aside. It only reads the source. The postgres user runs these functions."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import time

from ..common.files import output_file
from ..common.texts import Refusal, notice
from ..pgbackrest import restore_command
from ..postgresql import side_copy, wal
from ..postgresql.installation import Installation
from ..postgresql.privileges import PREVIOUS_HOLDING
from ..postgresql.psql import SqlError
from ..postgresql.sql import control_data
from ..restore import files, planning, space, target
from ..restore.directories import tablespaces, version_directories
from . import source_wal
from .workspace import major_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..common.progress import Progress
    from ..protocol import ExtractRequestDump
    from .records import Copy
    from .source_wal import Commit
    from .workspace import Workspace

# The copy gets these directories empty.
EMPTIED = ("pg_wal", "pg_wal/archive_status", "pg_tblspc", "pg_replslot", "pg_stat_tmp", "pg_dynshmem", "pg_notify")
LEFT_OUT = (*EMPTIED, "postmaster.pid", "postmaster.opts", "standby.signal", "recovery.signal", "promote", "log", "pg_log", "lost+found")

STANDBY_STATES = ("in archive recovery", "shut down in recovery")
CHECKPOINT = "Latest checkpoint location"

LEADER_SECONDS = 10


class Source:
    """A data directory, and the commits around the target in its WAL."""

    def __init__(self, workspace: Workspace, request: ExtractRequestDump) -> None:
        self.workspace, self.is_replica = workspace, request["source"] == "replica"
        self.path = request["directory"] or workspace.live
        if not os.path.exists(f"{self.path}/global/pg_control") or not os.path.isdir(f"{self.path}/pg_wal"):
            raise Refusal("extract_incomplete_source", self.path)
        if not self.is_replica and side_copy.is_running(self.path):
            raise Refusal("extract_source_running", self.path)
        self.programs = Installation(workspace.programs(major_of(self.path))["bin_dir"], side_copy.PORT)
        # Without a target, a replica is read as it is.
        self.target = request["target"] or (None if self.is_replica else "latest")
        if self.is_replica:
            # No restartpoint is pending afterwards, so the replica keeps all WAL that the copy needs. A stopped one does so anyway.
            with contextlib.suppress(SqlError):
                workspace.server().execute("SET statement_timeout = 0; CHECKPOINT")
        self.control = control_data(self.programs, self.path)
        self.is_standby = self.control["Database cluster state"] in STANDBY_STATES
        self.segment_bytes = int(self.control["Bytes per WAL segment"])
        self.redo = wal.parse_lsn(self.control["Latest checkpoint's REDO location"]) // self.segment_bytes
        self.last: Commit | None = None
        self.following: Commit | None = None
        self.ends_early = False

    def search(self, request: ExtractRequestDump, progress: Progress) -> source_wal.SourceWal:
        """Takes WAL from the leader only if the source's own WAL ends before the target."""
        leader = source_wal.connect(request["leader"], LEADER_SECONDS) if self.is_replica and self.target else None
        position = wal.Position(int(self.control["Min recovery ending loc's timeline"]), consistent_lsn(self.control))
        leader = leader if leader and leader.history.includes(position) else None
        history = leader.history if leader else source_wal.own_history(self.path)
        segments = source_wal.SourceWal(self.path, f"{self.workspace.scratch}/wal", history, self.segment_bytes)

        def check(done: int) -> None:
            side_copy.require_space([(self.workspace.root, self.segment_bytes)])
            progress.report("search", done)

        # Each search begins at the checkpoint again, so the number of downloads grows fast.
        for downloads in (0, *(4**step for step in range(1, 12))):
            known = segments.numbers
            segments.collect(self.redo, leader, downloads, check)
            if self.redo in segments.numbers and self.target:
                pg_waldump, limit = self.programs.program("pg_waldump"), target.limit_of(request.get("resolution"))
                self.last, self.following = segments.search(pg_waldump, self.target, limit, lambda done: progress.report("search", done))
            # pg_waldump stops at a damaged record, so only the leader's own commit proves that the WAL is complete.
            has_all = self.following or (leader and self.last and self.last.lsn >= leader.start)
            if has_all or not leader or not self.target or (downloads and segments.numbers == known):
                break
        self.ends_early = bool(self.is_replica and self.target and not has_all)
        # An LSN names a transaction only within one history.
        if (limit := target.limit_of(request.get("resolution"))) and not history.includes(wal.Position(request["timeline"] or 0, limit)):
            raise Refusal("xid_other_history", self.path)
        if self.redo not in segments.numbers:
            raise Refusal("extract_incomplete_source", self.path)
        return segments

    def recovery_target(self, control: dict[str, str]) -> dict[str, str]:
        """Raises a Refusal if the files may already have the effect of a commit after the target."""
        consistent = consistent_lsn(control) if self.is_standby else float("inf")
        checkpoint = time.mktime(time.strptime(control["Time of latest checkpoint"], "%a %b %d %H:%M:%S %Y"))
        is_unproven = self.target and not self.last and checkpoint > planning.seconds(self.target)
        if is_unproven or (self.following and self.following.lsn < consistent):
            raise Refusal("extract_replayed", self.target) if self.is_replica else Refusal("extract_later_data", self.path, self.target)
        if self.last and self.last.lsn >= consistent:
            return {"recovery_target_lsn": wal.format_lsn(self.last.lsn)}
        return {"recovery_target": "immediate"}

    def shortfall(self) -> tuple[str, str]:
        """Returns the time and the LSN up to which the copy is known to be complete."""
        if self.last:
            return self.last.time, wal.format_lsn(self.last.lsn)
        return self.control["Time of latest checkpoint"], self.control[CHECKPOINT]

    def tablespace_files(self, location: str) -> list[str]:
        return version_directories(f"{location}/{PREVIOUS_HOLDING}" if self.path.endswith(".before-restore") else location, self.path)


def consistent_lsn(control: dict[str, str]) -> int:
    return wal.parse_lsn(control["Minimum recovery ending location"])


def copy(workspace: Workspace, request: ExtractRequestDump, progress: Progress) -> Copy:
    source = Source(workspace, request)
    segments = source.search(request, progress)
    source.recovery_target(source.control)
    if source.ends_early and not request["accepts_loss"]:
        raise Refusal("extract_wal_ends", *source.shortfall())
    path, locations = source.path, tablespaces(source.path)
    entries = [f"{path}/{name}" for name in os.listdir(path) if name not in LEFT_OUT and os.access(f"{path}/{name}", os.R_OK)]
    in_place = [f"{path}/pg_tblspc/{name}" for name in os.listdir(f"{path}/pg_tblspc") if name not in locations]
    # A crash recovery reads only pg_wal.
    own_wal = [] if source.is_standby else [f"{segments.directory}/{segments.name(one)}" for one in segments.numbers if one >= source.redo]
    if missing := [location for location in locations.values() if not source.tablespace_files(location)]:
        raise Refusal("extract_incomplete_source", missing[0])
    sizes = [("", sum(map(space.size, filter(os.path.isdir, entries + in_place))) + len(own_wal) * source.segment_bytes)]
    sizes += [(location, sum(map(space.size, source.tablespace_files(location)))) for location in locations.values()]
    mounted, total = workspace.reserve([*locations.values(), *request["locations"]], sizes), sum(size for _, size in sizes)
    for name in EMPTIED:
        os.mkdir(f"{workspace.data}/{name}", 0o700)
    parts = [(entries, workspace.data), (in_place, f"{workspace.data}/pg_tblspc"), (own_wal, f"{workspace.data}/pg_wal")]
    for oid, location in locations.items():
        os.symlink(location, f"{workspace.data}/pg_tblspc/{oid}")
        parts.append((source.tablespace_files(location), workspace.holding_of(location)))
    with side_copy.guarded(workspace.root, map(workspace.holding_of, mounted)):
        done = 0
        for paths, directory in parts:
            done += copy_files(paths, directory, progress, done, total) if paths else 0
    # As in a base backup, this file is read last. Its recovery point then covers every page of the copy.
    shutil.copyfile(f"{path}/global/pg_control", f"{workspace.data}/global/pg_control")
    control = control_data(source.programs, workspace.data)
    if control[CHECKPOINT] != source.control[CHECKPOINT]:
        raise Refusal("extract_source_changed", path)
    history, settings = segments.history, source.recovery_target(control)
    settings["restore_command"] = f'cp {restore_command.quote(segments.directory)}/%f "%p"'
    settings["recovery_target_timeline"] = str(history.timeline) if history.ends else "current"
    if history.ends:
        shutil.copy(f"{segments.directory}/{wal.history_name(history.timeline)}", f"{workspace.data}/pg_wal")
    return {
        "locations": mounted,
        "settings": settings if source.is_standby else {},
        "segments": [source.redo, source.last.lsn // source.segment_bytes if source.last else source.redo],
        "last_commit": source.last.time if source.last else None,
        "notes": [notice("extract_wal_ends", *source.shortfall())] if source.ends_early else [],
        "loss": None,
        "timeline": history.timeline,
        "is_abandoned": None,
    }


def copy_files(paths: list[str], target: str, progress: Progress, done: int, total: int) -> int:
    """Follows links, so that the copy cannot write to the source. Returns the bytes that it has reported."""
    written = 0

    def report() -> None:
        nonlocal written
        written = max(written, files.written_by_workers(os.getpid()))
        progress.report("copy", min(done + written, total), total)

    with output_file() as errors:
        child = subprocess.Popen(["cp", "-RL", "--reflink=auto", "-t", target, "--", *paths], stdin=subprocess.DEVNULL, stderr=errors)
        side_copy.await_exit(child, report)
        if child.returncode != 0:
            errors.seek(0)
            raise OSError(errors.read(4096).strip() or "cp was killed")
    return written
