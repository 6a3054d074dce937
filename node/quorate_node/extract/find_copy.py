"""A side copy whose recovery stops at one WAL position after the other, so that its catalog can be read at each.

A recovery target would need a restart for each stop, which repeats the WAL since the last checkpoint. So the copy is a hot standby, and
its restore_command delivers the segment with the stop only up to that position. The standby asks for the segment until it is complete.
"""

from __future__ import annotations

import contextlib
import os
import time

from ..common.texts import Refusal
from ..pgbackrest import client as pgbackrest
from ..pgbackrest import restore_command
from ..postgresql import side_copy, wal
from ..postgresql.sql import control_data
from ..restore import planning
from ..restore.damage import Requests
from ..restore.directories import remove_file, set_recovery_settings
from ..restore.server import GENEROUS_LIMITS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..common.progress import Progress
    from ..postgresql.sql import Server
    from ..restore.damage import ArchivedWal
    from .records import Copy
    from .workspace import Workspace

SETTINGS = {
    "hot_standby": "on",
    "fsync": "off",
    "lc_messages": "C",
    "log_min_messages": "warning",
    # A hot standby needs the primary's number of worker processes, so no library may start one.
    "shared_preload_libraries": "",
    "wal_retrieve_retry_interval": "20ms",
    # A fetched segment can be a link to the gate's file.
    "wal_recycle": "off",
}

PAGE_BYTES, PAGE_HEADER_BYTES, SEGMENT_HEADER_BYTES = 8192, 24, 40

# A standby that has asked for the same segment this often gets no further.
WAITING_REQUESTS = 200

POSITION = "SELECT pg_last_wal_replay_lsn(), pg_is_wal_replay_paused()"


def record_end(lsn: int, length: int, segment_bytes: int) -> int:
    """A record that continues on another page is interrupted by the header of that page."""
    while length > (room := PAGE_BYTES - lsn % PAGE_BYTES):
        lsn, length = lsn + room, length - room
        lsn += PAGE_HEADER_BYTES if lsn % segment_bytes else SEGMENT_HEADER_BYTES
    return lsn + length


class SteppedCopy:
    def __init__(self, workspace: Workspace, archive: ArchivedWal, progress: Progress) -> None:
        self.workspace, self.archive, self.progress = workspace, archive, progress
        self.gate, self.requests = f"{workspace.scratch}/gate", Requests(workspace.scratch, archive.segment_bytes)
        self.segment, self.cut = "", 0

    def move_gate(self, cut: int) -> None:
        """Withholds the WAL from this position on."""
        number, offset = divmod(cut, self.archive.segment_bytes)
        name, whole, part = self.archive.name(number), f"{self.gate}/whole", f"{self.gate}/part"
        if name != self.segment or not os.path.exists(whole):
            remove_file(whole)
            if offset:
                pgbackrest.run(self.archive.site, f"--pg1-path={self.archive.pg_path}", "--no-archive-async", "archive-get", name, whole)
        with open(part, "wb") as file:
            if offset:
                with open(whole, "rb") as source:
                    while file.tell() < offset and (chunk := source.read(min(1 << 20, offset - file.tell()))):
                        file.write(chunk)
            file.truncate(self.archive.segment_bytes)
        os.rename(part, f"{self.gate}/{name}")
        if self.segment not in ("", name):
            os.unlink(f"{self.gate}/{self.segment}")
        self.segment, self.cut = name, cut
        remove_file(self.requests.path)

    def check(self) -> None:
        """Raises an error if the standby waits for WAL that it will not get."""
        if self.requests.furthest()[1] > WAITING_REQUESTS:
            raise Refusal("find_not_replayed", wal.format_lsn(self.cut))

    @contextlib.contextmanager
    def running(self, copy: Copy, live_limits: list[int], cut: int) -> Iterator[Server]:
        """Starts the copy with its first stop."""
        data, gate, recovery = self.workspace.data, restore_command.quote(self.gate), copy["settings"]
        os.makedirs(self.gate, 0o700, exist_ok=True)
        self.move_gate(cut)
        linking = self.requests.recording(f'exec ln -f {gate}/%f "%p"')
        command = f"if test -e {gate}/%f; then {linking}; fi; {recovery['restore_command']}"
        set_recovery_settings(data, {"restore_command": command, "recovery_target_timeline": recovery["recovery_target_timeline"]})
        remove_file(f"{data}/recovery.signal")
        open(f"{data}/standby.signal", "ab").close()
        limits = map(max, zip(live_limits, planning.limits(control_data(self.archive.site, data)), GENEROUS_LIMITS))
        settings = {**SETTINGS, **dict(zip(planning.LIMITS, map(str, limits)))}
        settings.update(data_directory=data, external_pid_file=f"{self.workspace.scratch}/pid")
        self.progress.report("replay")
        with side_copy.recovered(self.workspace.programs(), data, "", settings, lambda _: self.check(), "immediate") as server:
            yield server

    def advance(self, server: Server, cut: int, last_record: int) -> None:
        """Replays up to `cut`. `last_record` is the beginning of the record before it."""
        if cut > self.cut:
            self.move_gate(cut)
        start, started = self.archive.backup_start * self.archive.segment_bytes, time.monotonic()
        total = (self.archive.newest + 1) * self.archive.segment_bytes - start
        while True:
            replayed, is_paused = server.execute(POSITION).split("|")
            if (lsn := wal.parse_lsn(replayed)) > last_record:
                return
            if is_paused == "t":
                raise Refusal("find_not_replayed", wal.format_lsn(cut))
            self.check()
            self.progress.report("replay", max(0, lsn - start), total)
            time.sleep(0.02 if time.monotonic() < started + 2 else 0.5)
