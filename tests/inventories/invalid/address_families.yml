cluster: pg-prod
nodes:
  - {name: db01, address: "2001:db8::45"}
  - {name: db02, address: "2001:db8::46"}
  - {name: db03, address: "2001:db8::47"}
vip: 192.168.13.48
