//! The predefined roles of PostgreSQL that can have members.

/// Each role with the first supported major version that has it.
pub const PREDEFINED_ROLES: [(&str, u16); 15] = [
    ("pg_checkpoint", 15),
    ("pg_create_subscription", 16),
    ("pg_execute_server_program", 13),
    ("pg_maintain", 17),
    ("pg_monitor", 13),
    ("pg_read_all_data", 14),
    ("pg_read_all_settings", 13),
    ("pg_read_all_stats", 13),
    ("pg_read_server_files", 13),
    ("pg_signal_autovacuum_worker", 18),
    ("pg_signal_backend", 13),
    ("pg_stat_scan_tables", 13),
    ("pg_use_reserved_connections", 16),
    ("pg_write_all_data", 14),
    ("pg_write_server_files", 13),
];
