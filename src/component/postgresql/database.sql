-- What a PostgreSQL says of itself: a row for each fact, its kind first. `health/database.rs` reads it. Every name is qualified and every
-- session setting our own: what a role or database was given by ALTER … SET must not change the answer.
-- Each row is JSON: a role may give itself settings, and with a line's end in one it would else say what it likes.
-- `deviation.rs` prepends the statement that sets the variables `roles`, `databases` and `admitted`.
SET statement_timeout = 3000;
-- Operators have no qualified names, and others may have made some with the same signs.
SET search_path = pg_catalog;
-- `apply` creates what has no row here, so an error makes the whole answer unknown.
\set ON_ERROR_STOP on
SELECT pg_catalog.json_build_array('server', pg_catalog.pg_is_in_recovery());
-- reset_val: what the server has, not what this session has set. What nobody set and nobody asks about is most of the rows.
-- quorate disables session timeouts for the superuser, and its connection sets client_encoding and application_name. Their
-- server-wide values are read from pg_file_settings.
SELECT pg_catalog.json_build_array('parameter', name, coalesce(in_file, reset_val), unit, vartype, context,
        CASE WHEN in_file IS NULL THEN source ELSE 'configuration file' END, boot_val, sourcefile)
    FROM pg_catalog.pg_show_all_settings() s LEFT JOIN LATERAL (SELECT f.setting FROM pg_catalog.pg_show_all_file_settings() f
        WHERE (s.source = 'client' OR s.source = 'user' AND s.name LIKE '%timeout')
            AND pg_catalog.lower(f.name) = s.name AND f.error IS NULL
        ORDER BY f.seqno DESC LIMIT 1) f (in_file) ON true
    WHERE name <> 'primary_conninfo'
        AND (source <> 'default' OR pending_restart OR pg_catalog.lower(name) = ANY (pg_catalog.string_to_array(:'parameters', ',')));
SELECT pg_catalog.json_build_array('system', name, setting) FROM pg_catalog.pg_show_all_file_settings()
    WHERE sourcefile LIKE '%/postgresql.auto.conf' ORDER BY seqno;
SELECT pg_catalog.json_build_array('own', d.datname, r.rolname, one)
    FROM pg_catalog.pg_db_role_setting s
    LEFT JOIN pg_catalog.pg_database d ON d.oid = s.setdatabase LEFT JOIN pg_catalog.pg_roles r ON r.oid = s.setrole,
    pg_catalog.unnest(s.setconfig) one;
SELECT pg_catalog.json_build_array('role', rolname, rolcanlogin AND rolconnlimit <> 0 AND coalesce(rolvaliduntil > pg_catalog.now(), true),
        rolpassword IS NOT NULL, rolsuper, rolreplication, rolbypassrls, rolcreatedb, rolcreaterole)
    FROM pg_catalog.pg_authid WHERE rolname = ANY (:'roles');
SELECT pg_catalog.json_build_array('member', r.rolname, pg_catalog.pg_get_userbyid(m.roleid))
    FROM pg_catalog.pg_auth_members m JOIN pg_catalog.pg_authid r ON r.oid = m.member WHERE r.rolname = ANY (:'roles');
SELECT pg_catalog.json_build_array('connection_limit', rolname, rolconnlimit) FROM pg_catalog.pg_authid WHERE rolconnlimit >= 0 AND rolname = ANY (:'roles');
SELECT pg_catalog.json_build_array('database', datname, pg_catalog.pg_get_userbyid(datdba)) FROM pg_catalog.pg_database WHERE datname = ANY (:'databases');
-- The extensions and libraries on this host: `health/contents.rs`.
\if :scan
\set ON_ERROR_STOP off
SELECT json_build_array('available', json_build_object(
    'extensions', (SELECT json_object_agg(name, default_version) FROM pg_available_extensions()),
    'libraries', ARRAY(SELECT pg_ls_dir(replace(directory, '$libdir', setting), true, false)
        FROM pg_config, unnest(string_to_array('$libdir:' || current_setting('dynamic_library_path'), ':')) directory
        WHERE name = 'PKGLIBDIR' AND directory <> '' GROUP BY 1)));
