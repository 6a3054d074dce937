//! Turns `--time`, `--since` and `--before` into a recovery target. Unfinished work keeps the target that it began with.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::choice::claim;
use super::steps;
use super::target::Target;
use crate::backup::{BackupError, Task};
use crate::cluster::{Cluster, shell_word};
use crate::host::Fleet;
use crate::message::{Phrase, ToMessage, phrase};
use crate::observe::{Events, brief_state};
use crate::protocol::{Located, Resolution, RestoreStep};

const ARCHIVING: Phrase = phrase!("archiving the current WAL");
const LOCATING: Phrase = phrase!("searching the WAL for the transaction");

/// A recovery target, with all that it was computed from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Point {
    /// See [`Target::as_str`].
    pub target: String,
    /// The timeline to follow, if it is not the one that the cluster was on at the target.
    pub timeline: Option<u32>,
    /// The options, unless they always mean this target.
    pub resolution: Option<Resolution>,
}

/// The target as the operator has given it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wish {
    kind: Kind,
    timeline: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    Exact(Target),
    /// The time that it means now, and the option with its text.
    Relative(Target, String),
    Before(u64),
}

/// How a [`Wish`] was understood.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reading {
    /// The options have the target.
    Given,
    /// The target is just before this commit.
    Commit(Located),
    /// Unfinished work has the target.
    Continued,
}

impl Wish {
    /// Returns a wish that needs no interpretation.
    pub const fn exact(target: Target, timeline: Option<u32>) -> Self {
        Self { kind: Kind::Exact(target), timeline }
    }

    /// Parses the value of an option that takes a time.
    ///
    /// # Errors
    /// [`BackupError`] if it is no time, or is in the future.
    pub fn time(option: &str, text: &str, timeline: Option<u32>) -> Result<Self, BackupError> {
        let kind = match Target::relative(text, Timestamp::now()) {
            Some(target) => Kind::Relative(target, format!("{option} {}", shell_word(text.trim()))),
            None => Kind::Exact(Target::time(text)?),
        };
        Ok(Self { kind, timeline })
    }

    /// Returns the wish to stop before a transaction.
    pub const fn before(xid: u64, timeline: Option<u32>) -> Self {
        Self { kind: Kind::Before(xid), timeline }
    }

    fn options(&self) -> Option<String> {
        let target = match &self.kind {
            Kind::Exact(_) => return None,
            Kind::Relative(_, option) => option.clone(),
            Kind::Before(xid) => format!("--before {xid}"),
        };
        Some(self.timeline.map_or_else(|| target.clone(), |timeline| format!("{target} --timeline {timeline}")))
    }

    /// Returns the target, unless it depends on the hosts.
    pub fn known(&self) -> Option<Point> {
        let Kind::Exact(target) = &self.kind else { return None };
        Some(Point { target: target.as_str().to_owned(), timeline: self.timeline, resolution: None })
    }

    /// Returns the target. `unfinished` has the targets of the work that this command could continue.
    ///
    /// # Errors
    /// [`BackupError`] if the archive does not have exactly one commit of the transaction.
    pub async fn resolve(
        &self,
        cluster: &Cluster,
        fleet: &Fleet,
        events: &Events,
        unfinished: Vec<Point>,
    ) -> Result<(Point, Reading), BackupError> {
        let resolution = |limit| self.options().map(|options| Resolution { options, limit });
        let is_own =
            |point: &Point| point.resolution.as_ref().is_some_and(|one| Some(&one.options) == self.options().as_ref());
        if let Some(point) = unfinished.into_iter().find(is_own) {
            return Ok((point, Reading::Continued));
        }
        match &self.kind {
            Kind::Exact(target) | Kind::Relative(target, _) => {
                let (target, timeline) = (target.as_str().to_owned(), self.timeline);
                Ok((Point { target, timeline, resolution: resolution(None) }, Reading::Given))
            }
            Kind::Before(xid) => {
                let found = Box::pin(locate(cluster, fleet, events, *xid, self.timeline)).await?;
                let (target, timeline) = (found.time.clone(), Some(found.timeline));
                Ok((
                    Point { target, timeline, resolution: resolution(Some(found.limit.clone())) },
                    Reading::Commit(found),
                ))
            }
        }
    }
}

async fn locate(
    cluster: &Cluster,
    fleet: &Fleet,
    events: &Events,
    xid: u64,
    timeline: Option<u32>,
) -> Result<Located, BackupError> {
    let state = Box::pin(brief_state(cluster, fleet)).await;
    let leader = steps::host(fleet, state.leader.as_ref().ok_or(BackupError::NoLeader(Task::Restore))?)?;
    if !state.is_standby {
        let step = RestoreStep::Mark { target: format!("before {xid}") };
        events
            .step(leader.name.as_str(), ARCHIVING.to_message(), steps::perform(leader, Task::Restore, ARCHIVING, &step))
            .await?;
    }
    let step = RestoreStep::Locate { xid, timeline };
    events.step(leader.name.as_str(), LOCATING.to_message(), steps::query(leader, Task::Restore, LOCATING, &step)).await
}

/// Returns the targets of the restores that are running or were interrupted.
///
/// # Errors
/// [`BackupError`] if a node cannot be asked.
pub async fn unfinished_restores(fleet: &Fleet) -> Result<Vec<Point>, BackupError> {
    let nodes = steps::read_all(fleet, Task::Restore).await?;
    let claims = nodes.iter().filter_map(|(name, node)| claim(name, node));
    Ok(claims
        .map(|other| Point { target: other.target, timeline: other.timeline, resolution: other.resolution })
        .collect())
}
