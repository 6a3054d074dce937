# Every key, each with a value other than its default.
format: 1
cluster: pg-full
nodes:
  - name: db01
    address: 10.1.0.11
    ssh: {host: db01.example, user: admin, port: 2201, key: /keys/db01, config: ssh/db01, host_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAICqF1K5sDv4HzmI5DbvVNnuN3Ya1V52ZZYQPwWb4VMO7}
    interface: ens224
    tags: {nofailover: off, noloadbalance: yes, clonefrom: true, nosync: no}
    parameters: {work_mem: 32MB}
  - {name: db02, address: 10.1.0.12}
  - {name: db03, address: 10.1.0.13, tags: {nofailover: yes, nosync: yes}}
vip: {address: 10.1.0.20, prefix: 24, interface: ens192}
ssh:
  user: deploy
  port: 2222
  key: keys/deploy
  config: ssh_config
durability: quorum
timings:
  ttl: 1min
  loop_wait: 5s
  retry_timeout: 8
  primary_start_timeout: 0
  check_interval: 3s
  check_fall: 2
  check_rise: 3
  advert_interval: 2s
etcd:
  install: release
  version: 3.6.10
  client_port: 12379
  peer_port: 12380
  data_dir: /srv/etcd/data
  heartbeat_ms: 200
  election_ms: 2000
  quota: 4GB
postgresql:
  version: 17
  packages: pgdg
  port: 6432
  data_dir: /srv/pgsql/data
  parameters:
    max_connections: 300
    shared_buffers: 4GB
    checkpoint_timeout: 15min
    checkpoint_completion_target: 0.9
    log_file_mode: 0640
    log_line_prefix: '%m [%p] %q%u@%d "$(id)" {x} '
    timezone: Asia/Tokyo
    shared_preload_libraries: 'pg_stat_statements, auto_explain'
    pg_stat_statements.max: 5000
    archive_mode: on
    archive_command: 'pgbackrest --stanza=main archive-push "%p"'
    random_page_cost: 1.10
  hba:
    - host app app samenet scram-sha-256
    - hostssl all all 0.0.0.0/0 cert
    - local app app peer
  roles:
    - name: app
      createdb: yes
      createrole: on
      parameters: {statement_timeout: 30s, search_path: 'app, public', default_transaction_read_only: off}
      password: {env_file: APP_PASSWORD_FILE}
    - name: reporting
      password: {command: [pass, show, pg/reporting]}
    - {name: batch, password: {file: secrets/batch}}
    - name: plain
  databases:
    - {name: app, owner: app, parameters: {work_mem: 16MB}}
    - reports
    - {name: owned_by_superuser, owner: postgres}
patroni:
  install: package
  version: 4.0.6
  port: 18008
  namespace: db
  maximum_lag_on_failover: 2MB
  failsafe_mode: off
  synchronous_node_count: 1
  watchdog: automatic
haproxy:
  install: package
  version: 3.0.5
  primary_port: 15000
  replica_port: 15001
  stats_port: 17000
  max_connections: 600
  server_max_connections: 250
  replica_max_lag: 64MB
  timeout_client: 1h
  timeout_server: 1h
  timeout_connect: 5s
  timeout_queue: 20s
keepalived:
  install: package
  version: 2.2.8
  router_id: 77
  order: [db02, db01, db03]
artifacts:
  via: host
  proxy: http://proxy.example:3128
  proxy_login: {file: proxy.login}
  ca: company-ca.pem
  pins:
    - component: etcd
      version: 3.6.10
      kind: release
      arch: amd64
      file: etcd-v3.6.10-linux-amd64.tar.gz
      sha256: 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
      url: https://downloads.example/etcd-v3.6.10-linux-amd64.tar.gz
    - {component: etcd, version: 3.6.10, kind: release, arch: arm64, file: etcd-v3.6.10-linux-arm64.tar.gz, sha256: "0123456789012345678901234567890123456789012345678901234567890123"}
  debian_archive: http://archive.example/debian
  mirror: https://mirror.example/quorate
  folder: downloads
secrets:
  file: full.secrets.yml
  superuser: {file: /run/secrets/superuser}
  replication: {env_file: REPLICATION_PASSWORD_FILE}
  rewind: {command: [printf, '%s', a-rewind-password]}
