# The URL of a bucket, as a browser shows it.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
backup:
  repository: https://s3.eu-central-1.amazonaws.com/shop-backups
