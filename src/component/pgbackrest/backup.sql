-- What the leader knows of its backups. Asked last: before the first one there is no table.
SELECT pg_catalog.json_build_array('archiver', coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false), last_failed_wal)
    FROM pg_catalog.pg_stat_get_archiver();
SELECT pg_catalog.json_build_array('waiting', pg_catalog.count(*), coalesce(pg_catalog.date_part('epoch', pg_catalog.now() - pg_catalog.min(modification)), 0)::bigint)
    FROM pg_catalog.pg_ls_archive_statusdir() WHERE name LIKE '%.ready';
-- What restores have left beside the data.
SELECT pg_catalog.json_build_array('left', CASE WHEN taken IS NULL THEN kind ELSE 'before-restore' END,
        pg_catalog.date_part('epoch', pg_catalog.now() - there.modification)::bigint)
    FROM (VALUES ('restored'), ('before-restore')) kinds (kind),
        pg_catalog.pg_stat_file(pg_catalog.current_setting('data_directory') || '.' || kind, true) there,
        -- While an undo asks, the former data lies where restored states do.
        (SELECT modification AS taken FROM pg_catalog.pg_stat_file(pg_catalog.current_setting('data_directory') || '.former-taken', true)) former
    WHERE there.modification IS NOT NULL;
-- The age of this node's copy of the data. A standby gets a new PG_VERSION file only with a new base backup.
SELECT pg_catalog.json_build_array('backup', 'copied', pg_catalog.date_part('epoch', pg_catalog.now() - modification)::bigint, '')
    FROM pg_catalog.pg_stat_file('PG_VERSION');
SELECT pg_catalog.json_build_array('backup', kind, pg_catalog.date_part('epoch', pg_catalog.now() - at)::bigint, said)
    FROM quorate.backup;
