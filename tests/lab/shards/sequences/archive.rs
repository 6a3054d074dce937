//! Backups and WAL archiving after a failover, or with a faulty repository.
