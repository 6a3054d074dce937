//! The stages of a crossover that change nothing: the decision, its checks, and the rehearsal.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;

use super::rebuild::{describe_failures, words};
use super::{Crossing, Goal, Indexes, Progress, Report};
use crate::apply::{ApplyError, job};
use crate::cluster::{NodeName, NodeRole, Standing};
use crate::health::{CROSSOVER, DependentKind, Finding, age};
use crate::host::Fleet;
use crate::message::{Message, msg};
use crate::observe::{self, Extent, Observation, RunContext};
use crate::plan::releases::{self, Crossover};
use crate::plan::{self, Operation, Plan};
use crate::protocol::{JobState, RebuildMark, Rebuilt, ReleaseStep, ServerActivity};
use crate::workflow::session::out_of_order;
use crate::workflow::{Session, Stage, StageKind, left_out, task};

/// The id of a rehearsal's refusals. Ignoring it skips the rehearsal.
pub const REHEARSAL: &str = "os.rehearsal";
/// The id of the check for background workers that a crossover cannot hold.
pub const WORKERS: &str = "os.workers";

const REHEARSAL_JOB: &str = "crossover-rehearsal";

/// The part of the pause that does not depend on the indexes: the switchover, and two reloads of Patroni.
const SWITCH: Duration = Duration::from_secs(8);

/// Observes the cluster with its libraries and the objects that depend on them. The observation has no plan.
pub(super) async fn observe(session: &Session<'_>) -> Result<Observation, ApplyError> {
    let Session { cluster, fleet, events, .. } = *session;
    let mut observation = Box::pin(observe::observe(session.context()?, fleet, events, Extent::WithoutWrite)).await?;
    let Observation { hosts, cluster_state: state, .. } = &mut observation;
    if state.releases.libraries.is_empty() {
        Box::pin(observe::releases::compare(cluster, fleet, events, hosts, state)).await?;
    }
    let leader = state.leader.as_ref().ok_or_else(|| task::refuse(plan::no_leader()))?;
    let leader = fleet.host(leader).ok_or_else(|| ApplyError::not_connected(leader))?;
    // The observation has dropped the error.
    if state.releases.dependents.is_none() {
        let title = msg!("listing the objects that depend on collations");
        state.releases.dependents = Some(task::query(events, leader, title, &ReleaseStep::ListDependents).await?);
        state.releases.decided = releases::standings(cluster, hosts, state);
    }
    observation.plan = Plan::default();
    Ok(observation)
}

/// Returns the hosts that have the mark of this crossover, each with whether it has completed the rebuild.
async fn marks(fleet: &Fleet, id: &str) -> Result<BTreeMap<NodeName, bool>, ApplyError> {
    let title = &msg!("reading the state of the crossover");
    let read = fleet.with_role(NodeRole::Database).map(async |host| {
        let mark: Option<RebuildMark> = task::send(host, title, &ReleaseStep::ReadMark).await?;
        Ok(mark.filter(|mark| mark.id == id).map(|mark| (host.name.clone(), mark.is_complete)))
    });
    join_all(read).await.into_iter().filter_map(Result::transpose).collect()
}

/// Returns the ignored checks of a switchover between the sides.
pub(super) fn ignoring<const N: usize>(context: &RunContext<'_>, more: [&str; N]) -> BTreeSet<String> {
    context.ignored.iter().cloned().chain(more.into_iter().chain(["change.collation"]).map(str::to_owned)).collect()
}

/// Runs before the confirmation, and again under the lock.
pub(super) struct Survey;

impl Stage<Crossing> for Survey {
    const NAME: &'static str = "survey";
    const KIND: StageKind = StageKind::Check;

    async fn is_complete(&self, crossing: &Crossing, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(session.earlier.is_none()
            && (crossing.goal == Goal::Cancel || crossing.observation.is_some() && !crossing.had_work()))
    }

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        left_out::require_hosts(session.fleet, &crossing.skipped)?;
        let mut observation = observe(session).await?;
        match session.earlier {
            Some(earlier) => resume(crossing, session, &observation, &earlier.record.data).await?,
            None => Box::pin(begin(crossing, session, &mut observation)).await?,
        }
        check_absent_nodes(crossing, session, &observation).await?;
        crossing.observation = Some(Rc::new(observation));
        Ok(())
    }
}

/// A skipped node keeps its standing. If its libraries will not suit the indexes, its Patroni must have stopped.
async fn check_absent_nodes(
    crossing: &mut Crossing,
    session: &Session<'_>,
    observation: &Observation,
) -> Result<(), ApplyError> {
    let Some(Progress { crossover, .. }) = &crossing.progress else { return Ok(()) };
    let is_at_risk = |node: &&NodeName| match crossing.goal {
        Goal::Cross => session.cluster.has_role(node, NodeRole::Database),
        Goal::Cancel => crossover.is_new(node),
        Goal::Rehearse => false,
    };
    let nodes: Vec<&NodeName> = session.fleet.left_out().keys().filter(is_at_risk).collect();
    if !nodes.is_empty() {
        left_out::require_stopped(&session.run_with(Some(observation))?, CROSSOVER).await?;
    }
    let is_first = crossing.observation.is_none();
    crossing.reports.extend(nodes.into_iter().filter(|_| is_first).map(|node| {
        Report::Warning(msg!("{node} cannot be restricted, and could give wrong results; keep it powered off until you have run `quorate node remove {node}`"))
    }));
    Ok(())
}

