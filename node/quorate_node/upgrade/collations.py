"""Closes the databases whose collations change, and rebuilds their indexes. The postgres user runs these functions."""

from __future__ import annotations

import functools
import json

from ..collation import catalog, rebuild
from ..postgresql import sql
from ..postgresql.psql import SqlError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import Rebuilt
    from .records import Collation

# Both versions use the host's C library, so a collation of it matters only if it has changed already. 100 is the database's collation.
# A built-in collation has no row in pg_depend, and the column of an ICU locale has several names.
AT_RISK = r"""
\set database_version NULL
SELECT current_setting('server_version_num')::int >= 150000 AS has_versions \gset
\if :has_versions
\set database_version 'pg_database_collation_actual_version(d.oid)'
\endif
WITH used AS MATERIALIZED (
    SELECT * FROM pg_collation WHERE oid <> 100 AND oid IN (
        SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass AND objid >= 16384
        UNION SELECT attcollation FROM pg_attribute WHERE attrelid >= 16384
        UNION SELECT found[1]::oid FROM pg_index, regexp_matches(concat(indexprs, indpred), ':(?:collOid|inputcollid) (\d+)', 'g') found))
SELECT json_agg(found) FROM (
    SELECT format('%s.%I', collnamespace::regnamespace, collname), collversion,
        CASE WHEN collprovider = 'i' THEN coalesce(j ->> 'colllocale', j ->> 'colliculocale', j ->> 'collcollate') END
    FROM used, to_jsonb(used) j WHERE collprovider = 'i' OR collversion <> pg_collation_actual_version(oid)
    UNION ALL
    SELECT '', j ->> 'datcollversion', CASE WHEN j ->> 'datlocprovider' = 'i' THEN coalesce(j ->> 'datlocale', j ->> 'daticulocale') END
    FROM pg_database d, to_jsonb(d) j
    WHERE datname = current_database() AND (j ->> 'datlocprovider' = 'i' OR j ->> 'datcollversion' <> :database_version)
) found (name, version, icu_locale);
"""

ICU_VERSION = """
BEGIN;
CREATE COLLATION public.probe (provider = icu, locale = :'locale');
SELECT collversion FROM pg_collation WHERE collname = 'probe';
ROLLBACK;
"""

# pg_upgrade keeps the versions of the databases and of the user's collations. Those that initdb creates get the new ones.
RESTORE_VERSIONS = """
UPDATE pg_collation SET collversion = old.version FROM json_to_recordset(:'collations') old (name text, version text)
WHERE format('%s.%I', collnamespace::regnamespace, collname) = old.name AND collversion <> old.version
"""

# The limit does not apply to a superuser. It is in the WAL, so a standby opens exactly when it has replayed the rebuild.
# Nor does it stop a subscription. ALTER SUBSCRIPTION could fire an event trigger, which must not write to a linked file.
CLOSE = r"""
BEGIN;
SELECT format('ALTER DATABASE %I SET quorate.connection_limit = %L', datname, datconnlimit)
FROM pg_database WHERE datname = current_database() \gexec
\if :has_indexes
SELECT format('ALTER DATABASE %I CONNECTION LIMIT 0', current_database()) \gexec
WITH disabled AS (
    UPDATE pg_subscription SET subenabled = false FROM pg_database d WHERE d.oid = subdbid AND datname = current_database() AND subenabled
    RETURNING subname)
SELECT format('ALTER DATABASE %I SET quorate.subscriptions = %L', current_database(), json_agg(subname))
FROM disabled HAVING count(*) > 0 \gexec
\endif
COMMIT;
"""

DISABLED = """
SELECT coalesce(json_agg(json_build_object('database', datname, 'subscriptions', option_value::json, 'jobs', '[]'::json)), '[]')
FROM pg_database JOIN pg_db_role_setting ON setdatabase = pg_database.oid AND setrole = 0, pg_options_to_table(setconfig)
WHERE option_name = 'quorate.subscriptions'
"""

CLOSED = """
FROM pg_database JOIN pg_db_role_setting ON setdatabase = pg_database.oid AND setrole = 0, pg_options_to_table(setconfig)
WHERE option_name = 'quorate.connection_limit'
"""

OPEN = rf"""
BEGIN;
SELECT format('ALTER DATABASE %I CONNECTION LIMIT %s', datname, option_value::int),
    format('ALTER DATABASE %I RESET quorate.subscriptions', datname),
    format('ALTER DATABASE %I RESET quorate.connection_limit', datname) {CLOSED} \gexec
COMMIT;
"""


class Unsynchronized(sql.Server):
    """Its commits wait for no standby. A promoted standby that lacks a part of the rebuild is still closed."""

    def psql(self, *arguments: str, script: str = "", database: str = "postgres", options: str = sql.OPTIONS) -> str:
        return super().psql(*arguments, script=script, database=database, options=f"{options} -c synchronous_commit=local")


def at_risk(old: sql.Server) -> dict[str, list[Collation]]:
    """Returns the collations of each database whose recorded version may not be that of the new PostgreSQL."""
    return {database: found for database in catalog.open_databases(old) if (found := old.select(AT_RISK, database))}


def icu_version(server: sql.Server, locale: str) -> str | None:
    try:
        return server.execute(ICU_VERSION, locale=locale)
    except SqlError:
        return None


def affected(old: sql.Server, new: sql.Server) -> list[catalog.Dependent]:
    """Returns the objects that may be wrong on the new version. `new` is an empty cluster."""
    version_of, found = functools.cache(functools.partial(icu_version, new)), []
    for database, used in at_risk(old).items():
        changes_icu = any(one["icu_locale"] is not None and version_of(one["icu_locale"]) != one["version"] for one in used)
        objects = old.select(catalog.DEPENDENTS, database)["objects"]
        found += [one for one in objects if one["is_stale"] or (changes_icu and "icu" in one["rules"])]
    return found


def close_stale(new: sql.Server, recorded: dict[str, list[Collation]]) -> None:
    """Gives the upgraded cluster the versions that its indexes were built with, and closes each database with an outdated index."""
    for database, collations in recorded.items():
        new.execute(RESTORE_VERSIONS, database, collations=json.dumps(collations, ensure_ascii=False))
        found = new.select(catalog.DEPENDENTS, database)
        # The pooler and pg_rewind log in to the database with quorate's own tables, whose keys are ASCII.
        has_indexes = any(one["is_stale"] and one["kind"] == "index" and not one["name"].startswith("quorate.") for one in found["objects"])
        if found["has_stale_order"]:
            new.execute(CLOSE, database, has_indexes=str(has_indexes))


def is_closed(server: sql.Server) -> bool:
    return server.execute(f"SELECT EXISTS (SELECT {CLOSED})") == "t"


def rebuild_and_open(new: sql.Server) -> Rebuilt:
    """The databases stay closed if an index cannot be rebuilt."""
    server = Unsynchronized(new.site, new.socket_dir)
    if not is_closed(server):
        return {"milliseconds": 0, "failures": []}
    rebuilt = rebuild.rebuild(server, (), (), lambda *_: None)
    if not rebuilt["failures"]:
        catalog.set_work(server, server.select(DISABLED), True)
        server.execute(OPEN)
    return rebuilt
