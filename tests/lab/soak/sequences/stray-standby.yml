# A standby is promoted by hand, and leaves the highest timeline in the archive. The cluster and its next backup stay on a lower one.
cluster: {shape: three, durability: sync, preset: fast}
steps:
  - {do: name, node: replica, as: stray}
  - {do: pause}
  - {do: promote, node: stray}
  - {do: sql, node: stray, statement: "SELECT pg_switch_wal()"}
  - {do: until, node: stray, query: "SELECT last_archived_wal ~ '^00000002[0-9A-F]{16}$' FROM pg_stat_archiver"}
  - {do: resume}
  - {do: recover}
  - {do: backup}
  - {do: check}
