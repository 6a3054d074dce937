//! The stages of a crossover from its first `REINDEX` on.

use std::time::Duration;

use super::survey::prepared_transactions;
use super::{Crossing, Indexes, Report};
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::step::waiting_for;
use crate::apply::wait::state;
use crate::apply::{ApplyError, job};
use crate::backup::TIME_LIMIT;
use crate::cluster::{Duty, NodeName, NodeRole, Standing};
use crate::health::ClusterState;
use crate::message::{Message, msg};
use crate::plan::releases::Crossover;
use crate::protocol::{IndexFailure, JobState, RebuildMark, Rebuilt, ReleaseStep};
use crate::workflow::{Session, Stage, StageKind, task};

const REBUILD_JOB: &str = "crossover";

/// How long a replica may replay nothing before the crossover ends without it.
const STALLED: Duration = Duration::from_secs(120);

/// Returns the changed rules as the node program takes them.
pub(super) fn words(crossover: &Crossover) -> Vec<String> {
    crossover.changed.iter().map(ToString::to_string).collect()
}

pub(in crate::workflow) fn describe_failures(failures: &[IndexFailure]) -> Message {
    Message::clauses(failures.iter().map(|failure| {
        let (name, database, error) = (&failure.name, &failure.database, &failure.error);
        msg!("{name} in database {database} ({error})")
    }))
}

fn moved(leader: &NodeName) -> ApplyError {
    ApplyError::Moved(msg!("{leader} is no longer the leader"))
}

/// Rebuilds the indexes, and opens the leader.
pub(super) struct Rebuild;

impl Stage<Crossing> for Rebuild {
    const NAME: &'static str = "rebuild";
    const KIND: StageKind = StageKind::PointOfNoReturn;

    async fn is_complete(&self, crossing: &Crossing, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!crossing.had_work() || crossing.indexes == Indexes::Rebuilt)
    }

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        let (leader, progress) = (crossing.leader(session).await?, crossing.progress()?.clone());
        if !progress.crossover.is_new(&leader) {
            return Err(ApplyError::Moved(msg!("{leader} is the leader, and has the old collations")));
        }
        let host = session.fleet.host(&leader).ok_or_else(|| ApplyError::not_connected(&leader))?;
        // A client may have prepared a transaction just before it lost its session.
        let activity = task::send(host, &msg!("listing the prepared transactions"), &ReleaseStep::ListActivity).await?;
        if let Some(refusal) = prepared_transactions(&activity) {
            return Err(ApplyError::ServiceDefect { problem: refusal.text, hint: refusal.remedy });
        }
        crossing.indexes = Indexes::Rebuilding;
        let mark = |is_complete| ReleaseStep::WriteMark { mark: RebuildMark { id: progress.id.clone(), is_complete } };
        let title = msg!("marking the point of no return");
        task::perform(session.events, session.fleet.with_role(NodeRole::Database), title, &mark(false)).await?;

        // The server may have restarted since a job has ended. A new job skips the indexes that are still known to be rebuilt.
        if job::status(host, REBUILD_JOB).await?.is_some_and(|job| job.state != JobState::Running) {
            job::forget(host, REBUILD_JOB).await?;
        }
        let step = ReleaseStep::Rebuild { changed: words(&progress.crossover) };
        let job = task::job(host, REBUILD_JOB, &progress.id, msg!("rebuilding the indexes"), &step, TIME_LIMIT);
        let rebuilt: Rebuilt = task::follow(session.events, host, &job, &step).await?;
        if !rebuilt.failures.is_empty() {
            return Err(ApplyError::ServiceDefect {
                problem: msg!(
                    "these indexes could not be rebuilt: {failures}",
                    failures = describe_failures(&rebuilt.failures)
                ),
                hint: msg!(
                    "Run `quorate psql {leader}`, and correct the data or drop the index. Run `SET enable_indexscan = off; SET enable_indexonlyscan = off; SET enable_bitmapscan = off` first, because the index can miss rows."
                ),
            });
        }
        if crossing.leader(session).await? != leader {
            return Err(moved(&leader));
        }
        task::send::<()>(host, &msg!("marking the rebuild as complete"), &mark(true)).await?;
        crossing.set_standings(session, |_, node| (*node == leader).then(Standing::default)).await?;
        crossing.indexes = Indexes::Rebuilt;
        Ok(())
    }
}

