//! Relates the monotonic clock of a host to that of the control machine.

/// How far a host's clock is ahead of the control machine's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Offset {
    /// The estimate.
    pub(super) ahead_ms: i64,
    /// The largest possible error of the estimate.
    pub(super) error_ms: i64,
}

impl Offset {
    /// Estimates the offset from one request. The host read its clock at some time between `sent_ms` and `received_ms`.
    pub(super) fn of_exchange(sent_ms: i64, host_ms: i64, received_ms: i64) -> Self {
        // Each reading is rounded down to a millisecond.
        Self::between(host_ms - received_ms - 1, host_ms - sent_ms + 1)
    }

    /// Returns an offset that holds from one estimate to a later one, although the clocks drift.
    pub(super) fn until(self, later: Self) -> Self {
        Self::between(
            (self.ahead_ms - self.error_ms).min(later.ahead_ms - later.error_ms),
            (self.ahead_ms + self.error_ms).max(later.ahead_ms + later.error_ms),
        )
    }

    fn between(least: i64, most: i64) -> Self {
        let ahead_ms = least.midpoint(most);
        Self { ahead_ms, error_ms: (most - ahead_ms).max(ahead_ms - least) }
    }
}
