BEGIN;
-- PgBouncer's auth_query. It hides the roles that could take control of the cluster, and those that cannot log in.
CREATE OR REPLACE FUNCTION quorate.pooler_login(name) RETURNS TABLE (usename name, passwd text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    AS 'SELECT rolname, rolpassword FROM pg_authid
        WHERE rolname = $1 AND rolcanlogin AND NOT rolsuper AND NOT rolreplication AND rolname <> ''rewind_user''
            AND (rolvaliduntil IS NULL OR rolvaliduntil > now())';
ALTER FUNCTION quorate.pooler_login(name) OWNER TO postgres;
-- Default privileges may have granted the function to other roles too.
SELECT format('REVOKE ALL ON FUNCTION quorate.pooler_login(name) FROM %s CASCADE', CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
    FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) WHERE oid = 'quorate.pooler_login(name)'::regprocedure AND grantee <> proowner
\gexec
GRANT CONNECT ON DATABASE postgres TO quorate_pooler;
GRANT USAGE ON SCHEMA quorate TO quorate_pooler;
GRANT EXECUTE ON FUNCTION quorate.pooler_login(name) TO quorate_pooler;
COMMIT;
