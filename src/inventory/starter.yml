# yaml-language-server: $schema=quorate.schema.json
# The inventory of one cluster. The schema beside it gives your editor completion and checks.
# Every key with its default: docs/reference/inventory.md. Passwords never stand here, see `secrets:`.

# Patroni's scope and etcd's token. It can't be changed once the cluster runs.
cluster: {cluster}

# Three or five hosts; their order is the order in which they are preferred as holder of the VIP.
nodes:
{nodes}
# What clients connect to: port 5000 leads to the leader, 5001 to the replicas.
vip: {vip}

# How the nodes are reached. Anyone but root needs sudo (if it asks for a password: `sudo: password`).
{login}
# Nobody but the nodes reaches etcd, Patroni and PostgreSQL's own port. Others that need them, such as your monitoring:
# firewall: {mode: close, allow_from: [192.168.13.10]}
firewall: close

# What a commit waits for: a chosen standby (sync, the default; sync-strict), any of them (quorum), or none (async).
# durability: sync

# Clients must encrypt their connections; `allow` lets those in too that do not.
tls: require

# postgresql:
#   version: 17
#   parameters:
#     work_mem: 16MB
#   hba:                   # through the VIP, PostgreSQL sees a node's address (samenet), not the client's
#     - host app app samenet scram-sha-256
#     - host app all all reject
#   roles:
#     - name: app          # its password: role_app in the secrets file
#   databases:
#     - name: app
#       owner: app

# haproxy:
#   allow_from: [10.0.0.0/8]   # client addresses that may connect; all if left out

# keepalived:
#   router_id: 51          # unique on the network; the VIP's last byte if left out
