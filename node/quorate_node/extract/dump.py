"""Recovers a copy, and dumps a database or some of its tables. The postgres user runs these functions."""

from __future__ import annotations

import contextlib
import hashlib
import re

from ..common.texts import Refusal, notice
from ..postgresql import side_copy, wal
from ..postgresql.installation import Installation
from ..postgresql.sql import control_data
from ..restore import inspection
from ..restore.directories import remove_file, set_recovery_settings
from . import catalog, from_backup, user_code
from .archive import PG_CLASS
from .missing import Missing
from .output import Writer
from .session import Session, without_timeouts
from .workspace import major_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from ..common.progress import Progress
    from ..postgresql.sql import Server
    from ..protocol import Dumped, DumpFile, ExtractRequestDump, MissingObject, Notice, QueryOutput
    from .records import Copy
    from .workspace import Workspace

# The copy does not outlive a crash. The `--show` query must not change what is dumped.
SETTINGS = {"fsync": "off", "lc_messages": "C", "log_min_messages": "warning", "default_transaction_read_only": "on"}

# The replay of a prepared transaction needs these limits even without hot standby. The values are the names in pg_controldata.
LIMITS = {"max_prepared_transactions": "max_prepared_xacts setting", "max_locks_per_transaction": "max_locks_per_xact setting"}

STATIC_SETTINGS = """
SELECT json_object_agg(name, setting) FROM pg_settings WHERE name IN ('shared_preload_libraries', 'max_prepared_transactions')
"""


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
    settings = {**own_settings(workspace), **limits(programs, data, {})}
    with contextlib.ExitStack() as stack:
        while True:
            try:
                server = stack.enter_context(side_copy.recovered(programs, data, "", settings, report, "immediate"))
                break
            except OSError as error:
                # The replay has recorded in pg_control that the primary's limits were raised.
                corrected = {**settings, **limits(programs, data, settings)}
                # An extension's package may be gone, above all for an earlier major version.
                if "FATAL:  could not access file" in str(error):
                    corrected["shared_preload_libraries"] = ""
                if corrected == settings:
                    raise
                settings = corrected
        yield server


def own_settings(workspace: Workspace) -> dict[str, str]:
    return {**SETTINGS, "data_directory": workspace.data, "external_pid_file": f"{workspace.scratch}/pid"}


def limits(programs: side_copy.Programs, data: str, earlier: dict[str, str]) -> dict[str, str]:
    control = control_data(Installation(programs["bin_dir"], side_copy.PORT), data)
    return {name: str(max(int(control[field]), int(earlier.get(name, 0)))) for name, field in LIMITS.items()}


def provide_locks(workspace: Workspace, server: Session, database: str) -> None:
    """Restarts the copy if its lock table is too small. The number of tables is known only after the recovery."""
    if locks := server.select(catalog.LOCKS_PER_TRANSACTION, database):
        settings = {**own_settings(workspace), **server.select(STATIC_SETTINGS), "max_locks_per_transaction": str(locks)}
        copy = side_copy.SideCopy(server.site, workspace.data, server.socket_dir, f"{server.socket_dir}/")
        copy.stop("fast")
        copy.launch({"archive_mode": "off", **settings}, lambda: None)


