cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.11, roles: [etcd, postgres]}
  - {name: db02, address: 192.168.13.12, roles: etcd}
  - {name: db03, address: 192.168.13.13, roles: [etcd, etcd]}
vip: 192.168.13.48
