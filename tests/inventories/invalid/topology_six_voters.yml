cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.11}
  - {name: db02, address: 192.168.13.12}
  - {name: db03, address: 192.168.13.13}
  - {name: db04, address: 192.168.13.14}
  - {name: db05, address: 192.168.13.15}
  - {name: db06, address: 192.168.13.16, roles: [etcd]}
vip: 192.168.13.48
