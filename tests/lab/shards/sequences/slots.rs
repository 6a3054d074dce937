//! Replication slots after changes of tags and roles.
