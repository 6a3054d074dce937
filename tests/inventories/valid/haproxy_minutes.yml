# Minutes as in haproxy.cfg.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
haproxy:
  timeout_client: 30m
