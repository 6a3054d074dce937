cluster: pg-prod
nodes:
  - {name: db01, address: db01.invalid}
  - {name: db02, address: 192.168.13.256}
  - {name: db03, address: "fe80::1"}
vip: 192.168.13.48/24
