# Names that PgBouncer reserves or cannot read, and a port of HAProxy.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
pgbouncer:
  primary_port: 5000
  databases: [{name: my shop}, {name: pgbouncer}, {name: old, mode: session}, {name: old}]
postgresql:
  roles: [{name: quorate_pooler}]
