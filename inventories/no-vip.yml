# yaml-language-server: $schema=../schema/quorate.schema.json
# Three nodes without a VIP, for separate subnets or a network that does not let an address move
# between hosts. Each node runs etcd, PostgreSQL and HAProxy. The cluster tolerates the loss of any one host.
#
#   quorate init --vip none 10.20.1.11 10.20.2.11 10.20.3.11
cluster: pg-prod
nodes:
  - {name: db01, address: 10.20.1.11}
  - {name: db02, address: 10.20.2.11}
  - {name: db03, address: 10.20.3.11}

# Clients list all proxies, and libpq tries them in order:
#   host=10.20.1.11,10.20.2.11,10.20.3.11 port=5000 connect_timeout=3
vip: none

# To use your own load balancer, also set its IPv4 address or DNS name. It must forward the ports 5000
# and 5001 to the nodes, and can check them with `GET /primary` and `GET /replica` on port 8404.
# balancer: db.example.com
