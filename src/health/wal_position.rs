//! A position in the WAL of a cluster that has had promotions.

use std::cmp::Ordering;

/// A timeline and an LSN. An LSN alone is ambiguous: a former leader can have written far past the point at which the next
/// timeline began, and none of that WAL belongs to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalPosition {
    /// The timeline.
    pub timeline: u32,
    /// The log sequence number, in bytes.
    pub lsn: u64,
}

/// A position on a newer timeline is later, whatever its LSN is.
impl Ord for WalPosition {
    fn cmp(&self, other: &Self) -> Ordering {
        self.timeline.cmp(&other.timeline).then(self.lsn.cmp(&other.lsn))
    }
}

impl PartialOrd for WalPosition {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
