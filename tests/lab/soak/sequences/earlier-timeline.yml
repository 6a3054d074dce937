# A restore to a time before a switchover writes a history file whose LSNs are out of order. The next restore must follow it.
cluster: {shape: three, durability: sync, preset: fast}
steps:
  - {do: backup}
  - {do: sql, node: leader, statement: "SELECT pg_logical_emit_message(false, 'soak', ''), pg_switch_wal() FROM generate_series(1, 12)"}
  - {do: switchover}
  - {do: recover}
  - {do: restore, moment: 4}
  - {do: check, moment: 0}
