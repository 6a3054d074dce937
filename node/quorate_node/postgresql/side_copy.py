"""A PostgreSQL server beside the cluster: its isolation, its start and stop, and the guard of the disks that it shares with the node.

Restores, extractions and major upgrades use it. The postgres user runs these functions.
"""

from __future__ import annotations

import contextlib
import os
import shlex
import shutil
import signal
import subprocess
import tempfile
import threading
import time

from ..common.files import output_file
from ..common.texts import Refusal
from .installation import Installation
from .sql import Server

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import Callable, TypedDict

    class Programs(TypedDict):
        bin_dir: str
        major: int


# A server reads the cluster's own configuration. These settings keep it small, and away from clients and other servers.
ISOLATION = {
    "listen_addresses": "",
    "shared_buffers": "128MB",
    "huge_pages": "off",
    "ssl": "off",
    "synchronous_standby_names": "",
    "primary_conninfo": "",
    "primary_slot_name": "",
    "default_transaction_read_only": "off",
    "logging_collector": "off",
    "log_destination": "stderr",
    "log_statement": "none",
    "archive_command": "",
    "archive_cleanup_command": "",
    "recovery_end_command": "",
    "recovery_min_apply_delay": "0",
    # Subscriptions, scheduled jobs and other background workers would write.
    "max_logical_replication_workers": "0",
    "max_worker_processes": "0",
    "autovacuum": "off",
    "hot_standby": "off",
}

# A login trigger could write, and a logical slot would wait for standbys that cannot connect.
ISOLATION_SINCE_17 = {"event_triggers": "off", "synchronized_standby_slots": ""}

# Only postgres can reach the socket.
HBA = "local all postgres peer\nlocal all all trust\n"

# The port only names the socket, which is in a private directory.
PORT = 50432

# The time limit for pg_ctl. Recovery and checkpoints take longer in a larger database.
WAIT_SECONDS = str(7 * 86400)

GUARD_SECONDS = 0.1

# A process that reads from an unreachable file server may not exit at all.
KILL_SECONDS = 10


class ProgramError(OSError):
    """One of PostgreSQL's programs has failed."""


def isolation(major: int) -> dict[str, str]:
    return {**ISOLATION, **(ISOLATION_SINCE_17 if major >= 17 else {})}


def run(
    programs: Programs,
    program: str,
    *arguments: str,
    directory: str = "/",
    environment: dict[str, str] | None = None,
    poll: Callable[[], None] = lambda: None,
) -> None:
    """Runs one of PostgreSQL's programs, and calls `poll` every second. The error has the program's output."""
    variables = {**os.environ, "PGUSER": "postgres", "PGOPTIONS": "-c statement_timeout=0 -c lock_timeout=0", **(environment or {})}
    # A server that the program starts would keep a pipe open.
    with output_file() as output:
        command = [f"{programs['bin_dir']}/{program}", *arguments]
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, cwd=directory, env=variables)
        await_exit(child, poll)
        if child.returncode != 0:
            output.seek(0)
            raise ProgramError(output.read().strip() or f"{program} exited with code {child.returncode}")


def await_exit(child: subprocess.Popen[bytes], poll: Callable[[], None]) -> None:
    """A wait with a timeout would notice the exit up to 50 ms late."""
    waiter = threading.Thread(target=child.wait, daemon=True)
    waiter.start()
    while True:
        waiter.join(1)
        if not waiter.is_alive():
            return
        poll()


@contextlib.contextmanager
def private_socket() -> Iterator[str]:
    """Yields a directory with a short path that only postgres can enter."""
    with tempfile.TemporaryDirectory(prefix="quorate-copy-", dir="/var/tmp") as directory:
        yield directory


def options(programs: Programs, prefix: str, **settings: str) -> str:
    """Returns the command line of an isolated server, and writes its files for logins. Their paths begin with `prefix`."""
    for name, text in (("hba", HBA), ("ident", "")):
        with open(f"{prefix}{name}", "w", encoding="utf-8") as file:
            file.write(text)
    every = {**isolation(programs["major"]), "hba_file": f"{prefix}hba", "ident_file": f"{prefix}ident", **settings}
    return shlex.join(word for name, value in every.items() for word in ("-c", f"{name}={value}"))


