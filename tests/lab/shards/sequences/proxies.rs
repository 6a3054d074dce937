//! Sessions through HAProxy after a reload and a change of the leader.
