"""Finds the objects that depend on the host's rules for text, and the work that runs without a client."""

from __future__ import annotations

import json

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, TypedDict

    from ..postgresql.sql import Server
    from ..protocol import BackgroundWork, ServerActivity

    # These two are the types of src/health/releases.rs.
    class Dependent(TypedDict):
        database: str
        kind: str
        name: str
        bytes: int
        rules: list[str]
        is_stale: bool

    class Dependents(TypedDict):
        orders: list[str]
        has_stale_order: bool
        objects: list[Dependent]


ALL_RULES = ["libc", "icu", "utf8_order", "utf8_classes"]

# A database whose drop was interrupted has the connection limit -2.
DATABASES = """
SELECT json_object_agg(datname, datallowconn ORDER BY oid) FROM pg_database
WHERE datconnlimit <> -2 AND (datallowconn OR datname <> 'template0')
"""

# OIDs below 16384 are built in. 100 is the database's collation, and 0 stands for its LC_CTYPE, which text search and pg_trgm use
# with any provider. The expressions are read as stored trees, because deparsing them would lock the tables.
DEPENDENTS = r"""
SET statement_timeout = 0;
SET jit = off;
\set is_database_stale f
SELECT current_setting('server_version_num')::int >= 150000 AS has_versions \gset
\if :has_versions
SELECT coalesce(datcollversion <> pg_database_collation_actual_version(oid), false) AS is_database_stale
FROM pg_database WHERE datname = current_database() \gset
\endif
WITH RECURSIVE
locales (oid, provider, order_name, class_name, is_deterministic) AS (
    SELECT oid, collprovider::text, collcollate::text, collctype::text, collisdeterministic FROM pg_collation WHERE oid <> 100
    UNION ALL
    SELECT own.* FROM pg_database d, LATERAL (VALUES
        (100::oid, coalesce(to_jsonb(d) ->> 'datlocprovider', 'c'), datcollate::text, datctype::text, true),
        (0::oid, 'c', 'C', datctype::text, true)) own
    WHERE datname = current_database()),
collations AS (
    SELECT oid, is_deterministic,
        CASE WHEN provider = 'i' THEN 'icu' WHEN provider <> 'c' OR order_name IN ('C', 'POSIX') THEN NULL
            WHEN order_name ~* '^C\.utf-?8$' THEN 'utf8_order' ELSE 'libc' END AS sorts,
        CASE WHEN provider = 'i' THEN 'icu' WHEN provider <> 'c' OR class_name IN ('C', 'POSIX') THEN NULL
            WHEN class_name ~* '^C\.utf-?8$' THEN 'utf8_classes' ELSE 'libc' END AS folds
    FROM locales),
indexes AS (
    SELECT pg_index.* FROM pg_index JOIN pg_class ON oid = indexrelid
    WHERE indexrelid >= 16384 AND relkind = 'i' AND relpersistence <> 't' AND indisready),
keys (kind, object, coll, type, class, is_ordered) AS (
    SELECT 'index', indexrelid, key.coll, atttypid, key.class, true
    FROM indexes, unnest(indcollation::oid[], indclass::oid[]) WITH ORDINALITY key (coll, class, number), pg_attribute
    WHERE attrelid = indexrelid AND attnum = number
    UNION ALL
    SELECT 'partitioning', partrelid, key.coll, atttypid, key.class, partstrat = 'r'
    FROM pg_partitioned_table CROSS JOIN unnest(partcollation::oid[], partclass::oid[], partattrs::int2[]) key (coll, class, number)
        LEFT JOIN pg_attribute ON attrelid = partrelid AND attnum = number),
-- Each key, and the types inside it.
parts (kind, object, coll, type, is_ordered, has_own_class) AS (
    SELECT kind, object, coll, type, is_ordered AND amname <> 'hash' AND opcname !~ '_pattern_ops$',
        class >= 16384 AND opcname !~ '^(gist_)?(text|varchar|bpchar|name)_ops$'
    FROM keys JOIN pg_opclass ON pg_opclass.oid = class JOIN pg_am ON pg_am.oid = opcmethod
    UNION
    SELECT kind, object, inside.coll, inside.type, is_ordered, false
    FROM parts JOIN pg_type ON pg_type.oid = type, LATERAL (
        SELECT parts.coll, typbasetype WHERE typtype = 'd'
        UNION ALL SELECT parts.coll, typelem WHERE typelem <> 0 AND typlen = -1
        UNION ALL SELECT attcollation, atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0 AND NOT attisdropped
        UNION ALL SELECT rngcollation, rngsubtype FROM pg_range r
            WHERE typtype IN ('r', 'm') AND parts.type IN (rngtypid, (to_jsonb(r) ->> 'rngmultitypid')::oid)) inside (coll, type)),
trees (kind, object, tree) AS (
    SELECT 'index', indexrelid, concat(indexprs, indpred) FROM indexes WHERE indexprs IS NOT NULL OR indpred IS NOT NULL
    UNION ALL SELECT 'partitioning', partrelid, partexprs::text FROM pg_partitioned_table WHERE partexprs IS NOT NULL
    UNION ALL SELECT 'constraint', oid, conbin::text FROM pg_constraint WHERE oid >= 16384 AND contype = 'c' AND conislocal
    UNION ALL SELECT 'column', pg_attrdef.oid, adbin::text FROM pg_attrdef JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
        WHERE attgenerated = 's' AND attislocal AND atttypid <> 'tsvector'::regtype),
calls AS (
    SELECT kind, object, used.colls, called.* FROM trees,
        LATERAL (SELECT ARRAY(SELECT DISTINCT found[1]::oid
            FROM regexp_matches(tree, ':inputcollids? (\d+|\(o[ \d]+)', 'g') list, regexp_matches(list[1], '[1-9]\d*', 'g') found
        )) used (colls),
        LATERAL (SELECT
            -- A function of the user can do anything. One in C is trusted unless it receives text.
            bool_or(p.oid >= 16384 AND (prolang NOT IN (12, 13) OR colls <> '{}')) AS is_opaque,
            bool_or(prosrc ~ 'to_tsvector|to_tsquery|^ts_match_t|^ts_headline|^jsonb_path_') AS searches,
            bool_or(prosrc ~ '^(lower|upper|initcap|casefold|regexp_\w+|(text|name)(regex|ic)\w+)$'
                OR p.oid = 'substring(text, text, text)'::regprocedure) AS folds,
            bool_or(prosrc ~ '^jsonb_(lt|le|gt|ge|cmp)$') AS sorts_json,
            bool_or(prosrc ~ '^(bt)?(text|bpchar|name|array)_?(lt|le|gt|ge|larger|smaller|cmp)(text|name)?$')
                OR tree ~ 'MINMAXEXPR|ROWCOMPAREEXPR' AS sorts
            FROM regexp_matches(tree, ':(funcid|opno|opnos \(o) (\d+)', 'g') found
                LEFT JOIN pg_operator o ON found[1] <> 'funcid' AND o.oid = found[2]::oid
                JOIN pg_proc p ON p.oid = coalesce(oprcode::oid, found[2]::oid)) called),
vectors AS (
    SELECT attrelid, attname FROM pg_attribute JOIN pg_class ON oid = attrelid
    WHERE atttypid IN (SELECT oid FROM pg_type WHERE typoutput = 'tsvectorout'::regproc)
        AND attislocal AND relkind IN ('r', 'm', 'p') AND relpersistence <> 't'),
needs (kind, object, attribute, coll, needs_order, needs_classes) AS (
    SELECT kind, object, NULL::name, CASE WHEN type = 'jsonb'::regtype THEN 100 ELSE coll END, is_ordered, false
    FROM parts WHERE coll <> 0 OR type = 'jsonb'::regtype
    -- citext and pg_trgm are the usual examples.
    UNION ALL SELECT kind, object, NULL, unnest(ARRAY[coll, 100, 0]::oid[]), false, true FROM parts LEFT JOIN pg_type ON oid = type
        WHERE coll <> 0 AND (has_own_class OR (type >= 16384 AND typtype = 'b' AND typelem = 0))
    UNION ALL SELECT kind, object, NULL, unnest(colls), is_opaque OR sorts, is_opaque OR folds FROM calls
    UNION ALL SELECT kind, object, NULL, unnest('{100,0}'::oid[]), is_opaque OR sorts_json, is_opaque OR searches FROM calls
    UNION ALL SELECT 'column', attrelid, attname, unnest('{100,0}'::oid[]), false, true FROM vectors),
-- A nondeterministic collation also decides what is equal.
rules AS (
    SELECT kind, object, attribute, coll, rule FROM needs JOIN collations ON oid = coll,
        unnest(ARRAY[CASE WHEN needs_order OR NOT is_deterministic THEN sorts END, CASE WHEN needs_classes THEN folds END]) rule
    WHERE rule IS NOT NULL),
used (oid) AS (
    SELECT 100::oid UNION SELECT attcollation FROM pg_attribute WHERE attrelid >= 16384 AND attcollation <> 0
    UNION SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass AND objid >= 16384),
stale AS MATERIALIZED (
    SELECT oid FROM pg_collation WHERE oid IN (SELECT oid FROM used UNION SELECT coll FROM rules) AND CASE
        WHEN oid = 100 THEN :'is_database_stale'::bool
        WHEN oid IN (SELECT oid FROM used UNION SELECT coll FROM rules) THEN collversion <> pg_collation_actual_version(oid) END),
objects AS (
    SELECT current_database() AS database, kind, array_agg(DISTINCT rule) AS rules, bool_or(coll IN (SELECT oid FROM stale)) AS is_stale,
        CASE WHEN kind = 'index' THEN (SELECT relpages * 8192::int8 FROM pg_class WHERE oid = object) ELSE 0 END AS bytes,
        CASE WHEN attribute IS NOT NULL THEN format('%s.%I', object::regclass, attribute)
            WHEN kind = 'column' THEN (SELECT format('%s.%I', adrelid::regclass, attname)
                FROM pg_attrdef JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum) WHERE pg_attrdef.oid = object)
            WHEN kind = 'constraint' THEN (SELECT format('%I ON %s', conname,
                CASE WHEN conrelid = 0 THEN contypid::regtype::text ELSE conrelid::regclass::text END)
                FROM pg_constraint WHERE oid = object)
            ELSE object::regclass::text END AS name
    FROM rules GROUP BY kind, object, attribute)
SELECT jsonb_build_object(
    'orders', ARRAY(SELECT DISTINCT sorts FROM collations JOIN used USING (oid) WHERE sorts IS NOT NULL),
    'has_stale_order', EXISTS (SELECT FROM stale),
    'objects', (SELECT coalesce(jsonb_agg(objects ORDER BY kind, name), '[]') FROM objects));
"""

