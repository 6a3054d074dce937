# yaml-language-server: $schema=../schema/quorate.schema.json
# The cluster from design/article.md (PostgreSQL 13, HAProxy 2.2). Unsafe or obsolete parameters are corrected.
cluster: postgres-cluster
nodes:
  - {name: postgresql-patroni01, address: 192.168.13.45}
  - {name: postgresql-patroni02, address: 192.168.13.46}
  - {name: postgresql-patroni03, address: 192.168.13.47}
vip: {address: 192.168.13.48, prefix: 24, interface: ens192}
durability: sync-strict
etcd: {version: 3.4.15, install: release}
patroni: {namespace: db}
postgresql:
  version: 13
  packages: pgdg
  data_dir: /var/lib/pgsql/13/data
  parameters:
    wal_level: replica
    hot_standby: on
    wal_keep_size: 128MB          # replaces the article's wal_keep_segments: 8
    max_wal_senders: 5
    max_replication_slots: 5
    checkpoint_timeout: 30min     # the article has 30, which means 30 seconds
    synchronous_commit: on
    archive_timeout: 300
    unix_socket_directories: /var/run/postgresql
    shared_buffers: 2GB
    work_mem: 8MB
    effective_cache_size: 4GB
    autovacuum: on
    track_counts: on
  hba:
    - host all all 192.168.13.0/24 scram-sha-256
  roles:
    - {name: admin, createrole: yes, createdb: yes}
haproxy:
  version: 2.2.12
  max_connections: 200
  server_max_connections: 90
  timeout_client: 30min
  timeout_server: 30min
keepalived: {version: 2.2.2, router_id: 51}
