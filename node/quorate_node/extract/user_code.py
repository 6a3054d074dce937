"""The database's own functions and event triggers, which quorate's statements and a load would run.

pg_restore and quorate work with an empty search path, on which a function with an unqualified name fails.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..postgresql.sql import Server

# No schema has this name. It marks the search paths that quorate has set.
MARK = "quorate_extract_search_path"

# The functions that take the search path of their caller, each with the path that it probably had: the settings for its owner and its
# database, its own schema, the server's setting, and the settings of other roles.
PATHS = """
WITH settings AS MATERIALIZED (
    SELECT setrole, setdatabase, nullif(substr(setting, 13), '') AS path FROM pg_db_role_setting, unnest(setconfig) setting
    WHERE setting LIKE 'search\\_path=%' AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))),
paths AS (
    SELECT p.oid, replace(concat_ws(', ',
        (SELECT path FROM settings WHERE setrole IN (0, proowner) ORDER BY setrole DESC, setdatabase DESC LIMIT 1),
        pronamespace::regnamespace,
        coalesce((SELECT nullif(setting, '') FROM pg_file_settings WHERE name = 'search_path' ORDER BY seqno DESC LIMIT 1), 'public'),
        (SELECT string_agg(DISTINCT path, ', ') FROM settings)), '"$user"', proowner::regrole::text) AS path
    FROM pg_proc p JOIN pg_language l ON l.oid = prolang
    WHERE p.oid >= 16384 AND lanname NOT IN ('c', 'internal')
        AND NOT EXISTS (SELECT FROM unnest(proconfig) setting WHERE setting LIKE 'search\\_path=%'))
"""

# A function with a setting is also never inlined. Unlike ALTER FUNCTION, an update needs no lock for each function.
SET_PATHS = f"""{PATHS}
UPDATE pg_proc p SET proconfig = proconfig || format('search_path=%s, {MARK}', path) FROM paths WHERE paths.oid = p.oid;
"""

RESET_PATHS = f"""
UPDATE pg_proc SET proconfig = nullif(proconfig[:cardinality(proconfig) - 1], '{{}}') WHERE proconfig[cardinality(proconfig)] ~ '{MARK}$';
"""

# The objects whose creation or rows run such a function, with its path. A table stands for its constraints and generated columns.
CALLERS = f"""{PATHS}
SELECT coalesce(json_agg(json_build_array(catalog::bigint, object::bigint, encode(convert_to(
    quote_literal(path), getdatabaseencoding()), 'hex')) ORDER BY paths.oid), '[]')
FROM paths JOIN pg_depend d ON (refclassid, refobjid) = ('pg_proc'::regclass, paths.oid), LATERAL (
    SELECT classid, objid WHERE classid IN ('pg_class'::regclass, 'pg_constraint'::regclass)
    UNION SELECT 'pg_class'::regclass, conrelid FROM pg_constraint WHERE (tableoid, oid) = (classid, objid)
    UNION SELECT 'pg_class'::regclass, attrelid FROM pg_constraint c JOIN pg_attribute ON atttypid = contypid
        WHERE (c.tableoid, c.oid) = (classid, objid) AND contypid <> 0
    UNION SELECT 'pg_class'::regclass, adrelid FROM pg_attrdef a JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
        WHERE (a.tableoid, a.oid) = (classid, objid) AND attgenerated <> ''
    UNION SELECT 'pg_class'::regclass, ev_class FROM pg_rewrite WHERE (tableoid, oid) = (classid, objid)) callers (catalog, object)
"""

# The catalog does not show what the body of a function needs. An index or a generated column fails without these functions.
CALLS = r"""
SELECT caller.tableoid, caller.oid AS caller, callee.oid AS callee
FROM pg_proc caller, regexp_matches(caller.prosrc, '(\w+)"?\s*\(', 'g') word, pg_proc callee
WHERE caller.oid >= 16384 AND caller.provolatile = 'i' AND callee.oid >= 16384 AND callee.proname IN (word[1]::name, lower(word[1])::name)
"""

# The statements for later name an object by a checksum, which is the same in every encoding of the client.
CONSTRAINT = "encode(sha256(convert_to((pg_identify_object(tableoid, oid, 0)).identity, getdatabaseencoding())), 'hex')"
TRIGGER = "encode(sha256(convert_to(evtname, getdatabaseencoding())), 'hex')"

# pg_restore adds a constraint that is not valid after the rows, and does not run it. Its function could read a table that is still empty.
DEFER_CHECKS = f"""
WITH deferred AS (
    UPDATE pg_constraint c SET convalidated = false WHERE contype = 'c' AND convalidated AND EXISTS (
        SELECT FROM pg_depend WHERE (classid, objid) = (c.tableoid, c.oid) AND refobjid >= 16384
            AND refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass))
    RETURNING {CONSTRAINT} AS checksum)
SELECT format($$UPDATE pg_constraint SET convalidated = true WHERE contype = 'c' AND NOT convalidated AND {CONSTRAINT} = ANY (%L);$$,
    array_agg(checksum)) FROM deferred HAVING count(*) > 0;
"""

DISABLE_TRIGGERS = f"""
SELECT format($$SELECT 'ALTER EVENT TRIGGER ' || quote_ident(evtname) || %L FROM pg_event_trigger WHERE {TRIGGER} = %L \\gexec$$,
    CASE evtenabled WHEN 'A' THEN ' ENABLE ALWAYS' WHEN 'R' THEN ' ENABLE REPLICA' ELSE ' ENABLE' END, {TRIGGER})
FROM pg_event_trigger WHERE evtenabled <> 'D';
SELECT format('ALTER EVENT TRIGGER %I DISABLE', evtname) FROM pg_event_trigger \\gexec
"""


def without_event_triggers(server: Server, database: str, script: str, **variables: str) -> None:
    enabling = server.execute(DISABLE_TRIGGERS, database)
    server.execute(f"{script}\n{enabling}", database, **variables)


def prepare_load(server: Server, database: str) -> str:
    """Changes the copy, so that its schema runs few functions, and those with a search path. Returns the script for after the load."""
    return server.execute(f"{SET_PATHS}{DEFER_CHECKS}{DISABLE_TRIGGERS}", database)


def callers(server: Server, database: str) -> dict[tuple[int, int], bytes]:
    """Returns a search path as an SQL literal, by the catalog and the OID of an object that needs it."""
    return {(catalog, oid): bytes.fromhex(path) for catalog, oid, path in server.select(CALLERS, database)}