async fn resume(
    crossing: &mut Crossing,
    session: &Session<'_>,
    observation: &Observation,
    data: &serde_json::Value,
) -> Result<(), ApplyError> {
    let mut progress: Progress = serde_json::from_value(data.clone()).map_err(|error| {
        ApplyError::Bug(msg!("could not read the record of the crossover: {error}", error = error.to_string()))
    })?;
    let state = &observation.cluster_state;
    let leader = state.leader.as_ref().ok_or_else(out_of_order)?;
    let marks = marks(session.fleet, &progress.id).await?;
    if !marks.is_empty() {
        if !progress.crossover.is_new(leader) {
            progress.crossover.turn_to_leader(state);
        }
        // A replica that was promoted since may lack a part of the rebuild.
        let is_open = state.releases.running.get(leader) == Some(&Standing::default());
        let has_all = is_open && marks.get(leader) == Some(&true);
        crossing.indexes = if has_all { Indexes::Rebuilt } else { Indexes::Rebuilding };
    }
    (crossing.progress, crossing.is_under_way) = (Some(progress), true);
    Ok(())
}

async fn begin(
    crossing: &mut Crossing,
    session: &Session<'_>,
    observation: &mut Observation,
) -> Result<(), ApplyError> {
    let planned = Crossover::plan(session.cluster, &observation.hosts, &observation.cluster_state);
    let planned = planned.map_err(|refusal| task::refuse(*refusal))?;
    let (is_first, confirmed) = (crossing.observation.is_none(), crossing.progress.take());
    let sides = |crossover: &Crossover| (crossover.target.clone(), crossover.new_side.clone(), crossover.switches_over);
    if !is_first && planned.as_ref().map(sides) != confirmed.map(|progress| sides(&progress.crossover)) {
        return Err(ApplyError::changed_since_planning());
    }
    let Some(crossover) = planned else { return Ok(()) };
    let state = &observation.cluster_state;
    let leader = state.leader.clone().ok_or_else(out_of_order)?;
    let dependents = state.releases.dependents.as_ref().ok_or_else(out_of_order)?;
    crossing.affected = dependents.affected(&crossover.changed).cloned().collect();
    crossing.reports.extend(is_first.then(|| Report::Affected(crossing.affected.clone())));

    let host = session.fleet.host(&leader).ok_or_else(|| ApplyError::not_connected(&leader))?;
    let title = msg!("listing the subscriptions and scheduled jobs");
    let activity: ServerActivity = task::query(session.events, host, title, &ReleaseStep::ListActivity).await?;
    task::permit(session, obstacles(&activity))?;
    if crossing.goal == Goal::Cross {
        let switchover = check_switchover(session, observation, &crossover)?;
        let candidate = crossover.candidate(session.cluster, &observation.cluster_state);
        let next_leader = candidate.filter(|_| crossover.switches_over).unwrap_or(&leader);
        let effects = effects(session, &crossover, next_leader, switchover, &activity);
        crossing.reports.extend(effects.into_iter().filter(|_| is_first));
    }
    crossing.progress = Some(Progress { id: jiff::Timestamp::now().to_string(), crossover, work: activity.work });
    Ok(())
}

fn list(names: &[String]) -> Message {
    Message::list(names.iter().map(Message::verbatim))
}

/// Returns the refusal if a transaction is prepared. Its client could not log in to finish it.
pub(super) fn prepared_transactions(activity: &ServerActivity) -> Option<Finding> {
    let text = msg!("prepared transactions could block the rebuild: {names}", names = list(&activity.prepared));
    let hint = msg!(
        "Let their transaction manager finish them, or run `COMMIT PREPARED` or `ROLLBACK PREPARED`. Stop the clients that prepare transactions until the crossover is complete."
    );
    (!activity.prepared.is_empty()).then(|| Finding::down(CROSSOVER, "cluster", text).remedy(hint))
}

fn obstacles(activity: &ServerActivity) -> Vec<Finding> {
    let workers = (!activity.workers.is_empty()).then(|| {
        let text = msg!(
            "these background workers would keep running while the indexes are wrong: {names}",
            names = list(&activity.workers)
        );
        Finding::down(WORKERS, "cluster", text).remedy(msg!(
            "Pause their jobs, or make sure that they use no affected index. Then add `--ignore os.workers`."
        ))
    });
    prepared_transactions(activity).into_iter().chain(workers).collect()
}

