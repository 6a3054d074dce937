# The launcher of pg_cron waits for the synchronous standby of an isolated leader, and ignores the request to shut down meanwhile.
cluster:
  shape: three
  durability: sync
  preset: fast
  settings: {postgresql.databases.0.extensions: [pg_cron]}
steps:
  - {do: sql, node: leader, statement: "SELECT cron.schedule('1 seconds', 'SELECT 1')"}
  - {do: until, node: leader, query: "SELECT count(*) > 0 FROM cron.job_run_details"}
  - {do: name, node: leader, as: former}
  - {do: cut, node: former}
  - {do: wait, seconds: 45}
  - {do: recover}
  - {do: shell, node: former, script: "journalctl -u patroni | sed -n '/Forcing an immediate shutdown/,$p' | grep 'postgres: lab: pg_cron launcher'"}