def is_running(data: str) -> bool:
    """After a reboot, the PID in postmaster.pid may belong to another process."""
    try:
        with open(f"{data}/postmaster.pid", encoding="utf-8") as file:
            return os.readlink(f"/proc/{int(file.readline())}/cwd") == os.path.realpath(data)
    except (OSError, ValueError):
        return False


class SideCopy(Server):
    """An isolated server on the directory `path`. The paths of its log and its files for logins begin with `prefix`."""

    def __init__(self, site: Installation, path: str, socket_dir: str, prefix: str) -> None:
        super().__init__(site, socket_dir)
        self.path, self.prefix, self.log = path, prefix, f"{prefix}log"

    def programs(self) -> Programs:
        with open(f"{self.path}/PG_VERSION", encoding="utf-8") as file:
            return {"bin_dir": self.site.bin_dir, "major": int(file.read())}

    def pg_ctl(self, *arguments: str, poll: Callable[[], None] = lambda: None) -> None:
        run(self.programs(), "pg_ctl", "-s", "-w", "-t", WAIT_SECONDS, "-D", self.path, *arguments, poll=poll)

    def is_running(self) -> bool:
        return is_running(self.path)

    def launch(self, settings: dict[str, str], poll: Callable[[], None], flags: str = "") -> None:
        """Starts the server, and calls `poll` every second until it accepts connections. Raises ProgramError if it exits."""
        settings = {"port": str(self.site.port), "unix_socket_directories": f'"{self.socket_dir}"', **settings}
        try:
            self.pg_ctl("-l", self.log, "-o", f"{flags} {options(self.programs(), self.prefix, **settings)}", "start", poll=poll)
            self.await_recovery(poll)
        except ProgramError:
            # Another server may run on the directory.
            raise
        except Exception:
            # `poll` has failed, and the server may wait without end for WAL.
            self.stop("immediate")
            raise

    def await_recovery(self, poll: Callable[[], None]) -> None:
        """Without `hot_standby`, pg_ctl returns as soon as the recovery has begun."""
        polled = time.monotonic()
        while self.is_running():
            with open(f"{self.path}/postmaster.pid", encoding="utf-8") as file:
                if "ready" in map(str.strip, file):
                    return
            if time.monotonic() > polled + 1:
                polled = time.monotonic()
                poll()
            time.sleep(0.05)
        raise ProgramError("the server has exited")

    def stop(self, mode: str) -> None:
        try:
            if self.is_running():
                self.pg_ctl("-m", mode, "stop")
        except ProgramError:
            if self.is_running():
                raise Refusal("not_stopped", self.path) from None


@contextlib.contextmanager
def running(programs: Programs, data: str, flags: str = "", **settings: str) -> Iterator[Server]:
    """Runs an isolated server, and shuts it down cleanly."""
    with recovered(programs, data, flags, settings, lambda _: None, "fast") as server:
        yield server


@contextlib.contextmanager
def recovered(
    programs: Programs, data: str, flags: str, settings: dict[str, str], poll: Callable[[str], None], stop_mode: str
) -> Iterator[Server]:
    """Runs an isolated server. `poll` receives the path of its log every second until its recovery has ended."""
    with private_socket() as socket:
        server = SideCopy(Installation(programs["bin_dir"], PORT, socket), data, socket, f"{socket}/")
        try:
            server.launch({"archive_mode": "off", **settings}, lambda: poll(server.log), flags)
        except OSError as error:
            raise OSError(last_lines(server.log, 6).replace(f"{data}/", "") or str(error)) from None
        try:
            yield server
        finally:
            # A clean shutdown must fail if the server has crashed.
            if stop_mode == "fast":
                server.pg_ctl("-m", "fast", "stop")
            server.stop(stop_mode)


