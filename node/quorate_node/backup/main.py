"""The subcommand `backup`, which /usr/local/sbin/quorate-backup starts. src/component/pgbackrest/program.rs generates that file."""

from __future__ import annotations

import sys
from importlib import import_module

from ..pgbackrest.site import Site

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from ..pgbackrest.site import Settings

# The module and the function of each command. A module is compiled only if its command runs.
COMMANDS = {
    "due": ("backup.schedule", "run_due"),
    "incr": ("backup.take", "run_requested"),
    "full": ("backup.take", "run_requested"),
    "check": ("backup.check", "run_check"),
    "health": ("pgbackrest.access", "run_health"),
    "incomplete": ("pgbackrest.chain", "run_incomplete"),
    "pgbackrest-push": ("pgbackrest.push", "run_push"),
    "replica": ("pgbackrest.replica", "run_replica"),
    "rewind": ("restore.rewind", "run_rewind"),
    "rehearse": ("backup.rehearsal_schedule", "run_rehearse"),
    "discard-rehearsal": ("backup.rehearsal_schedule", "run_discard"),
}


def main(settings: Settings, arguments: list[str]) -> int:
    """Runs a command and returns the exit code. The command's function receives `arguments`, which begin with the command's name."""
    if not arguments or arguments[0] not in COMMANDS:
        print(f"usage: quorate-backup {' | '.join(COMMANDS)}", file=sys.stderr)
        return 2
    module, function = COMMANDS[arguments[0]]
    command: Callable[[Site, Settings, list[str]], int] = getattr(import_module(f"quorate_node.{module}"), function)
    try:
        return command(Site(settings["node"], settings["bin_dir"]), settings, arguments)
    except Exception as error:
        from ..common.texts import Refusal

        if not isinstance(error, (Refusal, OSError)):
            raise
        print(error, file=sys.stderr)
        return 1
