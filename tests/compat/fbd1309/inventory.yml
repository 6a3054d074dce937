# yaml-language-server: $schema=quorate.schema.json
# The inventory of one cluster. `quorate schema > quorate.schema.json` gives your editor completion and checks.
# Every key with its default: docs/inventory.md. Passwords never stand here, see `secrets:`.

# Patroni's scope and etcd's token. It can't be changed once the cluster runs.
cluster: lab

# Three or five hosts; their order is the order in which they are preferred as holder of the VIP.
nodes:
  - name: db01
    address: 192.168.13.45
  - name: db02
    address: 192.168.13.46
  - name: db03
    address: 192.168.13.47

# What clients connect to: port 5000 leads to the leader, 5001 to the replicas.
vip: 192.168.13.48

# How the nodes are reached. Anyone but root needs sudo without a password.
# ssh:
#   user: deploy
#   key: ~/.ssh/id_ed25519

# What a commit waits for: async, sync (the default), sync-strict or quorum.
# durability: sync

# postgresql:
#   version: 17
#   parameters:
#     work_mem: 16MB
#   hba:
#     - host app app 10.0.0.0/8 scram-sha-256
#   roles:
#     - name: app          # its password: role_app in the secrets file
#   databases:
#     - name: app
#       owner: app

# keepalived:
#   router_id: 51          # unique on the network; the VIP's last byte if left out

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
