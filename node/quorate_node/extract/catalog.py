"""The queries and changes on the recovered copy."""

from __future__ import annotations

import os

from ..common.texts import Refusal
from . import user_code
from .from_backup import database_directories

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import TypedDict

    from ..postgresql.sql import Server
    from ..protocol import ExtractedTable, LoadNeeds

    class FoundTable(TypedDict):
        oid: int
        name: str
        is_view: bool


# An error lists this many names.
LISTED = 20

LAST_COMMIT = "SELECT to_json(to_char(pg_last_xact_replay_timestamp() AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US+00'))"

DATABASES = "SELECT json_object_agg(datname, json_build_array(oid::bigint, datconnlimit) ORDER BY datname) FROM pg_database"

# A name is first taken as it is typed, with or without its schema. Only then is it read as SQL, with quotes.
RELATIONS = r"""
SELECT coalesce(json_agg(json_build_object(
    'oid', oid::bigint, 'name', format('%I.%I', nspname, relname), 'is_view', relkind IN ('v', 'm')) ORDER BY nspname, relname), '[]')
FROM (
    SELECT *, bool_or(is_literal) OVER () AS has_literal FROM (
        SELECT c.oid, nspname, relname, relkind, :'name' IN (relname::text, nspname || '.' || relname) AS is_literal
        FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN (KINDS) AND relpersistence <> 't'
            AND nspname NOT IN ('pg_catalog', 'information_schema')) named
    WHERE is_literal OR (SELECT CASE WHEN :'name' ~ '^(("([^"]|"")+"|[[:alpha:]_]\w*)(\.(?=.)|$)){1,2}$' THEN parse_ident(given) END
        FROM (SELECT :'name'::text OFFSET 0) arguments (given)) IN (ARRAY[relname::text], ARRAY[nspname::text, relname::text])) found
WHERE is_literal OR NOT has_literal
"""
TABLES, VIEWS = RELATIONS.replace("KINDS", "'r', 'p'"), RELATIONS.replace("KINDS", "'v', 'm'")

SIMILAR_TABLES = f"""
SELECT string_agg(oid::regclass::text, ', ') FROM (
    SELECT oid FROM pg_class WHERE relkind IN ('r', 'p') AND oid >= 16384 AND NOT relispartition
    ORDER BY position(lower(left(relname, 4)) IN lower(:'name')) = 0, relname LIMIT {LISTED // 2}) tables
"""

# The tables with their partitions and children, and each object that belongs to one of them or that one of them needs. A foreign key
# belongs to them only if it references one of them. A partition needs its parent, but not the other partitions.
CLOSURE = f"""
WITH RECURSIVE family (oid) AS (
    SELECT unnest(:'tables'::oid[]) UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = family.oid),
needed (classid, objid) AS (
    SELECT 'pg_class'::regclass::oid, oid FROM family
    UNION SELECT next.* FROM needed, LATERAL (
        SELECT refclassid, refobjid FROM pg_depend d WHERE (d.classid, d.objid) = (needed.classid, needed.objid)
        UNION ALL SELECT tableoid, callee FROM ({user_code.CALLS}) calls WHERE (tableoid, caller) = (needed.classid, needed.objid)
        UNION ALL SELECT d.classid, d.objid FROM pg_depend d
        WHERE (refclassid, refobjid) = (needed.classid, needed.objid) AND deptype IN ('a', 'i')
            AND d.classid <> 'pg_publication_rel'::regclass AND (d.classid, d.objid) NOT IN (
                SELECT tableoid, oid FROM pg_constraint WHERE contype = 'f'
                    AND NOT (conrelid IN (TABLE family) AND confrelid IN (TABLE family))
                UNION ALL SELECT tableoid, oid FROM pg_trigger WHERE tgisinternal AND tgconstraint <> 0)
            AND NOT (d.classid = 'pg_class'::regclass AND d.objid NOT IN (TABLE family) AND EXISTS (
                SELECT FROM pg_class WHERE oid = d.objid AND relispartition AND relkind IN ('r', 'p', 'f')))) next)
"""

NEEDED_OBJECTS = f"""{CLOSURE}
SELECT json_agg(json_build_array(classid::bigint, objid::bigint)) FROM (
    TABLE needed UNION SELECT tableoid, oid FROM pg_database WHERE datname = current_database()) objects
"""

# pg_dump reads a pattern in the encoding of the database.
ALL_PATTERNS = """
SELECT json_agg(encode(convert_to(
    format('"%s"."%s"', replace(nspname, '"', '""'), replace(relname, '"', '""')), getdatabaseencoding()), 'hex'))
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
"""

PATTERNS = f"""{CLOSURE}{ALL_PATTERNS}
WHERE c.oid IN (TABLE family) OR (:with_needed AND relkind IN ('S', 'r', 'p') AND (c.tableoid, c.oid) IN (TABLE needed))
"""

DATA_PATTERNS = f"{ALL_PATTERNS} WHERE c.oid = ANY (:'tables'::oid[]) AND relkind IN ('S', 'r', 'p')"

# The partitions whose parent is not among the tables or below them.
LONE_PARTITIONS = f"""{CLOSURE}
SELECT coalesce(json_agg(inhrelid::bigint), '[]') FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid
WHERE relispartition AND relkind IN ('r', 'p') AND inhrelid IN (TABLE family) AND inhparent NOT IN (TABLE family)
"""

