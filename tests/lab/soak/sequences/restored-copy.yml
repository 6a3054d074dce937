# A replica is created from a backup while its Patroni keeps running. It must get its copy of the logical slot.
cluster: {shape: three, durability: sync, preset: fast, settings: {backup.replica_source: repository}}
steps:
  - {do: name, node: replica, as: copied}
  - {do: reinit, node: copied}
  - {do: shell, node: copied, script: "journalctl -u patroni | grep 'Created the replica from backup'"}
