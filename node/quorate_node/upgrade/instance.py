"""Creates the new cluster, and runs pg_upgrade on it. The postgres user runs these functions."""

from __future__ import annotations

import contextlib
import glob
import os
import subprocess

from ..common.texts import Refusal
from ..postgresql.installation import Installation
from ..postgresql.side_copy import PORT, last_lines, options, private_socket, run, running
from ..postgresql.sql import Server, control_data
from ..restore.directories import remove_file
from . import collations, standby, user_files

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import InstalledVersion, UpgradeSetup
    from .records import Collation, Setup

# A mirror has no client, so pg_upgrade would find changes that it has not consumed.
ADVANCE_MIRRORS = """
SELECT pg_replication_slot_advance(mirror.slot_name, own.confirmed_flush_lsn)
FROM pg_replication_slots mirror JOIN pg_replication_slots own ON mirror.slot_name = 'quorate_' || own.slot_name
WHERE mirror.database = current_database() AND mirror.confirmed_flush_lsn < own.confirmed_flush_lsn
"""

# How long pooled clients wait for the rough planner statistics.
STATISTICS_SECONDS = 15

TEMPLATE = """
SELECT to_jsonb(d) || jsonb_build_object('encoding', pg_encoding_to_char(encoding)) FROM pg_database d WHERE datname = 'template0'
"""


def installation(setup: UpgradeSetup, version: InstalledVersion) -> Installation:
    return Installation(version["bin_dir"], setup["port"])


def find_install_user(setup: UpgradeSetup) -> str:
    """pg_upgrade accepts only the role that initdb has created. After a migration, that need not be postgres."""
    return Server(installation(setup, setup["old"])).execute("SELECT rolname FROM pg_authid WHERE oid = 10")


def install_user(setup: Setup) -> str:
    return setup.get("install_user", "postgres")


def create(setup: Setup, old: str, new: str, wal: str | None) -> None:
    """Runs initdb with the options of the running cluster."""
    programs = installation(setup, setup["old"])
    template, control = Server(programs).select(TEMPLATE), control_data(programs, old)
    flags = [f"--encoding={template['encoding']}", f"--lc-collate={template['datcollate']}", f"--lc-ctype={template['datctype']}"]
    if provider := {"i": "icu", "b": "builtin"}.get(template.get("datlocprovider")):
        flags += [f"--locale-provider={provider}", f"--{provider}-locale={template.get('datlocale') or template['daticulocale']}"]
    if control["Data page checksum version"] != "0":
        flags.append("--data-checksums")
    elif setup["new"]["major"] >= 18:
        flags.append("--no-data-checksums")
    flags += [f"--wal-segsize={int(control['Bytes per WAL segment']) >> 20}", *([f"--waldir={wal}"] if wal else [])]
    run(setup["new"], "initdb", "--no-sync", "--auth=peer", f"--username={install_user(setup)}", *flags, new)


def setting_line(name: str, value: object) -> str:
    text = str(value).replace("\\", "\\\\").replace("'", "''").replace("\n", "\\n")
    return f"{name} = '{text}'\n"


def configure(setup: Setup, old: str, new: str) -> None:
    """Gives the new cluster the configuration of the old one, and the new parameters. Patroni later replaces postgresql.conf."""
    user_files.copy_configuration(old, new)
    with open(f"{new}/postgresql.conf", "a", encoding="utf-8") as file:
        file.writelines(f"\n{setting_line(name, value)}" for name, value in setup.get("new_parameters", {}).items())


def pg_upgrade(setup: Setup, old: str, new: str, is_check: bool = False, **old_settings: str) -> None:
    """A check can run while the old server does. pg_upgrade writes its files into the parent directory of `new`, and does not sync them."""
    with private_socket() as socket:
        arguments = ["--link", f"--old-bindir={setup['old']['bin_dir']}", f"--old-datadir={old}", f"--new-datadir={new}"]
        arguments += [f"--old-port={setup['port']}", f"--new-port={PORT}", f"--socketdir={socket}", f"--jobs={os.cpu_count() or 1}"]
        prefix = f"{socket}/"
        arguments.append(f"--old-options={options(setup['old'], prefix, **old_settings)}")
        # pg_upgrade analyzes the catalogs of the empty cluster, and a complete ANALYZE follows the pause.
        arguments.append(f"--new-options={options(setup['new'], prefix, archive_mode='off', default_statistics_target='1')}")
        arguments.append(f"--username={install_user(setup)}")
        arguments += ["--no-sync"] if setup["new"]["major"] >= 15 else []
        try:
            run(setup["new"], "pg_upgrade", *arguments, *(["--check"] if is_check else []), directory=os.path.dirname(new))
        except OSError as error:
            raise OSError(explain_failure(str(error), os.path.dirname(new))) from None
    remove_file(f"{new}/postmaster.opts")


