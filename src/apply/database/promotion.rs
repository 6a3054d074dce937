//! Waits until a server accepts writes after a switchover, a failover or a restart of the leader.
//!
//! The checkpoint, the shutdown and the replay of WAL take longer on a larger or busier database. So the wait has no fixed deadline: it
//! reports the current stage, and fails only when Patroni is idle or a stage makes no progress.

use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use crate::apply::call::SWITCHOVER_LIMIT;
use crate::apply::error::ApplyError;
use crate::apply::members::client;
use crate::apply::poll::{Attempt, Pace, ensure_hosts_held, poll};
use crate::apply::routing;
use crate::apply::run::Run;
use crate::apply::wait::progress::LONGEST_START;
use crate::apply::wait::{logs, state};
use crate::cluster::{ComponentName, NodeName};
use crate::component::patroni;
use crate::health::{Finding, Role};
use crate::message::msg;
use crate::observe::probe::{self, Depth};
use crate::verify;

/// The interval between progress messages. The members are not queried during the first interval of a switchover, because each query
/// delays Patroni.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// The stage that a change of leader has reached.
enum Stage {
    /// The previous leader has the request, and still accepts writes. Patroni runs a checkpoint before the shutdown.
    Preparing(NodeName),
    /// The previous leader's PostgreSQL is shutting down.
    ShuttingDown(NodeName),
    /// The previous leader holds the leader lock, and no switchover is pending.
    Abandoned(NodeName),
    /// No member holds the leader lock.
    NoLeader,
    /// The promoted member is still in recovery. It has replayed up to this WAL position, if it reports one.
    Recovering(NodeName, Option<u64>),
    /// The new leader's PostgreSQL is not running, or its Patroni does not respond.
    Unavailable(NodeName),
    /// The new leader accepts writes.
    Writable(NodeName),
}

impl Stage {
    async fn query(run: &Run<'_>, expected: &NodeName, former: Option<&NodeName>) -> Self {
        let probes = probe::ask(run.context, run.fleet, Depth::Health).await;
        let state = verify::cluster_state(run.context.cluster, &probes);
        let status = |name: &NodeName| patroni::own(probes.get(name)?.as_ref().ok()?);
        let stopping = former.filter(|name| state.starting.contains(*name));
        let Some(leader) = state.leader.clone() else {
            // In maintenance mode, Patroni releases the leader lock until the promotion has finished (ha.py, `process_healthy_cluster`).
            if let Some(position) =
                status(expected).filter(|own| state.paused && !own.works()).and_then(|own| own.replayed)
            {
                return Self::Recovering(expected.clone(), Some(position));
            }
            return stopping.cloned().map_or(Self::NoLeader, Self::ShuttingDown);
        };
        if stopping == Some(&leader) {
            return Self::ShuttingDown(leader);
        }
        if former == Some(&leader) {
            let is_pending = client::is_switchover_pending(run).await;
            return if is_pending { Self::Preparing(leader) } else { Self::Abandoned(leader) };
        }
        match status(&leader) {
            Some(own) if own.role == Role::Leader && own.works() => Self::Writable(leader),
            Some(own) if own.replayed.is_some() || state.starting.contains(&leader) => {
                Self::Recovering(leader, own.replayed)
            }
            _ => Self::Unavailable(leader),
        }
    }

    /// Returns whether PostgreSQL is doing work whose duration depends on the database.
    const fn is_busy(&self) -> bool {
        matches!(self, Self::Preparing(_) | Self::ShuttingDown(_) | Self::Recovering(..))
    }

    fn finding(&self) -> Finding {
        let (subject, text) = match self {
            Self::Preparing(node) => {
                (node.as_str(), msg!("{node} is preparing its shutdown, which includes a checkpoint"))
            }
            Self::ShuttingDown(node) => (node.as_str(), msg!("PostgreSQL is shutting down on {node}")),
            Self::Abandoned(node) => (node.as_str(), msg!("{node} is still the leader, and no switchover is pending")),
            Self::NoLeader => ("cluster", msg!("no member reports a leader")),
            Self::Recovering(node, _) => (node.as_str(), msg!("PostgreSQL on {node} has not finished its recovery")),
            Self::Unavailable(node) | Self::Writable(node) => {
                (node.as_str(), msg!("{node} holds the leader lock, but does not report a running primary"))
            }
        };
        match self {
            // Clients can still write.
            Self::Preparing(_) | Self::Abandoned(_) => Finding::degraded("patroni.leader", subject, text),
            _ => Finding::down("patroni.leader", subject, text),
        }
    }
}

/// Waits until a member other than `former` is a running primary with the leader lock, and returns it. Patroni can promote another
/// member than the `expected` one.
pub(super) async fn wait_for_primary(
    run: &Run<'_>,
    expected: &NodeName,
    former: Option<&NodeName>,
) -> Result<NodeName, ApplyError> {
    let until = msg!("{node} to accept writes", node = expected);
    let started = Instant::now();
    let (mut replayed, mut progressed) = (None, started);
    let last = poll(SWITCHOVER_LIMIT.max(state::loop_limit(run)), Pace::Millis(1000), async |timer| {
        let stage = Stage::query(run, expected, former).await;
        match &stage {
            Stage::Writable(leader) => return Ok(Attempt::Done(Ok(leader.clone()))),
            Stage::Recovering(_, position) if *position > replayed => {
                (replayed, progressed) = (*position, Instant::now());
            }
            _ => {}
        }
        ensure_hosts_held(run.fleet, &until)?;
        // Only the replay reports its progress, so the other stages share one limit.
        if stage.is_busy() && progressed.elapsed() < LONGEST_START {
            timer.reset();
        }
        let missing = vec![stage.finding()];
        if timer.report_due(REPORT_INTERVAL) {
            timer.report(run.events, &until, &missing);
        }
        Ok(Attempt::Pending(Err(missing)))
    });
    match last.await? {
        Ok(leader) => Ok(leader),
        Err(missing) => {
            let seconds = started.elapsed().as_secs();
            let journal = logs::of_all_hosts(run, ComponentName::Patroni.as_str()).await;
            Err(ApplyError::HealthWait { until, seconds, missing, journal })
        }
    }
}

/// Makes every HAProxy route to `expected` as soon as it accepts writes, and no longer to `former` as soon as that server stops.
pub(super) async fn route_when_writable(
    run: &Run<'_>,
    expected: &NodeName,
    former: Option<&NodeName>,
) -> Result<(), ApplyError> {
    // The write port of a standby site keeps routing to the other site.
    if run.observation.cluster_state.is_standby {
        return Ok(());
    }
    let mut routing = pin!(routing::follow(run, expected, former));
    if let Ok(routed) = timeout(REPORT_INTERVAL, &mut routing).await {
        return routed;
    }
    let leader = tokio::select! {
        biased;
        routed = &mut routing => return routed,
        leader = Box::pin(wait_for_primary(run, expected, former)) => leader?,
    };
    if leader != *expected {
        return Err(other_leader(&leader, expected));
    }
    timeout(SWITCHOVER_LIMIT, routing).await.unwrap_or_else(|_| {
        let until = msg!("the HAProxy hosts to reach Patroni's REST API on {node}", node = expected);
        Err(ApplyError::HealthWait {
            until,
            seconds: SWITCHOVER_LIMIT.as_secs(),
            missing: Vec::new(),
            journal: String::new(),
        })
    })
}

/// Returns the error for a leader other than the requested one.
pub(super) fn other_leader(leader: &NodeName, expected: &NodeName) -> ApplyError {
    ApplyError::Moved(msg!("{leads} became the leader in the meantime, instead of {to}", leads = leader, to = expected))
}
