"""Creates the new cluster, and runs pg_upgrade and temporary servers on it. The postgres user runs these functions."""

from __future__ import annotations

import contextlib
import glob
import os
import re
import shutil
import subprocess
import tempfile
import time

from ..backup.restore.directories import remove_file
from ..backup.site import Installation
from ..backup.sql import Server, control_data
from . import layout

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from .records import Setup, Version

# The servers read the cluster's own configuration. These settings keep them small, and away from clients and other servers.
ISOLATION = {
    "listen_addresses": "",
    "shared_buffers": "128MB",
    "huge_pages": "off",
    "ssl": "off",
    "synchronous_standby_names": "",
    "default_transaction_read_only": "off",
    "logging_collector": "off",
    "log_destination": "stderr",
    "log_statement": "none",
    "archive_command": "",
}

# Without these, a copy would run the scheduled jobs and the subscriptions of the live cluster.
NO_WORKERS = {"max_worker_processes": "0", "autovacuum": "off", "archive_mode": "off", "hot_standby": "off"}

# The port only names the socket, which is in a private directory.
PORT = 50432

# The time limit for pg_ctl. Recovery and checkpoints take longer in a larger database.
WAIT_SECONDS = str(7 * 86400)

# The files in a data directory that describe one cluster or one run of its server.
OWN_FILES = re.compile(r"PG_VERSION|postmaster\..*|backup_(label|manifest).*|tablespace_map.*|current_logfiles|.*\.signal|core(\..*)?")

TEMPLATE = """
SELECT to_jsonb(d) || jsonb_build_object('encoding', pg_encoding_to_char(encoding)) FROM pg_database d WHERE datname = 'template0'
"""


def installation(setup: Setup, version: Version) -> Installation:
    return Installation(version["bin_dir"], setup["port"])


def run(version: Version, program: str, *arguments: str, directory: str = "/", environment: dict[str, str] | None = None) -> None:
    """Runs one of PostgreSQL's programs. The error has its output."""
    with tempfile.TemporaryFile("w+", encoding="utf-8", errors="replace", dir="/var/tmp") as output:
        # A server that the program starts would keep a pipe open.
        code = subprocess.call(
            [f"{version['bin_dir']}/{program}", *arguments],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            cwd=directory,
            env={**os.environ, "PGUSER": "postgres", "PGOPTIONS": "-c statement_timeout=0 -c lock_timeout=0", **(environment or {})},
        )
        if code != 0:
            output.seek(0)
            raise OSError(output.read().strip() or f"{program} exited with code {code}")


def create(setup: Setup, old: str, new: str, wal: str | None) -> None:
    """Runs initdb with the options of the running cluster, and copies the configuration of `old`."""
    programs = installation(setup, setup["old"])
    template, control = Server(programs).select(TEMPLATE), control_data(programs, old)
    options = [f"--encoding={template['encoding']}", f"--lc-collate={template['datcollate']}", f"--lc-ctype={template['datctype']}"]
    if provider := {"i": "icu", "b": "builtin"}.get(template.get("datlocprovider")):
        options += [f"--locale-provider={provider}", f"--{provider}-locale={template.get('datlocale') or template['daticulocale']}"]
    if control["Data page checksum version"] != "0":
        options.append("--data-checksums")
    elif setup["new"]["major"] >= 18:
        options.append("--no-data-checksums")
    options += [f"--wal-segsize={int(control['Bytes per WAL segment']) >> 20}", *([f"--waldir={wal}"] if wal else [])]
    run(setup["new"], "initdb", "--no-sync", "--auth=peer", "--username=postgres", *options, new)
    copy_configuration(old, new)


def copy_configuration(old: str, new: str) -> None:
    """Copies the files at the top of a data directory, which include those of ALTER SYSTEM and Patroni, and included files below it."""
    names = [entry.name for entry in os.scandir(old) if entry.is_file() and not OWN_FILES.fullmatch(entry.name)]
    directories = [entry.name for entry in os.scandir(old) if entry.is_dir() and not os.path.exists(f"{new}/{entry.name}")]
    names += [f"{directory}/{name}" for directory in directories for name in os.listdir(f"{old}/{directory}") if name.endswith(".conf")]
    for name in names:
        os.makedirs(os.path.dirname(f"{new}/{name}"), 0o700, exist_ok=True)
        remove_file(f"{new}/{name}")
        shutil.copy2(f"{old}/{name}", f"{new}/{name}", follow_symlinks=False)


