//! Numbers and their units, as PostgreSQL's own reader (`guc.c`) takes them.

use super::ParameterValue;

/// Units with what they are in the smallest, largest first. Upper and lower case count.
pub type Units = &'static [(&'static str, i64)];

/// Units of sizes; the smallest is a byte.
pub const SIZES: Units = &[("TB", 1 << 40), ("GB", 1 << 30), ("MB", 1 << 20), ("kB", 1 << 10), ("B", 1)];

/// Units of durations; the smallest is a microsecond.
pub const DURATIONS: Units =
    &[("d", 86_400_000_000), ("h", 3_600_000_000), ("min", 60_000_000), ("s", 1_000_000), ("ms", 1000), ("us", 1)];

/// What `pg_settings` says about a parameter, apart from its value.
#[derive(Debug, Clone, Copy)]
pub struct ParameterDefinition {
    /// The name in lower case.
    pub name: &'static str,
    /// The type, such as `integer`.
    pub kind: &'static str,
    /// The unit of a number without one.
    pub unit: &'static str,
    /// Whether only a start of the server reads a new value.
    pub needs_restart: bool,
}

impl ParameterValue {
    /// Returns the whole number that it is, if it has no unit.
    pub fn whole(&self) -> Option<i64> {
        whole(&self.to_string(), "")
    }

    /// Returns the bytes that it means for a parameter that counts pages of 8 kB, as `shared_buffers` does.
    pub fn bytes_of_pages(&self) -> Option<u64> {
        u64::try_from(whole(&self.to_string(), "8kB")?).ok()?.checked_mul(8192)
    }

    /// Returns the size in bytes of a parameter whose unit is megabytes, such as `max_wal_size`.
    pub fn bytes_of_megabytes(&self) -> Option<u64> {
        u64::try_from(whole(&self.to_string(), "MB")?).ok()?.checked_mul(1 << 20)
    }
}

/// Reads a whole number in the parameter's own unit (none: `""`).
pub fn whole(text: &str, own: &str) -> Option<i64> {
    number(text, true, own)?.to_string().parse().ok()
}

/// Reads a number in the parameter's own unit; `whole`: it takes none with a fraction.
pub fn number(text: &str, whole: bool, own: &str) -> Option<f64> {
    let (number, rest) = split(text, whole)?;
    let word = rest.trim_ascii();
    if word.is_empty() {
        // PostgreSQL would round 100.5 connections; whoever wrote that meant something else.
        return Some(number).filter(|number| !whole || number.fract() == 0.0);
    }
    let (units, own) = units(own)?;
    let mut smaller = units.iter().skip_while(|(name, _)| *name != word).map(|(_, unit)| float(*unit));
    let size = number * smaller.next()?;
    // A fraction counts as far as the next smaller unit does.
    let size = smaller.next().map_or(size, |step| (size / step).round_ties_even() * step) / own;
    Some(if whole { size.round_ties_even() } else { size })
}

/// Splits a text behind the number that it begins with, as C's `strtol` and `strtod` read it.
pub fn split(text: &str, whole: bool) -> Option<(f64, &str)> {
    let text = text.trim_ascii_start();
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
    let run = |text: &str, radix| text.find(|c: char| !c.is_digit(radix)).unwrap_or(text.len());
    let based = |digits: &'_ str, radix| {
        let (number, _) = digits.split_at_checked(run(digits, radix))?;
        Some(sign * f64::from(u32::from_str_radix(number, radix).ok()?))
    };
    if let Some(hexadecimal) = digits.strip_prefix("0x").filter(|_| whole) {
        return Some((based(hexadecimal, 16)?, hexadecimal.get(run(hexadecimal, 16)..)?));
    }
    let octal = digits.get(run(digits, 8)..)?;
    if whole && digits.starts_with('0') && !octal.starts_with(['.', 'e', 'E']) {
        return Some((based(digits, 8)?, octal));
    }
    let mut end = run(digits, 10);
    if let Some(fraction) = digits.get(end..)?.strip_prefix('.').filter(|fraction| run(fraction, 10) > 0) {
        end += 1 + run(fraction, 10);
    }
    if let Some(power) = digits.get(end..)?.strip_prefix(['e', 'E']) {
        let bare = power.strip_prefix(['-', '+']).unwrap_or(power);
        if run(bare, 10) > 0 {
            end += 1 + power.len() - bare.len() + run(bare, 10);
        }
    }
    let (number, rest) = digits.split_at_checked(end)?;
    Some((sign * number.parse::<f64>().ok()?, rest))
}

/// Returns the units that a parameter with a unit of its own takes, and what its own is in the smallest; `8kB` and `16MB` are such units too.
pub fn units(own: &str) -> Option<(Units, f64)> {
    let name = own.trim_start_matches(|c: char| c.is_ascii_digit());
    let count: i64 = own.strip_suffix(name)?.parse().unwrap_or(1);
    [SIZES, DURATIONS]
        .into_iter()
        .find_map(|units| units.iter().find(|(unit, _)| *unit == name).map(|(_, size)| (units, float(count * size))))
}

/// Returns a unit's size for sums with fractions.
#[expect(clippy::cast_precision_loss, reason = "no unit has more digits than a float keeps")]
pub const fn float(unit: i64) -> f64 {
    unit as f64
}
