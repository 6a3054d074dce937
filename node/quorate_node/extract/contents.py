"""Chooses and orders the entries of the file for `--output`, so that it can be loaded into the database from which it came."""

from __future__ import annotations

import dataclasses
import re

from .archive import DATA, PG_CLASS, POST_DATA, PRE_DATA, Entry

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

PG_NAMESPACE, PUBLIC_SCHEMA = 2615, 2200

SETTINGS = (b"ENCODING", b"STDSTRINGS", b"SEARCHPATH")
INDEXES = (b"INDEX", b"CONSTRAINT")

# PostgreSQL 13 has no entry for this statement.
ATTACH = re.compile(rb"^ALTER TABLE ONLY .* ATTACH PARTITION (?s:.*?);\n", re.MULTILINE)

# The rows of either table may have changed while the key did not exist. If the key cannot be left unchecked, the first error stands.
TOLERANT_KEY = b"""
DECLARE
    problem text;
    detail text;
BEGIN
    %(statement)s;
EXCEPTION WHEN foreign_key_violation THEN
    GET STACKED DIAGNOSTICS problem = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL;
    BEGIN
        %(statement)s NOT VALID;
    EXCEPTION WHEN wrong_object_type THEN
        RAISE foreign_key_violation USING MESSAGE = problem, DETAIL = detail,
            HINT = 'Correct the rows, or load the file without --single-transaction to get everything except this foreign key.';
    END;
    RAISE WARNING USING MESSAGE = problem, DETAIL = detail,
        HINT = 'The foreign key was added as NOT VALID. Correct the rows, and run ALTER TABLE ... VALIDATE CONSTRAINT.';
END
"""

# pg_dump writes the privileges of a relation as if it had none, but CREATE applies the default privileges of the loading role.
# If CREATE has failed, the relation is another one, and must keep its privileges.
WITHOUT_DEFAULTS = b"""DO $$
DECLARE
    statement text;
BEGIN
    FOR statement IN
        SELECT DISTINCT format('REVOKE ALL ON %%s FROM %%s', c.oid::regclass,
            CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
        FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace, aclexplode(relacl)
        WHERE (nspname, relname) = (convert_from(decode('%s', 'hex'), getdatabaseencoding()),
            convert_from(decode('%s', 'hex'), getdatabaseencoding())) AND grantee <> relowner
            AND pg_get_userbyid(relowner) = current_user AND pg_relation_size(c.oid) <= CASE relkind WHEN 'S' THEN 8192 ELSE 0 END
            AND grantee IN (SELECT (aclexplode(defaclacl)).grantee FROM pg_default_acl WHERE defaclrole = relowner)
    LOOP
        EXECUTE statement;
    END LOOP;
END
$$;
"""

SET_PATH = b"SELECT pg_catalog.set_config('search_path', %s, false);\n"


def select(schema: list[Entry], data: list[Entry], includes: Callable[[tuple[int, int]], bool]) -> list[Entry]:
    """Merges some objects of a dump without rows with a dump of their rows. The data in the file has the ids of the latter."""
    offset, kept = max((entry.id for entry in data), default=0), dict[int, Entry]()
    relations = {entry.name: entry.id for entry in schema if entry.catalog == PG_CLASS and includes(entry.address)}
    chosen = {entry.id for entry in schema if entry.oid and includes(entry.address)}
    for entry in schema:
        # An entry without an object, such as a comment, belongs to the entries on which it depends.
        is_attribute = not entry.oid and entry.dependencies and all(one in chosen or one in kept for one in entry.dependencies)
        if entry.kind == b"INDEX ATTACH":
            # It also depends on the indexes of all further ancestors. The tag of a constraint begins with its table.
            tags = [b" %s" % kept[one].tag for one in entry.dependencies if one in kept and kept[one].kind in INDEXES]
            is_attribute = len(tags) > 1 and any(tag.endswith(b" %s" % entry.tag) for tag in tags)
        if entry.id in chosen or is_attribute or entry.kind in SETTINGS or (entry.kind == b"TABLE ATTACH" and entry.name in relations):
            kept[entry.id] = entry
    entries = [
        dataclasses.replace(entry, id=entry.id + offset, dependencies=[one + offset for one in entry.dependencies if one in kept])
        for entry in kept.values()
    ]
    rows = [
        dataclasses.replace(entry, dependencies=[relations[entry.name] + offset])
        for entry in data
        if entry.section == DATA and entry.name in relations
    ]
    middle = next((index for index, entry in enumerate(entries) if entry.section == POST_DATA), len(entries))
    # pg_dump expects that every database has this schema.
    public = [Entry(tag=b"public", kind=b"SCHEMA", section=PRE_DATA, statement=b"CREATE SCHEMA public;\n")]
    return (public if includes((PG_NAMESPACE, PUBLIC_SCHEMA)) else []) + entries[:middle] + rows + entries[middle:]


