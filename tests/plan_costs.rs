//! A plan states its costs.
