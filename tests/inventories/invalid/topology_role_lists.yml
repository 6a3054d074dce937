cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.11}
  - {name: db02, address: 192.168.13.12}
  - {name: db03, address: 192.168.13.13}
  - {name: db04, address: 192.168.13.14, roles: []}
  - {name: db05, address: 192.168.13.15, roles: [keepalived]}
vip: 192.168.13.48
