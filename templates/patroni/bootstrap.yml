
# This section allows the node to initialize a cluster. It exists only on this node and only during the first installation.
# quorate removes it when the cluster has been created.
bootstrap:
  dcs:
{{ dcs | yaml_block(indent=4) }}
  initdb:
    - encoding: {{ encoding }}
{%- if libc_locale %}
    # Messages stay in English, because Patroni and quorate read them.
    - locale: 'C.UTF-8'
    - lc-collate: {{ libc_locale }}
    - lc-ctype: {{ libc_locale }}
{%- else %}
    # Sorts by code point, so an upgrade of the C library cannot change the order of an index.
    - locale: 'C.UTF-8'
{%- endif %}
{%- if icu_locale %}
    - locale-provider: 'icu'
    - icu-locale: {{ icu_locale }}
{%- endif %}
    # Detects corrupt pages. pg_rewind requires data checksums or wal_log_hints.
    - 'data-checksums'
    # Without these two options, initdb writes `trust` rules for all local users.
    - auth-local: 'peer'
    - auth-host: 'scram-sha-256'
{%- if wal_dir %}
    - waldir: {{ wal_dir }}
{%- endif %}
