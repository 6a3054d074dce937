# Managed by quorate: the next `quorate apply` puts an edit back.
# To change it: the inventory's keys patroni.*, postgresql.* and nodes[]; then `quorate apply`.
# PostgreSQL's parameters and Patroni's timings are not here: they live in etcd, the same for all nodes (`patronictl show-config`),
# and come from the inventory too. What is named here wins over what is there.

scope: {{ cluster }}
namespace: {{ namespace }}
name: {{ node }}

log:
  level: 'INFO'

restapi:
  # HAProxy's checks, the other members and patronictl come here.
  listen: {{ restapi_address }}
  connect_address: {{ restapi_address }}
  # Each open connection occupies a thread. quorate-api-guard.service closes idle ones before the threads run out.
  thread_pool_size: {{ restapi_threads }}
  request_queue_size: 1024
{%- if restapi_encrypted %}
  # Its key is in the same file.
  certfile: '/etc/patroni/tls/postgresql.pem'
{%- endif %}
  # Reading is open to all who reach the port; whatever changes something needs the password and one of these addresses.
  authentication:
    username: {{ restapi_username }}
    password: {{ restapi_password }}
  allowlist:
{%- for address in allowlist %}
    - {{ address }}
{%- endfor %}
  allowlist_include_members: true

{%- if restapi_encrypted %}

# How this Patroni, and patronictl, ask the other members.
ctl:
  cacert: '/etc/patroni/tls/ca.pem'
{%- endif %}
{%- if patroni_certified %}
  # Patroni checks whom it tells the password above only if it has a certificate to show itself.
  certfile: '/etc/patroni/tls/etcd.pem'
  keyfile: '/etc/patroni/tls/etcd.pem'
{%- endif %}

# The v3 API; the older one is off in every etcd that is still maintained.
etcd3:
  protocol: {{ etcd_protocol }}
{%- if certificates %}
  cacert: '/etc/patroni/tls/ca.pem'
  cert: '/etc/patroni/tls/etcd.pem'
  key: '/etc/patroni/tls/etcd.pem'
{%- endif %}
{%- if etcd_password %}
  # This user may read and write the cluster's own keys, and nothing else.
  username: {{ etcd_username }}
  password: {{ etcd_password }}
{%- endif %}
  hosts:
{%- for host in etcd_hosts %}
    - {{ host }}
{%- endfor %}

postgresql:
  # One address, not 127.0.0.1 too: PostgreSQL also starts with a part of its addresses, and another account could have taken the other one.
  listen: {{ postgresql_listen }}
  connect_address: {{ postgresql_address }}
  data_dir: {{ data_dir }}
  bin_dir: {{ bin_dir }}
  pgpass: {{ pgpass }}
  # Patroni itself logs in through the socket as the account postgres: no password on that way.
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
      # The leader lets nobody copy its data by a password alone, unless the inventory's `ssl_ca_file` says whose certificates it takes.
      sslcert: {{ own_certificate }}
      sslkey: {{ own_certificate }}
{%- endif %}
{%- if checks_leader %}
      # Whoever stands in the leader's place without its certificate gets no login, and no copy of the data.
      sslmode: {{ sslmode }}
      sslrootcert: '/etc/patroni/tls/ca.pem'
{%- endif %}
    # pg_rewind has a role of its own, so that no superuser connects over the network.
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
  # From here on: whatever runs a command or lets somebody in. It is named here, empty or not, so that nobody can set it by way of etcd.
  pg_hba:
{%- for line in hba %}
    - {{ line }}
{%- endfor %}
  pg_ident:
    - '# no account is mapped to a role'
  callbacks: {}
  recovery_conf: {}
  bin_name: {}
  pre_promote: ''
  # Lets a planned switchover stop PostgreSQL without waiting for Patroni's next look.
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

# Unless it is off, the kernel resets this host when Patroni stalls while it holds the leader's lease (patroni.watchdog).
watchdog:
  mode: {{ watchdog }}
  device: '/dev/watchdog'
  safety_margin: 5

tags:
  nofailover: {{ nofailover }}
  noloadbalance: {{ noloadbalance }}
  clonefrom: {{ clonefrom }}
  nosync: {{ nosync }}
