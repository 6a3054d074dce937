# Runs the query $2 on the server with the port $1, and any query $3 in each of its databases. It exits with 3 if no such server runs.
for process in /proc/[0-9]*; do
    { read -r name <"$process/comm"; } 2>/dev/null || continue
    case $name in postgres | postmaster) ;; *) continue ;; esac
    file=$process/cwd/postmaster.pid
    if [ "$(sed -n '1p;4p' "$file" 2>/dev/null | tr '\n' ' ')" = "${process#/proc/} $1 " ]; then
        server=$process
        break
    fi
done
[ -n "${server:-}" ] || exit 3
owner=$(stat -L -c %U "$server/cwd")
psql=$(dirname "$(readlink "$server/exe")")/psql
socket=$(sed -n 5p "$file")
export PGHOST="${socket:-localhost}" PGPORT="$1" PGCLIENTENCODING=UTF8 PGCONNECT_TIMEOUT=10 PGAPPNAME=quorate
export PGOPTIONS='-c default_transaction_read_only=on -c search_path=pg_catalog -c statement_timeout=60s'
cd / || exit 1
# In the environment, the name of a database is never read as a connection string.
query() { PGDATABASE=$1 runuser -u "$owner" -- "$psql" -XAtqw -v ON_ERROR_STOP=1 -c "$2" </dev/null; }

query postgres "$2" || exit 1
[ -n "$3" ] || exit 0
names=$(query postgres "SELECT translate(encode(convert_to(datname, 'UTF8'), 'base64'), E'\\n', '')
    FROM pg_database WHERE datallowconn AND datconnlimit <> -2") || exit 1
for encoded in $names; do
    name=$(echo "$encoded" | base64 -d && echo .)
    query "${name%.}" "$3" || exit 1
done
