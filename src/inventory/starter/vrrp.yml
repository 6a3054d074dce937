
# keepalived:
#   router_id: 51          # must be unique on the network; default: the last byte of the VIP
