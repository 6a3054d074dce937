//! What wrong bytes look like: it tells an error page from a broken line from another file.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use flate2::read::MultiGzDecoder;

use crate::message::{Phrase, phrase};

/// Whether a text begins as a web page does.
pub(super) fn is_page(bytes: &[u8]) -> bool {
    let start: Vec<u8> = bytes.iter().copied().skip_while(u8::is_ascii_whitespace).take(14).collect();
    let start = start.to_ascii_lowercase();
    start.starts_with(b"<!doctype html") || start.starts_with(b"<html")
}

/// Describes a file whose checksum is not the pinned one, if its content gives a clue.
pub(super) fn looks_like(path: &Path) -> Option<Phrase> {
    let mut start = Vec::new();
    File::open(path).ok()?.take(64).read_to_end(&mut start).ok()?;
    if start.is_empty() {
        return Some(phrase!("the file is empty"));
    }
    if is_page(&start) {
        return Some(phrase!("the file is a web page (HTML)"));
    }
    if start.starts_with(&[0x1f, 0x8b]) {
        let file = File::open(path).ok()?;
        return Some(match std::io::copy(&mut MultiGzDecoder::new(file), &mut std::io::sink()) {
            Ok(_) => phrase!("the file is a different archive"),
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => phrase!("the file is truncated"),
            Err(_) => phrase!("the file is a damaged archive"),
        });
    }
    let is_text = start.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    is_text.then_some(phrase!("the file is plain text"))
}
