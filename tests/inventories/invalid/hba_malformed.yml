cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
vip: 192.168.13.48
postgresql:
  hba:
    - host all all scram-sha-256
    - hots all all 10.0.0.0/8 scram-sha-256
    - host all all 10.0.0.0 255.0.255.0 scram-sha-256
    - host all all 10.1.0.0/8 scram-sha-256
    - host all all 10.0.0.0/8 scram
    - host all all 10.0.0.0/8 peer
    - host all all 10.0.0.0/8 scram-sha-256 please
    - {type: host}
