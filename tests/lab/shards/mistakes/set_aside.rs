//! Data that quorate set aside.
