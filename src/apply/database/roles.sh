# Arguments: PostgreSQL's program folder, its port. Standard input: the SQL. Who leads says `made`; a replica has nothing to do, and who
# does not answer is about to be one.
# Whoever may create functions must not have the superuser run them: only the system's own are looked for.
export PGOPTIONS='-c search_path=pg_catalog -c default_transaction_read_only=off' PGCLIENTENCODING=UTF8
as_postgres() { setpriv --reuid=postgres --regid=postgres --init-groups "$@"; }
replica=$(as_postgres "$1/psql" -X -At -h /var/run/postgresql -p "$2" -d postgres -c 'SELECT pg_is_in_recovery()' </dev/null 2>&1)
[ "$replica" = f ] || exit 0
as_postgres "$1/psql" -X -q -v ON_ERROR_STOP=1 -h /var/run/postgresql -p "$2" -d postgres -f - >&2 && echo made
