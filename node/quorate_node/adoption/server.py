"""The running PostgreSQL, and the configuration files that let it continue under the other side's Patroni."""

from __future__ import annotations

import contextlib
import os
import pwd
import re
import shlex
import signal
import sys
import time

from ..common import process
from ..postgresql.client import Postgresql
from . import state, units

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import AdoptedServer, ServerState, Side

# Ends each line that an adoption adds for its own duration.
MARK = " # quorate adopt\n"
PEER_RULE = "local all postgres peer" + MARK
# The values that a strict Patroni writes while it has no standby: before version 5, and from it on.
NO_STANDBY = ("*", "__patroni_strict_sync_replica_placeholder__", "ANY 1 (*)", "ANY 1 (__patroni_strict_sync_replica_placeholder__)")
STANDBYS = re.compile(r"^synchronous_standby_names\s*=\s*('.*')", re.M)
RECOVERY = re.compile(r"^primary_(?:conninfo|slot_name)\s*=.*\n", re.M)
UPSTREAM = re.compile(r"^primary_conninfo\s*=.*?\bhost=([^\s']+)", re.M)

# These settings tie a server to the places of its old layout.
PLACES = ("data_directory", "hba_file", "ident_file", "external_pid_file", "stats_temp_directory")
INCLUDE_BASE = "include 'postgresql.base.conf'\n"
LINE = r"""format(E'%s = ''%s''\n', name, replace(replace(setting, E'\\', E'\\\\'), E'\'', E'\'\''))"""
BASE_SETTINGS = f"""
SELECT string_agg({LINE}, '' ORDER BY seqno) FROM pg_file_settings
WHERE sourcefile NOT IN (:'generated', :'automatic') AND lower(name) <> ALL (string_to_array(:'places', ' '))
"""
PENDING_SETTINGS = f"SELECT string_agg({LINE}, '') FROM pg_settings WHERE pending_restart AND name NOT LIKE 'recovery%'"

# The files that a Patroni writes in the data directory.
DATA_FILES = ("postgresql.conf", "postgresql.base.conf", "pg_hba.conf", "pg_ident.conf")
STATE_FILES = ("patroni.dynamic.json", "quorate-slots.json")

# The transient unit of a primary that quorate has started.
UNIT = "quorate-adopted-postgresql.service"


def read(path: str) -> tuple[str, os.stat_result]:
    """Reads a configuration file. postgres can create a link to any file, so a link is followed only to a file of its own."""
    target = os.path.realpath(path)
    content, status = state.read(target)
    if os.path.islink(path) and status.st_uid != pwd.getpwnam("postgres").pw_uid:
        raise OSError(f"{path} is a link to a file that does not belong to postgres")
    return os.fsdecode(content), status


def rewrite(path: str, text: str) -> None:
    state.put(os.path.realpath(path), os.fsencode(text), read(path)[1])


def include(path: str) -> str:
    return "include '{}'\n".format(path.replace("\\", "\\\\").replace("'", "''"))


