//! Checks of the project itself: imports, documents, translations, stable names and packaging.

mod documents;
mod fingerprint;
mod interface;
pub(crate) mod modules;
mod packaging;
mod protocol;
mod resume;
mod shell;
mod translations;
