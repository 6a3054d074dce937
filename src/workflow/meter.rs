//! Turns the reports of a job into a rate and a remaining time.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use crate::health::age;
use crate::host::Host;
use crate::message::{Message, msg};
use crate::observe::{Event, Events, Transfer};
use crate::protocol::JobProgress;

const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// The rate is the average over this period.
const RATE_WINDOW: Duration = Duration::from_secs(60);

const MIB: u64 = 1 << 20;

/// Computes the rate of a phase from its recent reports.
#[derive(Default)]
pub(super) struct Meter {
    host: String,
    phase: String,
    samples: VecDeque<(Instant, u64)>,
}

impl Meter {
    pub(super) fn new(host: &Host) -> Self {
        Self { host: host.name.to_string(), ..Self::default() }
    }

    /// Shows the progress, unless it was just shown.
    pub(super) fn report(&mut self, events: &Events, progress: &JobProgress) {
        if let Some(transfer) = self.measure(progress, Instant::now()) {
            events.send(Event::Progress(transfer));
        }
    }

    /// Returns `None` if the previous report of this phase is recent.
    fn measure(&mut self, progress: &JobProgress, now: Instant) -> Option<Transfer> {
        if self.phase != progress.phase {
            self.phase.clone_from(&progress.phase);
            self.samples.clear();
        }
        if self.samples.back().is_some_and(|(time, _)| now - *time < REPORT_INTERVAL) {
            return None;
        }
        let bytes_done = progress.bytes_done.unwrap_or_default();
        self.samples.retain(|(time, _)| now - *time <= RATE_WINDOW);
        let rate = self.samples.front().and_then(|(time, bytes)| {
            u64::try_from(u128::from(bytes_done.saturating_sub(*bytes)) * 1000 / (now - *time).as_millis().max(1)).ok()
        });
        self.samples.push_back((now, bytes_done));
        let remaining = progress.bytes_total.map(|total| total.saturating_sub(bytes_done));
        let transfer = Transfer {
            host: self.host.clone(),
            phase: progress.phase.clone(),
            bytes_done,
            bytes_total: progress.bytes_total,
            bytes_per_second: rate,
            remaining_seconds: remaining.zip(rate).and_then(|(remaining, rate)| remaining.checked_div(rate)),
            text: Message::default(),
        };
        Some(Transfer { text: describe(&transfer), ..transfer })
    }
}

fn describe(transfer: &Transfer) -> Message {
    let (done, total) = (transfer.bytes_done / MIB, transfer.bytes_total.map(|total| total / MIB));
    let amount = match (transfer.phase.as_str(), total) {
        ("restore", Some(total)) => msg!("{done} of {total} MiB restored"),
        ("replay", Some(total)) => msg!("{done} of {total} MiB of WAL replayed"),
        ("copy" | "transfer", Some(total)) => msg!("{done} of {total} MiB copied"),
        ("load", Some(total)) => msg!("{done} of {total} MiB loaded"),
        ("rebuild", Some(total)) => msg!("{done} of {total} MiB of indexes rebuilt"),
        ("dump", _) => msg!("{done} MiB of the dump written"),
        ("replay", None) => return msg!("starting recovery"),
        _ => return msg!("searching the WAL for the recovery target"),
    };
    let rate = transfer
        .bytes_per_second
        .map(|rate| Message::verbatim(format!("{}.{} MiB/s", rate / MIB, rate % MIB * 10 / MIB)));
    let remaining = transfer.remaining_seconds.map(|seconds| msg!("about {time} remaining", time = age(seconds)));
    Message::list([amount].into_iter().chain(rate).chain(remaining))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remaining_time_follows_the_recent_rate() {
        let (mut meter, start) = (Meter::default(), Instant::now());
        let mut report = |phase: &str, seconds, mebibytes: u64| {
            let progress = JobProgress {
                phase: phase.to_owned(),
                bytes_done: Some(mebibytes * MIB),
                bytes_total: Some(900 * MIB),
            };
            meter
                .measure(&progress, start + Duration::from_secs(seconds))
                .map(|transfer| transfer.text.english().to_owned())
        };
        // A run that attaches to a job does not count the earlier work as its own rate.
        assert_eq!(report("restore", 0, 300).unwrap(), "300 of 900 MiB restored");
        assert_eq!(report("restore", 1, 310), None);
        assert_eq!(report("restore", 10, 450).unwrap(), "450 of 900 MiB restored, 15.0 MiB/s, about 30 s remaining");
        assert_eq!(report("restore", 65, 450).unwrap(), "450 of 900 MiB restored, 0.0 MiB/s");
        assert_eq!(report("replay", 66, 16).unwrap(), "16 of 900 MiB of WAL replayed");
    }
}
