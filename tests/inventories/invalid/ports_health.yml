cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.11}
  - {name: db02, address: 192.168.13.12}
  - {name: db03, address: 192.168.13.13}
vip: none
patroni: {port: 8404}
