"""Saves both sets of files before any service changes, and removes them at the end."""

from __future__ import annotations

import contextlib
import glob
import os
import re
import shutil

from ..common.files import sync_directory
from ..patroni.configuration import PATRONI_CONFIGURATION
from . import state, store, units
from .server import Server

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import HostAdoption, ServiceAdoption
    from .state import Manifest

UNITS = "/etc/systemd/system"

LISTEN = re.compile(rb"^postgresql:\n(?: .*\n)*?  listen: ['\"]?(?=[0-9])", re.M)

FIXED = "SELECT name FROM pg_settings WHERE context = 'postmaster'"
SLOTS = "SELECT slot_name FROM pg_replication_slots"


def service_paths(service: ServiceAdoption) -> list[str]:
    """Returns what a service has on either side. An old drop-in would also apply to quorate's unit of the same name."""
    return list(dict.fromkeys([*service["files"], *service["links"], *glob.glob(f"{UNITS}/{service['unit']}.d/*")]))


def keep_old(plan: HostAdoption) -> None:
    """Saves the old files. The manifest comes last, and before any change."""
    shutil.rmtree(state.ROOT, ignore_errors=True)
    os.makedirs(state.ROOT, 0o700)
    sync_directory(os.path.dirname(state.ROOT))
    services = {service["service"]: service for service in plan["services"]}
    old_units = [unit for service in plan["services"] for unit in service["old_units"]]
    manifest: Manifest = {
        "format": state.FORMAT,
        "plan": plan,
        "paths": {name: service_paths(service) for name, service in services.items()},
        "enabled_units": [unit for unit in old_units if units.show(unit, "UnitFileState") == "enabled"],
        "directories": {"old": state.attributes(plan["directories"])},
        "patroni": {},
        "settings": {"new": plan["settings"]},
        "old_etcd_directory": next(map(units.etcd_directory, services["etcd"]["old_units"]), None),
        "old_slots": [],
        "fixed_parameters": [],
        "reading_sides": [],
    }
    server = Server(plan["server"]) if plan["server"] else None
    if plan["server"]:
        manifest["patroni"]["new"] = {"python": plan["server"]["python"], "configuration": PATRONI_CONFIGURATION, "environment": {}}
    for unit in services["patroni"]["old_units"]:
        manifest["patroni"]["old"] = program = units.patroni_program(unit)
        # Patroni also accepts a directory of files.
        files = glob.glob(f"{glob.escape(program['configuration'])}/*.y*ml") or [program["configuration"]]
        manifest["paths"]["patroni"] += files
    masks = [f"{UNITS}/{unit}" for unit in plan["masked_units"]]
    for path in [*(path for paths in manifest["paths"].values() for path in paths), *masks, *(server.paths() if server else [])]:
        state.copy(path, state.kept("old", path))
    state.save(manifest)
    # The validation of a unit needs its program. A path that the old side uses changes with its service.
    for service in plan["services"]:
        for link, target in service["links"].items():
            state.put(state.kept("new", link), target)
            if not os.path.lexists(link):
                state.put(link, target)
    if server:
        connection = server.connect()
        manifest["old_slots"], manifest["fixed_parameters"] = connection.execute(SLOTS).split(), connection.execute(FIXED).split()
        state.save(manifest)


def staged(path: str) -> str:
    return f"{os.path.dirname(path)}/.quorate-new-{os.path.basename(path)}~"


def keep_new(manifest: Manifest) -> None:
    """Takes the files that quorate has staged and validated, and checks that the old DCS can be used."""
    plan = manifest["plan"]
    for path in (path for service in plan["services"] for path in service["files"]):
        state.put(state.kept("new", path), *state.read(staged(path)))
        state.remove(staged(path))
    manifest["directories"]["new"] = state.attributes(plan["directories"])
    if "old" in manifest["patroni"]:
        manifest["settings"]["old"] = store.request(manifest, "old")["config"]
        manifest["reading_sides"] = [side for side in manifest["patroni"] if store.keeps_standbys(manifest, side)]
    if plan["server"]:
        server = Server(plan["server"])
        # A server that restarts before `--finish` must stay reachable for the old Patroni. The final `apply` removes the address.
        if server.listens_on_loopback():
            text, status = state.read(path := state.kept("new", PATRONI_CONFIGURATION))
            state.put(path, LISTEN.sub(rb"\g<0>127.0.0.1,", text, count=1), status)
        if (base := server.base_settings("old" in manifest["patroni"])) is not None:
            state.put(state.kept("new", server.base_file), base)
    state.save(manifest)


def discard(manifest: Manifest) -> None:
    """Removes the traces of the adoption from a host whose services are all on the old side."""
    plan = manifest["plan"]
    if any(state.side(service["service"]) != "old" for service in plan["services"]):
        raise OSError("a service of quorate is still in place")
    if plan["server"]:
        server = Server(plan["server"])
        # An old Patroni drops the slots that it does not need. On a single server, they would retain WAL forever.
        slots = " ".join(set(plan["server"]["member_slots"]) - set(manifest["old_slots"]))
        if server.pid() and "new" in manifest["directories"] and "old" not in manifest["patroni"]:
            condition = "WHERE NOT active AND slot_name = ANY (string_to_array(:'slots', ' '))"
            server.connect().execute(f"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots {condition}", slots=slots)
        server.remove_marked_lines(plan["server"]["hba_file"])
    for service in plan["services"]:
        for path in service["files"]:
            state.remove(staged(path))
        for link, target in service["links"].items():
            if os.path.islink(link) and os.readlink(link) == target:
                state.copy(state.kept("old", link), link)
    shutil.rmtree(f"{plan['etcd_directory']}/member.new", ignore_errors=True)
    state.restore_attributes(manifest["directories"]["old"])
    for directory in sorted(set(plan["directories"]) - set(manifest["directories"]["old"]), reverse=True):
        with contextlib.suppress(OSError):  # It is not empty.
            os.rmdir(directory)
    state.remove(f"{state.ROOT}/manifest.json")
    shutil.rmtree(state.ROOT)


def finish(manifest: Manifest) -> None:
    """Ends the way back. The old files and the old etcd's data stay for the operator."""
    if (directory := manifest["old_etcd_directory"]) and os.path.isdir(f"{directory}/member.old"):
        shutil.copytree(f"{directory}/member.old", f"{state.ROOT}/old{directory}/member", symlinks=True, dirs_exist_ok=True)
        shutil.rmtree(f"{directory}/member.old")
    shutil.rmtree(f"{state.ROOT}/new", ignore_errors=True)
    shutil.rmtree(state.FINISHED, ignore_errors=True)
    os.rename(state.ROOT, state.FINISHED)
    sync_directory(os.path.dirname(state.ROOT))
    state.remove(f"{state.FINISHED}/manifest.json")
