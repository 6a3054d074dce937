cluster: pg-prod
nodes:
  - {name: db01, address: 192.168.13.11}
  - {name: db02, address: 192.168.13.12, interface: ens192}
  - {name: db03, address: 192.168.13.13, roles: [etcd], tags: {nofailover: yes}, parameters: {work_mem: 8MB}}
vip: none
keepalived: {order: [db01]}
timings: {advert_interval: 2s}