\set ON_ERROR_STOP on
\endif
SELECT NOT pg_is_in_recovery() AS primary \gset
\if :primary
SELECT json_build_array('verifier', rolname, rolpassword) FROM pg_authid WHERE rolname = ANY (:'roles') AND rolpassword IS NOT NULL;
SELECT json_build_array('md5', rolname) FROM pg_authid WHERE rolcanlogin AND rolpassword LIKE 'md5%';
SELECT json_build_array('lacks_privileges', rolname) FROM pg_authid WHERE rolname IN ('replicator', 'rewind_user', 'quorate_probe', 'quorate_pooler') AND NOT (
    has_database_privilege(oid, 'postgres', 'CONNECT') AND CASE rolname
        WHEN 'rewind_user' THEN (SELECT bool_and(has_function_privilege(pg_authid.oid, name, 'EXECUTE')) FROM unnest(ARRAY[
            'pg_ls_dir(text,boolean,boolean)', 'pg_stat_file(text,boolean)', 'pg_read_binary_file(text)', 'pg_read_binary_file(text,bigint,bigint,boolean)']) name)
        WHEN 'quorate_probe' THEN coalesce(has_schema_privilege(oid, to_regnamespace('quorate'), 'USAGE') AND (
            SELECT bool_and(has_table_privilege(pg_authid.oid, to_regclass('quorate.probe'), name)) FROM unnest(ARRAY['SELECT', 'INSERT', 'UPDATE']) name), false)
        WHEN 'quorate_pooler' THEN coalesce(has_schema_privilege(oid, to_regnamespace('quorate'), 'USAGE')
            AND has_function_privilege(oid, to_regprocedure('quorate.pooler_login(name)'), 'EXECUTE'), false)
        ELSE true END);
SELECT json_build_array(CASE WHEN datconnlimit = -2 THEN 'invalid' ELSE 'closed_to_owner' END, datname)
    FROM pg_database WHERE datconnlimit = -2 OR NOT has_database_privilege(datdba, oid, 'CONNECT');
-- The roles that can connect to a database without CONNECT for PUBLIC. Testing every role in every database would take too long,
-- and so would the JIT compilation that the estimated cost triggers with many databases.
SET jit = off;
SELECT json_build_array('restricted', datname, ARRAY(
        WITH RECURSIVE holder (id) AS (
            SELECT grantee FROM aclexplode(datacl) WHERE privilege_type = 'CONNECT'
            UNION SELECT member FROM pg_auth_members JOIN holder ON roleid = id)
        SELECT pg_get_userbyid(id) FROM holder WHERE has_database_privilege(id, d.oid, 'CONNECT')))
    FROM pg_database d WHERE datname = ANY (:'databases') AND NOT has_database_privilege('public', oid, 'CONNECT');
-- The databases with `connect` that still grant CONNECT to PUBLIC, each with the roles that depend on that grant.
SELECT json_build_array('public', datname, ARRAY(
        WITH holder AS MATERIALIZED (SELECT oid FROM pg_authid WHERE admitted ? rolname::text
            UNION SELECT grantee FROM aclexplode(datacl) WHERE privilege_type = 'CONNECT' AND grantee <> 0)
        SELECT rolname FROM pg_authid r WHERE rolcanlogin AND NOT rolsuper
            AND rolname NOT IN ('replicator', 'rewind_user', 'quorate_probe', 'quorate_pooler', 'quorate_exporter')
            AND NOT EXISTS (SELECT FROM holder WHERE pg_has_role(r.oid, holder.oid, 'USAGE')) ORDER BY 1))
    FROM pg_database JOIN jsonb_each(:'admitted') wanted (name, admitted) ON name = datname
    WHERE has_database_privilege('public', oid, 'CONNECT');
