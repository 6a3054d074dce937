scope: postgres-cluster
namespace: /db/
name: postgresql-patroni01
restapi:
  listen: 0.0.0.0:8008
  connect_address: 192.168.13.45:8008
etcd:
        hosts: '192.168.13.45:2379,192.168.13.46:2379,192.168.13.47:2379'
bootstrap: #Patroniが最初に行う諸々の設定
    dcs: #クラスタ構築関連の設定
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
                wal_level: replica
                hot_standby: on
                wal_keep_segments: 8
                max_wal_senders: 5
                max_replication_slots: 5
                checkpoint_timeout: 30
                synchronous_commit: on
                synchronous_standby_names: '*'
                archive_mode: on
                archive_command: 'test ! -f /var/lib/pgsql/13/archive/%f && cp %p /var/lib/pgsql/13/archive/%f'
                archive_timeout: 300
    initdb: #PostgreSQLの初期化
    - encoding: UTF8
    - data-checksums
    pg_hba:
    - host replication replicator 127.0.0.1/32 md5
    - host replication replicator 192.168.13.45/32 md5
    - host replication replicator 192.168.13.46/32 md5
    - host replication replicator 192.168.13.47/32 md5
    - local all all md5
    - host all all 192.168.13.0/24 md5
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
    listen: 192.168.13.45:5432
    connect_address: 192.168.13.45:5432
    data_dir: /var/lib/pgsql/13/data
    config_dir: /var/lib/pgsql/13/data
    bin_dir: /usr/pgsql-13/bin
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