def extract(workspace: Workspace, request: ExtractRequestDump, copy: Copy, progress: Progress) -> Dumped | list[int]:
    """Returns the OIDs of further databases to restore instead, if the wanted one has come from an excluded one."""
    with recovered(workspace, copy, progress) as started:
        database, major, dependents = request["database"], major_of(workspace.data), request.get("dependents", False)
        server = Session(started, major, database)
        oid = catalog.find_database(server, database, workspace.data, request["source"] == "replica")
        if origins := from_backup.excluded_origins(workspace.data, oid):
            return origins
        last_commit = copy["last_commit"] or server.select(catalog.LAST_COMMIT)
        prepared = catalog.open_database(server, database)
        provide_locks(workspace, server, database)
        notes = copy["notes"] + ([notice("extract_prepared", prepared)] if prepared else [])
        query = run_query(QueriedCopy(server, major), request)
        tables = catalog.find_tables(server, database, request["tables"], last_commit, dependents)
        oids, names, needs = "{" + ",".join(str(table["oid"]) for table in tables) + "}", [], None
        counted = [catalog.count_rows(server, database, table) for table in tables if not table["is_view"]]
        missing, lacking, owners = None, None, list[str]()
        if tables:
            user_code.without_event_triggers(server, database, catalog.DETACH, tables=oids)
            if server.execute(catalog.MAY_HAVE_LARGE_OBJECTS, database, tables=oids) == "t":
                notes.append(notice("extract_large_objects"))
            is_file = request["writes_dump"] and not request["working_name"]
            if is_file and (publications := server.execute(catalog.WIDE_PUBLICATIONS, database, tables=oids)):
                notes.append(notice("extract_published", publications))
            if (existing := request.get("existing")) is not None:
                missing = Missing(server, database, oids, existing)
                lacking = name_missing(missing, tables, dependents, notes)
        if name := request["working_name"]:
            user_code.without_event_triggers(server, database, "DROP EXTENSION IF EXISTS pg_cron CASCADE;")
            needs = catalog.needs(server, database, oids)
            catalog.rename(server, database, name)
            database = name
        writer = Writer(workspace, server, database, oids if tables else None, progress)
        if needs is not None:
            names = writer.for_load()
        elif missing and dependents:
            names, (owners, warnings) = ["dump"], writer.with_dependents(missing)
            notes += warnings
        elif request["writes_dump"]:
            names = ["dump"]
            writer.plain()
    files = [describe(workspace.root, name) for name in names]
    return {
        "directory": workspace.root, "files": files, "last_commit": last_commit, "tables": counted, "query": query, "needs": needs,
        "notes": notes, "loss": copy["loss"], "timeline": copy["timeline"], "is_abandoned": copy["is_abandoned"],
        "subject": request["subject"], "missing": lacking, "owners": owners,
    }  # fmt: skip


def name_missing(missing: Missing, tables: list[catalog.FoundTable], dependents: bool, notes: list[Notice]) -> list[MissingObject]:
    """Returns the objects that `--dependents` adds to the tables."""
    if not dependents:
        return missing.names(missing.principal(missing.family))
    named = {(PG_CLASS, table["oid"]): table["name"] for table in tables}
    present = ", ".join(name for address, name in named.items() if address not in missing.objects)
    if not missing.objects:
        raise Refusal("extract_nothing_missing", present)
    if present:
        notes.append(notice("extract_tables_exist", present))
    return missing.names(missing.principal(named.keys() & missing.objects))


class QueriedCopy(inspection.Copy):
    """The `--show` query has the settings of its role and database, but only its own time limit."""

    def __init__(self, server: Session, major: int) -> None:
        super().__init__(server.site, server.socket_dir)
        self.server, self.major = server, major

    def psql(self, statement: str, database: str = "postgres", role: str = "postgres", options: str = "") -> str:
        return super().psql(statement, database, role, f"{without_timeouts(self.major)} {options}")

    def select(self, statement: str, database: str = "postgres") -> Any:
        return self.server.select(statement, database)


def run_query(copy: QueriedCopy, request: ExtractRequestDump) -> QueryOutput | None:
    if request["query"] is None:
        return None
    database = request["database"]
    result = inspection.run_query(copy, {"database": database, "query": request["query"], "timeout_ms": request["timeout_ms"]})
    if result["outcome"] == "no_role":
        raise Refusal("upgrade_no_role", database)
    if result["outcome"] != "done":
        raise Refusal("extract_query", result["message"])
    return {"role": result["role"], "output": result["output"]}


def describe(directory: str, name: str) -> DumpFile:
    digest = hashlib.sha256()
    with open(f"{directory}/{name}", "rb") as file:
        while chunk := file.read(1 << 20):
            digest.update(chunk)
        return {"name": name, "bytes": file.tell(), "sha256": digest.hexdigest()}
