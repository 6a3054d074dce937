cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
vip: 192.168.13.48
timings: {ttl: 30000}
haproxy:
  replica_max_lag: 16
  routes:
    - {name: reports, port: 5002, to: replicas, max_lag: 5m}
