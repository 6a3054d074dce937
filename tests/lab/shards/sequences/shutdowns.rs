//! Shutdowns of a leader that something blocks.
