cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
vip: 192.168.13.48
postgresql: {direct_from: [10.1.0.0/16]}
