"""The directories of an upgrade, and every operation that renames or deletes one. The postgres user runs them.

With OLD as the data directory of the old version, and WAL as the target of its link pg_wal:

    OLD.upgrade/data      WAL.upgrade          the new cluster, until it becomes the data directory
    OLD.before-upgrade    WAL.before-upgrade   the old cluster after that; it shares its tables with the new one through hard links

The two versions have separate directories in each tablespace location.
"""

from __future__ import annotations

import glob
import hashlib
import os

from ..backup.restore.directories import ensure_replaceable, remove_file, remove_tree, rename, tablespaces
from ..backup.spool import sync_directory
from ..backup.texts import Refusal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .records import Setup


class Layout:
    def __init__(self, setup: Setup, wal: str | None) -> None:
        self.old, self.new, self.wal = setup["old"]["data_dir"], setup["new"]["data_dir"], wal
        self.old_major, self.new_major = setup["old"]["major"], setup["new"]["major"]
        self.work, self.previous = f"{self.old}.upgrade", f"{self.old}.before-upgrade"
        self.staged, self.staged_wal = f"{self.work}/data", wal and f"{wal}.upgrade"

    def check(self) -> None:
        """Raises a Refusal if the directories cannot be renamed, or if one of the new names is taken."""
        ensure_replaceable(self.old, "upgrade_directory")
        if self.wal:
            ensure_replaceable(self.wal, "upgrade_directory")
        if os.path.exists(f"{self.old}.before-restore/PG_VERSION"):
            raise Refusal("previous_data", f"{self.old}.before-restore")
        if os.stat(os.path.dirname(self.new)).st_dev != os.stat(self.old).st_dev or os.path.ismount(self.new):
            raise Refusal("upgrade_other_disk", self.new, self.old)
        taken = [self.previous, *tablespace_directories(self.old, self.new_major), *([f"{self.wal}.before-upgrade"] if self.wal else [])]
        if self.new != self.old and os.path.isdir(self.new) and os.listdir(self.new):
            taken.append(self.new)
        for path in filter(os.path.lexists, taken):
            raise Refusal("upgrade_taken", path)

    def is_swapped(self) -> bool:
        return os.path.exists(self.previous) and not os.path.exists(self.staged)

    def swap(self) -> None:
        """Makes the new cluster the data directory. It continues an interrupted call."""
        if not os.path.exists(self.staged):
            return
        if not os.path.exists(self.previous):
            rename(self.old, self.previous)
        # pg_upgrade has done this on the leader. A server on these files would corrupt the new cluster.
        if os.path.exists(f"{self.previous}/global/pg_control"):
            rename(f"{self.previous}/global/pg_control", f"{self.previous}/global/pg_control.old")
        if self.wal and self.staged_wal:
            if os.path.exists(self.staged_wal):
                if os.path.exists(self.wal):
                    rename(self.wal, f"{self.wal}.before-upgrade")
                rename(self.staged_wal, self.wal)
            link_wal(self.previous, f"{self.wal}.before-upgrade")
            link_wal(self.staged, self.wal)
        rename(self.staged, self.new)

    def revert(self) -> None:
        """Returns to the old cluster from any point before the first start of the new one."""
        if os.path.exists(self.previous):
            if self.is_swapped():
                rename(self.new, self.staged)
            if self.wal and self.staged_wal:
                if os.path.exists(f"{self.wal}.before-upgrade"):
                    if os.path.exists(self.wal):
                        rename(self.wal, self.staged_wal)
                    rename(f"{self.wal}.before-upgrade", self.wal)
                link_wal(self.previous, self.wal)
            rename(self.previous, self.old)
        if os.path.exists(f"{self.old}/global/pg_control.old"):
            rename(f"{self.old}/global/pg_control.old", f"{self.old}/global/pg_control")
        self.discard()

    def discard(self) -> None:
        """Deletes a new cluster that has not become the data directory."""
        if os.path.exists(self.work) and not os.path.exists(self.previous) and major_of(self.old) == self.old_major:
            for path in [*tablespace_directories(self.old, self.new_major), self.staged_wal, self.work]:
                remove_tree(path or "")

    def remove_previous(self) -> None:
        """Deletes the old cluster. It is useless once the new one has changed the shared files."""
        for path in [*tablespace_directories(self.previous, self.old_major), self.wal and f"{self.wal}.before-upgrade"]:
            remove_tree(path or "")
        remove_tree(self.previous)
        remove_tree(self.work)

    def erase(self, is_new: bool) -> None:
        """Deletes the data of both versions, and leaves an empty data directory for one of them."""
        self.remove_previous()
        for data in (self.old, self.new):
            for major in (self.old_major, self.new_major):
                for path in tablespace_directories(data, major):
                    remove_tree(path)
            remove_tree(data)
        remove_tree(self.wal or "")
        os.makedirs(self.new if is_new else self.old, 0o700)


def major_of(data: str) -> int | None:
    try:
        with open(f"{data}/PG_VERSION", encoding="utf-8") as file:
            return int(file.read())
    except (FileNotFoundError, ValueError):
        return None


def wal_target(data: str) -> str | None:
    return os.path.realpath(f"{data}/pg_wal") if os.path.islink(f"{data}/pg_wal") else None


def tablespace_directories(data: str, major: int) -> list[str]:
    """Returns the directories of one major version in the tablespace locations of a data directory."""
    return [path for location in tablespaces(data).values() for path in glob.glob(f"{glob.escape(location)}/PG_{major}_*")]


def link_wal(data: str, target: str) -> None:
    remove_file(f"{data}/pg_wal.link")
    os.symlink(target, f"{data}/pg_wal.link")
    os.rename(f"{data}/pg_wal.link", f"{data}/pg_wal")
    sync_directory(data)


def control_checksum(data: str) -> str:
    """Every start of a server changes pg_control before it changes a table."""
    with open(f"{data}/global/pg_control", "rb") as file:
        return hashlib.sha256(file.read()).hexdigest()


def is_running(data: str) -> bool:
    """After a reboot, the PID in postmaster.pid may belong to another process."""
    try:
        with open(f"{data}/postmaster.pid", encoding="utf-8") as file:
            return os.readlink(f"/proc/{int(file.readline())}/cwd") == os.path.realpath(data)
    except (OSError, ValueError):
        return False
