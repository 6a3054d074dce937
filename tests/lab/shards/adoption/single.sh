#!/bin/sh
# One ordinary Debian server on the first host, with TLS from the package's certificate and with settings in three places.
# The other hosts stay empty. The argument is the version of PostgreSQL.
# shellcheck source=tests/lab/shards/adoption/common.sh
. "$(dirname "$0")/common.sh"
is_first || exit 0
version=${1:-17}

install_postgresql "$version"
LANG=C.UTF-8 pg_createcluster "$version" main
pg_conftool "$version" main set listen_addresses '*'
cat >"/etc/postgresql/$version/main/conf.d/application.conf" <<'END'
max_connections = 150
wal_level = logical
shared_preload_libraries = 'pg_stat_statements,pg_cron'
cron.database_name = 'lab'
cron.use_background_workers = on
log_min_duration_statement = 2s
END
echo "host    all             all             $NETWORK         scram-sha-256" >>"/etc/postgresql/$version/main/pg_hba.conf"
systemctl daemon-reload
systemctl start "postgresql@$version-main"

create_databases scram-sha-256
sql -c "ALTER ROLE postgres PASSWORD 'pos-postgres'" -c "ALTER SYSTEM SET work_mem = '9MB'" -c 'SELECT pg_reload_conf()'
