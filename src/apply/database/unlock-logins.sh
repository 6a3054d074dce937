# Arguments: PostgreSQL's program directory, its port, its data directory, then names of parameters.
# If the running server rejects a new session, removes these parameters from postgresql.conf, reloads the server, and prints `removed`.
# Patroni cannot do this itself: it needs a session to apply a change of the configuration.
bin=$1 port=$2 data=$3
shift 3
as_postgres() { setpriv --reuid=postgres --regid=postgres --init-groups "$@"; }
cd / || exit 1
as_postgres "$bin/pg_ctl" -D "$data" status >/dev/null 2>&1 || exit 0
# One success proves little if the cause is a timeout.
failed=
for _ in 1 2 3 4 5; do
    PGCONNECT_TIMEOUT=3 as_postgres "$bin/psql" -X -h /var/run/postgresql -p "$port" -d postgres \
        -c 'SELECT count(*) FROM pg_catalog.pg_settings' >/dev/null 2>&1 || { failed=yes; break; }
done
[ -n "$failed" ] || exit 0
for name; do
    as_postgres sed -i "/^$name = /Id" "$data/postgresql.conf" || exit 1
done
as_postgres "$bin/pg_ctl" -D "$data" reload >/dev/null && echo removed
