"""The client for systemd."""

from __future__ import annotations

import os

from . import process

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .messages import UnitState


def show(units: list[str], properties: list[str], seconds: float) -> dict[str, dict[str, str]]:
    """Returns properties of units, by the unit's id."""
    output = process.run(["systemctl", "show", "-p", ",".join(["Id", *properties]), "--", *units], seconds)
    blocks = (dict(line.split("=", 1) for line in block.splitlines() if "=" in line) for block in output.split("\n\n"))
    return {block["Id"]: block for block in blocks if block.get("Id")}


def states(units: list[str], seconds: float) -> dict[str, UnitState]:
    return {
        unit: {"active": row.get("ActiveState", ""), "enabled": row.get("UnitFileState", ""), "restarts": int(row.get("NRestarts") or 0)}
        for unit, row in show(units, ["ActiveState", "UnitFileState", "NRestarts"], seconds).items()
    }


def stopped(units: list[str]) -> list[str]:
    """Returns the units that do not run, without starting a process: systemd keeps a link for each unit that does."""
    running = os.listdir("/run/systemd/units")
    return [unit for unit in units if f"invocation:{unit}" not in running]
