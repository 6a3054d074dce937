# A reload leaves the writer's session in an old HAProxy process. Then the leader's Patroni hangs, and PostgreSQL keeps accepting writes.
cluster: {shape: three, durability: async, preset: fast}
steps:
  - {do: apply, key: haproxy.timeout_client, value: 1000s}
  - {do: expect, exit: 0}
  - {do: freeze, daemon: patroni, node: leader}
  - {do: wait, seconds: 60}
