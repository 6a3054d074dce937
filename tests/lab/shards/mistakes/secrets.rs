//! A lost secrets file.
