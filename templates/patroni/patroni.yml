# Managed by quorate. Do not edit: `quorate apply` overwrites this file.
# To change a setting, edit patroni.*, postgresql.* or nodes[] in the inventory and run `quorate apply`.
# PostgreSQL parameters and Patroni's timings are in the dynamic configuration in etcd (`patronictl show-config`), which quorate
# also writes from the inventory. Settings in this file override the dynamic configuration.

scope: {{ cluster }}
namespace: {{ namespace }}
name: {{ node }}

log:
  level: 'INFO'

restapi:
  # Used by HAProxy's health checks, the other members and patronictl.
  listen: {{ restapi_address }}
  connect_address: {{ restapi_address }}
{%- if restapi_timeouts %}
  # Each open connection occupies a thread, so idle ones are closed soon.
  handshake_timeout: 2
  request_timeout: 2
{%- else %}
  # Each open connection occupies a thread. If Patroni limits its threads, quorate-api-guard.service closes idle connections.
{%- endif %}
  thread_pool_size: {{ restapi_threads }}
  request_queue_size: 1024
{%- if restapi_encrypted %}
  # This file also contains the private key.
  certfile: '/etc/patroni/tls/postgresql.pem'
{%- endif %}
  # Read requests need no authentication. Other requests need the password and must come from an address in the allowlist.
  authentication:
    username: {{ restapi_username }}
    password: {{ restapi_password }}
  allowlist:
{%- for address in allowlist %}
    - {{ address }}
{%- endfor %}
  allowlist_include_members: true

{%- if restapi_encrypted %}

# TLS settings for requests from Patroni and patronictl to the other members.
ctl:
  cacert: '/etc/patroni/tls/ca.pem'
{%- endif %}
{%- if patroni_certified %}
  # Patroni verifies the server's certificate, before it sends the password, only if it has a client certificate.
  certfile: '/etc/patroni/tls/etcd.pem'
  keyfile: '/etc/patroni/tls/etcd.pem'
{%- endif %}

# Uses the v3 API. The v2 API is disabled in all maintained etcd versions.
etcd3:
  protocol: {{ etcd_protocol }}
{%- if certificates %}
  cacert: '/etc/patroni/tls/ca.pem'
  cert: '/etc/patroni/tls/etcd.pem'
  key: '/etc/patroni/tls/etcd.pem'
{%- endif %}
{%- if etcd_password %}
  # This user can read and write only the keys of this cluster.
  username: {{ etcd_username }}
  password: {{ etcd_password }}
{%- endif %}
  hosts:
{%- for host in etcd_hosts %}
    - {{ host }}
{%- endfor %}

