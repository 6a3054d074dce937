"""The subcommand `task`: performs one request in a process of its own, because it changes its user or runs as a job.

The request is one line of JSON on standard input, and the result is one JSON value on standard output.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import threading

from .common import texts
from .patroni.configuration import configured_directory
from .pgbackrest.site import CONFIGURATION, Site
from .postgresql.privileges import as_postgres

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from .protocol import TaskRequest, TaskResult


def while_connected(function: Callable[[], object]) -> object:
    """Calls a function. When quorate closes the standard input, this process and its children are terminated."""
    os.setsid()

    def watch() -> None:
        while os.read(0, 4096):
            pass
        os.killpg(0, signal.SIGTERM)

    threading.Thread(target=watch, daemon=True).start()
    return function()


def perform(node: str, task: TaskRequest) -> object:
    if "upgrade" in task:
        from .upgrade.main import perform as perform_upgrade

        return perform_upgrade(node, task["upgrade"])
    if "extract" in task:
        from .extract.main import perform as perform_extract

        return perform_extract(node, task["extract"])
    if "site" in task:
        from .sites import steps

        return steps.perform(task["site"])
    if "adoption" in task:
        from .adoption.steps import perform as perform_adoption

        return perform_adoption(task["adoption"])
    if "release" in task:
        from .release.steps import perform as perform_release

        return perform_release(task["release"])
    if not os.path.exists(CONFIGURATION):
        raise texts.Refusal("not_set_up")
    site = Site(node, configured_directory("bin_dir"))
    if "restore" in task:
        from .restore.main import perform_request

        return perform_request(site, task["restore"])
    if "inspect" in task:
        from .restore.inspection import inspect

        return as_postgres(lambda: while_connected(lambda: inspect(site, task["inspect"])))
    from .backup import requests

    if task["backup"]["kind"] == "check":
        return as_postgres(lambda: while_connected(lambda: requests.perform(site, task["backup"])))
    return as_postgres(lambda: requests.perform(site, task["backup"]))


def respond(node: str, task: TaskRequest) -> TaskResult:
    try:
        return {"done": perform(node, task)}
    except texts.Refusal as refusal:
        return {"refused": texts.notice(refusal.token, *refusal.values)}
    except (OSError, subprocess.CalledProcessError) as error:
        return {"failed": str(error)}


def main() -> int:
    # A stray print() must not corrupt the result.
    with open(os.dup(1), "w", encoding="utf-8") as results:
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
        request = json.loads(next(line for line in sys.stdin.buffer if line.strip()))
        json.dump(respond(request["node"], request["task"]), results)
    return 0
