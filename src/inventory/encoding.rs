//! Detects the character encoding of an inventory or a secrets file, and decodes it.

use encoding_rs::{EUC_JP, Encoding, SHIFT_JIS, UTF_8, UTF_16BE, UTF_16LE};

/// Replaces the bytes that cannot be decoded. It is harmless in a comment; the YAML reader rejects it in a key or a value.
pub(super) const UNDECODED: char = char::REPLACEMENT_CHARACTER;

/// Returns the encoding of a file, or `None` if it cannot be determined with confidence.
///
/// A statistical detector always guesses, and a wrong guess changes a password. These files have too little text for one.
pub(super) fn detect(bytes: &[u8]) -> Option<&'static Encoding> {
    let read = |encoding: &'static Encoding| encoding.decode_without_bom_handling_and_without_replacement(bytes);
    if let Some((encoding, _)) = Encoding::for_bom(bytes) {
        return read(encoding).map(|_| encoding);
    }
    if bytes.contains(&0) {
        let is_yaml = |text: &str| text.contains(": ") && !text.contains('\0');
        let utf16 = [UTF_16LE, UTF_16BE].into_iter().find(|encoding| read(encoding).is_some_and(|text| is_yaml(&text)));
        if utf16.is_some() {
            return utf16;
        }
    }
    if read(UTF_8).is_some() {
        return Some(UTF_8);
    }
    // Japanese text in UTF-8 is often valid Shift_JIS too, so a file that mixes the two must not be read as Shift_JIS.
    let is_utf8 = |line: &[u8]| str::from_utf8(line).is_ok_and(|line| line.chars().any(|c| c.len_utf8() > 2));
    if bytes.split(|byte| *byte == b'\n').any(is_utf8) {
        return None;
    }
    match read(EUC_JP) {
        // Chinese and Korean text is valid EUC-JP too, but contains no kana.
        Some(text) => text.contains(|c| matches!(c, 'ぁ'..='ヶ')).then_some(EUC_JP),
        // Kana and the common kanji begin with these bytes. Accented Latin letters do not.
        None => {
            (read(SHIFT_JIS).is_some() && bytes.iter().any(|byte| matches!(byte, 0x81..=0x9f))).then_some(SHIFT_JIS)
        }
    }
}

/// Decodes a file. A byte order mark is kept as U+FEFF.
///
/// If the encoding is unknown, lines that are valid UTF-8 are kept. In the other lines, [`UNDECODED`] replaces every byte outside ASCII.
pub(super) fn decode(bytes: &[u8]) -> String {
    if let Some(encoding) =
        detect(bytes).or_else(|| Some(Encoding::for_bom(bytes)?.0).filter(|by_mark| *by_mark != UTF_8))
    {
        return encoding.decode_without_bom_handling(bytes).0.into_owned();
    }
    let (mark, bytes) = bytes.strip_prefix("\u{feff}".as_bytes()).map_or(("", bytes), |rest| ("\u{feff}", rest));
    let mut text = mark.to_owned();
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        match str::from_utf8(line) {
            Ok(line) => text.push_str(line),
            Err(_) => text.extend(line.iter().map(|&byte| if byte.is_ascii() { char::from(byte) } else { UNDECODED })),
        }
    }
    text
}

/// Encodes text for a file. Returns `None` if the encoding is unknown and the text is not ASCII, or if the encoding lacks a character.
pub(super) fn encode(text: &str, encoding: Option<&'static Encoding>) -> Option<Vec<u8>> {
    match encoding {
        Some(encoding) if encoding == UTF_16LE => Some(text.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        Some(encoding) if encoding == UTF_16BE => Some(text.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        Some(encoding) => {
            let (bytes, _, lacks_a_character) = encoding.encode(text);
            (!lacks_a_character).then(|| bytes.into_owned())
        }
        None => text.is_ascii().then(|| text.as_bytes().to_vec()),
    }
}

/// Splits a file into lines without decoding it. Each line keeps its line feed.
pub(super) fn raw_lines<'a>(bytes: &'a [u8], encoding: Option<&'static Encoding>) -> Vec<&'a [u8]> {
    let feed = encode("\n", encoding).unwrap_or_else(|| vec![b'\n']);
    let (mut lines, mut start) = (Vec::new(), 0);
    for (index, _) in bytes.chunks(feed.len()).enumerate().filter(|(_, unit)| *unit == feed) {
        let end = (index + 1) * feed.len();
        lines.extend(bytes.get(start..end));
        start = end;
    }
    lines.extend(bytes.get(start..).filter(|rest| !rest.is_empty()));
    lines
}