postgresql:
  # Only one address. With 127.0.0.1 as well, PostgreSQL would still start if another user's process had taken one of the two.
  listen: {{ postgresql_listen }}
  connect_address: {{ postgresql_address }}
  data_dir: {{ data_dir }}
  bin_dir: {{ bin_dir }}
  pgpass: {{ pgpass }}
  # Patroni connects through the Unix socket as the OS user postgres, with peer authentication.
  use_unix_socket: true
  use_unix_socket_repl: true
  authentication:
    superuser:
      username: {{ superuser }}
      password: {{ superuser_password }}
    replication:
      username: {{ replication }}
      password: {{ replication_password }}
{%- if own_certificate %}
      # Replication connections need this client certificate as well as the password, unless the inventory sets `ssl_ca_file`.
      sslcert: {{ own_certificate }}
      sslkey: {{ own_certificate }}
{%- endif %}
{%- if checks_leader %}
      # The replica verifies the leader's certificate before it logs in.
      sslmode: {{ sslmode }}
      sslrootcert: '/etc/patroni/tls/ca.pem'
{%- endif %}
    # pg_rewind has its own role, so that no superuser connects over the network.
    rewind:
      username: {{ rewind }}
      password: {{ rewind_password }}
{%- if own_certificate %}
      sslcert: {{ own_certificate }}
      sslkey: {{ own_certificate }}
{%- endif %}
{%- if checks_leader %}
      sslmode: {{ sslmode }}
      sslrootcert: '/etc/patroni/tls/ca.pem'
{%- endif %}
  # The following settings run commands or grant access. They are set here, even if empty, so that a value in etcd cannot override them.
  pg_hba: &hba
{%- for line in hba %}
    - {{ line }}
{%- endfor %}
  pg_ident: &ident
    # Patroni's local replication connection needs no password.
    - 'quorate postgres replicator'
  # Patroni's validation rejects an empty list here and in `rewind`.
  pg_hosts:
    - '# no entries'
  # From Patroni 5 on, the variant for a member's role replaces each of these lists, and overrides `parameters`.
  pg_hba_primary: *hba
  pg_ident_primary: *ident
  pg_hosts_primary: []
  parameters_primary: {}
  pg_hba_replica: *hba
  pg_ident_replica: *ident
  pg_hosts_replica: []
  parameters_replica: {}
  pg_hba_standby_leader: *hba
  pg_ident_standby_leader: *ident
  pg_hosts_standby_leader: []
  parameters_standby_leader: {}
  rewind:
    - 'progress'
  callbacks: {}
  recovery_conf: {}
  bin_name: {}
  # A failure of this command cancels the promotion. That is intended if a quorum standby has more WAL.
  # The command also skips the timeline numbers that are in use.
  # A planned switchover checks the numbers while clients can still write, and leaves a marker if none must be skipped.
{%- if has_other_site %}
  # The guard cancels the promotion, with exit code 3, while the other site is active.
  pre_promote: '/bin/sh -c "timeout 10 /etc/patroni/check-position.py; test $? != 3 || exit 1; find /run/quorate-timelines-checked -mmin -1 2>/dev/null | grep -q . && exit 0; timeout 30 /etc/patroni/site-guard.py promote; test $? != 3 || exit 1; timeout 30 /etc/patroni/reserve-timelines.py; exit 0"'
{%- else %}
  pre_promote: '/bin/sh -c "timeout 10 /etc/patroni/check-position.py; test $? != 3 || exit 1; find /run/quorate-timelines-checked -mmin -1 2>/dev/null | grep -q . || timeout 30 /etc/patroni/reserve-timelines.py; exit 0"'
{%- endif %}
  # Escalates a shutdown that makes no progress, and shortens a planned switchover.
  before_stop: {{ handover }}
  create_replica_methods:
    - 'copy'
  copy:
    command: {{ copy }}
  parameters:
    unix_socket_directories: {{ socket_dir }}
    hba_file: 'pg_hba.conf'
    ident_file: 'pg_ident.conf'
{%- for parameter in parameters %}
    {{ parameter.name }}: {{ parameter.value }}
{%- endfor %}

# Unless the mode is off, the kernel resets this host if Patroni hangs while it holds the leader lock (patroni.watchdog).
watchdog:
  mode: {{ watchdog }}
  device: '/dev/watchdog'
  safety_margin: 5

tags:
{%- if os_change %}
  # Patroni only reports this tag. A change of the operating system has set noloadbalance, and possibly nofailover.
  os_change: {{ os_change }}
{%- endif %}
{%- if indexed_with %}
  # The release and the libraries that the indexes were built with. This host's libraries can give other results.
  indexed_with: {{ indexed_with }}
{%- endif %}
{%- if failover_priority %}
  # Patroni accepts only one of nofailover and failover_priority.
  failover_priority: {{ failover_priority }}
{%- else %}
  nofailover: {{ nofailover }}
{%- endif %}
  noloadbalance: {{ noloadbalance }}
  clonefrom: {{ clonefrom }}
{%- if sync_priority %}
  # Patroni accepts only one of nosync and sync_priority.
  sync_priority: {{ sync_priority }}
{%- else %}
  nosync: {{ nosync }}
{%- endif %}
{%- if replicatefrom %}
  replicatefrom: {{ replicatefrom }}
{%- endif %}
{%- if delay %}
  # Patroni only reports this tag. It tells the health checks that the replay is late on purpose.
  delay: {{ delay }}
{%- endif %}
