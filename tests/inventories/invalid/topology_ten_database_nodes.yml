cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.11}
  - {name: db02, address: 192.168.13.12}
  - {name: db03, address: 192.168.13.13}
  - {name: db04, address: 192.168.13.14, roles: [postgresql]}
  - {name: db05, address: 192.168.13.15, roles: [postgresql]}
  - {name: db06, address: 192.168.13.16, roles: [postgresql]}
  - {name: db07, address: 192.168.13.17, roles: [postgresql]}
  - {name: db08, address: 192.168.13.18, roles: [postgresql]}
  - {name: db09, address: 192.168.13.19, roles: [postgresql]}
  - {name: db10, address: 192.168.13.20, roles: [postgresql]}
vip: 192.168.13.48
