# yaml-language-server: $schema=quorate.schema.json
# The inventory of one cluster. With the schema above, an editor can complete and validate the keys.
# docs/reference/inventory.md lists all keys and their defaults. Passwords belong in the secrets file.

# The cluster name, used as Patroni's scope and etcd's token. It cannot be changed after installation.
cluster: lab

# Refuse a plan that disables or weakens backups, TLS, the firewall or synchronous replication,
# unless `apply` is run with --remove-protection.
protect: true

# A cluster needs three or five etcd voters, two to nine database nodes and at least one proxy.
# A node runs the services in its `roles` list, or all services if it has no such list.
nodes:
  - name: db01
    address: 192.168.13.45
  - name: db02
    address: 192.168.13.46
  - name: db03
    address: 192.168.13.47

# The virtual IP address for clients. Port 5000 routes to the leader, and port 5001 to the replicas.
# The order of the nodes is their priority for holding the VIP.
vip: 192.168.13.48

# The SSH login. A user other than root needs sudo. If sudo asks for a password, add `sudo: password`.
# ssh:
#   user: deploy
#   key: ~/.ssh/id_ed25519

# Only the nodes can connect to the ports of etcd, Patroni and PostgreSQL. To open the metrics to Prometheus:
# monitoring: {allow_from: [192.168.13.10]}
firewall: close

# The replication mode: sync (the default), sync-strict, quorum or async. With async, a failover can lose commits.
# durability: sync

# Clients must use TLS. `allow` also accepts unencrypted connections.
tls: require

# Pool connections on the ports 6432 and 6433. A switchover then delays these clients instead of disconnecting them.
# pgbouncer: on

# postgresql:
#   version: 17
#   parameters:
#     work_mem: 32MB
#   hba:                   # PostgreSQL sees the proxy's address, not the client's
#     - host app app samenet scram-sha-256   # for proxies in another subnet, list their addresses
#     - host app all all reject
#   roles:
#     - name: app          # the password is role_app in the secrets file
#   databases:
#     - name: app
#       owner: app

# haproxy:
#   allow_from: [10.0.0.0/8]   # client addresses that may connect; default: all

# keepalived:
#   router_id: 51          # must be unique on the network; default: the last byte of the VIP
ssh:
  user: ops
  key: /var/lib/quorate-lab/compat/key
  config: /var/lib/quorate-lab/compat/ssh_config
postgresql:
  parameters:
    work_mem: 32MB
  roles:
    - name: app
  databases:
    - name: app
      owner: app
artifacts:
  debian_archive: "http://deb.debian.org/debian"
