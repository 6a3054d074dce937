# An etcd cluster that quorate did not install.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
etcd:
  hosts: ["192.0.2.91:2379", "192.0.2.92:2379", "192.0.2.93:2379"]
