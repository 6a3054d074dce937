"""The entry point of a restore step that quorate requests. It adds the handling of postgresql.wal_dir."""

from __future__ import annotations

import os
import subprocess
import sys

from .backup.restore import main as restore

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .backup.restore.records import Request

STORAGE_SCRIPT = "/etc/patroni/storage"

# The script's arguments after each step. Without one, it sets the WAL of a renamed data directory aside, so that `forget` deletes it.
ARGUMENTS: dict[str, list[str]] = {"empty": [], "swap": ["restored"], "keep": ["clean"], "discard": ["clean"], "forget": ["clean"]}


def main(request: Request) -> int:
    """Performs the step. The WAL then follows the data directories that the step has renamed or deleted."""
    code, kind = restore.main(request), request["step"]["kind"]
    if code != 0 or kind not in ARGUMENTS or not os.path.exists(STORAGE_SCRIPT):
        return code
    command = ["/bin/sh", STORAGE_SCRIPT, *ARGUMENTS[kind]]
    failed = subprocess.call(command, stdout=sys.stderr, cwd="/", user="postgres", group="postgres", extra_groups=[])
    # The next start of Patroni repeats a failed cleanup.
    return 1 if failed and kind == "swap" else 0
