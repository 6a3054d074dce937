"""The client for systemd."""

from __future__ import annotations

import contextlib
import itertools
import os
import shlex

from . import process

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import RequestSystemd, Unit

# Has a file for each unit, whose modification time is that of the unit's last reload.
RELOAD_MARKERS = "/run/quorate/reloaded"

TIMER_SCRIPTS = "/run/quorate/timers"

# A restore in place and a major upgrade keep Patroni stopped with these drop-ins.
HOLDS = {f"/etc/systemd/system/patroni.service.d/quorate-{workflow}.conf" for workflow in ("restore", "upgrade")}

# A suspended unit starts again after this time.
SUSPEND_SECONDS = 150


def show(units: list[str], properties: list[str], seconds: float) -> dict[str, dict[str, str]]:
    """Returns properties of units, by the unit's id."""
    output = process.run(["systemctl", "show", "-p", ",".join(["Id", *properties]), "--", *units], seconds)
    blocks = (dict(line.split("=", 1) for line in block.splitlines() if "=" in line) for block in output.split("\n\n"))
    return {block["Id"]: block for block in blocks if block.get("Id")}


def states(units: list[str], seconds: float) -> dict[str, Unit]:
    return {
        unit: {
            "active": row.get("ActiveState", ""),
            "enabled": row.get("UnitFileState", ""),
            "restarts": int(row.get("NRestarts") or 0),
            "is_held": not HOLDS.isdisjoint(row.get("DropInPaths", "").split()),
        }
        for unit, row in show(units, ["ActiveState", "UnitFileState", "NRestarts", "DropInPaths"], seconds).items()
    }


def stopped(units: list[str]) -> list[str]:
    """Returns the units that do not run, without starting a process: systemd keeps a link for each unit that does."""
    running = os.listdir("/run/systemd/units")
    return [unit for unit in units if f"invocation:{unit}" not in running]


def stop_timer(name: str) -> None:
    with contextlib.suppress(OSError):  # Usually there is no such timer.
        process.run(["systemctl", "stop", f"{name}.timer"], 30)


def start_timer(name: str, after_seconds: int, command: list[str]) -> None:
    """Starts a transient timer, and replaces an earlier one. `command` may start with options of systemd-run."""
    stop_timer(name)
    options = list(itertools.takewhile(lambda word: word.startswith("--"), command))
    program = command[len(options) :]
    # systemd 252 writes the shell's special characters into the transient unit with escapes that it misreads at its next daemon-reload.
    if (line := shlex.join(program)) != " ".join(program):
        os.makedirs(TIMER_SCRIPTS, 0o700, exist_ok=True)
        with open(script := f"{TIMER_SCRIPTS}/{name}", "w", encoding="utf-8") as file:
            file.write(f"exec {line}\n")
        program = ["/bin/sh", script]
    process.run(["systemd-run", "--quiet", "--collect", f"--unit={name}", f"--on-active={after_seconds}", *options, *program], 30)


def has_timer(name: str) -> bool:
    """Returns whether a timer of `start_timer` is waiting. systemd removes it when it has elapsed."""
    return os.path.lexists(f"/run/systemd/transient/{name}.timer")


def restart_timer(name: str) -> bool:
    """Lets a waiting timer count from now, without a moment in which it is stopped. Returns whether there is one."""
    if has_timer(name):
        with contextlib.suppress(process.ExitError):  # It may have just elapsed.
            process.run(["systemctl", "restart", f"{name}.timer"], 30)
            return True
    return False


def perform(request: RequestSystemd, seconds: int) -> None:
    unit, action = request["unit"], request["action"]
    timer = f"quorate-again-{unit.rpartition('.')[0]}"

    def systemctl(*arguments: str) -> None:
        process.run(["systemctl", *arguments], seconds)

    if action == "enable":
        systemctl("daemon-reload")
        systemctl("enable", "--", unit)
        with contextlib.suppress(OSError):  # Resets the start rate limit. It fails for a unit that is not loaded.
            systemctl("reset-failed", "--", unit)
        systemctl("start", "--no-block", "--", unit)
    elif action == "start_in_background":
        systemctl("start", "--no-block", "--", unit)
    elif action == "suspend":
        start_timer(timer, SUSPEND_SECONDS, ["systemctl", "start", unit])
        systemctl("stop", "--", unit)
    elif action == "resume":
        systemctl("start", "--", unit)
        stop_timer(timer)
    elif action == "reload":
        # The marker is written before the reload, so a file that is written later counts as not loaded. It is renamed into place
        # afterwards, so the next run repeats a failed or interrupted reload.
        marker = f"{RELOAD_MARKERS}/{unit}"
        os.makedirs(RELOAD_MARKERS, exist_ok=True)
        open(f"{marker}.new", "wb").close()
        systemctl("daemon-reload")
        systemctl("reload", "--", unit)
        os.rename(f"{marker}.new", marker)
    else:
        systemctl(action, "--", unit)
