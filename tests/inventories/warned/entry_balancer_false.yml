# `false` is a valid host name.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
balancer: false
postgresql: {roles: [app], databases: [app]}
