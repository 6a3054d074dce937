# Arguments: the port, then psql's own. Which programs are this node's, the last run has written down here.
# Whatever `postgres` has in its home (start-up files of psql or of the pager) runs at no operator's terminal. With another group first, no process
# of postgres can get into this one, which has root's terminal.
port=$1
shift
read -r _ programs </var/lib/quorate/probing || exit 1
cd /
exec setpriv --reuid=postgres --regid=65534 --groups="$(id -g postgres)" env HOME=/nonexistent PSQL_HISTORY=/dev/null LC_ALL=C.UTF-8 PGHOST=/var/run/postgresql PGPORT="$port" \
    PGDATABASE=postgres PGUSER=postgres PSQLRC=/dev/null "$programs/psql" "$@"
