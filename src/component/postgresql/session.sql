-- The start of the query that `status` and `verify` share. With this search path, no name refers to an object of a user.
SET statement_timeout = 3000;
SET search_path = pg_catalog;
SELECT json_build_array('server', pg_is_in_recovery());
SELECT json_build_array('closed', datname) FROM pg_database WHERE datconnlimit = 0 OR NOT datallowconn;
