# A replica that has missed a timeline is promoted. It must not use that timeline's number again, or archiving fails.
cluster: {shape: three, durability: sync, preset: fast}
steps:
  - {do: name, node: leader, as: first}
  - {do: name, node: standby, as: second}
  - {do: name, node: replica, as: absent}
  - {do: stop, daemon: patroni, node: absent}
  - {do: shell, node: first, script: "patronictl switchover --force"}
  - {do: until, node: second, query: "SELECT count(*) = 1 FROM pg_stat_replication WHERE sync_state = 'sync'"}
  - {do: sql, node: second, statement: "SELECT pg_switch_wal()"}
  - {do: until, node: second, query: "SELECT last_archived_wal ~ '^00000002[0-9A-F]{16}$' FROM pg_stat_archiver"}
  - {do: stop, daemon: patroni, node: first}
  - {do: stop, daemon: patroni, node: second}
  - {do: heal, node: absent}
  - {do: until, node: absent, query: "SELECT pg_is_in_recovery()"}
  - {do: wait, seconds: 30}
  - {do: failover, node: absent}
  - {do: sql, node: absent, statement: "SELECT pg_switch_wal()"}
