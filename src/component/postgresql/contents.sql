-- The objects of one database: `health/contents.rs`. OIDs below 16384 are built in, and language 13 is C. No table is locked.
SELECT json_build_array('contents', current_database(), json_build_object(
    'extensions', (SELECT coalesce(json_object_agg(extname, extversion), '{}') FROM pg_extension WHERE oid >= 16384),
    'libraries', ARRAY(SELECT probin FROM pg_proc WHERE oid >= 16384 AND prolang = 13 GROUP BY 1),
    'collations', (SELECT coalesce(json_agg(json_build_object('name', collnamespace::regnamespace || '.' || quote_ident(collname), 'recorded', collversion,
            'actual', pg_collation_actual_version(oid), 'provider', CASE collprovider WHEN 'i' THEN 'icu' WHEN 'c' THEN 'libc' END) ORDER BY oid), '[]')
        -- A built-in collation has no row in pg_depend.
        FROM pg_collation WHERE collversion IS NOT NULL AND oid = ANY (ARRAY(SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass
            UNION SELECT unnest(indcollation) FROM pg_index WHERE indexrelid >= 16384))),
    -- Only its own session can vacuum a temporary table.
    'old_temporary_table', (SELECT relnamespace::regnamespace || '.' || quote_ident(relname) FROM pg_class
        WHERE relpersistence = 't' AND relkind = 'r' AND age(relfrozenxid) > current_setting('autovacuum_freeze_max_age')::int ORDER BY oid LIMIT 1),
    'unlogged', names[1:20], 'unlogged_count', cardinality(names)))
FROM (SELECT ARRAY(SELECT relnamespace::regnamespace || '.' || quote_ident(relname) FROM pg_class
    WHERE relpersistence = 'u' AND relkind = 'r' AND (pg_stat_file(pg_relation_filepath(oid), true)).size > 0 ORDER BY oid)) unlogged (names);
