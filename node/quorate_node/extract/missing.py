"""Finds the objects that belong with some tables in the copy, and that the cluster lacks.

Objects are compared by name, because the statements of a dump use names, and because an object that was created again has another OID.
"""

from __future__ import annotations

import collections
import contextlib
from typing import NamedTuple

from ..postgresql.psql import SqlError
from .archive import PG_CLASS
from .session import Session
from .user_code import CALLS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Callable

    from ..postgresql.sql import Server
    from ..protocol import MissingObject
    from .workspace import Workspace

    # The OIDs of a catalog and of its row.
    Address = tuple[int, int]

# The objects that users have created, without their internal parts. A column is listed if it depends on one of them.
OBJECTS = """
WITH RECURSIVE temporary (classid, objid) AS (
    SELECT tableoid, oid FROM pg_namespace WHERE nspname ~ '^pg_(toast_)?temp_'
    UNION SELECT d.classid, d.objid FROM pg_depend d JOIN temporary t ON (refclassid, refobjid) = (t.classid, t.objid)),
addresses AS MATERIALIZED (
    SELECT * FROM (
        SELECT classid, objid, objsubid FROM pg_depend WHERE objid >= 16384
        UNION SELECT tableoid, oid, 0 FROM pg_namespace UNION SELECT tableoid, oid, 0 FROM pg_publication
        UNION SELECT tableoid, oid, 0 FROM pg_extension UNION SELECT tableoid, oid, 0 FROM pg_am
        UNION SELECT tableoid, oid, 0 FROM pg_language UNION SELECT tableoid, oid, 0 FROM pg_foreign_data_wrapper
        EXCEPT SELECT classid, objid, objsubid FROM pg_depend WHERE deptype = 'i' AND objsubid = 0) a
    WHERE NOT EXISTS (SELECT FROM temporary t WHERE (t.classid, t.objid) = (a.classid, a.objid))),
objects AS (
    SELECT *, left(encode(sha256(convert_to(classid || identity, getdatabaseencoding())), 'hex'), 16) AS checksum
    FROM addresses, pg_identify_object(classid, objid, objsubid) WHERE identity IS NOT NULL)
"""

CHECKSUMS = f"{OBJECTS} SELECT json_agg(checksum) FROM objects"

# SQL_ASCII can have any bytes.
DESCRIPTIONS = f"""{OBJECTS}
SELECT json_agg(json_build_array(classid::bigint, objid::bigint, objsubid, checksum, type,
    encode(convert_to(identity, CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END), 'hex'))) FROM objects
"""

DEPENDENCIES = f"""
SELECT json_agg(json_build_array(classid::bigint, objid::bigint, objsubid, refclassid::bigint, refobjid::bigint, deptype)) FROM (
    SELECT classid, objid, objsubid, refclassid, refobjid, deptype FROM pg_depend
    UNION ALL SELECT tableoid, caller, 0, tableoid, callee, 'n' FROM ({CALLS}) calls) dependencies
WHERE objid >= 16384 AND (classid, objid) <> (refclassid, refobjid)
"""

RELATIVES = """
WITH RECURSIVE family (oid) AS (
    SELECT unnest(:'tables'::oid[]) UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = family.oid),
ancestors (oid) AS (SELECT unnest(:'tables'::oid[]) UNION SELECT inhparent FROM pg_inherits JOIN ancestors ON inhrelid = ancestors.oid)
SELECT json_build_array(ARRAY(SELECT oid::bigint FROM family), ARRAY(
    SELECT inhrelid::bigint FROM pg_inherits WHERE inhparent IN (TABLE ancestors) AND inhrelid NOT IN (TABLE family UNION TABLE ancestors)))
"""

# PostgreSQL 13 fails to name an object that another session has just dropped.
ATTEMPTS = 3


def existing(workspace: Workspace, database: str) -> list[str] | None:
    """Returns the checksums of the objects in a database of the cluster, or None if it has no such database."""
    server = Session(workspace.server(), workspace.programs()["major"], database)
    if not server.select("SELECT to_json(true) FROM pg_database WHERE datname = :'name' AND datconnlimit <> -2", name=database):
        return None
    for _ in range(ATTEMPTS - 1):
        with contextlib.suppress(SqlError):
            return list(server.select(CHECKSUMS, database))
    return list(server.select(CHECKSUMS, database))


class Description(NamedTuple):
    kind: str
    name: str
    is_missing: bool

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def reachable(start: Iterable[Address], step: Callable[[Address], Iterable[Address]]) -> set[Address]:
    pending = list(found := set(start))
    while pending:
        new = set(step(pending.pop())) - found
        found |= new
        pending += new
    return found


