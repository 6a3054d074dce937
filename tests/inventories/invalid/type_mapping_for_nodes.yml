cluster: pg-prod
nodes:
  databases: [192.168.13.45, 192.168.13.46, 192.168.13.47]
vip: 192.168.13.48