/// Returns the leader, unless a failover has promoted a replica that may lack a part of the rebuild.
fn require_open_leader(state: &ClusterState) -> Result<&NodeName, ApplyError> {
    let is_open = |leader: &&NodeName| state.releases.running.get(*leader) == Some(&Standing::default());
    state
        .leader
        .as_ref()
        .filter(is_open)
        .ok_or_else(|| ApplyError::Moved(msg!("the leader has changed after the rebuild")))
}

/// Enables the subscriptions and jobs, and opens each replica of the new side that has replayed the rebuild.
pub(super) struct Reopen;

impl Stage<Crossing> for Reopen {
    const NAME: &'static str = "reopen";

    async fn is_complete(&self, crossing: &Crossing, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!crossing.is_under_way)
    }

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        let (run, crossover) = (&session.run_with(crossing.observation.as_deref())?, &crossing.progress()?.crossover);
        require_open_leader(&state::query(run).await)?;
        crossing.set_work(session, true).await?;
        let title = waiting_for(&msg!("the replicas to replay the rebuilt indexes"));
        let (leader, behind) = session.events.step("", title, Box::pin(await_replay(run, crossover))).await?;
        job::forget(run.host(&leader)?, REBUILD_JOB).await?;
        let wanted = |crossover: &Crossover, node: &NodeName| {
            let lagging = Standing { duty: Duty::Restricted, indexed_with: Some(crossover.target.clone()) };
            (*node != leader).then(|| if behind.contains(node) { lagging } else { crossover.after(node) })
        };
        crossing.set_standings(session, wanted).await?;
        crossing.reports.extend(behind.iter().map(|node| {
            Report::Warning(msg!(
                "{node} has not replayed the rebuild, and stays restricted; run `quorate apply` when it has caught up"
            ))
        }));
        crossing.is_under_way = false;
        Ok(())
    }
}

/// Returns the leader, and the replicas of the new side that have stopped before its present position. A delayed replica serves no
/// reads and is never promoted, so it is not awaited.
async fn await_replay(run: &Run<'_>, crossover: &Crossover) -> Result<(NodeName, Vec<NodeName>), ApplyError> {
    let first = state::query(run).await;
    let leader = require_open_leader(&first)?;
    let end = first.wal_end.get(leader).ok_or_else(|| moved(leader))?.lsn;
    let is_awaited = |name: &&NodeName| {
        let is_delayed = run.context.cluster.node(name).is_some_and(|node| node.delay.is_some());
        *name != leader && crossover.is_new(name) && !crossover.is_prepared(name) && !is_delayed
    };
    let mut least = u64::MAX;
    let behind = poll(STALLED, Pace::Adaptive, async |timer| {
        let now = state::query(run).await;
        let written =
            now.wal_end.get(leader).filter(|_| now.leader.as_ref() == Some(leader)).ok_or_else(|| moved(leader))?;
        let missing =
            |name: &NodeName| now.lag.get(name).map_or(end, |lag| end.saturating_sub(written.lsn.saturating_sub(*lag)));
        let replicas = run.hosts_with(NodeRole::Database).map(|host| &host.name).filter(is_awaited);
        let behind: Vec<NodeName> = replicas.filter(|name| missing(name) > 0).cloned().collect();
        let total = behind.iter().map(missing).fold(0, u64::saturating_add);
        if total < least {
            least = total;
            timer.reset();
        }
        Ok(Attempt::done_if(behind.is_empty(), behind))
    });
    Ok((leader.clone(), behind.await?))
}
