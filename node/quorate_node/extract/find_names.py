"""Names the tables behind the file numbers of the WAL, with the cluster's catalog or that of a copy."""

from __future__ import annotations

from ..common.texts import Refusal
from ..restore.transaction import FIRST_USER_OID
from . import catalog

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any, TypedDict

    from ..postgresql.sql import Server
    from ..protocol import MistakeKind
    from .find_scan import Key, Transaction

    class Table(TypedDict):
        oid: int
        name: str
        # A partitioned table has the file number 0.
        file: int
        tablespace: int
        parents: list[int]
        children: int
        # The table that the operator has named, if it is this one or an ancestor.
        named: str | None


DATABASES = "SELECT json_object_agg(oid, datname) FROM pg_database WHERE datconnlimit <> -2"

# These queries lock no table, so they also work while a DROP TABLE holds its lock.
TABLES = """
WITH RECURSIVE family (oid, root) AS (
    SELECT oid, oid FROM unnest(:'roots'::oid[]) oid UNION SELECT inhrelid, root FROM pg_inherits JOIN family ON inhparent = family.oid),
tables AS (
    SELECT c.oid, format('%I.%I', nspname, relname) AS name, relfilenode, reltablespace
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND c.oid >= 16384)
SELECT coalesce(json_agg(json_build_object(
    'oid', t.oid::bigint, 'name', t.name, 'file', t.relfilenode::bigint, 'tablespace', t.reltablespace::bigint, 'named', root.name,
    'children', (SELECT count(*) FROM pg_inherits WHERE inhparent = t.oid),
    'parents', ARRAY(SELECT inhparent::bigint FROM pg_inherits WHERE inhrelid = t.oid)) ORDER BY t.name), '[]')
FROM tables t LEFT JOIN family USING (oid) LEFT JOIN tables root ON root.oid = family.root
WHERE family.oid IS NOT NULL OR t.oid IN (SELECT unnest({oids})) OR t.relfilenode IN (SELECT unnest({files}))
"""

EXISTING = "SELECT coalesce(json_agg(oid::bigint), '[]') FROM pg_class WHERE oid IN (SELECT unnest({oids}))"


def select(server: Server, statement: str, database: str, **variables: str) -> Any:
    """The settings of the database must not end the query."""
    return server.select(f"SET statement_timeout = 0; SET role = none; {statement}", database, **variables)


def array(numbers: Iterable[int]) -> str:
    """A transaction can lock more tables than fit into an argument of psql, so the numbers are part of the statement."""
    return "'{" + ",".join(map(str, numbers)) + "}'::oid[]"


def within(keys: Iterable[Key], database: int) -> set[int]:
    return {number for one, number in keys if one == database}


class Names:
    """What the catalogs have shown so far about one database and the wanted tables."""

    def __init__(self, database: str, wanted: list[str]) -> None:
        self.database, self.wanted, self.unseen = database, wanted, set(wanted)
        # A database can be renamed, or dropped and created again. The same holds for a table.
        self.databases: set[int] = set()
        self.roots: set[Key] = set()
        # The tables that belong or have belonged to the wanted ones, the other relations, and the files of the former.
        self.members: dict[Key, str] = {}
        self.strangers: set[Key] = set()
        self.files: dict[Key, str] = {}

    def current(self, server: Server) -> dict[int, str]:
        """Returns the databases of a server that are the wanted one, or will be."""
        databases = {int(oid): name for oid, name in server.select(DATABASES).items()}
        self.databases |= {oid for oid, name in databases.items() if name == self.database}
        return {oid: name for oid, name in databases.items() if oid in self.databases}

    def look(self, server: Server, database: int, name: str, oids: set[int], files: set[int]) -> dict[int, Table]:
        """Returns the wanted tables, and those with these OIDs or files."""
        for wanted in self.wanted:
            found = [table for table in select(server, catalog.TABLES, name, name=wanted) if not table["is_view"]]
            if len(found) > 1:
                raise Refusal("extract_ambiguous_table", wanted, ", ".join(table["name"] for table in found[: catalog.LISTED]))
            self.roots |= {(database, table["oid"]) for table in found}
            self.unseen -= {wanted} if found else set()
        roots = "{" + ",".join(map(str, within(self.roots, database))) + "}"
        tables: list[Table] = select(server, TABLES.format(oids=array(oids), files=array(files)), name, roots=roots)
        for table in tables:
            # A renamed table and a detached partition keep the name under which they were found.
            if named := self.members.get((database, table["oid"]), table["named"]):
                self.members[database, table["oid"]] = table["named"] = named
                self.files.update({(database, table["file"]): named} if table["file"] else {})
        return {table["oid"]: table for table in tables}

    def learn_strangers(self, server: Server, database: int, name: str, oids: set[int]) -> None:
        self.strangers |= {(database, oid) for oid in select(server, EXISTING.format(oids=array(oids)), name)}

    def may_matter(self, transaction: Transaction) -> bool:
        """A relation that the transaction has created itself, as a rewrite does, has the number of its file as its OID."""
        others = transaction.locked - transaction.created
        # The rewrite of a catalog locks it, so that the copy could not be read.
        if any(oid < FIRST_USER_OID for _, oid in others) and not transaction.dropped_database:
            return False
        return not (self.wanted and others) or bool(others & self.members.keys() or others - self.strangers)


def outcomes(transaction: Transaction, database: int, before: dict[int, Table], after: dict[int, Table]) -> dict[MistakeKind, list[str]]:
    """Compares the tables before and after a commit. A table stands for its partitions if the same has happened to it."""
    deleted, locked = within(transaction.deleted, database), within(transaction.locked, database)
    kinds: dict[int, MistakeKind] = {}
    for oid, table in before.items():
        if oid not in after:
            kinds.update({oid: "dropped"} if oid in locked or table["file"] in deleted else {})
        # A rewrite, such as VACUUM FULL, fills a temporary table and takes its file. SET TABLESPACE copies the file.
        elif table["file"] in deleted and after[oid]["file"] not in locked and after[oid]["tablespace"] == table["tablespace"]:
            kinds[oid] = "truncated"
    pending = [oid for oid, kind in kinds.items() if kind == "truncated"]
    untouched = {oid: table["children"] for oid, table in before.items()}
    while pending:
        for parent in filter(before.__contains__, before[pending.pop()]["parents"]):
            untouched[parent] -= 1
            if not untouched[parent] and parent in locked and parent not in kinds and not before[parent]["file"]:
                kinds[parent] = "truncated"
                pending.append(parent)
    names: dict[MistakeKind, list[str]] = {}
    for oid, table in before.items():
        if oid in kinds and all(kinds.get(parent) != kinds[oid] for parent in table["parents"]):
            names.setdefault(kinds[oid], []).append(table["name"])
    return names


def rewritten(transaction: Transaction, database: int, before: dict[int, Table], after: dict[int, Table]) -> list[str]:
    locked = within(transaction.locked, database)
    return [table["name"] for oid, table in before.items() if oid in after and table["file"] != after[oid]["file"] in locked]
