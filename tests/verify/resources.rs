//! The resources that run out.
