# shellcheck shell=sh disable=SC2034
# The part that the three starting points share. Each script runs as root on all three hosts of a bare lab at the same time, from a
# directory in /mnt/shared. It returns when its host is ready. The first host is the primary.
set -eu
export DEBIAN_FRONTEND=noninteractive
SHARED=$(dirname "$0")
cd /

FIRST=192.168.13.45 SECOND=192.168.13.46 THIRD=192.168.13.47 VIP=192.168.13.48 NETWORK=192.168.13.0/24
NUMBER=$(sed 's/^db0//' /etc/hostname)
ADDRESS=192.168.13.$((44 + NUMBER))

is_first() { [ "$NUMBER" = 1 ]; }
install_packages() { apt-get install -qy --no-install-recommends "$@"; }
sql() { runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 "$@"; }
is_true() { [ "$(sql -c "$1")" = t ]; }

wait_until() {
    for _ in $(seq 900); do
        if "$@" >/dev/null 2>&1; then return; fi
        sleep 1
    done
    echo "timed out waiting for: $*" >&2
    return 1
}

# Installs PostgreSQL without Debian's own cluster, and with the extension that the database with a past needs.
install_postgresql() {
    apt-get -q update
    install_packages postgresql-common
    echo 'create_main_cluster = false' >>/etc/postgresql-common/createcluster.conf
    install_packages "postgresql-$1" "postgresql-$1-cron"
}

# Creates an application, and the database of the test's writers. The argument is the method of the password hash.
create_databases() {
    sql <<END
SET password_encryption = '$1';
CREATE ROLE app LOGIN PASSWORD 'app-postgres';
CREATE ROLE lab LOGIN;
CREATE DATABASE app OWNER app;
CREATE DATABASE lab OWNER lab;
\connect app
SET ROLE app;
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, at timestamptz DEFAULT now());
INSERT INTO orders SELECT FROM generate_series(1, 1000);
END
}

# Starts Patroni, on the other hosts only after the first one has become the leader.
start_patroni() {
    is_first || wait_until test -e "$SHARED/has-leader"
    systemctl enable --now patroni
    if is_first; then
        wait_until is_true "SELECT count(*) = 1 FROM pg_roles WHERE rolname = 'replicator'"
        touch "$SHARED/has-leader"
        wait_until is_true "SELECT count(*) = 2 FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn IS NOT NULL"
    else
        wait_until is_true "SELECT status = 'streaming' FROM pg_stat_wal_receiver"
    fi
}