RESET jit;
SELECT to_regclass('quorate.restricted') IS NOT NULL AS has_revocations \gset
\if :has_revocations
SELECT json_build_array('revoked', name) FROM quorate.restricted;
\endif
-- The columns of the locale provider differ between the versions.
SELECT json_build_array('locale', datname, pg_encoding_to_char(encoding), datcollate, datctype,
        CASE j ->> 'datlocprovider' WHEN 'i' THEN 'icu' WHEN 'b' THEN 'builtin' ELSE 'libc' END, coalesce(j ->> 'datlocale', j ->> 'daticulocale'))
    FROM pg_database d, to_jsonb(d) j WHERE datconnlimit <> -2;
SELECT json_build_array('prepared', count(*), date_part('epoch', now() - min(prepared))::bigint) FROM pg_prepared_xact() HAVING count(*) > 0;
SELECT json_build_array('tablespace', spcname, pg_get_userbyid(spcowner), pg_tablespace_location(oid)) FROM pg_tablespace;
SELECT json_build_array('default_tablespace', datname, spcname) FROM pg_database JOIN pg_tablespace t ON t.oid = dattablespace WHERE datname = ANY (:'databases');
-- The databases that the node program scans, the busiest first. A session in a template would make CREATE DATABASE wait.
\if :scan
SELECT json_build_array('connectable', string_agg(encode(textsend(datname), 'hex'), ' ' ORDER BY numbackends DESC, oid))
    FROM pg_database JOIN (SELECT datid, numbackends FROM pg_stat_database) statistics ON datid = oid WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2;
\endif
\endif
-- A reload repairs a file that cannot be read, and that needs the other rows.
\set ON_ERROR_STOP off
SELECT pg_catalog.json_build_array('hba', line)
    FROM pg_catalog.regexp_split_to_table(pg_catalog.pg_read_file(pg_catalog.current_setting('hba_file')), E'\n') line
    WHERE line !~ '^\s*(#|$)';
-- With a line that it can't read it keeps the former ones, and does not start again. Those that only never match have a type; some have no error.
SELECT pg_catalog.json_build_array('refused', line_number, coalesce(error, 'an option or its value is wrong')) FROM pg_catalog.pg_hba_file_rules
    WHERE type IS NULL ORDER BY line_number LIMIT 1;
\set ON_ERROR_STOP on
SELECT pg_catalog.json_build_array('transaction', pg_catalog.date_part('epoch', pg_catalog.now() - xact_start)::bigint, pid, pg_catalog.pg_get_userbyid(usesysid))
    FROM pg_catalog.pg_stat_get_activity(NULL) WHERE backend_type = 'client backend' AND pid <> pg_catalog.pg_backend_pid() AND xact_start IS NOT NULL
    ORDER BY xact_start LIMIT 1;
-- The transactions that would prevent a pause of PgBouncer, if they belong to its clients.
SELECT pg_catalog.json_build_array('long_transaction', pg_catalog.date_part('epoch', pg_catalog.now() - xact_start)::bigint, pid, pg_catalog.pg_get_userbyid(usesysid))
    FROM pg_catalog.pg_stat_get_activity(NULL) WHERE 'quorate_pooler' = ANY (:'roles') AND client_addr IS NOT NULL AND xact_start < pg_catalog.now() - interval '3 s'
    ORDER BY xact_start LIMIT 200;