@contextlib.contextmanager
def private_socket() -> Iterator[str]:
    """Yields a directory with a short path that only postgres can enter."""
    with tempfile.TemporaryDirectory(prefix="quorate-upgrade-", dir="/var/tmp") as directory:
        for name, text in (("hba", "local all postgres peer\nlocal all all trust\n"), ("ident", "")):
            with open(f"{directory}/{name}", "w", encoding="utf-8") as file:
                file.write(text)
        yield directory


def options(socket: str, **settings: str) -> str:
    every = {**ISOLATION, "hba_file": f"{socket}/hba", "ident_file": f"{socket}/ident", **settings}
    return " ".join(f"-c {name}={value}" for name, value in every.items())


def await_recovery(data: str) -> None:
    """Without `hot_standby`, pg_ctl returns as soon as the recovery has begun."""
    while layout.is_running(data):
        with open(f"{data}/postmaster.pid", encoding="utf-8") as file:
            if "ready" in map(str.strip, file):
                return
        time.sleep(0.05)
    raise OSError("the server has exited")


@contextlib.contextmanager
def running(version: Version, data: str) -> Iterator[Server]:
    """Runs a temporary server, and shuts it down cleanly."""
    with private_socket() as socket:
        pg_ctl, log = ("pg_ctl", "-s", "-w", "-t", WAIT_SECONDS, "-D", data), f"{socket}/log"
        try:
            run(version, *pg_ctl, "-l", log, "-o", options(socket, port=str(PORT), unix_socket_directories=socket, **NO_WORKERS), "start")
            await_recovery(data)
        except OSError:
            raise OSError(last_lines(log, 6).replace(f"{data}/", "")) from None
        try:
            yield Server(Installation(version["bin_dir"], PORT, socket))
        finally:
            run(version, *pg_ctl, "-m", "fast", "stop")


def last_lines(path: str, count: int) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        return "\n".join([line for line in file.read().splitlines() if line.strip()][-count:])


def pg_upgrade(setup: Setup, old: str, new: str, is_check: bool = False, old_settings: dict[str, str] | None = None) -> None:
    """A check can run while the old server does. pg_upgrade writes its files into the parent directory of `new`."""
    with private_socket() as socket:
        arguments = ["--link", f"--old-bindir={setup['old']['bin_dir']}", f"--old-datadir={old}", f"--new-datadir={new}"]
        arguments += [f"--old-port={setup['port']}", f"--new-port={PORT}", f"--socketdir={socket}", f"--jobs={os.cpu_count() or 1}"]
        arguments += [f"--old-options={options(socket, **(old_settings or {}))}", f"--new-options={options(socket, archive_mode='off')}"]
        try:
            run(setup["new"], "pg_upgrade", *arguments, *(["--check"] if is_check else []), directory=os.path.dirname(new))
        except OSError as error:
            raise OSError(explain_failure(str(error), os.path.dirname(new))) from None
    remove_file(f"{new}/postmaster.opts")


def explain_failure(output: str, directory: str) -> str:
    """Returns pg_upgrade's error, and the content of the files to which it refers. Those files are deleted with the new cluster."""
    lines = output.splitlines()
    last_success = max((number for number, line in enumerate(lines) if line.rstrip().endswith("  ok")), default=-1)
    lines = [" ".join(line.split()) for line in lines[last_success + 1 :] if line.strip() and line != "Failure, exiting"]
    paths = glob.glob(f"{glob.escape(directory)}/*.*") + glob.glob(f"{glob.escape(directory)}/*/pg_upgrade_output.d/**/*.*", recursive=True)
    named = [path for path in paths if path.endswith((".txt", ".log")) and os.path.basename(path) in output]
    return "\n".join([*lines[:10], *(last_lines(path, 8) for path in named[-1:])])


def analyze(version: Version, server: Installation, is_quick: bool) -> None:
    """The quick variant is the first stage of `vacuumdb --analyze-in-stages`. Its time depends on the number of tables only."""
    settings = "-c statement_timeout=0 -c synchronous_commit=local -c default_transaction_read_only=off"
    settings += " -c default_statistics_target=1 -c vacuum_cost_delay=0" if is_quick else ""
    connection = [f"--host={server.socket_dir}", f"--port={server.port}", f"--jobs={min(os.cpu_count() or 1, 4) if is_quick else 1}"]
    run(version, "vacuumdb", "--all", "--analyze-only", "--quiet", *connection, environment={"PGOPTIONS": settings})


def keeps_statistics(version: Version) -> bool:
    return version["major"] >= 18