SERVER_ACTIVITY = """
SELECT json_build_object(
    'prepared', ARRAY(SELECT gid FROM pg_prepared_xacts ORDER BY prepared),
    'workers', ARRAY(SELECT DISTINCT backend_type FROM pg_stat_activity WHERE datname IS NOT NULL
        AND backend_type !~ '^(client backend|walsender|(autovacuum|parallel|slotsync) worker|logical replication|pg_cron)'))
"""

WORK = r"""
\set jobs '[]'
SELECT EXISTS (SELECT FROM pg_extension WHERE extname = 'pg_cron') AS has_cron \gset
\if :has_cron
SELECT coalesce(jsonb_agg(jobid), '[]') AS jobs FROM cron.job WHERE active \gset
\endif
SELECT json_build_object('database', current_database(), 'jobs', :'jobs'::json, 'subscriptions', ARRAY(
    SELECT subname FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE subenabled AND datname = current_database()));
"""

# An event trigger could fail without its search_path, or forbid DDL. No other session sees that the triggers are disabled.
WITHOUT_EVENT_TRIGGERS = r"""
SET statement_timeout = 0;
BEGIN;
SELECT coalesce(string_agg(format('ALTER EVENT TRIGGER %I DISABLE;', evtname), ''), '') AS disable_triggers,
    coalesce(string_agg(format('ALTER EVENT TRIGGER %I ENABLE %s;', evtname,
        CASE evtenabled WHEN 'A' THEN 'ALWAYS' WHEN 'R' THEN 'REPLICA' END), ''), '') AS enable_triggers
FROM pg_event_trigger WHERE evtenabled <> 'D' \gset
:disable_triggers
{}
:enable_triggers
COMMIT;
"""

