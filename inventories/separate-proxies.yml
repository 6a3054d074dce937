# yaml-language-server: $schema=../schema/quorate.schema.json
# Three database nodes that also run etcd, and two dedicated proxies. Client traffic and the VIP
# stay off the database hosts. The cluster tolerates the loss of one database node and one proxy.
#
#   quorate init --vip 192.168.13.48 --proxy 192.168.13.51,192.168.13.52 192.168.13.45 192.168.13.46 192.168.13.47
cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45, roles: [etcd, postgresql]}
  - {name: db02, address: 192.168.13.46, roles: [etcd, postgresql]}
  - {name: db03, address: 192.168.13.47, roles: [etcd, postgresql]}
  # The first proxy has the higher priority for holding the VIP.
  - {name: proxy01, address: 192.168.13.51, roles: [haproxy, keepalived]}
  - {name: proxy02, address: 192.168.13.52, roles: [haproxy, keepalived]}

# Only the nodes with the role keepalived must be in the VIP's subnet.
vip: 192.168.13.48/24
