//! The build of quorate that the hosts' state names as its writer.
//!
//! Only the program knows its commit. If the library contained it, cargo would recompile the library after every commit.

use std::sync::OnceLock;

static BUILD: OnceLock<&'static str> = OnceLock::new();

/// Sets the text of [`build`]. The program calls this once, at its start.
pub fn set_build(text: &'static str) {
    BUILD.get_or_init(|| text);
}

/// Returns the version and the commit, as `quorate --version` prints them. A test of the library has only the version.
pub fn build() -> &'static str {
    BUILD.get().copied().unwrap_or(env!("CARGO_PKG_VERSION"))
}