def attach_last(entries: list[Entry], partitions: list[int]) -> list[Entry]:
    """Attaches partitions to an existing table only when they have their indexes. Otherwise the parent would create these first."""
    tables = {entry.name: entry for entry in entries if entry.kind == b"TABLE" and entry.oid in partitions}
    if not tables:
        return entries
    indexes, others, attachments = {entry.id for entry in entries if entry.kind in INDEXES}, [], []
    for entry in entries:
        if entry.kind == b"TABLE ATTACH" and entry.name in tables:
            attachments.append(entry)
        elif entry.kind != b"INDEX ATTACH" or len(indexes.intersection(entry.dependencies)) > 1:
            others.append(entry)
    for table in tables.values():
        if found := ATTACH.search(table.statement or b""):
            table.statement = found.string.replace(found[0], b"")
            attachments.append(Entry(tag=table.tag, kind=b"TABLE ATTACH", statement=found[0], schema=table.schema))
    earlier = [index for index, entry in enumerate(others) if entry.kind in (*INDEXES, b"INDEX ATTACH", b"TABLE", b"TABLE DATA")]
    end = max(earlier[-1] + 1, next((index for index, entry in enumerate(others) if entry.section == POST_DATA), len(others)))
    for entry in attachments:
        entry.section, entry.dependencies = POST_DATA, [others[index].id for index in earlier]
    for entry in others[end:]:
        if entry.section == POST_DATA:
            entry.dependencies += [one.id for one in attachments if one.id]
    return others[:end] + attachments + others[end:]


def tolerate_violations(entries: list[Entry]) -> None:
    for entry in entries:
        if entry.kind == b"FK CONSTRAINT" and entry.statement:
            body, quote = TOLERANT_KEY % {b"statement": entry.statement.rstrip(b";\n")}, b"$key$"
            while quote in body:
                quote = quote[:-1] + b"_$"
            entry.statement = b"DO " + quote + body + quote + b";\n"


def revoke_default_privileges(entries: list[Entry]) -> None:
    for entry in entries:
        if entry.kind in (b"TABLE", b"VIEW", b"MATERIALIZED VIEW", b"SEQUENCE") and entry.statement:
            entry.statement += WITHOUT_DEFAULTS % tuple((name or b"").hex().encode() for name in entry.name)


def set_search_paths(entries: list[Entry], paths: dict[tuple[int, int], bytes]) -> list[Entry]:
    """Gives a search path only to the statements that run a function of the database. pg_restore's empty path protects the others."""
    result = []
    for entry in entries:
        path = paths.get(entry.address)
        before, after = SET_PATH % (b"'pg_catalog, ' || %s" % (path or b"")), SET_PATH % b"''"
        if path and entry.kind == b"TABLE DATA":
            # In this section, a parallel pg_restore runs both in one session.
            first, last = (Entry(tag=entry.tag, kind=b"SEARCH PATH", section=PRE_DATA, statement=one) for one in (before, after))
            result += [first, entry, last]
            continue
        if path and entry.statement and entry.kind in (*INDEXES, b"TABLE", b"MATERIALIZED VIEW DATA"):
            entry.statement = before + entry.statement + after
        result.append(entry)
    return result
