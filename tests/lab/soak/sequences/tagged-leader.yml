# The leader gets the tag `nofailover`, and then becomes a replica. Its slots must not block VACUUM.
cluster: {shape: three, durability: sync, preset: fast}
steps:
  - {do: name, node: leader, as: former}
  - {do: sql, node: former, statement: "SELECT pg_create_physical_replication_slot('manual')"}
  - {do: tag, node: former, tag: nofailover}
  - {do: expect, exit: 11, text: "has the tag `nofailover`"}
  - {do: switchover}
  - {do: expect, exit: 0}
  - {do: check, moment: 0}
  - {do: until, node: former, query: "SELECT array_agg(slot_name) = '{manual}' FROM pg_replication_slots"}
