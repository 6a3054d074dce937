cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
vip: 192.168.13.48
postgresql:
  hba:
    - host app all samenet scram-sha-256
    - host app batch samenet reject
    - local all postgres scram-sha-256
    - host app app ::1/128 scram-sha-256
    - hostssl shop all all cert map=people
