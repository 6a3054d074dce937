# The entry has no `library`.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
postgresql:
  extensions: [auto_explain]
  parameters: {auto_explain.log_min_duration: 1s}