# One transaction of pg_dump locks all tables, and a count also locks their indexes.
LOCKS_PER_TRANSACTION = """
SELECT to_json(needed) FROM (SELECT count(*) / current_setting('max_connections')::int + 10 FROM pg_class) locks (needed)
WHERE needed > current_setting('max_locks_per_transaction')::int
"""

# pg_dump leaves out the tables of an extension.
DETACH = f"""{CLOSURE}
SELECT format('ALTER EXTENSION %I DROP TABLE %s', extname, objid::regclass) FROM pg_depend JOIN pg_extension e ON e.oid = refobjid
WHERE classid = 'pg_class'::regclass AND deptype = 'e' AND objid IN (TABLE family) \\gexec
"""

# A publication of all tables or of a schema includes a table as soon as it is created again.
WIDE_PUBLICATIONS = f"""{CLOSURE}
SELECT string_agg(DISTINCT quote_ident(pubname), ', ') FROM pg_publication p JOIN pg_publication_tables USING (pubname)
WHERE format('%I.%I', schemaname, tablename) IN (SELECT oid::regclass::text FROM family)
    AND NOT EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid
        AND prrelid IN (TABLE family UNION SELECT relid::oid FROM family, pg_partition_ancestors(family.oid)))
"""

MAY_HAVE_LARGE_OBJECTS = """
SELECT EXISTS (SELECT FROM pg_largeobject_metadata) AND EXISTS (
    SELECT FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
    WHERE attrelid = ANY (:'tables'::oid[]) AND attnum > 0 AND 'oid'::regtype IN (t.oid, typbasetype, typelem))
"""

NEEDS = f"""{CLOSURE}
SELECT json_build_object(
    'roles', ARRAY(
        SELECT rolname FROM pg_roles WHERE oid IN (
            SELECT refobjid FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass AND CASE
                WHEN dbid = 0 THEN (classid, objid) = (d.tableoid, d.oid)
                ELSE dbid = d.oid AND (:'tables' = '{{}}' OR (classid, objid) IN (TABLE needed)) END
            UNION SELECT setrole FROM pg_db_role_setting WHERE setdatabase = d.oid)),
    'tablespaces', (
        SELECT json_object_agg(spcname, size) FROM (
            SELECT spcname, sum(pg_relation_size(c.oid)) AS size
            FROM pg_class c JOIN pg_tablespace t ON t.oid = CASE reltablespace WHEN 0 THEN dattablespace ELSE reltablespace END
            WHERE NOT relisshared AND (:'tables' = '{{}}' OR c.oid < 16384 OR (c.tableoid, c.oid) IN (TABLE needed)) GROUP BY 1) sizes))
FROM pg_database d WHERE datname = current_database()
"""


def other_database(database: str) -> str:
    """Returns a database from which this one can be changed."""
    return "template1" if database == "postgres" else "postgres"


def find_database(server: Server, name: str, data: str, is_replica: bool) -> int:
    databases = server.select(DATABASES)
    if name not in databases or name == "template0":
        raise Refusal("extract_no_database", name, ", ".join([one for one in databases if not one.startswith("template")][:LISTED]))
    oid, connection_limit = databases[name]
    # DROP DATABASE marks the database and deletes its files before it commits.
    if connection_limit == -2 or not any(os.path.exists(f"{path}/PG_VERSION") for path in database_directories(data, oid)):
        raise Refusal("extract_drop_replayed", name) if is_replica else Refusal("extract_invalid_database", name)
    return int(oid)


def open_database(server: Server, name: str) -> int:
    """Rolls back the prepared transactions, whose locks would block the dump. Returns their number."""
    server.execute('ALTER DATABASE :"name" ALLOW_CONNECTIONS true', other_database(name), name=name)
    prepared = "FROM pg_prepared_xacts WHERE database = current_database()"
    return int(server.execute(f"SELECT count(*) {prepared};\nSELECT format('ROLLBACK PREPARED %L', gid) {prepared} \\gexec", name))


def find_tables(server: Server, database: str, names: list[str], last_commit: str | None, with_views: bool) -> list[FoundTable]:
    tables: dict[int, FoundTable] = {}
    for name in names:
        found = server.select(TABLES, database, name=name) or server.select(VIEWS, database, name=name)
        if not found:
            similar = server.execute(SIMILAR_TABLES, database, name=name)
            raise Refusal("extract_no_table", name, database, last_commit or "-", similar or "-")
        if len(found) > 1:
            raise Refusal("extract_ambiguous_table", name, ", ".join(table["name"] for table in found[:LISTED]))
        if found[0]["is_view"] and not with_views:
            raise Refusal("extract_view", found[0]["name"])
        tables[found[0]["oid"]] = found[0]
    return list(tables.values())


def count_rows(server: Server, database: str, table: FoundTable) -> ExtractedTable:
    """The planner inlines the functions in indexes, constraints and partition keys."""
    count = f"SELECT format('SELECT count(*) FROM %s', {table['oid']}::regclass) \\gexec"
    statement = f"BEGIN; {user_code.SET_PATHS}{count}\nROLLBACK"
    return {"name": table["name"], "rows": int(server.execute(statement, database))}


def needs(server: Server, database: str, tables: str) -> LoadNeeds:
    found: LoadNeeds = server.select(NEEDS, database, tables=tables)
    return found


def rename(server: Server, database: str, name: str) -> None:
    """`pg_restore --create` then creates the database under this name, with its owner, privileges, locale and settings."""
    script = 'ALTER DATABASE :"old" IS_TEMPLATE false; ALTER DATABASE :"old" RENAME TO :"new"'
    server.execute(script, other_database(database), old=database, new=name)
