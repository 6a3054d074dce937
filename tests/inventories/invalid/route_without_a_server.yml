cluster: ha
vip: 192.168.13.48
nodes:
  - {name: db01, address: 192.168.13.45}
  - {name: db02, address: 192.168.13.46}
  - {name: db03, address: 192.168.13.47}
durability: async
haproxy:
  routes:
    - {name: current, port: 5002, to: sync}
patroni: {watchdog: off}
