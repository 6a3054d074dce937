//! The polling loop that all waits use.

use std::time::Duration;

use tokio::time::Instant;

use super::error::ApplyError;
use super::step::waiting_for;
use crate::health::Finding;
use crate::host::{Fleet, HostError};
use crate::message::Message;
use crate::observe::{Event, Events, millis, pause_after};

/// The pause between two attempts.
#[derive(Clone, Copy)]
pub(crate) enum Pace {
    /// A fixed number of milliseconds.
    Millis(u64),
    /// As long as the attempt took, within the bounds of [`pause_after`].
    Adaptive,
}

/// The result of one attempt.
pub(crate) enum Attempt<T> {
    /// The wait ends with this value.
    Done(T),
    /// The wait continues. It returns this value if the time limit has passed.
    Pending(T),
}

impl<T> Attempt<T> {
    pub(crate) const fn done_if(done: bool, value: T) -> Self {
        if done { Self::Done(value) } else { Self::Pending(value) }
    }
}

/// The clock of one wait.
pub(crate) struct Timer {
    started: Instant,
    /// The time that counts toward the limit, up to `counted_until`.
    spent: Duration,
    counted_until: Instant,
    /// Whether the current attempt has seen progress.
    progressed: bool,
    reported: Instant,
}

impl Timer {
    /// Returns the time since the wait started.
    pub(crate) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Returns the time that has counted toward the limit.
    pub(crate) const fn spent(&self) -> Duration {
        self.spent
    }

    /// Excludes the time from the end of the previous attempt to the end of this one, because the cluster made progress in it.
    pub(crate) fn extend(&mut self) {
        self.progressed = true;
    }

    /// Makes the whole limit available again.
    pub(crate) fn reset(&mut self) {
        self.spent = Duration::ZERO;
        self.extend();
    }

    /// Returns true once per `interval`, when the next progress report is due.
    pub(crate) fn report_due(&mut self, interval: Duration) -> bool {
        let due = self.reported.elapsed() > interval;
        if due {
            self.reported = Instant::now();
        }
        due
    }

    /// Tells the user which findings the wait is still blocked by.
    pub(crate) fn report(&self, events: &Events, until: &Message, missing: &[Finding]) {
        let missing = missing.iter().map(|finding| finding.text.clone()).collect();
        events.send(Event::Waiting { until: until.clone(), missing, ms: millis(self.elapsed()) });
    }
}

/// Repeats `attempt` until it is done or fails, or `limit` has passed. There is always at least one attempt.
pub(crate) async fn poll<T>(
    limit: Duration,
    pace: Pace,
    mut attempt: impl AsyncFnMut(&mut Timer) -> Result<Attempt<T>, ApplyError>,
) -> Result<T, ApplyError> {
    let started = Instant::now();
    let mut timer =
        Timer { started, spent: Duration::ZERO, counted_until: started, progressed: false, reported: started };
    loop {
        let attempted = Instant::now();
        let last = match attempt(&mut timer).await? {
            Attempt::Done(value) => return Ok(value),
            Attempt::Pending(value) => value,
        };
        let interval = std::mem::replace(&mut timer.counted_until, Instant::now()).elapsed();
        if !std::mem::take(&mut timer.progressed) {
            timer.spent += interval;
        }
        if timer.spent > limit {
            return Ok(last);
        }
        match pace {
            Pace::Millis(pause) => tokio::time::sleep(Duration::from_millis(pause)).await,
            Pace::Adaptive => pause_after(attempted).await,
        }
    }
}

/// Fails if the run has lost the lock or the SSH connection on a host. Neither comes back, so a long wait calls this in each attempt.
pub(crate) fn ensure_hosts_held(fleet: &Fleet, until: &Message) -> Result<(), ApplyError> {
    let Some(host) = fleet.hosts().find(|host| host.is_fenced() || host.is_gone()) else { return Ok(()) };
    let (name, step) = (host.name.to_string(), waiting_for(until));
    Err(ApplyError::Lost(if host.is_fenced() {
        HostError::Fenced { host: name, step }
    } else {
        HostError::Lost { host: name, step }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of the last attempt of a wait of 10 s that polls every second. `progress` runs in each attempt.
    async fn attempts(done_at: u32, progress: fn(u32, &mut Timer)) -> u32 {
        let mut count = 0;
        let wait = poll(Duration::from_secs(10), Pace::Millis(1000), async |timer| {
            count += 1;
            progress(count, timer);
            Ok(Attempt::done_if(count == done_at, count))
        });
        wait.await.unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_returns_its_last_value_when_it_is_done_or_times_out() {
        assert_eq!(attempts(3, |_, _| {}).await, 3);
        assert_eq!(attempts(99, |_, _| {}).await, 12);
    }

    #[tokio::test(start_paused = true)]
    async fn slow_attempts_do_not_use_up_the_limit_while_there_is_progress() {
        let wait = poll(Duration::from_secs(10), Pace::Millis(1000), async |timer| {
            timer.extend();
            tokio::time::sleep(Duration::from_secs(1)).await;
            let done = timer.elapsed() > Duration::from_secs(3600);
            Ok(Attempt::done_if(done, done))
        });
        assert!(wait.await.unwrap());
    }

    #[tokio::test(start_paused = true)]
    async fn progress_postpones_the_timeout() {
        assert_eq!(
            attempts(99, |count, timer| if matches!(count, 5..=7) {
                timer.extend();
            })
            .await,
            15
        );
        assert_eq!(
            attempts(99, |count, timer| if count == 9 {
                timer.reset();
            })
            .await,
            20
        );
    }
}
