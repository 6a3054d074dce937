# yaml-language-server: $schema=../schema/quorate.schema.json
# Separate hosts for PostgreSQL, etcd and HAProxy. Disk load on a database node cannot delay etcd.
# The cluster tolerates the loss of one host of each kind at the same time.
#
#   quorate init --vip 10.20.3.100 --etcd 10.20.2.11,10.20.2.12,10.20.2.13 --proxy 10.20.3.11,10.20.3.12 10.20.1.11 10.20.1.12 10.20.1.13
cluster: pg-prod
nodes:
  # Two to nine database nodes. They must run the same operating system release.
  - {name: db01, address: 10.20.1.11, roles: [postgresql]}
  - {name: db02, address: 10.20.1.12, roles: [postgresql]}
  - {name: db03, address: 10.20.1.13, roles: [postgresql]}
  # Three or five etcd voters.
  - {name: etcd01, address: 10.20.2.11, roles: [etcd]}
  - {name: etcd02, address: 10.20.2.12, roles: [etcd]}
  - {name: etcd03, address: 10.20.2.13, roles: [etcd]}
  # The proxies share a subnet with the VIP. PostgreSQL sees their addresses, so a rule in
  # `postgresql.hba` must name 10.20.3.0/24: `samenet` does not match another subnet.
  - {name: proxy01, address: 10.20.3.11, roles: [haproxy, keepalived]}
  - {name: proxy02, address: 10.20.3.12, roles: [haproxy, keepalived]}
vip: 10.20.3.100/24
