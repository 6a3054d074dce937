# yaml-language-server: $schema=../schema/quorate.schema.json
# Two database nodes and a witness. The witness is a small host that runs only etcd, so that
# etcd keeps its quorum when one database node fails. The cluster tolerates the loss of any one host.
#
#   quorate init --vip 192.168.13.48 --witness 192.168.13.47 192.168.13.45 192.168.13.46
cluster: pg-prod
nodes:
  # A node without `roles` runs etcd, PostgreSQL, HAProxy and keepalived.
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  # The witness stores no PostgreSQL data, and may be in another subnet.
  # Do not place it on the same physical machine as a database node.
  - {name: witness01, address: 192.168.13.47, roles: [etcd]}
vip: 192.168.13.48

# The default with two database nodes.
# While one database node is down, the leader continues alone and new commits exist on one host only.
# With `sync-strict`, writes would stop during that time.
durability: sync
