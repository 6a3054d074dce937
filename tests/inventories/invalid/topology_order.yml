cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.11}
  - {name: db02, address: 192.168.13.12}
  - {name: db03, address: 192.168.13.13, roles: [etcd]}
vip: 192.168.13.48
keepalived: {order: [db03, db01]}
