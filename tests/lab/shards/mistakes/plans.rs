//! Plans for ordinary changes.
