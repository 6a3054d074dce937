"""Creates the new database on the leader. It gets its name last, so that it is complete or absent. These functions run as postgres."""

from __future__ import annotations

import contextlib
import json
import os

from ..common.texts import Refusal
from ..postgresql import side_copy
from ..postgresql.psql import SqlError
from ..restore.directories import tablespaces
from . import dump, user_code
from .session import Session

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..common.progress import Progress
    from ..protocol import ExtractRequestCheckSpace, ExtractRequestLoad, LoadNeeds
    from .workspace import Workspace

# The WAL that a node keeps during the load, unless it is a delayed replica, which keeps all of it.
WAL_BYTES = 4 << 30

DROP_UNFINISHED = """
SET statement_timeout = 0;
SELECT format('DROP DATABASE %I WITH (FORCE)', datname) FROM pg_database
WHERE datname ~ '^quorate_extract_[0-9a-f]{12}$' AND NOT pg_is_in_recovery() \\gexec
"""

RENAME = """
SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = :'working';
ALTER DATABASE :"working" RENAME TO :"name"
"""


def ensure_free(workspace: Workspace, name: str) -> None:
    if workspace.server().execute("SELECT FROM pg_database WHERE datname = :'name';\n\\echo :ROW_COUNT", name=name).strip() != "0":
        raise Refusal("extract_name_taken", name)


def survey(workspace: Workspace, new_database: str | None) -> list[str]:
    """Returns the locations of the leader's tablespaces."""
    if new_database is not None:
        ensure_free(workspace, new_database)
    return list(tablespaces(workspace.live).values())


def prepare(workspace: Workspace, needs: LoadNeeds) -> dict[str, object]:
    """Checks that the cluster still has the roles and tablespaces. Returns the directory for the dump, and the sizes by location."""
    roles = workspace.server().select("SELECT json_agg(rolname) FROM pg_roles")
    if missing := sorted(set(needs["roles"]) - set(roles)):
        raise Refusal("extract_no_roles", ", ".join(missing))
    locations = workspace.server().select("SELECT json_object_agg(spcname, pg_tablespace_location(oid)) FROM pg_tablespace")
    if missing := sorted(needs["tablespaces"].keys() - locations.keys()):
        raise Refusal("extract_no_tablespaces", ", ".join(missing))
    workspace.create()
    return {"directory": workspace.root, "locations": {locations[name]: size for name, size in needs["tablespaces"].items()}}


def check_space(workspace: Workspace, request: ExtractRequestCheckSpace) -> None:
    total = sum(request["locations"].values())
    parts = [(location if os.path.isdir(location) else workspace.live, size) for location, size in request["locations"].items()]
    parts.append((f"{workspace.live}/pg_wal", total if request["keeps_wal"] else min(total, WAL_BYTES)))
    side_copy.require_space([*parts, (os.path.dirname(workspace.live), request["dump_bytes"])])


def drop_unfinished(workspace: Workspace) -> None:
    if workspace.server().is_in_recovery() is False:
        workspace.server().execute(DROP_UNFINISHED)


def load(workspace: Workspace, request: ExtractRequestLoad, progress: Progress) -> None:
    if any(dump.describe(workspace.root, file["name"]) != file for file in request["files"]):
        raise OSError("the dump does not have its checksum")
    working, root, names = request["working_name"], workspace.root, [file["name"] for file in request["files"]]
    # The dump of an earlier release lacks this file, and for a whole database also the schema.
    plan = {"settings": [], "script": ""}
    if "load.json" in names:
        with open(f"{root}/load.json", encoding="utf-8") as file:
            plan = json.load(file)
    server = Session(workspace.server(), workspace.programs()["major"], "postgres", plan["settings"])
    ensure_free(workspace, request["name"])
    drop_unfinished(workspace)
    environment = {"PGHOST": server.socket_dir, "PGPORT": str(server.site.port), "PGOPTIONS": server.options}

    def report() -> None:
        with contextlib.suppress(SqlError):
            size = int(server.execute("SELECT pg_database_size(oid) FROM pg_database WHERE datname = :'name'", name=working) or 0)
            progress.report("load", size, max(size, request["bytes"]))

    def run(program: str, database: str, *arguments: str) -> None:
        side_copy.run(workspace.programs(), program, f"--dbname={database}", *arguments, environment=environment, poll=report)

    def restore() -> None:
        selection = [f"--use-list={root}/list"] if "list" in names else []
        schema = ("--exit-on-error", *selection, f"{root}/schema" if "schema" in names else f"{root}/dump")
        try:
            run("pg_restore", "postgres", "--create", "--section=pre-data", *schema)
            # The functions of extensions are not in the dump.
            server.execute(user_code.SET_PATHS, working)
            run("pg_restore", working, "--exit-on-error", "--section=data", f"{root}/dump")
            run("pg_restore", working, "--section=post-data", *schema)
        except OSError as error:
            if not selection:
                raise
            # The catalog does not show what the body of a function needs.
            raise Refusal("extract_tables_alone", str(error).partition("\n")[0]) from None

    try:
        with side_copy.guarded(root, [workspace.live, f"{workspace.live}/pg_wal", *tablespaces(workspace.live).values()]):
            restore()
            run("vacuumdb", working, "--analyze-only", "--quiet")
        server.execute(f"{user_code.RESET_PATHS}{plan['script']}", working)
        server.execute(RENAME, working=working, name=request["name"])
    finally:
        drop_unfinished(workspace)
