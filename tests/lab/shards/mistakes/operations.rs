//! Operations that an operator expects to work.
