"""Recovers a copy, and dumps a database or some of its tables. The postgres user runs these functions."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import re
import subprocess

from ..common.texts import Refusal, notice
from ..postgresql import side_copy, wal
from ..postgresql.installation import Installation
from ..postgresql.sql import control_data
from ..restore import inspection
from ..restore.directories import remove_file, set_recovery_settings
from . import catalog, from_backup
from .workspace import major_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from ..common.progress import Progress
    from ..postgresql.sql import Server
    from ..protocol import Dumped, DumpFile, ExtractRequestDump, QueryOutput
    from .records import Copy
    from .workspace import Workspace

# The copy does not outlive a crash. The `--show` query must not change what is dumped.
SETTINGS = {"fsync": "off", "lc_messages": "C", "log_min_messages": "warning", "default_transaction_read_only": "on"}

# An entry of `pg_restore --list --verbose`: its id, the OIDs of its catalog and of its object, its name, and its dependencies.
LIST_ENTRY = re.compile(r"^([0-9]+); ([0-9]+) ([0-9]+) (.*)\n(?:;\tdepends on:(.*)\n)?", re.MULTILINE)


@contextlib.contextmanager
def recovered(workspace: Workspace, copy: Copy, progress: Progress) -> Iterator[Server]:
    """Recovery ends with a promotion, which releases the locks of the transactions that were open at the target."""
    data, programs = workspace.data, workspace.programs(major_of(workspace.data))
    segment_bytes = int(control_data(Installation(programs["bin_dir"], side_copy.PORT), data)["Bytes per WAL segment"])
    remove_file(f"{data}/standby.signal")
    set_recovery_settings(data, {**copy["settings"], "recovery_target_action": "promote"})
    if copy["settings"]:
        open(f"{data}/recovery.signal", "ab").close()
    first, last = copy["segments"]

    def report(log: str) -> None:
        with contextlib.suppress(OSError, ValueError):
            segment = max(re.findall(r'restored log file "([0-9A-F]{24})"', side_copy.last_lines(log, 50)))
            done = max(0, wal.segment_number(segment, segment_bytes) - first)
            progress.report("replay", done * segment_bytes, max(done, last - first + 1) * segment_bytes)

    progress.report("replay")
    settings = {**SETTINGS, "data_directory": data, "external_pid_file": f"{workspace.scratch}/pid"}
    with contextlib.ExitStack() as stack:
        try:
            server = stack.enter_context(side_copy.recovered(programs, data, "", settings, report, "immediate"))
        except OSError as error:
            # An extension's package may be gone, above all for an earlier major version.
            if "FATAL:  could not access file" not in str(error):
                raise
            settings["shared_preload_libraries"] = ""
            server = stack.enter_context(side_copy.recovered(programs, data, "", settings, report, "immediate"))
        yield server


def extract(workspace: Workspace, request: ExtractRequestDump, copy: Copy, progress: Progress) -> Dumped | list[int]:
    """Returns the OIDs of further databases to restore instead, if the wanted one has come from an excluded one."""
    with recovered(workspace, copy, progress) as server:
        database = request["database"]
        oid = catalog.find_database(server, database, workspace.data, request["source"] == "replica")
        if origins := from_backup.excluded_origins(workspace.data, oid):
            return origins
        last_commit = copy["last_commit"] or server.select(catalog.LAST_COMMIT)
        prepared = catalog.open_database(server, database)
        notes = copy["notes"] + ([notice("extract_prepared", prepared)] if prepared else [])
        query = run_query(server, request)
        tables = catalog.find_tables(server, database, request["tables"], last_commit)
        oids, names, needs = "{" + ",".join(str(table["oid"]) for table in tables) + "}", [], None
        counted = [catalog.count_rows(server, database, table) for table in tables]
        if tables:
            server.execute(catalog.DETACH, database, tables=oids)
            if server.execute(catalog.MAY_HAVE_LARGE_OBJECTS, database, tables=oids) == "t":
                notes.append(notice("extract_large_objects"))
        if name := request["working_name"]:
            server.execute("DROP EXTENSION IF EXISTS pg_cron CASCADE", database)
            needs = catalog.needs(server, database, oids)
            catalog.rename(server, database, name)
            database = name
        if request["writes_dump"]:
            names = write_dumps(workspace, server, database, oids if tables else None, needs is not None, progress)
    files = [describe(workspace.root, name) for name in names]
    return {
        "directory": workspace.root, "files": files, "last_commit": last_commit, "tables": counted, "query": query, "needs": needs,
        "notes": notes, "loss": copy["loss"], "timeline": copy["timeline"], "is_abandoned": copy["is_abandoned"],
        "subject": request["subject"],
    }  # fmt: skip


def run_query(server: Server, request: ExtractRequestDump) -> QueryOutput | None:
    if request["query"] is None:
        return None
    copy, database = inspection.Copy(server.site, server.socket_dir), request["database"]
    result = inspection.run_query(copy, {"database": database, "query": request["query"], "timeout_ms": request["timeout_ms"]})
    if result["outcome"] == "no_role":
        raise Refusal("upgrade_no_role", database)
    if result["outcome"] != "done":
        raise Refusal("extract_query", result["message"])
    return {"role": result["role"], "output": result["output"]}


def write_dumps(workspace: Workspace, server: Server, database: str, tables: str | None, is_loaded: bool, progress: Progress) -> list[str]:
    """Returns the names of the files. A new database also needs the types, functions and schemas of its tables."""
    programs = workspace.programs(max(major_of(workspace.data), workspace.programs()["major"]))
    # Unlike an argument, this variable is never read as a connection string.
    environment = {"PGHOST": server.socket_dir, "PGPORT": str(server.site.port), "PGDATABASE": database}

    def pg_dump(name: str, *options: str) -> None:
        path = f"{workspace.root}/{name}"
        open(path, "wb").close()
        words = ("--format=custom", "--compress=1", "--no-sync", "--no-subscriptions", f"--file={path}", *options)
        side_copy.run(programs, "pg_dump", *words, environment=environment, poll=lambda: progress.report("dump", os.path.getsize(path)))

    if tables is None:
        pg_dump("dump")
        return ["dump"]
    patterns = server.select(catalog.PATTERNS, database, tables=tables, with_needed=str(is_loaded))
    pg_dump("dump", "--no-publications", *(f"--table={os.fsdecode(bytes.fromhex(pattern))}" for pattern in patterns))
    if not is_loaded:
        return ["dump"]
    pg_dump("schema", "--schema-only", "--no-publications")
    command = [f"{programs['bin_dir']}/pg_restore", "--list", "--verbose", "--create", f"{workspace.root}/schema"]
    listing = subprocess.run(command, capture_output=True, check=True, encoding="utf-8", errors="replace").stdout
    needed = {tuple(entry) for entry in json.loads(server.execute(catalog.NEEDED_OBJECTS, database, tables=tables))}
    with open(f"{workspace.root}/list", "w", encoding="ascii") as file:
        file.writelines(f"{entry};\n" for entry in needed_entries(listing, needed))
    return ["dump", "schema", "list"]


def needed_entries(listing: str, needed: set[tuple[int, ...]]) -> list[str]:
    """An entry without an object of its own, such as an ACL, is kept if all entries that it belongs to are."""
    kept: dict[str, None] = {}
    for entry, catalog_oid, oid, name, dependencies in LIST_ENTRY.findall(listing):
        is_needed = (int(catalog_oid), int(oid)) in needed if catalog_oid != "0" else all(one in kept for one in dependencies.split())
        # Every new database has this schema, so it may have no entry.
        if is_needed or name.startswith(("SCHEMA - public ", "ACL - SCHEMA public ")):
            kept[entry] = None
    return list(kept)


def describe(directory: str, name: str) -> DumpFile:
    digest = hashlib.sha256()
    with open(f"{directory}/{name}", "rb") as file:
        while chunk := file.read(1 << 20):
            digest.update(chunk)
        return {"name": name, "bytes": file.tell(), "sha256": digest.hexdigest()}
