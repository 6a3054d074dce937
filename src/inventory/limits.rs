//! The limits on the size of an inventory and of a secrets file. They allow 5,000 roles and 5,000 databases with their parameters.

/// The size of a file, in bytes.
pub(super) const FILE_BYTES: usize = 4 << 20;
/// The number of keys, values, lists and mappings, after aliases are expanded.
pub(super) const VALUES: usize = 150_000;
/// The number of keys in one mapping.
pub(super) const KEYS: usize = 20_000;
/// The total size of all keys and values in bytes, after aliases are expanded.
pub(super) const EXPANDED_BYTES: usize = 16 << 20;
/// The levels of nesting.
pub(super) const DEPTH: usize = 24;
/// The entries of `nodes` and `keepalived.order` that are validated. A longer list is an error.
pub(super) const NODE_ENTRIES: usize = 100;
/// The number of errors after which the rest of a file is not read.
pub(super) const ERRORS: usize = 1000;
