# The virtual IP address for clients. Port 5000 routes to the leader, and port 5001 to the replicas.
# The order of the nodes is their priority for holding the VIP.
vip: {value}
