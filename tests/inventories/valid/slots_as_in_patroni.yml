# A mapping from names to slots, as in Patroni's dynamic configuration.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
postgresql:
  parameters: {wal_level: logical}
  databases: [app]
  slots:
    orders: {type: logical, database: app, plugin: pgoutput}
