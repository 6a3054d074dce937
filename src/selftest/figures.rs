//! Evaluates the log of a client that inserts one number after another.

use std::collections::BTreeSet;

/// A longer pause between two acknowledged writes counts as an outage.
const OUTAGE_MS: u64 = 500;

/// The results of a client's writes during a period.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Figures {
    /// The number of attempted writes.
    pub tries: usize,
    /// The writes that had no effect.
    pub failed: usize,
    /// The writes whose result the client did not learn.
    pub unknown: usize,
    /// The pauses of more than half a second between acknowledged writes.
    pub outages: usize,
    /// The longest pause, in milliseconds.
    pub gap_ms: u64,
    /// The numbers that were acknowledged.
    pub acked: BTreeSet<u64>,
}

impl Figures {
    /// Reads lines of the form `MILLISECONDS NUMBER acked|failed|unknown …`. Other lines are ignored.
    pub fn of(lines: &[String]) -> Self {
        let mut figures = Self::default();
        let mut last = None;
        for line in lines {
            let words: Vec<&str> = line.split(' ').collect();
            let [at, number, verdict, ..] = words[..] else { continue };
            let (Ok(at), Ok(number)) = (at.parse::<u64>(), number.parse::<u64>()) else { continue };
            figures.tries += 1;
            match verdict {
                "acked" => {
                    let gap = at.saturating_sub(last.replace(at).unwrap_or(at));
                    figures.gap_ms = figures.gap_ms.max(gap);
                    figures.outages += usize::from(gap > OUTAGE_MS);
                    figures.acked.insert(number);
                }
                "failed" => figures.failed += 1,
                _ => figures.unknown += 1,
            }
        }
        figures
    }

    /// Returns the acknowledged numbers that are not among `rows`.
    pub fn missing_from(&self, rows: &BTreeSet<u64>) -> Vec<u64> {
        self.acked.difference(rows).copied().collect()
    }
}
