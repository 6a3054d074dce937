//! Which time of a wait counts: none in which one of those that are waited for came nearer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use crate::cluster::NodeName;
use crate::health::ClusterState;

/// How long PostgreSQL may take to start after a copy: it replays what was written meanwhile.
pub(crate) const LONGEST_START: Duration = Duration::from_secs(3600);

/// The time that a wait has used up. None of it is that in which some member came nearer.
pub(crate) struct Patience {
    spent: Duration,
    looked: Instant,
    /// How long members were starting, and nothing else moved.
    starting: Duration,
    /// The furthest that each has replayed.
    replaying: BTreeMap<NodeName, u64>,
    copying: BTreeSet<NodeName>,
    /// Those that have ended a copy. Who copies again has failed, and the next one takes as long and fails too.
    copied: BTreeSet<NodeName>,
}

impl Patience {
    pub(crate) const fn new(began: Instant) -> Self {
        Self {
            spent: Duration::ZERO,
            looked: began,
            starting: Duration::ZERO,
            replaying: BTreeMap::new(),
            copying: BTreeSet::new(),
            copied: BTreeSet::new(),
        }
    }

    /// Returns the time that counts.
    pub(crate) const fn spent(&self) -> Duration {
        self.spent
    }

    /// Takes down another look; returns whether the time since the last one does not count, since one of those that are waited for came nearer.
    pub(crate) fn look(&mut self, now: &ClusterState, waits: impl Fn(&NodeName) -> bool) -> bool {
        let since = std::mem::replace(&mut self.looked, Instant::now()).elapsed();
        let ended = self.copying.difference(&now.copying).filter(|name| now.members.contains(*name));
        self.copied.extend(ended.cloned());
        self.copying.clone_from(&now.copying);
        let mut moves = self.copying.iter().any(|name| waits(name) && !self.copied.contains(name));
        for (name, position) in &now.replaying {
            let furthest = self.replaying.entry(name.clone()).or_insert(*position);
            moves |= *furthest < *position && waits(name);
            *furthest = (*furthest).max(*position);
        }
        // Until it lets anybody in, PostgreSQL does not say how far it is.
        if !moves && now.starting.iter().any(&waits) && self.starting < LONGEST_START {
            self.starting += since;
            moves = true;
        }
        self.spent += if moves { Duration::ZERO } else { since };
        moves
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a look finds of one replica: whether it copies, whether it starts, up to where it has replayed.
    fn found(copies: bool, starts: bool, replayed: Option<u64>) -> ClusterState {
        let name = || NodeName::new("db04").unwrap();
        ClusterState {
            members: [name()].into(),
            copying: copies.then(name).into_iter().collect(),
            starting: starts.then(name).into_iter().collect(),
            replaying: replayed.map(|position| (name(), position)).into_iter().collect(),
            ..ClusterState::default()
        }
    }

    #[test]
    fn only_what_brings_a_member_nearer_takes_no_time() {
        let mut patience = Patience::new(Instant::now());
        for (state, moves) in [
            (found(true, false, None), true),
            (found(true, false, None), true),
            // Patroni calls it stopped for a moment.
            (found(false, false, None), false),
            (found(false, true, None), true),
            (found(false, false, Some(7)), false),
            (found(false, false, Some(9)), true),
            (found(false, false, Some(9)), false),
            // It has crashed, and replays the same again.
            (found(false, false, Some(8)), false),
            (found(false, false, Some(9)), false),
            // The copy was of no use.
            (found(true, false, None), false),
        ] {
            assert_eq!(patience.look(&state, |_| true), moves, "{state:?}");
        }
        patience.starting = LONGEST_START;
        assert!(!patience.look(&found(false, true, None), |_| true), "a start that hangs is waited for without an end");
    }
}
