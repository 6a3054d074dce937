# The host name contains the bucket, so the path is read as another bucket.
cluster: shop
nodes:
  - {name: db01, address: 192.0.2.11}
  - {name: db02, address: 192.0.2.12}
  - {name: db03, address: 192.0.2.13}
vip: 192.0.2.10
backup:
  repository: s3://shop-backups.s3.eu-central-1.amazonaws.com/prod
