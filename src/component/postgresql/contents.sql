-- The objects of one database: `health/contents.rs`. OIDs below 16384 are built in, and language 13 is C. No table is locked.
SELECT json_build_array('contents', current_database(), json_build_object(
    'extensions', (SELECT coalesce(json_object_agg(extname, extversion), '{}') FROM pg_extension WHERE oid >= 16384),
    'libraries', ARRAY(SELECT probin FROM pg_proc WHERE oid >= 16384 AND prolang = 13 GROUP BY 1),
    'unlogged', names[1:20], 'unlogged_count', cardinality(names)))
FROM (SELECT ARRAY(SELECT relnamespace::regnamespace || '.' || quote_ident(relname) FROM pg_class
    WHERE relpersistence = 'u' AND relkind = 'r' AND (pg_stat_file(pg_relation_filepath(oid), true)).size > 0 ORDER BY oid)) unlogged (names);
