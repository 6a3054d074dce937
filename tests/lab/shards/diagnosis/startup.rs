//! Whether each node could reload its configuration, start again and become the leader.
