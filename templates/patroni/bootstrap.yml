
# This section allows the node to initialize a cluster. It exists only on this node and only during the first installation.
# quorate removes it when the cluster has been created.
bootstrap:
  dcs:
{{ dcs | yaml_block(indent=4) }}
  initdb:
    - encoding: 'UTF8'
    # Sorts by code point, so an upgrade of the C library cannot change the order of an index.
    - locale: 'C.UTF-8'
    # Detects corrupt pages. pg_rewind requires data checksums or wal_log_hints.
    - 'data-checksums'
    # Without these two options, initdb writes `trust` rules for all local users.
    - auth-local: 'peer'
    - auth-host: 'scram-sha-256'
{%- if wal_dir %}
    - waldir: {{ wal_dir }}
{%- endif %}
