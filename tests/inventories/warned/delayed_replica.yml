# Patroni moves the parameter to its recovery settings, so this replica is delayed.
cluster: shop
vip: 192.0.2.10
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - name: db03
    address: 192.0.2.13
    tags: {nofailover: yes, nosync: yes, noloadbalance: yes}
    parameters: {recovery_min_apply_delay: 6h}
