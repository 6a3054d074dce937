-- Prints `DATABASE TABLE|ROWS CHECKSUM|ACCESS PATH` for each logged table: by each complete B-tree index, and by a table scan.
-- quorate's own tables are left out, because its timers write to them.
SELECT format('SET enable_seqscan = %L; SET enable_indexscan = %L; SET enable_bitmapscan = off; SET enable_sort = off; SET jit = off',
        path.key IS NULL, path.key IS NOT NULL),
    format($$SELECT %L, count(*) || ' ' || coalesce(sum(hashtextextended(t::text, 0)), 0), %L FROM (SELECT * FROM ONLY %s %s OFFSET 0) t$$,
        current_database() || ' ' || c.oid::regclass, path.name, c.oid::regclass, 'ORDER BY ' || path.key)
FROM pg_class c, LATERAL (
    SELECT i.oid::regclass::text, pg_get_indexdef(i.oid, 1, true)
    FROM pg_index JOIN pg_class i ON i.oid = indexrelid
    WHERE indrelid = c.oid AND indisvalid AND indpred IS NULL AND i.relam = (SELECT oid FROM pg_am WHERE amname = 'btree')
    UNION ALL SELECT 'table scan', NULL) path (name, key)
WHERE c.relkind = 'r' AND c.relpersistence = 'p' AND (c.oid >= 16384 OR c.relname = 'pg_largeobject')
    AND c.relnamespace::regnamespace::text <> 'quorate'
ORDER BY c.oid::regclass::text, path.key IS NULL, path.name
\gexec
