# Your load balancer. It must forward port 5000 (the leader) and port 5001 (the replicas) to the proxies.
# Its health checks can request /primary and /replica from port 8404 of each proxy.
balancer: {value}
