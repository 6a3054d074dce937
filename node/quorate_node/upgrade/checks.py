"""Compares the running cluster with an empty one of the new version. The postgres user runs these functions."""

from __future__ import annotations

import contextlib
import getpass
import os
import shutil
import subprocess
from pathlib import Path

from ..common.texts import Refusal
from ..postgresql import side_copy
from ..postgresql.psql import SqlError
from ..postgresql.sql import Server
from . import collations, instance, service

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from ..collation.catalog import Dependent
    from ..protocol import InstalledVersion
    from .layout import Layout
    from .records import Setup

# An invalid database has the connection limit -2.
DATABASES = "SELECT json_agg(datname) FROM pg_database WHERE datallowconn AND datconnlimit <> -2"

LIBRARIES = "SELECT json_agg(DISTINCT probin) FROM pg_proc WHERE oid >= 16384 AND probin IS NOT NULL"

CONTENTS = f"""
SELECT json_build_object(
    'extensions', (SELECT json_agg(extname) FROM pg_extension),
    'libraries', ({LIBRARIES}),
    'column_options', (SELECT json_object_agg(name, value) FROM (SELECT option_name, min(option_value)
        FROM pg_attribute, pg_options_to_table(attoptions) WHERE attrelid >= 16384 GROUP BY 1) used (name, value)),
    'settings', (SELECT json_agg(json_build_array(option_name, option_value, format('ROUTINE %I.%s.%I(%s)',
            current_database(), pronamespace::regnamespace, proname, pg_get_function_identity_arguments(oid))))
        FROM pg_proc, pg_options_to_table(proconfig) WHERE oid >= 16384 AND option_name <> 'search_path' AND option_name NOT LIKE '%.%'),
    'catalog_bytes', (SELECT sum(pg_total_relation_size(oid)) FROM pg_class
        WHERE oid < 16384 AND relkind = 'r' AND relname <> 'pg_largeobject'))
"""

FILE_SETTINGS = """
SELECT json_agg(json_build_object('name', name, 'value', setting, 'file', sourcefile, 'line', sourceline)) FROM pg_file_settings
WHERE name IS NOT NULL
"""

# pg_upgrade finds these only when it restores the schema, which is during the pause.
ROLE_SETTINGS = """
SELECT json_agg(json_build_array(split_part(setting, '=', 1), substr(setting, strpos(setting, '=') + 1), CASE
    WHEN setrole = 0 AND setdatabase <> 0 THEN format('DATABASE %I', datname)
    ELSE concat('ROLE ', coalesce(nullif(setrole, 0)::regrole::text, 'ALL'), ' IN DATABASE ' || quote_ident(datname)) END))
FROM pg_db_role_setting LEFT JOIN pg_database ON pg_database.oid = setdatabase, unnest(setconfig) setting
WHERE split_part(setting, '=', 1) NOT LIKE '%.%'
"""

# A minor release can add an option of columns, which an earlier minor release of the next major version rejects.
COLUMN_OPTION = """
BEGIN;
CREATE TEMPORARY TABLE probe (n int);
ALTER TABLE probe ALTER n SET (:"name" = :'value');
ROLLBACK;
"""

# The new catalogs, their dump and their WAL each need about the size of the old catalogs.
CATALOG_COPIES = 3
RESERVE_BYTES = 200 << 20

USER_MAP = "quorate_upgrade"
RELOAD_SECONDS = 10


def size_of(directory: str) -> int:
    return sum(os.path.getsize(f"{parent}/{name}") for parent, _, names in os.walk(directory) for name in names)


def require_space(directory: str, needed: int) -> None:
    if (free := shutil.disk_usage(directory).free) < needed:
        raise Refusal("upgrade_no_space", directory, needed >> 20, free >> 20)


def settings_error(version: InstalledVersion, data: str, settings: list[dict[str, Any]]) -> str | None:
    """Lets a new cluster read these settings instead of its configuration, and returns the first line of its error."""
    with open(f"{data}/postgresql.auto.conf", "w", encoding="utf-8") as file:
        file.writelines(instance.setting_line(setting["name"], setting["value"]) for setting in settings)
    try:
        side_copy.run(version, "postgres", "-C", "port", "-D", data, "-c", "log_line_prefix=")
    except OSError as error:
        return str(error).splitlines()[0].partition(":  ")[2].partition(" in file ")[0] or str(error)
    return None


def configure(setup: Setup, layout: Layout, live: Server) -> Iterator[Refusal]:
    """Copies the configuration to the new cluster without the settings that it rejects, so that the other checks can run."""
    settings = live.select(FILE_SETTINGS) or []
    suspects = settings if settings_error(setup["new"], layout.staged, settings) else []
    rejected = [(one, error) for one in suspects if (error := settings_error(setup["new"], layout.staged, [one]))]
    settings_error(setup["new"], layout.staged, [])
    instance.configure(setup, layout.old, layout.staged)
    for setting, error in rejected:
        name, path = setting["name"], setting["file"]
        token = "upgrade_altered_setting" if path.endswith("/postgresql.auto.conf") else "upgrade_setting"
        yield Refusal(token, setup["new"]["major"], name, path, error)
        copy = os.path.join(layout.staged, os.path.relpath(path, layout.old))
        # A link would lead to the live file.
        if os.path.realpath(copy).startswith(f"{os.path.realpath(layout.staged)}/") and os.path.isfile(copy):
            with open(copy, "rb") as file:
                lines = [b"\n" if number == setting["line"] else line for number, line in enumerate(file, 1)]
            os.unlink(copy)
            with open(copy, "wb") as file:
                file.writelines(lines)


