# The server cannot load an extension that was built for PostgreSQL 17.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
postgresql:
  version: 16
  packages: pgdg
  extensions: [{name: hypopg, package: postgresql-17-hypopg}]
