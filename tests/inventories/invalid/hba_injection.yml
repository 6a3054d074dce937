cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
vip: 192.168.13.48
postgresql:
  hba:
    - "host app app 10.0.0.0/8 scram-sha-256\nhost all all 0.0.0.0/0 trust"
    - 'host app "a b 10.0.0.0/8 scram-sha-256'
