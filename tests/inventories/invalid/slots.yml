cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
vip: 192.168.13.48
postgresql:
  parameters: {max_replication_slots: 4}
  slots:
    - db02
    - quorate_a
    - a$b
    - {name: twice, type: logical}
    - {name: twice, type: physical, database: app}
    - {name: cdc, database: app}