# A subscription or job that has been dropped meanwhile is skipped.
SET_WORK = r"""
SELECT format('ALTER SUBSCRIPTION %I %s', subname, CASE WHEN :'is_enabled' THEN 'ENABLE' ELSE 'DISABLE' END)
FROM pg_subscription JOIN pg_database d ON d.oid = subdbid
WHERE datname = current_database() AND :'subscriptions'::jsonb ? subname::text \gexec
SELECT EXISTS (SELECT FROM pg_extension WHERE extname = 'pg_cron') AS has_cron \gset
\if :has_cron
UPDATE cron.job SET active = :'is_enabled' WHERE :'jobs'::jsonb @> to_jsonb(jobid);
\endif
"""


def databases(server: Server) -> dict[str, bool]:
    """Returns each database with whether it accepts connections."""
    found: dict[str, bool] = server.select(DATABASES)
    return found


def open_databases(server: Server) -> list[str]:
    return [name for name, is_open in databases(server).items() if is_open]


def dependents(server: Server) -> Dependents:
    found: Dependents = {"orders": [], "has_stale_order": False, "objects": []}
    for database, is_open in databases(server).items():
        if not is_open:
            unknown: Dependent = {"database": database, "kind": "database", "name": "", "bytes": 0, "rules": ALL_RULES, "is_stale": False}
            found["objects"].append(unknown)
            continue
        own: Dependents = server.select(DEPENDENTS, database)
        found["orders"] += own["orders"]
        found["has_stale_order"] |= own["has_stale_order"]
        found["objects"] += own["objects"]
    return found


def activity(server: Server) -> ServerActivity:
    found: Any = server.select(SERVER_ACTIVITY)
    work: list[BackgroundWork] = [server.select(WORK, database) for database in open_databases(server)]
    work = [one for one in work if one["subscriptions"] or one["jobs"]]
    return {"work": work, "workers": found["workers"], "prepared": found["prepared"]}


def set_work(server: Server, work: list[BackgroundWork], is_enabled: bool) -> None:
    present = open_databases(server)
    for one in (one for one in work if one["database"] in present):
        subscriptions, jobs = json.dumps(one["subscriptions"], ensure_ascii=False), json.dumps(one["jobs"])
        script = WITHOUT_EVENT_TRIGGERS.format(SET_WORK)
        server.execute(script, one["database"], is_enabled=str(is_enabled), subscriptions=subscriptions, jobs=jobs)
