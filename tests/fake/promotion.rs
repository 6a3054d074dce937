//! A switchover, a failover or a restart in which one stage takes a long time.

use quorate::cluster::NodeName;
use serde_json::{Value, json};

use super::World;

/// How long Patroni waits for the result before it responds.
const RESPONSE_SECONDS: f64 = 20.0;

/// The stage that takes long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Slow {
    /// The checkpoint that the leader's Patroni runs before the shutdown.
    Checkpoint,
    /// The shutdown of the leader.
    Shutdown,
    /// No member acquires the free leader lock.
    Election,
    /// The candidate replays WAL, and its position advances.
    Replay,
    /// The candidate holds the leader lock, and its position does not advance.
    StalledReplay,
    /// Patroni drops the request after it has responded.
    Abandoned,
}

/// A change of leader that is in progress.
#[derive(Debug, Clone)]
pub(super) struct Promotion {
    stage: Slow,
    candidate: NodeName,
    until: f64,
}

impl World {
    /// Returns Patroni's response to a switchover or failover.
    pub(super) fn change_leader(&mut self, leader: &str, candidate: &str) -> (u16, String, f64) {
        let candidate = NodeName::new(self.wins_election.unwrap_or(candidate)).unwrap();
        let request = json!({"leader": leader, "candidate": candidate});
        let Some((stage, seconds)) = self.slow.take() else { return self.switch(&request) };
        if matches!(stage, Slow::Replay | Slow::StalledReplay) {
            self.switch(&request);
        }
        self.promotion = Some(Promotion { stage, candidate, until: self.clock + seconds });
        (503, "Switchover status unknown".to_owned(), RESPONSE_SECONDS)
    }

    /// Completes the change of leader when its time has come.
    pub(super) fn finish_promotion(&mut self) {
        let clock = self.clock;
        let Some(Promotion { stage, candidate, .. }) = self.promotion.take_if(|slow| slow.until <= clock) else {
            return;
        };
        if matches!(stage, Slow::Checkpoint | Slow::Shutdown | Slow::Election) {
            self.switch(&json!({"leader": self.leader, "candidate": candidate}));
        }
    }

    fn stage(&self) -> Option<Slow> {
        self.promotion.as_ref().map(|promotion| promotion.stage)
    }

    /// Returns whether the leader rejects writes because of the change.
    pub(super) fn is_between_leaders(&self) -> bool {
        self.stage().is_some_and(|stage| !matches!(stage, Slow::Checkpoint | Slow::Abandoned))
    }

    /// Returns whether a member holds the leader lock.
    pub(super) fn is_locked(&self) -> bool {
        self.stage() != Some(Slow::Election) && !self.lock_expired.contains(&self.clock)
    }

    /// Returns the value of Patroni's key `failover`.
    pub(super) fn failover_key(&self) -> Value {
        match &self.promotion {
            Some(Promotion { stage: Slow::Checkpoint | Slow::Shutdown | Slow::Election, candidate, .. }) => {
                json!({"leader": self.leader, "member": candidate})
            }
            _ => json!({}),
        }
    }

    /// Shows the stage in the status of the leader's Patroni.
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the clock is positive and small")]
    pub(super) fn show_stage(&self, status: &mut Value) {
        let position = match self.stage() {
            Some(Slow::Replay) => self.clock as u64,
            Some(Slow::StalledReplay) => 1,
            Some(Slow::Shutdown) => return status["state"] = json!("stopping"),
            Some(Slow::Election) => return status["state"] = json!("stopped"),
            Some(Slow::Checkpoint | Slow::Abandoned) | None => return,
        };
        status["role"] = json!("replica");
        status["xlog"] = json!({"replayed_location": position});
    }
}