/// Runs the checks of an ordinary switchover, as if the new side were not restricted. Returns its effect.
fn check_switchover(
    session: &Session<'_>,
    observation: &mut Observation,
    crossover: &Crossover,
) -> Result<Option<Message>, ApplyError> {
    let (context, state) = (session.context()?, &mut observation.cluster_state);
    let Some(candidate) = crossover.candidate(session.cluster, state).filter(|_| crossover.switches_over) else {
        return Ok(None);
    };
    state.releases.running.remove(candidate);
    // A restricted node gets its copies of the slots during the crossover, which waits for them.
    let ignored = &ignoring(context, ["change.slot_sync"]);
    let operation = Operation::Switchover(Some(candidate.clone()));
    observation.plan_operation(&RunContext { ignored, ..*context }, &operation)?;
    Ok(observation.plan.actions.first().map(|action| action.effect.clone()))
}

fn effects(
    session: &Session<'_>,
    crossover: &Crossover,
    next_leader: &NodeName,
    switchover: Option<Message>,
    activity: &ServerActivity,
) -> Vec<Report> {
    let cluster = session.cluster;
    let names = || cluster.database_nodes().map(|node| &node.name);
    let standings = names().map(|name| (name.clone(), crossover.after(name))).collect();
    let old_side = Message::list(names().filter(|name| !crossover.is_new(name)).map(Message::verbatim));
    let effects = [
        switchover.map(|effect| msg!("The leader moves to {release}: {effect}.", release = crossover.target.release)),
        Some(if crate::component::routing::holds_clients(cluster) {
            msg!(
                "Until the indexes are rebuilt, pooled clients wait for up to {seconds} s (`pgbouncer.query_wait_timeout`), and other clients are rejected.",
                seconds = cluster.pgbouncer.query_wait_timeout
            )
        } else {
            msg!("Until the indexes are rebuilt, all clients are rejected, and must connect again.")
        }),
        (!activity.work.is_empty()).then(|| msg!("Subscriptions and the jobs of pg_cron are disabled meanwhile.")),
        (!old_side.is_empty()).then(|| {
            let cost = releases::redundancy(cluster, Some(next_leader), &standings);
            msg!("Afterwards, these nodes serve no reads and are not promoted automatically: {old_side}; {cost}.")
        }),
        Some(msg!("After the first REINDEX, the crossover can no longer be canceled.")),
    ];
    effects.into_iter().flatten().map(Report::Effect).collect()
}

/// Rebuilds the indexes on a copy of a node of the new side. A replica is preferred.
pub(super) struct Rehearse;

impl Stage<Crossing> for Rehearse {
    const NAME: &'static str = "rehearse";
    const KIND: StageKind = StageKind::Check;

    async fn is_complete(&self, crossing: &Crossing, session: &Session<'_>) -> Result<bool, ApplyError> {
        let is_waived = crossing.goal == Goal::Cross && session.context()?.ignored.contains(REHEARSAL);
        Ok(!crossing.had_work() || crossing.is_under_way || is_waived)
    }

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        let has_indexes = crossing.affected.iter().any(|object| object.kind == DependentKind::Index);
        let rebuilt = if has_indexes { rehearse(crossing, session).await? } else { Rebuilt::default() };
        if !rebuilt.failures.is_empty() {
            let text = msg!(
                "these indexes could not be rebuilt on a copy: {failures}",
                failures = describe_failures(&rebuilt.failures)
            );
            return Err(task::refuse(Finding::down(REHEARSAL, "cluster", text).remedy(msg!(
                "Correct the data on the leader, or drop the index. To find the duplicates of a unique index, group the rows by its key in `quorate psql NODE` on a node with the new release, after `SET enable_indexscan = off; SET enable_indexonlyscan = off; SET enable_bitmapscan = off`."
            ))));
        }
        let pause = SWITCH + Duration::from_millis(rebuilt.milliseconds);
        crossing.prediction = Some(pause);
        let effect = msg!("The rehearsal predicts a pause of about {time}.", time = age(pause.as_secs()));
        crossing.reports.extend((crossing.goal == Goal::Cross).then_some(Report::Effect(effect)));
        Ok(())
    }
}

async fn rehearse(crossing: &Crossing, session: &Session<'_>) -> Result<Rebuilt, ApplyError> {
    let crossover = &crossing.progress()?.crossover;
    let state = &crossing.observation.as_ref().ok_or_else(out_of_order)?.cluster_state;
    let mut nodes = state.streaming.iter().chain(&state.leader).filter(|node| crossover.is_new(node));
    let host = nodes.find_map(|node| session.fleet.host(node)).ok_or_else(out_of_order)?;
    // The result of an earlier run may be from before a repair.
    if job::status(host, REHEARSAL_JOB).await?.is_some_and(|job| job.state != JobState::Running) {
        job::forget(host, REHEARSAL_JOB).await?;
    }
    let (title, step) = (msg!("rebuilding the indexes on a copy"), ReleaseStep::Rehearse { changed: words(crossover) });
    let rebuilt = task::run_job(session.events, host, REHEARSAL_JOB, title, &step).await;
    let forgotten = job::forget(host, REHEARSAL_JOB).await;
    rebuilt.and_then(|rebuilt| forgotten.map(|()| rebuilt))
}
