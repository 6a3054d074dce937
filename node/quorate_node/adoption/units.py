"""Stops and starts the units of either side, and reads how the old daemons were started."""

from __future__ import annotations

import contextlib
import glob
import os
import shutil

from ..common import process, systemd
from ..common.files import sync_directory
from . import state

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .state import PatroniProgram

# A unit that does not stop or start within this time has failed. etcd waits for its quorum.
SECONDS = 240

# Makes stopping Patroni's unit end only Patroni, whatever the unit says. PostgreSQL runs in the same control group.
SPARE_POSTGRESQL = b"[Service]\nKillMode=process\nExecStop=\nExecStopPost=\nRuntimeDirectoryPreserve=yes\n"


def systemctl(*arguments: str) -> None:
    process.run(["systemctl", *arguments], SECONDS, environment={"SYSTEMCTL_SKIP_SYSV": "1"})


def show(unit: str, name: str) -> str:
    # The id of an alias differs from its name.
    return next(iter(systemd.show([unit], [name], SECONDS).values()), {}).get(name, "")


def is_active(unit: str) -> bool:
    return show(unit, "ActiveState") not in ("inactive", "failed", "")


def set_enabled(units: list[str], is_enabled: bool) -> None:
    for unit in units:
        if is_enabled or show(unit, "UnitFileState") == "enabled":
            systemctl("enable" if is_enabled else "disable", "--no-reload", "--", unit)
    for directory in glob.glob("/etc/systemd/system/*.wants"):
        sync_directory(directory)


def stop(units: list[str], spares_postgresql: bool) -> None:
    """Disables and stops units. Afterwards a reboot starts none of them."""
    set_enabled(units, False)
    for unit in filter(is_active, units):
        drop_in = f"/run/systemd/system/{unit}.d/zz-quorate-adopt.conf"
        if spares_postgresql:
            state.put(drop_in, SPARE_POSTGRESQL)
            os.chmod(drop_in, 0o644)
            systemctl("daemon-reload")
        systemctl("stop", "--", unit)
        state.remove(drop_in)


def start(units: list[str]) -> None:
    for unit in units:
        with contextlib.suppress(OSError):  # Resets the start rate limit. It fails for a unit that is not loaded.
            systemctl("reset-failed", "--", unit)
        systemctl("start", "--", unit)


def processes(unit: str) -> list[str]:
    """Returns the directories in /proc of a unit's processes."""
    found = []
    for directory in glob.glob("/proc/[0-9]*"):
        with contextlib.suppress(OSError), open(f"{directory}/cgroup", encoding="utf-8") as file:
            if any(line.rstrip().endswith(f"/{unit}") for line in file):
                found.append(directory)
    return found


def words(path: str) -> list[str]:
    try:
        with open(path, "rb") as file:
            return [os.fsdecode(word) for word in file.read().split(b"\0") if word]
    except OSError:  # The process has exited.
        return []


def patroni_program(unit: str) -> PatroniProgram:
    """Returns how the unit's Patroni was started."""
    for directory in processes(unit):
        python, *arguments = words(f"{directory}/cmdline") or [""]
        if "python" in os.path.basename(python) and any("patroni" in os.path.basename(word) for word in arguments[:-1]):
            environment = dict(word.split("=", 1) for word in words(f"{directory}/environ") if "=" in word)
            working_directory = os.readlink(f"{directory}/cwd")
            return {
                "python": os.path.join(working_directory, shutil.which(python, path=environment.get("PATH")) or python),
                "configuration": os.path.realpath(os.path.join(working_directory, arguments[-1])),
                "environment": environment,
            }
    raise OSError(f"{unit} runs no Patroni with a configuration file")


def etcd_directory(unit: str) -> str:
    """Returns the data directory that the unit's etcd has open."""
    for directory in processes(unit):
        for descriptor in glob.glob(f"{directory}/fd/*"):
            with contextlib.suppress(OSError):
                if (target := os.readlink(descriptor)).endswith("/member/snap/db"):
                    return target.removesuffix("/member/snap/db")
    raise OSError(f"{unit} runs no etcd with a data directory")
