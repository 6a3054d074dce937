//! Compatibility with earlier releases. `README.md` describes the fixtures.

mod files;
mod unfinished;
mod verify;
