# Keys and values from pgbouncer.ini.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
pgbouncer:
  pool_mode: transaction
  mode: statement
  max_client_conn: 500
