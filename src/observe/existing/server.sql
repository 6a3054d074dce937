-- A running server, as one line: `existing/postgresql.rs`.
WITH file AS MATERIALIZED (SELECT * FROM pg_file_settings),
rule AS (SELECT *, row_number() OVER () AS number FROM pg_hba_file_rules)
SELECT jsonb_build_object(
    'is_primary', NOT pg_is_in_recovery(),
    'data_dir', current_setting('data_directory'),
    'config_file', current_setting('config_file'),
    'hba_file', current_setting('hba_file'),
    'ident_file', current_setting('ident_file'),
    'major', current_setting('server_version_num')::int / 10000,
    'port', current_setting('port')::int,
    'identifier', (SELECT system_identifier::text FROM pg_control_system()),
    'bin_dir', (SELECT setting FROM pg_config WHERE name = 'BINDIR'),
    'is_streaming', EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
    -- The last value in the files counts. A number gets the parameter's unit, because the inventory rejects small bare numbers.
    'configured', (SELECT coalesce(jsonb_object_agg(lower(f.name), CASE
                WHEN f.setting !~ '^[1-9][0-9]*$' OR s.unit IS NULL THEN f.setting
                WHEN s.unit = '8kB' THEN f.setting::numeric * 8 || 'kB'
                ELSE f.setting || s.unit END ORDER BY seqno), '{}')
            FROM file f LEFT JOIN pg_settings s ON lower(s.name) = lower(f.name) WHERE error IS NULL)
        || (SELECT coalesce(jsonb_object_agg(lower(name), current_setting(name)), '{}') FROM pg_settings WHERE source = 'command line'),
    'running', (SELECT jsonb_object_agg(lower(name), current_setting(name)) FROM pg_settings),
    -- Patroni removes the recovery parameters after a promotion, so every promoted primary has these.
    'pending_restart', ARRAY(SELECT name FROM pg_settings
        WHERE pending_restart AND name NOT LIKE 'recovery_target%' AND name <> 'restore_command'),
    -- An error without a file is that of a removed parameter.
    'invalid_files', ARRAY(SELECT sourcefile FROM file
            WHERE error IS NOT NULL AND sourcefile IS NOT NULL AND NOT EXISTS (SELECT FROM pg_settings s WHERE s.name = file.name AND pending_restart)
        UNION SELECT current_setting('hba_file') FROM rule WHERE error IS NOT NULL),
    'rules', ARRAY(SELECT concat_ws(' ', type,
            (SELECT string_agg(regexp_replace(name, '^(.*[\s,#].*)$', '"\1"'), ',') FROM unnest(database) name),
            (SELECT string_agg(regexp_replace(name, '^(.*[\s,#].*)$', '"\1"'), ',') FROM unnest(user_name) name),
            address, netmask, auth_method,
            (SELECT string_agg(regexp_replace(option, '^([^=]*)=(.*[\s,#].*)$', '\1="\2"'), ' ') FROM unnest(options) option
                WHERE option !~ '^ldapscope='))
        FROM rule WHERE error IS NULL ORDER BY number),
    'maps', ARRAY(SELECT substr(option, 5) FROM rule, unnest(options) option WHERE option ~ '^map='),
    'slots', ARRAY(SELECT jsonb_build_object('name', slot_name, 'database', database, 'plugin', plugin)
        FROM pg_replication_slots WHERE NOT temporary ORDER BY slot_name),
    'standbys', ARRAY(SELECT host(client_addr) FROM pg_stat_activity
        WHERE backend_type = 'walsender' AND datid IS NULL AND client_addr IS NOT NULL),
    'verifiers', (SELECT coalesce(jsonb_object_agg(rolname, rolpassword), '{}') FROM pg_authid
        WHERE rolname IN ('postgres', 'replicator', 'rewind_user') AND rolpassword IS NOT NULL))
