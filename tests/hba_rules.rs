//! `pg_hba.conf` rules and the client allowlist.
