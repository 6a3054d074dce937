"""The directories of an extraction. With DATA as the data directory, and LOCATION as the location of a tablespace:

    DATA.extract                        the dump files, and the list of the locations in use
    DATA.extract/copy                   the copy's data directory, its WAL, and other temporary files
    LOCATION/pgsql_tmp.quorate.extract  the copy's part of a tablespace, which is mounted over LOCATION for the copy's processes

With `--directory DIR`, only the list of the locations stays in DATA.extract. Every later step finds the rest through a link:

    DATA.extract/elsewhere                  the link to the next directory, whose ID is random
    DIR/quorate-extract-ID                  the dump files, and `copy`
    DIR/quorate-extract-ID/copy/tablespaces the copy's parts of the tablespaces
"""

from __future__ import annotations

import contextlib
import json
import os
import re

from ..common.files import sync_directory, write_durably
from ..common.texts import Refusal
from ..patroni.configuration import configured_directory
from ..postgresql import side_copy
from ..postgresql.installation import Installation
from ..postgresql.privileges import NOT_REWOUND, holding_path
from ..postgresql.sql import Server
from ..restore.directories import remove_tree, tablespaces, version_directories

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

HOLDING = f"{NOT_REWOUND}quorate.extract"

# As in checks/set_aside.py and src/plan/removal/leftovers.sh.
LINK, PREFIX = "elsewhere", "quorate-extract-"

# The margin is for the WAL that recovery keeps, and for the dump.
MARGIN = 1.3

MAJOR_IN_PATH = re.compile(r"[0-9]+(?=/bin/?$)")


class Workspace:
    def __init__(self, port: int, directory: str | None = None) -> None:
        """`directory` matters only to `create`. The paths are those of the files that exist, so they can change with that call."""
        self.live, bin_dir = configured_directory("data_dir").rstrip("/"), configured_directory("bin_dir")
        self.installation = Installation(bin_dir, port)
        self.directory, self.home = directory, f"{self.live}.extract"
        self.record = f"{self.home}/locations.json"

    @property
    def root(self) -> str:
        with contextlib.suppress(FileNotFoundError):
            path = os.readlink(f"{self.home}/{LINK}")
            if os.path.basename(path).startswith(PREFIX):
                return path
        return self.home

    @property
    def scratch(self) -> str:
        return f"{self.root}/copy"

    @property
    def data(self) -> str:
        return f"{self.scratch}/data"

    @property
    def holding(self) -> str:
        """Returns the argument of `as_postgres` that mounts the copy's tablespaces."""
        return HOLDING if self.root == self.home else f"{self.scratch}/tablespaces"

    def server(self) -> Server:
        """Returns the cluster's own server on this node."""
        return Server(self.installation)

    def programs(self, major: int | None = None) -> side_copy.Programs:
        """Returns the programs of a major version, or those of the cluster."""
        bin_dir = self.installation.bin_dir
        if major is None:
            return {"bin_dir": bin_dir, "major": int(found[0]) if (found := MAJOR_IN_PATH.search(bin_dir)) else major_of(self.live)}
        if major != self.programs()["major"]:
            bin_dir = MAJOR_IN_PATH.sub(str(major), bin_dir)
            if bin_dir == self.installation.bin_dir or not os.path.exists(f"{bin_dir}/postgres"):
                raise Refusal("extract_no_programs", major)
        return {"bin_dir": bin_dir, "major": major}

    def create(self) -> None:
        parent = os.path.dirname(self.live)
        if not os.access(parent, os.W_OK):
            raise Refusal("extract_not_writable", parent)
        directory = self.checked_directory(self.directory) if self.directory else None
        os.makedirs(self.home, 0o700, exist_ok=True)
        if directory and self.root == self.home:
            # The link comes first, so that no interruption leaves files that a later step cannot find.
            os.symlink(os.path.join(directory, PREFIX + os.urandom(8).hex()), f"{self.home}/{LINK}")
            sync_directory(self.home)
            sync_directory(parent)
            os.mkdir(self.root, 0o700)
            sync_directory(directory)

    def checked_directory(self, directory: str) -> str:
        """Returns the real path of `--directory`. Backups and pg_rewind would copy files in a data directory or a tablespace."""
        if not (os.path.isabs(directory) and os.path.isdir(directory) and os.access(directory, os.R_OK | os.W_OK | os.X_OK)):
            raise Refusal("extract_bad_directory", directory)
        real = os.path.realpath(directory)
        # pg_ctl passes the path to a shell in double quotes.
        if re.search(r'[\x00-\x1f"$`\\]', real):
            raise Refusal("extract_directory_name", real)
        ancestors = [real[: slash.start()] for slash in re.finditer("/", f"{real}/")]
        data_directories = [path for path in ancestors if os.path.exists(f"{path}/PG_VERSION")]
        for path in [*data_directories, self.live, self.home, f"{self.live}/pg_wal", *tablespaces(self.live).values()]:
            if os.path.realpath(path) in ancestors:
                raise Refusal("extract_directory_inside", directory, path)
        return real

    def reserve(self, locations: Iterable[str], sizes: Iterable[tuple[str, int]]) -> list[str]:
        """Checks the space for the parts of a copy, each with its location, and creates its directories. Returns the locations to mount.

        A part whose location does not exist is stored with the copy. Recovery replays CREATE TABLESPACE with the original path, so the
        locations of the live data are mounted too.
        """
        mounted = sorted(filter(os.path.isdir, {*locations, *tablespaces(self.live).values()}))
        for location in mounted:
            real, live = os.path.realpath(location), os.path.realpath(self.live)
            if os.path.commonpath([real, live]) in (real, live):
                raise Refusal("nested_tablespace", location)
            if not os.access(location, os.W_OK):
                raise Refusal("no_tablespace", location)
            # The mount would hide the copy.
            if self.root.startswith(f"{real}/"):
                raise Refusal("extract_directory_inside", os.path.dirname(self.root), location)
        in_place = mounted if self.root == self.home else []
        side_copy.require_space((location if location in in_place else self.root, int(size * MARGIN)) for location, size in sizes)
        write_durably(self.record, json.dumps(mounted))
        for path in (self.scratch, self.data, *map(self.holding_of, mounted)):
            os.makedirs(path, 0o700, exist_ok=True)
        return mounted

    def holding_of(self, location: str) -> str:
        """Returns the directory that has the copy's part of a tablespace."""
        return holding_path(location, self.holding)

    def remove_copy(self) -> None:
        side_copy.kill_processes(self.root)
        mounted = []
        with contextlib.suppress(FileNotFoundError), open(self.record, encoding="utf-8") as file:
            mounted = json.load(file)
        # Recovery has created these tablespaces in a location that no server of the cluster uses.
        in_use = set(map(os.path.realpath, [*mounted, *tablespaces(self.live).values()]))
        for location in tablespaces(self.data).values():
            if os.path.realpath(location) not in in_use:
                for path in version_directories(location, self.data):
                    remove_tree(path)
        for location in mounted:
            remove_tree(f"{location}/{HOLDING}")
        remove_tree(self.scratch)

    def discard(self) -> bool:
        """Returns whether there was anything to delete."""
        existed = os.path.exists(self.home)
        self.remove_copy()
        remove_tree(self.root)
        remove_tree(self.home)
        return existed


def major_of(data: str) -> int:
    with open(f"{data}/PG_VERSION", encoding="utf-8") as file:
        return int(file.read())