def missing_parts(major: int, live: Server, new: Server, contents: list[dict[str, Any]]) -> Iterator[Refusal]:
    """Yields the extensions, libraries and parameters that the databases use, and that the new version lacks."""
    available = new.select("SELECT json_agg(name) FROM pg_available_extensions")
    if missing := sorted({name for found in contents for name in found["extensions"]} - set(available)):
        yield Refusal("upgrade_no_extension", major, ", ".join(missing))
    for library in sorted({name for found in contents for name in found["libraries"] or []}):
        try:
            new.execute("LOAD :'library'", library=library)
        except SqlError as error:
            if os.path.basename(library) not in missing:
                yield Refusal("upgrade_no_library", major, library, str(error).partition(":  ")[2] or error)
    for name, value in sorted({name: value for found in contents for name, value in (found["column_options"] or {}).items()}.items()):
        try:
            new.execute(COLUMN_OPTION, name=name, value=value)
        except SqlError:
            yield Refusal("upgrade_column_option", major, name)
    owners: dict[tuple[str, str], list[str]] = {}
    for settings in (live.select(ROLE_SETTINGS), *(found["settings"] for found in contents)):
        for name, value, owner in settings or []:
            owners.setdefault((name, value), []).append(owner)
    for (name, value), objects in owners.items():
        if new.execute("SELECT current_setting(:'name', true) IS NULL", name=name) == "t":
            yield from (Refusal("upgrade_role_setting", major, name, owner) for owner in objects)
        elif reason := value_error(new, name, value):
            yield from (Refusal("upgrade_role_value", major, name, owner, reason) for owner in objects)


def value_error(server: Server, name: str, value: str) -> str | None:
    """Only switches and choices are tested. A text can name an object, such as a role, that the empty cluster lacks."""
    statement = """BEGIN; ALTER ROLE CURRENT_USER SET :"name" = :'value'; ROLLBACK"""
    try:
        if server.execute("SELECT vartype FROM pg_settings WHERE name = :'name'", name=name) in ("bool", "enum"):
            server.execute(statement, name=name, value=value)
    except SqlError as error:
        return str(error).partition(":  ")[2] or str(error)
    return None


@contextlib.contextmanager
def admitting(live: Server, role: str) -> Iterator[None]:
    """Lets the postgres user log in to the running server as this role, whose password quorate does not know."""
    if role == "postgres":
        yield
        return
    quoted = '"' + role.replace('"', '""') + '"'
    rules = {"hba_file": f"local all {quoted} peer map={USER_MAP}\n", "ident_file": f"{USER_MAP} {getpass.getuser()} {quoted}\n"}
    files = {live.execute("SELECT current_setting(:'name')", name=name): rule.encode() for name, rule in rules.items()}

    def rewrite(has_rule: bool) -> None:
        # This also removes the rules of a run that was killed.
        for path, rule in files.items():
            staged = Path(f"{path}.quorate")
            staged.write_bytes((rule if has_rule else b"") + Path(path).read_bytes().removeprefix(rule))
            shutil.copymode(path, staged)
            subprocess.run(["sync", staged], check=True)
            staged.replace(path)
        live.execute("SELECT pg_reload_conf()")

    try:
        rewrite(has_rule=True)
        # The reload is asynchronous. If the login keeps failing, pg_upgrade reports the reason.
        service.wait_until(lambda: Server(live.site, role=role).is_in_recovery() is not None, RELOAD_SECONDS)
        yield
    finally:
        rewrite(has_rule=False)


def prepare(setup: Setup, layout: Layout, runs_check: bool) -> tuple[list[Refusal], list[Dependent]]:
    """Tests the new version on this node. Returns all obstacles, and the objects whose collation changes."""
    layout.discard()
    obstacles, changed, major = list(layout.obstacles()), [], setup["new"]["major"]
    live = Server(instance.installation(setup, setup["old"]))
    contents = [live.select(CONTENTS, database) for database in live.select(DATABASES)]
    copied = size_of(f"{layout.old}/pg_xact") + size_of(f"{layout.old}/pg_multixact")
    try:
        require_space(layout.old, CATALOG_COPIES * sum(found["catalog_bytes"] for found in contents) + copied + RESERVE_BYTES)
        # `discard` deletes nothing beside the data of an earlier upgrade, and it would delete what has the name of a new directory.
        if any(obstacle.token in ("upgrade_taken", "upgrade_directory") for obstacle in obstacles):
            return obstacles, []
        os.mkdir(layout.work, 0o700)
        instance.create(setup, layout.old, layout.staged, layout.staged_wal)
        obstacles += configure(setup, layout, live)
        with side_copy.running(setup["new"], layout.staged) as empty:
            new = Server(empty.site, role=instance.install_user(setup))
            obstacles += missing_parts(major, live, new, contents)
            changed = collations.affected(live, new)
        if runs_check:
            with admitting(live, instance.install_user(setup)):
                instance.pg_upgrade(setup, layout.old, layout.staged, is_check=True)
    except Refusal as refusal:
        obstacles.append(refusal)
    except OSError as error:
        obstacles.append(Refusal("upgrade_check", major, error))
    # Only the leader needs the new cluster.
    if setup["role"] != "leader":
        layout.discard()
    return obstacles, changed