def log_tail(path: str) -> str:
    """Returns nothing for a missing file."""
    with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
        file.seek(max(0, file.seek(0, os.SEEK_END) - (1 << 18)))
        return file.read().decode("utf-8", "replace")
    return ""


def last_lines(path: str, count: int) -> str:
    return "\n".join([line for line in log_tail(path).splitlines() if line.strip()][-count:])


def spare_bytes(path: str) -> int:
    """Returns the free space above the reserve of the running node, which is 5% of the file system and at least 128 MiB."""
    usage = shutil.disk_usage(path)
    return usage.free - max(usage.total // 20, 128 << 20)


def require_space(parts: Iterable[tuple[str, int]]) -> None:
    """Raises a Refusal unless each file system has space for all its parts. A part is a path with a size in bytes."""
    disks: dict[int, tuple[str, int]] = {}
    for path, size in parts:
        first, total = disks.get(device := os.stat(path).st_dev, (path, 0))
        disks[device] = first, total + size
    for path, needed in disks.values():
        if needed > (spare := spare_bytes(path)):
            raise Refusal("copy_no_space", path, (needed >> 20) + 1, max(spare, 0) >> 20)


def kill_processes(directory: str) -> None:
    """Kills the descendants of this process, and the servers and prefetchers below a directory, which have detached themselves."""

    def is_root(pid: int, name: bytes) -> bool:
        is_server = name == b"postgres" and f"{os.readlink(f'/proc/{pid}/cwd')}/".startswith(f"{os.path.realpath(directory)}/")
        return is_server or pid == os.getpid()

    kill_families(directory, is_root)


def kill_prefetchers(directory: str) -> None:
    """Kills each asynchronous archive-get whose spool is below a directory. It outlives its server, and creates the spool again."""
    kill_families(directory, lambda *_: False)


def kill_families(directory: str, is_root: Callable[[int, bytes], bool]) -> None:
    """Kills some processes, the prefetchers and their descendants, and waits until none is left. A process may fork meanwhile."""
    option, deadline = os.fsencode(f"--spool-path={directory}/"), time.monotonic() + KILL_SECONDS
    killed: set[int] = set()
    while True:
        parents, doomed, is_unsure = {}, set[int](), False
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb") as stat:
                head, _, fields = stat.read().rpartition(b")")
                name, (state, parent) = head.partition(b"(")[2], fields.split()[:2]
                if state == b"Z":
                    continue
                parents[pid] = int(parent)
                if name == b"pgbackrest":
                    with open(f"/proc/{pid}/cmdline", "rb") as file:
                        arguments = file.read()
                    # The arguments are empty for a moment during an exec.
                    is_unsure |= not arguments
                    doomed |= {pid for argument in arguments.split(b"\0") if argument.startswith(option)}
                if is_root(pid, name):
                    doomed.add(pid)
        while children := {pid for pid, parent in parents.items() if parent in doomed} - doomed:
            doomed |= children
        for pid in doomed - {os.getpid()}:
            killed.add(pid)
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGKILL)
        killed &= parents.keys()
        if not (killed or is_unsure) or time.monotonic() > deadline:
            return
        time.sleep(0.02)


@contextlib.contextmanager
def guarded(directory: str, other_paths: Iterable[str] = ()) -> Iterator[None]:
    """Ends the work on the copy in `directory` with a Refusal as soon as one of its file systems has only the reserve left."""
    paths, full, has_ended = [os.path.dirname(directory), *other_paths], list[str](), threading.Event()

    def watch() -> None:
        while not has_ended.wait(GUARD_SECONDS):
            with contextlib.suppress(OSError):
                full.extend(path for path in paths if not full and spare_bytes(path) < 0)
            if full:
                kill_processes(directory)

    watcher = threading.Thread(target=watch, daemon=True)
    watcher.start()
    try:
        yield
    finally:
        has_ended.set()
        watcher.join()
        if full:
            raise Refusal("copy_filled_disk", full[0])
