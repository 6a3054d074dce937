"""Runs pg_dump on the copy, and writes the files for `--output` and `--into`."""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess

from ..common.texts import Refusal, notice
from ..postgresql import side_copy
from . import catalog, contents, user_code
from .archive import Archive, Entry, UnknownFormatError
from .workspace import major_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..common.progress import Progress
    from ..protocol import Notice
    from .missing import Missing
    from .session import Session
    from .workspace import Workspace

# An entry of `pg_restore --list --verbose`: its id, the OIDs of its catalog and of its object, its name, and its dependencies.
LIST_ENTRY = re.compile(r"^([0-9]+); ([0-9]+) ([0-9]+) (.*)\n(?:;\tdepends on:(.*)\n)?", re.MULTILINE)

# Unlike --schema-only, these sections include the refresh of a materialized view.
WITHOUT_ROWS = ("--section=pre-data", "--section=post-data")

HAS_DEFAULT_PRIVILEGES = "SELECT to_json(EXISTS (SELECT FROM pg_default_acl WHERE defaclobjtype IN ('r', 'S')))"

# pg_dump writes most defaults as a part of their table.
DEFAULTS = """
SELECT coalesce(json_agg(json_build_array(d.tableoid::bigint, d.oid::bigint, pg_get_userbyid(relowner), encode(convert_to(format(
    E'ALTER TABLE ONLY %s ALTER COLUMN %I SET DEFAULT %s;\\n', adrelid::regclass, attname, pg_get_expr(adbin, adrelid)),
    getdatabaseencoding()), 'hex')) ORDER BY d.oid), '[]')
FROM pg_attrdef d JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum) JOIN pg_class c ON c.oid = adrelid
WHERE d.oid = ANY (:'defaults'::oid[]) AND attgenerated = ''
"""


