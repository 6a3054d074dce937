# Clients list the addresses of all proxies in their connection string.
# Port 5000 routes to the leader, and port 5001 to the replicas.
vip: {value}
