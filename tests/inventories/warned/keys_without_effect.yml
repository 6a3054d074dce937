cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.45, tags: {sync_priority: 2}}
  - {name: db02, address: 192.168.13.46, tags: {nosync: no}}
  - {name: db03, address: 192.168.13.47, roles: [etcd], delay: 2h}
vip: 192.168.13.48
durability: async
haproxy: {install: package, version: 3.0.11}
monitoring: {etcd_port: 12381}
postgresql:
  parameters: {archive_mode: off, archive_command: 'wal-g wal-push %p'}
tls: off
etcd: {auth: on}
patroni: {watchdog: off}