class Writer:
    """`tables` is an array of OIDs, or None for the whole database."""

    def __init__(self, workspace: Workspace, server: Session, database: str, tables: str | None, progress: Progress) -> None:
        self.root, self.server, self.database, self.tables, self.progress = workspace.root, server, database, tables, progress
        self.programs = workspace.programs(max(major_of(workspace.data), workspace.programs()["major"]))

    def pg_dump(self, name: str, *options: str) -> str:
        path, server = f"{self.root}/{name}", self.server
        # Unlike an argument, this variable is never read as a connection string.
        environment = {"PGHOST": server.socket_dir, "PGPORT": str(server.site.port), "PGDATABASE": self.database}
        open(path, "wb").close()
        words = ("--format=custom", "--compress=1", "--no-sync", "--no-subscriptions", f"--file={path}", *options)
        side_copy.run(
            self.programs, "pg_dump", *words, environment={**environment, "PGOPTIONS": server.options},
            poll=lambda: self.progress.report("dump", os.path.getsize(path)),
        )  # fmt: skip
        return path

    def table_options(self, statement: str, tables: str | None, **variables: str) -> list[str]:
        patterns = tables and self.server.select(statement, self.database, tables=tables, **variables)
        return ["--no-publications", *(f"--table={os.fsdecode(bytes.fromhex(pattern))}" for pattern in patterns)] if patterns else []

    def for_load(self) -> list[str]:
        """Returns the names of the files. The load takes only the rows from the first one, which is an ordinary dump."""
        self.pg_dump("dump", *self.table_options(catalog.PATTERNS, self.tables, with_needed="true"))
        with open(f"{self.root}/load.json", "w", encoding="utf-8") as file:
            json.dump({"settings": self.server.changed, "script": user_code.prepare_load(self.server, self.database)}, file)
        if self.tables is None:
            self.pg_dump("schema", *WITHOUT_ROWS)
            return ["dump", "load.json", "schema"]
        # The new database also needs the types, functions and schemas of its tables.
        schema = self.pg_dump("schema", "--schema-only", "--no-publications")
        command = [f"{self.programs['bin_dir']}/pg_restore", "--list", "--verbose", "--create", schema]
        listing = subprocess.run(command, capture_output=True, check=True, encoding="utf-8", errors="replace").stdout
        needed = {tuple(entry) for entry in self.server.select(catalog.NEEDED_OBJECTS, self.database, tables=self.tables)}
        with open(f"{self.root}/list", "w", encoding="utf-8") as file:
            file.writelines(f"{entry};\n" for entry in needed_entries(listing, needed))
        return ["dump", "load.json", "schema", "list"]

    def plain(self) -> None:
        """The file stays as pg_dump has written it, unless it could not be loaded."""
        path = self.pg_dump("dump", *self.table_options(catalog.PATTERNS, self.tables, with_needed="false"))
        partitions = self.server.select(catalog.LONE_PARTITIONS, self.database, tables=self.tables) if self.tables else []
        paths = user_code.callers(self.server, self.database)
        has_defaults = self.tables and self.server.select(HAS_DEFAULT_PRIVILEGES, self.database)
        with contextlib.suppress(UnknownFormatError):
            archive = Archive(path)
            contents.revoke_default_privileges(archive.entries if has_defaults else [])
            if partitions or has_defaults or any(entry.address in paths for entry in archive.entries):
                archive.write(contents.set_search_paths(contents.attach_last(archive.entries, partitions), paths))

    def with_dependents(self, missing: Missing) -> tuple[list[str], list[Notice]]:
        """Writes only the missing objects. Returns their owners, and the warnings."""
        schema = Archive(self.pg_dump("schema", *WITHOUT_ROWS, "--no-blobs"))
        os.unlink(schema.path)
        relations = missing.relations()
        options = self.table_options(catalog.DATA_PATTERNS, relations) or ["--exclude-schema=*", "--no-blobs"]
        data = Archive(self.pg_dump("dump", "--section=data", *options))
        entries = contents.select(schema.entries, data.entries, missing.includes)
        written = {missing.graph.whole(entry.address) for entry in entries} | {(contents.PG_NAMESPACE, contents.PUBLIC_SCHEMA)}
        unwritten = [one for one in missing.principal(set()) if one not in written]
        defaults = "{" + ",".join(str(oid) for _, oid in unwritten) + "}"
        for catalog_oid, oid, owner, statement in self.server.select(DEFAULTS, self.database, defaults=defaults):
            if (catalog_oid, oid) in unwritten:
                unwritten.remove((catalog_oid, oid))
                tag = missing.graph.objects[catalog_oid, oid].name.encode("ascii", "replace")
                entries.append(Entry(0, 0, catalog_oid, oid, tag, b"DEFAULT", statement=bytes.fromhex(statement), owner=owner.encode()))
        lost = sorted({*map(str, missing.columns), *(str(missing.graph.objects[one]) for one in unwritten)})
        if all(entry.kind in contents.SETTINGS for entry in entries):
            raise Refusal("extract_not_included", ", ".join(lost))
        contents.tolerate_violations(entries)
        contents.revoke_default_privileges(entries if self.server.select(HAS_DEFAULT_PRIVILEGES, self.database) else [])
        entries = contents.attach_last(entries, self.server.select(catalog.LONE_PARTITIONS, self.database, tables=relations))
        data.write(contents.set_search_paths(entries, user_code.callers(self.server, self.database)))
        owners = sorted({entry.owner.decode("utf-8", "replace") for entry in entries if entry.owner})
        return owners, [notice("extract_not_included", ", ".join(lost))] if lost else []


def needed_entries(listing: str, needed: set[tuple[int, ...]]) -> list[str]:
    """An entry without an object of its own, such as an ACL, is kept if all entries that it belongs to are."""
    kept: dict[str, None] = {}
    for entry, catalog_oid, oid, name, dependencies in LIST_ENTRY.findall(listing):
        is_needed = (int(catalog_oid), int(oid)) in needed if catalog_oid != "0" else all(one in kept for one in dependencies.split())
        # Every new database has this schema, so it may have no entry.
        if is_needed or name.startswith(("SCHEMA - public ", "ACL - SCHEMA public ")):
            kept[entry] = None
    return list(kept)
