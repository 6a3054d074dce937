#!/bin/sh
# The cluster of the article in design/article.md, on Debian 12: Patroni 3.0, PostgreSQL 15, and etcd 3.4 with the v2 API.
#
# It differs from the article in three ways. The programs in /usr/local are unpacked from Debian's packages, keepalived.conf has its
# closing braces, and `wal_level` and the preloaded libraries are those that the database with a past needs.
# shellcheck source=tests/lab/shards/adoption/common.sh
. "$(dirname "$0")/common.sh"

install_postgresql 15
install_packages python3-etcd psmisc
unpacked=$(mktemp -d)
(cd "$unpacked" && apt-get -q download etcd-server etcd-client haproxy keepalived patroni)
for package in "$unpacked"/*.deb; do
    dpkg-deb -x "$package" "$unpacked"
    dpkg-deb -f "$package" Depends
done | paste -sd, | xargs -d '\n' apt-get satisfy -qy --no-install-recommends
(cd "$unpacked/usr/bin" && cp etcd etcdctl patroni patronictl /usr/local/bin)
(cd "$unpacked/usr/sbin" && cp haproxy keepalived /usr/local/sbin)
cp -r "$unpacked"/usr/lib/python3/dist-packages/* /usr/local/lib/python3.11/dist-packages
python3 -m compileall -q /usr/local/lib/python3.11/dist-packages
rm -r "$unpacked"

install -d -o postgres -g postgres -m 700 /var/lib/pgsql /var/lib/pgsql/15 /var/lib/pgsql/15/archive
mkdir /etc/keepalived /etc/haproxy /var/lib/haproxy
touch /var/lib/haproxy/stats

cat >/etc/systemd/system/etcd.service <<END
[Unit]
Description=etcd service
Documentation=https://github.com/coreos/etcd

[Service]
Type=notify
ExecStart=/usr/local/bin/etcd --enable-v2=true --name=etcd$((NUMBER - 1)) --data-dir=/var/lib/etcd/default.etcd --initial-advertise-peer-urls=http://$ADDRESS:2380 --listen-peer-urls=http://$ADDRESS:2380 --listen-client-urls=http://$ADDRESS:2379,http://127.0.0.1:2379 --advertise-client-urls=http://$ADDRESS:2379 --initial-cluster-token=etcd-cluster-1 --initial-cluster=etcd0=http://$FIRST:2380,etcd1=http://$SECOND:2380,etcd2=http://$THIRD:2380 --initial-cluster-state=new
Restart=on-failure
RestartSec=5
[Install]
WantedBy=multi-user.target
END

cat >/etc/systemd/system/patroni.service <<'END'
[Unit]
Description=Runners to orchestrate a high-availability PostgreSQL
After=syslog.target network.target

[Service]
Type=simple
User=postgres
Group=postgres
ExecStart=/usr/local/bin/patroni /etc/patroni.yml
KillMode=process
TimeoutSec=30
Restart=no

[Install]
WantedBy=multi-user.target
END

case $NUMBER in
1) etcd_hosts=$FIRST:2379,$SECOND:2379,$THIRD:2379 ;;
2) etcd_hosts=$SECOND:2379,$THIRD:2379,$FIRST:2379 ;;
*) etcd_hosts=$THIRD:2379,$FIRST:2379,$SECOND:2379 ;;
esac
cat >/etc/patroni.yml <<END
scope: postgres-cluster
namespace: /db/
name: postgresql-patroni0$NUMBER
restapi:
  listen: 0.0.0.0:8008
  connect_address: $ADDRESS:8008
etcd:
        hosts: '$etcd_hosts'
bootstrap: #Patroniが最初に行う諸々の設定
    dcs:
        ttl: 30
        loop_wait: 10
        retry_timeout: 10
        maximum_lag_on_failover: 1048576
        synchronous_mode: on
        synchronous_mode_strict: true
        postgresql:
            use_pg_rewind: true
            use_slots: true
            parameters:
                wal_level: logical
                hot_standby: on
                wal_keep_segments: 8
                max_wal_senders: 5
                max_replication_slots: 5
                checkpoint_timeout: 30
                synchronous_commit: on
                synchronous_standby_names: '*'
                archive_mode: on
                archive_command: 'test ! -f /var/lib/pgsql/15/archive/%f && cp %p /var/lib/pgsql/15/archive/%f'
                archive_timeout: 300
                shared_preload_libraries: pg_stat_statements,pg_cron
                cron.database_name: lab
                cron.use_background_workers: 'on'
    initdb:
    - encoding: UTF8
    - data-checksums
    pg_hba:
    - host replication replicator 127.0.0.1/32 md5
    - host replication replicator $FIRST/32 md5
    - host replication replicator $SECOND/32 md5
    - host replication replicator $THIRD/32 md5
    - local all all md5
    - host all all $NETWORK md5
    users:
        admin:
            password: adm-postgres
            options:
            - createrole
            - createdb
        replicator:
            password: rep-postgres
            options:
            - replication
postgresql:
    listen: $ADDRESS:5432
    connect_address: $ADDRESS:5432
    data_dir: /var/lib/pgsql/15/data
    config_dir: /var/lib/pgsql/15/data
    bin_dir: /usr/lib/postgresql/15/bin
    pgpass: /var/lib/pgsql/pgpass
    authentication:
        replication:
            username: replicator
            password: rep-postgres
        superuser:
            username: postgres
            password: pos-postgres
    parameters:
        unix_socket_directories: /var/run/postgresql
        shared_buffers: 2GB
        work_mem: 8MB
        effective_cache_size: 4GB
        autovacuum: on
        track_counts: on
tags:
    nofailover: false
    noloadbalance: false
    clonefrom: false
    nosync: false
log:
    level: INFO
END

cat >/etc/systemd/system/keepalived.service <<'END'
[Unit]
Description=LVS and VRRP High Availability Monitor
After=network-online.target syslog.target
Wants=network-online.target
[Service]
Type=forking
PIDFile=/run/keepalived.pid
KillMode=process
EnvironmentFile=-/usr/local/etc/sysconfig/keepalived
ExecStart=/usr/local/sbin/keepalived $KEEPALIVED_OPTIONS
ExecReload=/bin/kill -HUP $MAINPID
[Install]
WantedBy=multi-user.target
END

cat >/etc/keepalived/keepalived.conf <<END
global_defs {
}
vrrp_script chk_haproxy {
    script "killall -0 haproxy"
    interval 2
    weight 2
}
vrrp_instance VI_1 {
    interface eth0 #Interfaceは適切に修正してください
    state MASTER
    priority $((102 - NUMBER))
    virtual_router_id 51
    authentication {
        auth_type PASS
        auth_pass 1234
    }
    virtual_ipaddress {
        $VIP
    }
    track_script {
        chk_haproxy
    }
}
END

cat >/etc/systemd/system/haproxy.service <<'END'
[Unit]
Description=HAProxy Load Balancer
Documentation=man:haproxy(1)
Documentation=file:/usr/share/doc/haproxy/configuration.txt.gz
After=network.target syslog.service
Wants=syslog.service

[Service]
Environment="CONFIG=/etc/haproxy/haproxy.cfg" "PIDFILE=/run/haproxy.pid"
ExecStartPre=/usr/local/sbin/haproxy -f $CONFIG -c -q
ExecStart=/usr/local/sbin/haproxy -W -f $CONFIG -p $PIDFILE $EXTRAOPTS
ExecReload=/usr/local/sbin/haproxy -f $CONFIG -c -q $EXTRAOPTS $RELOADOPTS
ExecReload=/bin/kill -USR2 $MAINPID
KillMode=mixed
#Restart=always
#Type=forking
Restart=on-failure
RestartSec=5

[Install]
WantedBy=multi-user.target
END

servers=$(for host in $FIRST $SECOND $THIRD; do
    echo "    server postgresql_${host}_5432 $host:5432 maxconn 100 check port 8008"
done)
cat >/etc/haproxy/haproxy.cfg <<END
global
    maxconn 100
    stats socket /var/lib/haproxy/stats level admin

defaults
    log global
    mode tcp
    retries 2
    timeout client 30m
    timeout connect 4s
    timeout server 30m
    timeout check 5s

listen stats
    mode http
    bind *:7000
    stats enable
    stats uri /

listen production
    bind *:5000
    option httpchk OPTIONS/master
    http-check expect status 200
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
$servers

listen standby
    bind *:5001
    option httpchk OPTIONS/replica
    http-check expect status 200
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
$servers
END

systemctl daemon-reload
systemctl enable --now --no-block etcd
start_patroni
systemctl enable --now haproxy keepalived

if is_first; then
    wait_until is_true "SELECT current_setting('synchronous_standby_names') NOT IN ('', '*')"
    create_databases md5
    # The article has PostgreSQL 13, which stores MD5 hashes by default.
    sql -c "SET password_encryption = md5; ALTER ROLE postgres PASSWORD 'pos-postgres';
        ALTER ROLE replicator PASSWORD 'rep-postgres'; ALTER ROLE admin PASSWORD 'adm-postgres'"
fi
