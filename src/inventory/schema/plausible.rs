//! The plausible values of a size or duration, and the unit that a number without one probably has.

use std::path::Path;

use super::{Field, Kind};
use crate::cluster::quantity::{DURATIONS, SIZES, Units, float};
use crate::inventory::quantity::SECOND;

/// A value is plausible up to this factor away from the key's default or example.
const SPREAD: i64 = 16;

/// Returns a number with the unit that brings it closest to a typical amount, unless even that is far away. Amounts are in the
/// smallest unit, and `accepts` gets each candidate.
pub(in crate::inventory) fn with_likely_unit(
    number: i64,
    units: Units,
    typical: &[f64],
    accepts: impl Fn(&str) -> bool,
) -> Option<String> {
    let distance = |amount: f64| typical.iter().map(|one| (amount / one).max(one / amount)).fold(f64::MAX, f64::min);
    let candidates = units.iter().rev().filter(|(name, _)| *name != "us");
    let candidates = candidates.map(|(name, size)| (distance(float(number) * float(*size)), format!("{number}{name}")));
    let near = candidates.filter(|(distance, text)| *distance <= float(2 * SPREAD) && accepts(text));
    near.min_by(|one, other| one.0.total_cmp(&other.0)).map(|(_, text)| text)
}

impl Field {
    /// Reads a size in bytes, or a duration in seconds.
    fn amount(&self, text: &str) -> Option<i64> {
        self.kind.read(text, self.key, Path::new("")).ok()??.downcast_ref().copied()
    }

    fn typical_amounts(&self) -> impl Iterator<Item = i64> {
        [self.default, self.example].into_iter().filter_map(|text| self.amount(text))
    }

    /// Returns whether a size in bytes or a duration in seconds is of the usual magnitude.
    pub(in crate::inventory) fn is_plausible(&self, amount: i64) -> bool {
        self.typical_amounts().any(|typical| amount >= typical / SPREAD)
            && self.typical_amounts().any(|typical| amount <= typical * SPREAD)
    }

    /// Returns the number with a unit that makes it a plausible value of this key.
    pub(in crate::inventory) fn likely_value(&self, number: i64) -> Option<String> {
        let (units, scale) = match self.kind {
            Kind::Seconds(..) => (DURATIONS, SECOND),
            Kind::Bytes(..) => (SIZES, 1),
            _ => return None,
        };
        let typical: Vec<f64> = self.typical_amounts().map(|amount| float(amount * scale)).collect();
        let accepts = |text: &str| self.amount(text).is_some_and(|amount| self.is_plausible(amount));
        let text = with_likely_unit(number, units, &typical, accepts)?;
        Some(if text.ends_with("ms") { self.kind.number(self.amount(&text)?) } else { text })
    }
}
