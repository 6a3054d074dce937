# yaml-language-server: $schema=../schema/quorate.schema.json
# Three nodes and a VIP on IPv6. All nodes and the VIP must have the same address family.
# The cluster tolerates the loss of any one host.
#
#   quorate init --vip 2001:db8:13::48 2001:db8:13::45 2001:db8:13::46 2001:db8:13::47
cluster: pg-prod
nodes:
  - {name: db01, address: "2001:db8:13::45"}
  - {name: db02, address: "2001:db8:13::46"}
  - {name: db03, address: "2001:db8:13::47"}
vip: "2001:db8:13::48"
