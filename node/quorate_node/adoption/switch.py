"""Replaces one service of a host by that of the other side. After any interruption, either direction can follow."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import time

from ..common import network, process, texts
from ..common.files import sync_directory
from ..etcd.client import has_data
from ..postgresql.psql import SqlError
from . import state, units
from .keep import UNITS
from .server import Server

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from ..protocol import AdoptedService, ServiceAdoption, Side
    from .state import Manifest

# How long a started Patroni may need to listen, and another host to release the VIP.
WAIT_SECONDS = 60

# quorate's etcd starts without data only if this file exists.
ETCD_BOOTSTRAP = "/run/quorate/etcd-joins"
# The old etcd may have the cluster's name as its token. With the same ids, a returning old member could overwrite the new keys.
BOOTSTRAP_SETTINGS = b"ETCD_INITIAL_CLUSTER_STATE=new\nETCD_INITIAL_CLUSTER_TOKEN=quorate-adoption\n"


def wait(condition: Callable[[], bool]) -> bool:
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.1)
    return True


def is_paused(server: Server) -> bool:
    """Returns whether the dynamic configuration that the host's Patroni has last read has `pause`."""
    try:
        return bool(json.loads(state.read(f"{server.data}/patroni.dynamic.json")[0]).get("pause"))
    except (OSError, ValueError):
        return False


class Switch:
    def __init__(self, manifest: Manifest, name: AdoptedService) -> None:
        self.manifest, self.plan, self.name = manifest, manifest["plan"], name
        self.service: ServiceAdoption = next(one for one in self.plan["services"] if one["service"] == name)
        self.server = Server(self.plan["server"]) if self.plan["server"] and name == "patroni" else None

    def units(self, side: Side) -> list[str]:
        if side == "old":
            return self.service["old_units"]
        # The final `apply` makes an empty host a replica.
        return [self.service["unit"]] if self.service["files"] and (self.server or self.name != "patroni") else []

    def is_active(self) -> bool:
        return any(map(units.is_active, {*self.units("old"), *self.units("new")}))

    def listens(self) -> bool:
        try:
            network.connect(network.split_address(self.plan["patroni_address"]), 2).close()
        except OSError:
            return False
        return True

    def stop(self) -> None:
        """Leaves the service between the sides, where a reboot starts neither."""
        if self.server and self.server.pid() and self.is_active() and not is_paused(self.server):
            raise texts.Refusal("adoption_not_paused")
        state.set_side(self.name, None)
        units.stop(list(dict.fromkeys([*self.units("old"), *self.units("new")])), self.name == "patroni")
        if self.server and not wait(lambda: not self.listens()):
            raise OSError("Patroni is still running, although its unit has stopped")
        # A unit with KillMode=process, or one that is killed, can leave the address behind.
        if self.name == "keepalived" and self.plan["vip"] and network.is_local(self.plan["vip"]):
            process.run(["ip", "address", "flush", "to", self.plan["vip"]], 30)

    def perform(self, to: Side, awaits_release: bool) -> None:
        """The two sides' keepaliveds ignore each other. With `awaits_release`, the service starts when no host answers for the VIP."""
        primary = self.synchronous_primary(to)
        # A Patroni learns the synchronous standby only at its start, so that of a paused primary starts again in any case.
        if state.side(self.name) != to or (primary and is_paused(primary)):
            if self.server and self.server.pid() and to == "new":
                self.server.connect()
            self.stop()
            if primary:
                primary.pin_standbys()
            self.place_files(to)
            if primary:
                primary.copy_pin(primary.managed_file(to), replaces=True)
                # Such a Patroni reads the value only if it comes from its own file.
                if to in self.manifest["reading_sides"]:
                    primary.remove_marked_lines(primary.automatic_file)
        vip = self.plan["vip"] or ""
        if awaits_release and vip and not self.is_active() and not wait(lambda: not network.claimants(vip)["heard"]):
            raise texts.Refusal("adoption_vip_held", vip)
        units.set_enabled([unit for unit in self.units(to) if to == "new" or unit in self.manifest["enabled_units"]], True)
        units.systemctl("daemon-reload")
        state.set_side(self.name, to)
        if to == "old":
            # quorate's unit may have removed a directory that the old package creates at boot.
            with contextlib.suppress(process.ExitError):
                process.run(["systemd-tmpfiles", "--create", f"--prefix=/run/{self.name}"], 60)
        if self.name == "etcd" and to == "new" and self.units(to) and not has_data(self.plan["etcd_directory"]):
            state.put(ETCD_BOOTSTRAP, BOOTSTRAP_SETTINGS)
        units.start(self.units(to))
        if self.server and self.units(to) and not wait(self.listens):
            raise texts.Refusal("adoption_patroni_silent", self.units(to)[0])
        if self.server and to == "old":
            self.return_to_own_unit(self.server)

    def synchronous_primary(self, to: Side) -> Server | None:
        """Returns the host's server, if it is a running primary whose standbys the Patronis of both sides choose."""
        is_synchronous = all(self.manifest["settings"].get(side, {}).get("synchronous_mode") for side in ("old", to))
        return self.server if self.server and is_synchronous and all(self.server.state().values()) else None

    def place_files(self, to: Side) -> None:
        if self.name == "etcd":
            self.exchange_etcd_data(to)
            state.restore_attributes(self.manifest["directories"][to])
        for path in self.manifest["paths"][self.name]:
            state.copy(state.kept(to, path), path)
        if not self.server:
            return
        for path in (f"{UNITS}/{unit}" for unit in self.plan["masked_units"]):
            if to == "new":
                state.put(path, os.devnull)
            else:
                state.copy(state.kept(to, path), path)
        if to == "new":
            self.server.move_in("old" in self.manifest["patroni"])
        else:
            self.server.move_out()
            # The flag is only a notice, and a server that is starting accepts no connection.
            with contextlib.suppress(SqlError):
                self.server.clear_pending_restarts()
        # A Patroni that starts with the settings of the DCS is paused, and leaves a replica's recovery settings alone.
        if to in self.manifest["patroni"]:
            self.server.write(f"{self.server.data}/patroni.dynamic.json", json.dumps(state.paused_settings(self.manifest, to)))
        self.server.send(signal.SIGHUP)

    def exchange_etcd_data(self, to: Side) -> None:
        """Both sides may have the same directory, so the data of the side that is not in use is renamed."""
        directories = {"old": self.manifest["old_etcd_directory"], "new": self.plan["etcd_directory"]}
        other = "old" if to == "new" else "new"
        # The data in place belongs to the side whose renamed data is missing. quorate's etcd has none before its first start.
        is_old_in_place = bool(directories["old"]) and not os.path.exists(f"{directories['old']}/member.old")
        renames = [(directories[to], f"member.{to}", "member")]
        if is_old_in_place == (other == "old") or directories["old"] != directories["new"]:
            renames.insert(0, (directories[other], "member", f"member.{other}"))
        for directory, source, target in renames:
            if directory:
                with contextlib.suppress(FileNotFoundError):
                    os.rename(f"{directory}/{source}", f"{directory}/{target}")
                    sync_directory(directory)

    def return_to_own_unit(self, server: Server) -> None:
        """A single server that has restarted under Patroni must restart once more, so that its own unit controls it again."""
        for unit in server.plan["old_units"]:
            if f"/proc/{server.pid()}" not in units.processes(unit):
                server.stop()
                units.systemctl("restart", "--", unit)