class Server:
    def __init__(self, plan: AdoptedServer) -> None:
        self.plan, self.data = plan, plan["data_directory"]
        self.main_file, self.base_file = f"{self.data}/postgresql.conf", f"{self.data}/postgresql.base.conf"
        self.automatic_file = f"{self.data}/postgresql.auto.conf"
        # The old place of each file that is not in the data directory, with its new one.
        places = {plan["config_file"]: self.main_file, plan["hba_file"]: f"{self.data}/pg_hba.conf"}
        places[plan["ident_file"]] = f"{self.data}/pg_ident.conf"
        self.moves = {old: new for old, new in places.items() if resolved(old) != resolved(new)}

    def paths(self) -> list[str]:
        """Returns the files that the adoption or quorate's Patroni may change."""
        names = [*DATA_FILES, *(f"{name}.backup" for name in DATA_FILES), *STATE_FILES]
        return [*(f"{self.data}/{name}" for name in names), *self.moves, *self.start_file()]

    def start_file(self) -> list[str]:
        """Returns Debian's start.conf, if the server has one."""
        return list(filter(os.path.exists, [f"{os.path.dirname(self.plan['config_file'])}/start.conf"]))

    def pid_file(self) -> list[str]:
        try:
            return read(f"{self.data}/postmaster.pid")[0].splitlines()
        except FileNotFoundError:
            return []

    def pid(self) -> int | None:
        """Returns the running postmaster. After a crash, another process can have the number that the file names."""
        with contextlib.suppress(OSError, ValueError, IndexError):
            pid = int(self.pid_file()[0])
            if os.path.samefile(f"/proc/{pid}/cwd", self.data) and units.words(f"/proc/{pid}/comm")[0].startswith("post"):
                return pid
        return None

    def state(self) -> ServerState:
        is_standby = any(os.path.exists(f"{self.data}/{name}.signal") for name in ("standby", "recovery"))
        return {"is_running": self.pid() is not None, "is_primary": os.path.exists(f"{self.data}/PG_VERSION") and not is_standby}

    def system_identifier(self) -> str:
        return str(int.from_bytes(state.read(f"{self.data}/global/pg_control")[0][:8], sys.byteorder))

    def send(self, number: int) -> None:
        if pid := self.pid():
            os.kill(pid, number)

    def connect(self) -> Postgresql:
        """Lets postgres log in through the socket, which quorate's Patroni needs before it can install its own rules."""
        server = Postgresql(self.plan["port"], 60, 10, self.plan["programs"])
        if not (rules := read(self.plan["hba_file"])[0]).startswith(PEER_RULE):
            rewrite(self.plan["hba_file"], PEER_RULE + rules)
        self.send(signal.SIGHUP)
        deadline = time.monotonic() + 10
        while self.pid() and server.is_in_recovery() is None and time.monotonic() < deadline:
            time.sleep(0.1)
        return server

    def remove_marked_lines(self, path: str) -> None:
        lines = read(path)[0].splitlines(keepends=True) if os.path.exists(path) else []
        if any(line.endswith(MARK) for line in lines):
            rewrite(path, "".join(line for line in lines if not line.endswith(MARK)))
            self.send(signal.SIGHUP)

    def pin_standbys(self) -> None:
        """Overrides Patroni's `synchronous_standby_names`. A Patroni that starts, or misses a member's key, would clear it."""
        names = self.connect().execute("SHOW synchronous_standby_names").replace("\\", "\\\\").replace("'", "''")
        text = read(self.automatic_file)[0]
        if names and MARK not in text:
            separator = "" if text.endswith("\n") or not text else "\n"
            rewrite(self.automatic_file, f"{text}{separator}synchronous_standby_names = '{names}'{MARK}")
            self.send(signal.SIGHUP)

    def copy_pin(self, managed_file: str, replaces: bool) -> None:
        """Writes the pinned value into Patroni's file. Patroni itself does not write a value that is already in effect."""
        pinned = [line for line in read(self.automatic_file)[0].splitlines(keepends=True) if line.endswith(MARK)]
        if pinned and self.state()["is_primary"]:
            text, line = read(managed_file)[0], pinned[0].removesuffix(MARK)
            if replaces or STANDBYS.findall(text)[-1:] in ([], *([f"'{name}'"] for name in NO_STANDBY)):
                rewrite(managed_file, STANDBYS.sub(lambda _: line, text) if STANDBYS.search(text) else f"{text}{line}\n")

    def managed_file(self, side: Side | None) -> str:
        return self.main_file if side == "new" else self.plan["config_file"]

    def listens_on_loopback(self) -> bool:
        addresses = self.connect().execute("SHOW listen_addresses").split(",")
        return any(address.strip() in ("*", "0.0.0.0", "localhost", "127.0.0.1") for address in addresses)

    def base_settings(self, has_patroni: bool) -> bytes | None:
        """Returns a postgresql.base.conf with the settings of the old files, unless Patroni finds or makes one."""
        if self.plan["config_file"] not in self.moves and (os.path.exists(self.base_file) or not has_patroni):
            return None
        generated = self.plan["config_file"] if has_patroni else ""
        server = self.connect()
        automatic = server.execute("SHOW data_directory") + "/postgresql.auto.conf"
        return os.fsencode(server.execute(BASE_SETTINGS, generated=generated, automatic=automatic, places=" ".join(PLACES)))

    def write(self, path: str, text: str) -> None:
        state.put(path, os.fsencode(text), os.stat(f"{self.data}/PG_VERSION"))

    def move_in(self, has_patroni: bool) -> None:
        """Moves the configuration into the data directory. The old places lead there until the server restarts."""
        if os.path.exists(base := state.kept("new", self.base_file)):
            self.write(self.base_file, read(base)[0])
        for old, new in self.moves.items():
            text = read(old)[0]
            if new != self.main_file:
                self.write(new, text)
                state.put(old, new)
            elif text != include(new):
                lines = text.splitlines(keepends=True) if has_patroni else []
                self.write(new, INCLUDE_BASE + "".join(line for line in lines if not line.startswith(("include", *PLACES))))
                state.put(old, os.fsencode(include(new)), read(old)[1])
        for path in self.start_file():
            rewrite(path, "manual\n")

    def move_out(self) -> None:
        """Restores the old files. A replica keeps its present source, because the leader may have changed."""
        current = read(self.main_file)[0] if os.path.exists(self.main_file) else ""
        has_restarted = any(word == f"--config-file={self.main_file}" for word in units.words(f"/proc/{self.pid()}/cmdline"))
        for path in [*self.moves, *self.paths()]:
            state.copy(state.kept("old", path), path)
        restored = read(self.plan["config_file"])[0]
        if UPSTREAM.findall(current)[-1:] not in ([], UPSTREAM.findall(restored)[-1:]):
            rewrite(self.plan["config_file"], restored + "".join(RECOVERY.findall(current)))
        for old, new in self.moves.items() if has_restarted else ():
            state.put(new, os.fsencode(include(old)) if new == self.main_file else old, os.stat(f"{self.data}/PG_VERSION"))

    def clear_pending_restarts(self) -> None:
        """PostgreSQL keeps `pending_restart` of a parameter that has left its files, until a file has the running value once."""
        if not self.pid():
            return
        server, text = self.connect(), read(self.plan["config_file"])[0]
        if running_values := server.execute(PENDING_SETTINGS):
            rewrite(self.plan["config_file"], f"{text}\n{running_values}")
            self.send(signal.SIGHUP)
            deadline = time.monotonic() + 3
            while server.execute(PENDING_SETTINGS) and time.monotonic() < deadline:
                time.sleep(0.1)
            rewrite(self.plan["config_file"], text)
        self.remove_marked_lines(self.plan["hba_file"])

    def start(self) -> None:
        """Starts the server as it last ran, and waits for the end of its crash recovery. A paused Patroni does not start it."""
        if not self.pid():
            command = shlex.split(read(f"{self.data}/postmaster.opts")[0])
            # PostgreSQL would take another process of its account for the postmaster that has crashed.
            former = f"--setenv=PG_GRANDPARENT_PID={(self.pid_file() or ['0'])[0]}"
            options = ["--quiet", "--collect", f"--unit={UNIT}", "--uid=postgres", "--gid=postgres", former]
            properties = ["--property=KillMode=mixed", "--property=KillSignal=SIGINT", "--property=TimeoutStopSec=infinity"]
            process.run(["systemd-run", *options, *properties, "--", *command], units.SECONDS)
        while not (self.pid() and self.pid_file()[-1].strip() == "ready"):
            if not self.pid() and not units.is_active(UNIT):
                raise OSError(f"PostgreSQL has exited; see `journalctl -u {UNIT}` and its log")
            time.sleep(0.2)

    def stop(self) -> None:
        self.send(signal.SIGINT)
        while self.pid():
            time.sleep(0.2)


def resolved(path: str) -> str:
    """Resolves the links among a path's directories. The file itself may become a link."""
    return f"{os.path.realpath(os.path.dirname(path))}/{os.path.basename(path)}"