def upgrade_unchanged(setup: Setup, old: str, new: str, at_risk: dict[str, list[Collation]], **old_settings: str) -> None:
    """Runs pg_upgrade, and fails if a linked file has changed meanwhile. The standbys would link their older copy of it."""

    def files() -> dict[str, os.stat_result]:
        return {path: status for path, status in standby.walk(old, setup["old"]["major"]) if status}

    before = {path: status.st_mtime_ns for path, status in files().items()}
    if setup["old"]["major"] >= 17 and glob.glob(f"{glob.escape(old)}/pg_replslot/quorate_*"):
        advance_mirrors(setup["old"], old)
    pg_upgrade(setup, old, new, False, **old_settings)
    if at_risk:
        with running(setup["new"], new, "-b", max_slot_wal_keep_size="-1") as server:
            collations.close_stale(server, at_risk)
        remove_file(f"{new}/postmaster.opts")
    for path, status in files().items():
        if status.st_nlink > 1 and status.st_mtime_ns != before.get(path):
            raise Refusal("upgrade_written", path)


def advance_mirrors(version: InstalledVersion, data: str) -> None:
    """`-b` also disables the vacuum against wraparound. A rollback must still archive the WAL of this server."""
    with running(version, data, "-b", archive_mode="on", max_slot_wal_keep_size="-1") as server:
        for database in server.select("SELECT json_agg(DISTINCT database) FROM pg_replication_slots WHERE slot_type = 'logical'") or []:
            server.execute(ADVANCE_MIRRORS, database)


def explain_failure(output: str, directory: str) -> str:
    """Returns pg_upgrade's error, and the content of the files to which it refers. Those files are deleted with the new cluster."""
    lines = output.splitlines()
    last_success = max((number for number, line in enumerate(lines) if line.rstrip().endswith("  ok")), default=-1)
    lines = [" ".join(line.split()) for line in lines[last_success + 1 :] if line.strip() and line != "Failure, exiting"]
    paths = glob.glob(f"{glob.escape(directory)}/*.*") + glob.glob(f"{glob.escape(directory)}/*/pg_upgrade_output.d/**/*.*", recursive=True)
    named = [path for path in paths if path.endswith((".txt", ".log")) and os.path.basename(path) in output]
    # A .txt file lists the objects that fail a check, and a log ends with its error.
    return "\n".join([*lines[:40], *(last_lines(path, 100 if path.endswith(".txt") else 8) for path in named)])


ANALYZE_SETTINGS = "-c statement_timeout=0 -c synchronous_commit=local -c default_transaction_read_only=off"


def analyze_arguments(server: Installation) -> list[str]:
    return ["--all", "--analyze-only", "--quiet", f"--host={server.socket_dir}", f"--port={server.port}"]


def analyze(version: InstalledVersion, server: Installation) -> None:
    run(version, "vacuumdb", *analyze_arguments(server), environment={"PGOPTIONS": ANALYZE_SETTINGS})


def analyze_roughly(version: InstalledVersion, server: Installation) -> None:
    """Runs the first stage of `vacuumdb --analyze-in-stages`, which continues in the background after the time limit."""
    command = [f"{version['bin_dir']}/vacuumdb", *analyze_arguments(server), "--skip-locked", f"--jobs={min(os.cpu_count() or 1, 4)}"]
    settings = f"{ANALYZE_SETTINGS} -c default_statistics_target=1 -c vacuum_cost_delay=0"
    null, environment = subprocess.DEVNULL, {**os.environ, "PGUSER": "postgres", "PGOPTIONS": settings}
    with contextlib.suppress(subprocess.TimeoutExpired):
        subprocess.Popen(command, stdin=null, stdout=null, stderr=null, env=environment).wait(STATISTICS_SECONDS)


def keeps_statistics(version: InstalledVersion) -> bool:
    return version["major"] >= 18
