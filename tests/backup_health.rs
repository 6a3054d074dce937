//! Findings about backups.
