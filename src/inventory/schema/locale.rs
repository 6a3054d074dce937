//! The notation of locales and encodings.

use super::words::{Refusal, refuse};
use crate::cluster::{Encoding, LocaleName};
use crate::inventory::diagnostic::Code;
use crate::message::{Message, msg};

pub(super) fn encoding(text: &str) -> Result<Encoding, Refusal> {
    if let Some(encoding) = Encoding::parse(text) {
        return Ok(encoding);
    }
    let choices: Vec<&str> = Encoding::all().map(Encoding::as_str).collect();
    let help = Message::sentences([
        msg!("For clients that use an encoding such as SJIS, keep `UTF8` and set `client_encoding`."),
        msg!("Valid values: {choices}.", choices = choices.join(", ")),
    ]);
    refuse(Code::LOCALE, msg!("the encoding is not supported for a database"), help)
}

/// Accepts the names of both providers. Only a host can tell whether the locale exists.
pub(super) fn locale(text: &str) -> Result<(), Refusal> {
    let name = LocaleName::of(text);
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let is_valid = match name.language() {
        Some(language) => {
            (2..=3).contains(&language.len())
                && language.bytes().all(|byte| byte.is_ascii_lowercase())
                && name.base.split(['_', '-']).chain(name.modifier).all(is_word)
        }
        None => name.base == "C" && name.modifier.is_none(),
    };
    if !is_valid || text.len() > 100 {
        let help = msg!(
            "Write a locale such as `ja_JP.UTF-8` or `C`. With `locale_provider: icu`, write a language tag such as `ja-JP`."
        );
        return refuse(Code::LOCALE, msg!("expected a locale name"), help);
    }
    name.codeset.map_or(Ok(()), |codeset| encoding(codeset).map(drop))
}