class Graph:
    """The copy's pg_depend. An internal object, such as the rule of a view, counts as the object that it implements."""

    def __init__(self, server: Server, database: str, checksums: set[str]) -> None:
        self.objects: dict[Address, Description] = {}
        columns = {}
        for catalog, oid, column, checksum, kind, name in server.select(DESCRIPTIONS, database):
            description = Description(kind, bytes.fromhex(name).decode("utf-8", "replace"), checksum not in checksums)
            if column:
                columns[oid, column] = description
            else:
                self.objects[catalog, oid] = description
        rows = server.select(DEPENDENCIES, database) or []
        self.implemented = {(row[0], row[1]): (row[3], row[4]) for row in rows if row[5] in "ie" and not row[2]}
        # A part, such as an index or a trigger, is dropped with its holder even without CASCADE.
        self.needs, self.dependents, self.holders, self.parts = (collections.defaultdict["Address", set["Address"]](set) for _ in range(4))
        self.columns = collections.defaultdict["Address", list[Description]](list)
        # A partition's index or constraint comes with that of its parent, but does not need it.
        self.inherited = {(row[0], row[1]): self.whole((row[3], row[4])) for row in rows if row[5] == "P"}
        for catalog, oid, column, other_catalog, other_oid, kind in rows:
            one, other = self.whole((catalog, oid)), self.whole((other_catalog, other_oid))
            if one == other or kind == "P":
                continue
            self.needs[one].add(other)
            # CASCADE drops only the column, and keeps its table.
            if not column:
                self.dependents[other].add(one)
            elif (oid, column) in columns and columns[oid, column].is_missing and not self.is_missing(one):
                self.columns[other].append(columns[oid, column])
            if kind in "aS" and one == (catalog, oid):
                self.holders[one].add(other)
                self.parts[other].add(one)

    def whole(self, address: Address) -> Address:
        while address in self.implemented:
            address = self.implemented[address]
        return address

    def is_missing(self, address: Address) -> bool:
        return address in self.objects and self.objects[address].is_missing


class Missing:
    """`objects` has the missing ones among the tables, their dependents, and the objects that these need."""

    def __init__(self, server: Server, database: str, tables: str, checksums: list[str]) -> None:
        graph = self.graph = Graph(server, database, set(checksums))
        self.family, siblings = ({(PG_CLASS, oid) for oid in oids} for oids in server.select(RELATIVES, database, tables=tables))
        dropped = reachable(self.family, lambda one: graph.dependents[one])
        self.columns = [column for one in dropped for column in graph.columns[one]]
        self.objects: set[Address] = set()
        # A part waits for its holders: the foreign key of another dropped table is no reason to bring that table back.
        waiting, new = set(filter(graph.is_missing, dropped)), set(filter(graph.is_missing, self.family))
        while new := new or {one for one in waiting if all(map(self.will_exist, graph.holders[one]))}:
            new = reachable(new, lambda one: (other for other in graph.needs[one] if not self.will_exist(other)))
            self.objects |= new
            waiting |= {part for one in new for part in graph.parts[one] if graph.is_missing(part)} - siblings
            waiting, new = waiting - self.objects, set()

    def will_exist(self, address: Address) -> bool:
        return address in self.objects or not self.graph.is_missing(address)

    def includes(self, address: Address) -> bool:
        return self.graph.whole(address) in self.objects

    def relations(self) -> str:
        """Returns the OIDs as an array, with those of the sequences of identity columns, but without the tables of extensions."""
        internal = (one for one in self.graph.implemented if self.includes(one) and self.graph.whole(one)[0] == PG_CLASS)
        return "{" + ",".join(str(oid) for catalog, oid in (*self.objects, *internal) if catalog == PG_CLASS) + "}"

    def principal(self, known: set[Address]) -> list[Address]:
        """Returns the objects that are worth naming besides the known tables. An index or a partition goes without saying."""
        covered, graph = self.objects | known, self.graph
        own = (one for one in self.objects - known if graph.inherited.get(one) not in self.objects)
        found = (one for one in own if not graph.holders[one] & covered or "publication" in graph.objects[one].kind)
        return sorted(found, key=graph.objects.__getitem__)

    def names(self, addresses: Iterable[Address]) -> list[MissingObject]:
        return [{"kind": self.graph.objects[one].kind, "name": self.graph.objects[one].name} for one in addresses]
