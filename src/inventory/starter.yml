# yaml-language-server: $schema=quorate.schema.json
# The inventory of one cluster. With the schema above, an editor can complete and validate the keys.
# docs/reference/inventory.md lists all keys and their defaults. Passwords belong in the secrets file.

# The cluster name, used as Patroni's scope and etcd's token. It cannot be changed after installation.
cluster: {cluster}

# A cluster needs three or five etcd voters, two to nine database nodes and at least one proxy.
# A node runs the services in its `roles` list, or all services if it has no such list.
nodes:
{nodes}
{entry}
# The SSH login. A user other than root needs sudo. If sudo asks for a password, add `sudo: password`.
{login}
# Only the nodes can connect to the ports of etcd, Patroni and PostgreSQL. To open the metrics to Prometheus:
# monitoring: {allow_from: [192.168.13.10]}
firewall: close

# With three or more nodes, each commit waits for a standby. With `sync`, a leader without a standby commits alone, and can lose that.
# durability: sync

# Clients must use TLS. `allow` also accepts unencrypted connections.
tls: require

# Pool connections on the ports 6432 and 6433. A switchover then delays these clients instead of disconnecting them.
{pgbouncer}

# postgresql:
#   version: 17
#   parameters:
#     work_mem: 16MB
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
