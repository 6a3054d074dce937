//! An outdated inventory.