-- Replication slots and WAL: `health/replication.rs`.
SELECT pg_catalog.json_build_array('replication', pg_catalog.json_build_object(
    'slots', (SELECT coalesce(pg_catalog.json_object_agg(slot_name, pg_catalog.json_build_object(
            'database', database, 'plugin', plugin, 'active', active, 'lost', coalesce(wal_status = 'lost', false),
            'two_phase', coalesce((pg_catalog.to_jsonb(s) ->> 'two_phase')::bool, false),
            'failover', coalesce((pg_catalog.to_jsonb(s) ->> 'failover')::bool, false), 'confirmed', confirmed_flush_lsn - '0/0', 'headroom', safe_wal_size,
            'restart', restart_lsn - '0/0', 'horizon_age', greatest(pg_catalog.age(xmin), pg_catalog.age(catalog_xmin)),
            'client', (SELECT CASE WHEN sync_state IN ('sync', 'quorum') THEN 'synchronous' ELSE 'asynchronous' END
                FROM pg_catalog.pg_stat_replication WHERE pid = active_pid AND state = 'streaming'),
            'retained', greatest(0, CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn() ELSE pg_catalog.pg_current_wal_lsn() END - restart_lsn))), '{}')
        FROM pg_catalog.pg_replication_slots s WHERE NOT temporary),
    'origins', (SELECT pg_catalog.count(*) FROM pg_catalog.pg_replication_origin_status),
    'has_origin_limit', pg_catalog.current_setting('max_active_replication_origins', true) IS NOT NULL,
    'skipping_clients', ARRAY(SELECT pg_catalog.substr(roname, 17) FROM pg_catalog.pg_replication_origin WHERE roname ~ '^quorate_skipped_[a-z0-9_]+$' ORDER BY 1),
    -- The slot service cannot work while PostgreSQL is down.
    'slot_heartbeat_age', (SELECT pg_catalog.date_part('epoch', pg_catalog.now() - greatest(modification, pg_catalog.pg_postmaster_start_time()))::bigint
        FROM pg_catalog.pg_stat_file('/run/quorate-slots/heartbeat', true) WHERE modification IS NOT NULL),
    'kept_wal', CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN greatest(0, least((pg_catalog.pg_control_checkpoint()).redo_lsn - '0/0',
        pg_catalog.pg_current_wal_lsn() - '0/0' - pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_keep_size')))) END,
    'oldest_wal', CASE WHEN pg_catalog.pg_is_in_recovery() OR EXISTS (SELECT FROM pg_catalog.pg_get_replication_slots() WHERE slot_type = 'physical' AND NOT active) THEN (
        SELECT (('x' || pg_catalog.left(segment, 8))::bit(32)::bigint << 32)
                + ('x' || pg_catalog.right(segment, 8))::bit(32)::bigint * pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_segment_size'))
            FROM (SELECT pg_catalog.min(pg_catalog.substr(name, 9) COLLATE "C") FROM pg_catalog.pg_ls_dir('pg_wal') name WHERE name ~ '^[0-9A-F]{24}$') oldest (segment)) END,
    -- After a timeline switch, some minor releases show primary_conninfo instead of the options of the actual connection.
    -- Only the latter include fallback_application_name and the value of PGOPTIONS.
    'sets_sender_timeout', (SELECT conninfo LIKE '%wal_sender_timeout%' FROM pg_catalog.pg_stat_wal_receiver
        WHERE status = 'streaming' AND conninfo LIKE '%fallback_application_name=%'),
    'wal_timeline', CASE WHEN pg_catalog.pg_is_in_recovery() THEN (
        SELECT ('x' || pg_catalog.max(pg_catalog.substr(name, 1, 8) COLLATE "C"))::bit(32)::bigint FROM pg_catalog.pg_ls_dir('pg_wal') name WHERE name ~ '^[0-9A-F]{24}$') END,
    'sender_host', (SELECT sender_host FROM pg_catalog.pg_stat_wal_receiver WHERE status = 'streaming'),
    'waits_for_wal', EXISTS (SELECT FROM pg_catalog.pg_stat_get_activity(NULL)
        WHERE backend_type = 'startup' AND wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream')),
    'archive_lacks_wal', (pg_catalog.pg_stat_file('/var/run/postgresql/quorate-wal-missing', true)).size IS NOT NULL));
\set ON_ERROR_STOP off
-- Whether the program on the disk is another one than this server's: its package was upgraded.
SELECT pg_catalog.json_build_array('program', (SELECT (f.size, f.modification, f.change) FROM pg_catalog.pg_stat_file('/proc/self/exe') f) IS DISTINCT FROM (
    SELECT (f.size, f.modification, f.change) FROM pg_catalog.pg_config c, pg_catalog.pg_stat_file(c.setting || '/postgres', true) f
        WHERE c.name = 'BINDIR'));
