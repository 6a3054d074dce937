# Two leaders fail in turn. The first one returns with the highest LSN, but on a timeline that the cluster has left.
# Later releases of Patroni promote the right replica automatically.
cluster: {shape: three, durability: async, preset: fast, settings: {patroni.version: 4.1.5}}
steps:
  - {do: name, node: leader, as: first}
  - {do: cut, node: first}
  - {do: sql, node: first, statement: "SELECT pg_logical_emit_message(false, 'a', 'b'), pg_switch_wal() FROM generate_series(1, 6)"}
  - {do: until, node: first, query: "SELECT pg_is_in_recovery()"}
  - {do: until, node: leader, query: "SELECT count(*) > 0 FROM pg_stat_replication WHERE usename = 'replicator'"}
  - {do: name, node: leader, as: second}
  - {do: name, node: standby, as: third}
  - {do: sql, node: second, statement: "CREATE TABLE written_by_the_second_leader ()"}
  - {do: until, node: third, query: "SELECT to_regclass('written_by_the_second_leader') IS NOT NULL"}
  - {do: power-off, node: second}
  - {do: heal, node: first}
  - {do: shell, node: third, script: "timeout 300 sh -c 'until etcdctl get /service/lab/leader -w fields | grep -q Count.*0; do sleep 1; done'"}
  - {do: failover, node: first}
  - {do: expect, exit: 5, text: newer timeline}
  - {do: failover, node: third}
  - {do: expect, exit: 0}
  - {do: recover}
  - {do: sql, node: leader, statement: "TABLE written_by_the_second_leader"}
