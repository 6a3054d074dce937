cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
vip: 192.168.13.48
timings: {ttl: 30.5, loop_wait: 500ms}
haproxy: {replica_max_lag: 16 megabytes, timeout_client: 1h30m}
backup: {repository: /mnt/backup, keep: 3m}
etcd: {quota: 2G}
