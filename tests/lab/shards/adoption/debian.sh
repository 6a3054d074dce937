#!/bin/sh
# An asynchronous cluster with the packages, the units and the layout of Debian 13: Patroni 4, and PostgreSQL's configuration in /etc.
# It has SCRAM passwords, TLS with its own certificate authority, a callback and a permanent logical slot.
# shellcheck source=tests/lab/shards/adoption/common.sh
. "$(dirname "$0")/common.sh"

printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
install_postgresql 17
install_packages etcd-server etcd-client python3-etcd patroni haproxy keepalived
rm /usr/sbin/policy-rc.d

# The first host creates the certificate authority. Each certificate is valid for its host and for the VIP.
TLS=/etc/ssl/database
new_certificate() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 825 "$@"; }
if is_first; then
    new_certificate -subj '/CN=Example CA' -keyout "$SHARED/ca.key" -out "$SHARED/ca.new"
    mv "$SHARED/ca.new" "$SHARED/ca.crt"
fi
wait_until test -e "$SHARED/ca.crt"
install -D -m 644 "$SHARED/ca.crt" $TLS/ca.crt
new_certificate -subj "/CN=db0$NUMBER" -CA $TLS/ca.crt -CAkey "$SHARED/ca.key" -keyout $TLS/server.key -out $TLS/server.crt \
    -addext basicConstraints=CA:FALSE -addext "subjectAltName=DNS:db0$NUMBER,IP:$ADDRESS,IP:$VIP"
chown postgres: $TLS/server.key

cat >>/etc/default/etcd <<END
ETCD_NAME="db0$NUMBER"
ETCD_LISTEN_PEER_URLS="http://$ADDRESS:2380"
ETCD_LISTEN_CLIENT_URLS="http://$ADDRESS:2379,http://127.0.0.1:2379"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://$ADDRESS:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://$ADDRESS:2379"
ETCD_INITIAL_CLUSTER="db01=http://$FIRST:2380,db02=http://$SECOND:2380,db03=http://$THIRD:2380"
ETCD_INITIAL_CLUSTER_TOKEN="postgresql"
END

cat >/usr/local/bin/announce-role <<'END'
#!/bin/sh
logger -t announce-role "$@"
END
chmod +x /usr/local/bin/announce-role

# The structure is that of the package's /etc/patroni/config.yml.in.
install -o postgres -g postgres -m 640 /dev/stdin /etc/patroni/config.yml <<END
scope: "17-main"
namespace: "/postgresql-common/"
name: db0$NUMBER

etcd3:
  hosts: [$FIRST:2379, $SECOND:2379, $THIRD:2379]

restapi:
  listen: $ADDRESS:8008
  connect_address: $ADDRESS:8008
  authentication:
    username: patroni
    password: api-postgres

bootstrap:
  method: pg_createcluster
  pg_createcluster:
    command: /usr/share/patroni/pg_createcluster_patroni
  dcs:
    ttl: 30
    loop_wait: 5
    retry_timeout: 10
    maximum_lag_on_failover: 1048576
    check_timeline: true
    primary_start_timeout: 300
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters:
        wal_level: logical
        max_connections: 150
        shared_preload_libraries: pg_stat_statements,pg_cron
        cron.database_name: lab
        cron.use_background_workers: "on"
      pg_hba:
        - local all all peer
        - host all all 127.0.0.1/32 scram-sha-256
        - hostssl all all $NETWORK scram-sha-256
        - local replication all peer
        - host replication all 127.0.0.1/32 scram-sha-256
        - hostssl replication replicator $NETWORK scram-sha-256

postgresql:
  create_replica_methods:
    - pg_clonecluster
  pg_clonecluster:
    command: /usr/share/patroni/pg_clonecluster_patroni
  listen: "$ADDRESS,127.0.0.1:5432"
  connect_address: $ADDRESS:5432
  use_unix_socket: true
  data_dir: /var/lib/postgresql/17/main
  bin_dir: /usr/lib/postgresql/17/bin
  config_dir: /etc/postgresql/17/main
  pgpass: /var/lib/postgresql/17-main.pgpass
  callbacks:
    on_role_change: /usr/local/bin/announce-role
  authentication:
    replication:
      username: replicator
      password: rep-postgres
    superuser:
      username: postgres
      password: pos-postgres
  parameters:
    unix_socket_directories: /var/run/postgresql/
    logging_collector: "on"
    log_directory: /var/log/postgresql
    log_filename: postgresql-17-main.log
    ssl: "on"
    ssl_cert_file: $TLS/server.crt
    ssl_key_file: $TLS/server.key
END

servers=$(printf '\tserver %s %s:5432 check port 8008\n' db01 "$FIRST" db02 "$SECOND" db03 "$THIRD")
for route in primary:5000 replica:5001; do
    cat <<END

listen ${route%:*}
	bind *:${route#*:}
	mode tcp
	option tcplog
	timeout client 1h
	timeout server 1h
	option httpchk GET /${route%:*}
	http-check expect status 200
	default-server inter 2s fall 3 rise 2 on-marked-down shutdown-sessions
$servers
END
done >>/etc/haproxy/haproxy.cfg

cat >/etc/keepalived/keepalived.conf <<END
global_defs {
    enable_script_security
    script_user root
}

vrrp_script haproxy {
    script "/usr/bin/systemctl is-active --quiet haproxy"
    interval 2
}

vrrp_instance postgresql {
    state BACKUP
    interface eth0
    virtual_router_id 77
    priority $((100 + NUMBER))
    advert_int 1
    unicast_src_ip $ADDRESS
    unicast_peer {
$(printf '        %s\n' "$FIRST" "$SECOND" "$THIRD" | grep -vF "$ADDRESS")
    }
    virtual_ipaddress {
        $VIP/24
    }
    track_script {
        haproxy
    }
}
END

systemctl start --no-block etcd
start_patroni
systemctl start haproxy keepalived

if is_first; then
    create_databases scram-sha-256
    patronictl -c /etc/patroni/config.yml edit-config --force -q \
        -s slots.audit.type=logical -s slots.audit.database=app -s slots.audit.plugin=test_decoding
fi
# Patroni restarts each replica to copy the slot.
wait_until is_true "SELECT count(*) = 1 FROM pg_replication_slots WHERE slot_name = 'audit'"
