//! The protection of Patroni's REST API from idle connections, each of which occupies a thread.

use crate::cluster::Version;

/// The first release of Patroni that closes idle connections itself.
pub const API_TIMEOUTS_SINCE: Version = Version::new(4, 1, 6);

/// The unit that closes them for earlier releases.
pub(super) const UNIT_NAME: &str = "quorate-api-guard.service";

/// What keeps idle connections from blocking HAProxy's health checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ApiProtection {
    /// Patroni starts a thread for each connection, so no connection waits for another.
    UnlimitedThreads,
    /// Patroni has a pool of threads and no timeouts, so `quorate-api-guard.service` is installed.
    Guard,
    /// Patroni's `handshake_timeout` and `request_timeout`.
    Timeouts,
}

impl ApiProtection {
    /// Returns the protection for a release of Patroni.
    pub(super) fn of(version: Version) -> Self {
        if version >= API_TIMEOUTS_SINCE {
            Self::Timeouts
        } else if version < Version::new(4, 0, 9) || version == Version::new(4, 1, 0) {
            Self::UnlimitedThreads
        } else {
            Self::Guard
        }
    }

    /// Returns the size of the thread pool. Timeouts free one pool of threads at a time, but the guard also closes queued connections.
    pub(super) const fn threads(self) -> u16 {
        match self {
            Self::UnlimitedThreads | Self::Guard => 128,
            Self::Timeouts => 256,
        }
    }
}
