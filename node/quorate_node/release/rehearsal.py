"""Rebuilds the indexes on a side copy."""

from __future__ import annotations

import os

from ..collation.rebuild import rebuild
from ..postgresql import side_copy
from ..restore.directories import tablespaces
from ..upgrade import rehearsal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from ..postgresql.sql import Server
    from ..protocol import Login, Rebuilt


def rehearse(live: Server, data: str, login: Login, changed: Collection[str]) -> Rebuilt:
    """The postgres user runs this function."""
    directory = f"{data}.crossover-rehearsal"
    with open(f"{data}/PG_VERSION", encoding="utf-8") as file:
        programs: side_copy.Programs = {"bin_dir": live.site.bin_dir, "major": int(file.read())}
    rehearsal.discard_copy(data, directory)
    os.mkdir(directory, 0o700)
    try:
        with side_copy.guarded(directory, tablespaces(data).values()):
            rehearsal.copy(live.site, programs, data, login, f"{directory}/data")
            with side_copy.recovered(programs, f"{directory}/data", "", {}, lambda _: None, "immediate") as server:
                return rebuild(server, changed, (), lambda *_: None)
    finally:
        if not side_copy.is_running(f"{directory}/data"):
            rehearsal.discard_copy(data, directory)
