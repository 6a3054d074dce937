//! Numbers with units: sizes (1024 each, as PostgreSQL counts), durations, and whole numbers.

use crate::cluster::quantity::{DURATIONS, SIZES, Units};
use crate::message::{Message, msg};

/// Why a text is no number of its kind.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Wrong {
    /// The reason, as a clause.
    pub(super) reason: Message,
    /// What to write, as complete sentences. Empty if there is no specific advice.
    pub(super) help: Message,
}

/// Microseconds, which durations are counted in.
pub(super) const SECOND: i64 = 1_000_000;

/// A number as a fraction: `1.5` is 15 and 10.
type Decimal = (i64, i64);

/// A size in bytes. As in PostgreSQL, a fraction of a byte is dropped.
pub(super) fn bytes(text: &str) -> Result<i64, Wrong> {
    let ((number, divisor), unit) = split(text)?;
    let lower = unit.to_ascii_lowercase().replace("ib", "b");
    let is_unit = |name: &str| [lower.clone(), format!("{lower}b")].contains(&name.to_ascii_lowercase());
    let factor = SIZES.iter().find(|(name, _)| is_unit(name)).map(|(_, factor)| *factor);
    let help = msg!("Write a whole number with the unit kB, MB, GB or TB.");
    if divisor > 1 && factor == Some(1) {
        return Err(Wrong { reason: msg!("fractions are not allowed"), help });
    }
    Ok(scaled(number, unit, factor, help)? / divisor)
}

/// A duration in seconds.
pub(super) fn seconds(text: &str) -> Result<i64, Wrong> {
    let ((number, divisor), unit) = split(text)?;
    let lower = unit.to_ascii_lowercase();
    let (unit, times) = match lower.as_str() {
        "" | "sec" | "secs" | "second" | "seconds" => ("s", 1),
        "mins" | "minute" | "minutes" => ("min", 1),
        "hr" | "hrs" | "hour" | "hours" => ("h", 1),
        "day" | "days" => ("d", 1),
        "w" | "week" | "weeks" => ("d", 7),
        other => (other, 1),
    };
    if unit == "m" && divisor == 1 {
        let help = msg!("For minutes, write `{number}min`. For months, write a number of days, such as `90d`.");
        return Err(Wrong { reason: msg!("the unit `m` could mean minutes or months"), help });
    }
    let factor = DURATIONS.iter().find(|(name, _)| *name == unit).map(|(_, size)| size * times);
    let microseconds = scaled(number, unit, factor, msg!("Write a whole number with the unit s, min, h or d."))?;
    if microseconds % divisor != 0 || microseconds / divisor % SECOND != 0 {
        let help = msg!("Write a whole number of seconds.");
        return Err(Wrong { reason: msg!("fractions of a second are not allowed"), help });
    }
    Ok(microseconds / divisor / SECOND)
}

/// A whole number.
pub(super) fn integer(text: &str) -> Result<i64, Wrong> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(wrong(msg!("the value must consist of digits")));
    }
    if digits.len() > 1 && digits.starts_with('0') {
        return Err(wrong(msg!("the number begins with 0, which some YAML parsers read as octal")));
    }
    text.parse().map_err(|_| too_large())
}

fn wrong(reason: Message) -> Wrong {
    Wrong { reason, help: Message::default() }
}

fn too_large() -> Wrong {
    wrong(msg!("the number is too large"))
}

fn split(text: &str) -> Result<(Decimal, &str), Wrong> {
    let digits = |text: &str| text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (whole, rest) = text.split_at(digits(text));
    if whole.is_empty() {
        return Err(wrong(msg!("the value does not begin with a digit")));
    }
    if whole.len() > 1 && whole.starts_with('0') {
        return Err(wrong(msg!("the number has a leading 0")));
    }
    // Three digits after the dot could be a group of thousands, as in `1.024MB`.
    let decimals = rest.strip_prefix('.').filter(|decimals| matches!(digits(decimals), 1 | 2));
    let (fraction, unit) = decimals.map_or(("", rest), |decimals| decimals.split_at(digits(decimals)));
    let number = format!("{whole}{fraction}").parse().map_err(|_| too_large())?;
    let divisor = fraction.bytes().fold(1, |divisor, _| divisor * 10);
    Ok(((number, divisor), unit.strip_prefix(' ').unwrap_or(unit)))
}

fn scaled(number: i64, unit: &str, factor: Option<i64>, help: Message) -> Result<i64, Wrong> {
    let Some(factor) = factor else {
        let reason = if unit.starts_with('.') {
            msg!("fractions are not allowed")
        } else {
            msg!("unknown unit `{unit}`", unit = super::tree::show(unit))
        };
        return Err(Wrong { reason, help });
    };
    number.checked_mul(factor).ok_or_else(too_large)
}

/// Seconds with the largest unit that divides them.
pub(super) fn show_seconds(seconds: i64) -> String {
    show(seconds * SECOND, DURATIONS)
}

/// Bytes with the largest unit that divides them.
pub(super) fn show_bytes(bytes: i64) -> String {
    show(bytes, SIZES)
}

fn show(number: i64, units: Units) -> String {
    units
        .iter()
        .find(|(_, factor)| number != 0 && number % factor == 0)
        .map_or_else(|| number.to_string(), |(name, factor)| format!("{}{name}", number / factor))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_and_durations_are_read_and_shown_in_their_units() {
        for (text, number) in [("16MB", 16 << 20), ("2GB", 2 << 30), ("2 GiB", 2 << 30), ("512kb", 512 << 10), ("7", 7)]
        {
            assert_eq!(bytes(text), Ok(number), "{text}");
        }
        for (text, number) in [("30s", 30), ("15min", 900), ("8h", 28_800), ("1d", 86_400), ("45", 45)] {
            assert_eq!(seconds(text), Ok(number), "{text}");
        }
        for bad in ["", "MB", "1.5", "1.024GB", "9999999999999GB", "99999999999999999999", "-1", "1 0", "０", "010"] {
            assert!(bytes(bad).is_err() && seconds(bad).is_err(), "{bad:?} was accepted");
        }
        assert!(seconds("5m").unwrap_err().help.english().starts_with("For minutes, write `5min`."));
        assert_eq!(
            (show_seconds(28_800), show_bytes(2 << 30), show_seconds(90)),
            ("8h".into(), "2GB".into(), "90s".into())
        );
    }

    #[test]
    fn integers_are_plain_digits() {
        assert_eq!(integer("5432"), Ok(5432));
        assert_eq!(integer("-1"), Ok(-1));
        for bad in ["0755", "1_000", "0x1f", "1e3", "", "-", "99999999999999999999"] {
            assert!(integer(bad).is_err(), "{bad:?} was accepted");
        }
    }
}
