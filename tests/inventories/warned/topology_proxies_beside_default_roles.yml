# The three nodes without `roles` are proxies too.
cluster: shop
vip: 192.0.2.10
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
  - {name: lb01, address: 192.0.2.21, roles: [haproxy, keepalived]}
  - {name: lb02, address: 192.0.2.22, roles: [haproxy, keepalived]}
