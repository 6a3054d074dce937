//! Detects whether replicas make progress, so that a wait does not time out during a long copy or replay.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use crate::cluster::NodeName;
use crate::health::{ClusterState, WalPosition};

/// How long PostgreSQL may take to start after a copy: it replays the WAL that was written in the meantime.
pub(crate) const LONGEST_START: Duration = Duration::from_secs(3600);

/// The progress of the members during one wait.
pub(crate) struct Progress {
    updated: Instant,
    /// The total time in which a member was starting and no other progress was seen.
    starting: Duration,
    /// The highest WAL position that each member has replayed.
    replayed: BTreeMap<NodeName, WalPosition>,
    copying: BTreeSet<NodeName>,
    /// The members that have finished a copy. A second copy means that the first one failed, so it is not progress.
    copied: BTreeSet<NodeName>,
}

impl Progress {
    pub(crate) fn new() -> Self {
        Self {
            updated: Instant::now(),
            starting: Duration::ZERO,
            replayed: BTreeMap::new(),
            copying: BTreeSet::new(),
            copied: BTreeSet::new(),
        }
    }

    /// Records the current state. Returns whether an `awaited` member has made progress since the previous call.
    pub(crate) fn update(&mut self, state: &ClusterState, awaited: impl Fn(&NodeName) -> bool) -> bool {
        let interval = std::mem::replace(&mut self.updated, Instant::now()).elapsed();
        let finished = self.copying.difference(&state.copying).filter(|name| state.members.contains(*name));
        self.copied.extend(finished.cloned());
        self.copying.clone_from(&state.copying);
        let mut progressed = self.copying.iter().any(|name| awaited(name) && !self.copied.contains(name));
        for (name, position) in &state.replaying {
            let highest = self.replayed.entry(name.clone()).or_insert(*position);
            progressed |= *highest < *position && awaited(name);
            *highest = (*highest).max(*position);
        }
        // PostgreSQL does not report its position until it accepts connections.
        if !progressed && state.starting.iter().any(&awaited) && self.starting < LONGEST_START {
            self.starting += interval;
            progressed = true;
        }
        progressed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the state of a cluster with one replica.
    fn found(copies: bool, starts: bool, replayed: Option<u64>) -> ClusterState {
        let name = || NodeName::new("db04").unwrap();
        ClusterState {
            members: [name()].into(),
            copying: copies.then(name).into_iter().collect(),
            starting: starts.then(name).into_iter().collect(),
            replaying: replayed.map(|lsn| (name(), WalPosition { timeline: 1, lsn })).into_iter().collect(),
            ..ClusterState::default()
        }
    }

    #[test]
    fn only_a_first_copy_a_start_or_new_wal_is_progress() {
        let mut progress = Progress::new();
        for ((copies, starts, replayed), progressed) in [
            ((true, false, None), true),
            ((true, false, None), true),
            // Patroni calls it stopped for a moment.
            ((false, false, None), false),
            ((false, true, None), true),
            ((false, false, Some(7)), false),
            ((false, false, Some(9)), true),
            ((false, false, Some(9)), false),
            // It has crashed, and replays the same again.
            ((false, false, Some(8)), false),
            ((false, false, Some(9)), false),
            // The first copy failed.
            ((true, false, None), false),
        ] {
            let state = found(copies, starts, replayed);
            assert_eq!(progress.update(&state, |_| true), progressed, "{state:?}");
        }
        let mut rewound = found(false, false, None);
        rewound.replaying.insert(NodeName::new("db04").unwrap(), WalPosition { timeline: 2, lsn: 3 });
        assert!(progress.update(&rewound, |_| true), "a lower LSN on a newer timeline is progress");
        progress.starting = LONGEST_START;
        assert!(!progress.update(&found(false, true, None), |_| true), "a start that hangs never times out");
    }
}
