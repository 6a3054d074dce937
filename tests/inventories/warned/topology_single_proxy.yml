cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.11, roles: [etcd, postgresql]}
  - {name: db02, address: 192.168.13.12, roles: [etcd, postgresql]}
  - {name: db03, address: 192.168.13.13, roles: [etcd, postgresql]}
  - {name: db04, address: 192.168.13.14, roles: [haproxy, keepalived]}
vip: 192.168.13.48
