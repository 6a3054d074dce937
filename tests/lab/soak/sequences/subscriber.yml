# After a restore, the subscriber has a position that the cluster has not reached yet. It must not skip the rows up to that position.
cluster: {shape: three, durability: sync, preset: fast}
steps:
  - {do: sql, node: leader, statement: "SELECT pg_logical_emit_message(false, 'a', 'b'), pg_switch_wal() FROM generate_series(1, 6)"}
  - {do: wait, seconds: 5}
  - {do: restore, moment: 0}
  - {do: wait, seconds: 20}
  - {do: sql, node: leader, statement: "SELECT pg_logical_emit_message(false, 'a', 'b'), pg_switch_wal() FROM generate_series(1, 10)"}
