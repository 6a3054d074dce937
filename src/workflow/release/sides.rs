//! The stages of a crossover before its first `REINDEX`, and their reversal.

use futures_util::future::join_all;
use tokio::time::Instant;

use super::rebuild::Reopen;
use super::survey::ignoring;
use super::{Crossing, Indexes};
use crate::apply::database::{standing, switchover};
use crate::apply::run::Run;
use crate::apply::wait::{health, state};
use crate::apply::{ApplyError, client_hold};
use crate::cluster::{ComponentName, Duty, NodeName, NodeRole, Standing};
use crate::health::{CROSSOVER, Finding};
use crate::message::msg;
use crate::observe::RunContext;
use crate::plan::Operation;
use crate::plan::releases::Crossover;
use crate::protocol::ReleaseStep;
use crate::workflow::session::out_of_order;
use crate::workflow::{Cause, Enclosed, Session, Stage, StageKind, task};

/// Returns the standing of a node while the indexes are rebuilt.
fn separated(crossover: &Crossover, node: &NodeName) -> Standing {
    if crossover.is_new(node) && !crossover.is_prepared(node) {
        crossover.before(node).with_duty(Duty::Closed)
    } else {
        crossover.after(node)
    }
}

impl Crossing {
    /// Gives each database node the standing that `wanted` returns for it, unless this run has done so.
    pub(super) async fn set_standings(
        &mut self,
        session: &Session<'_>,
        wanted: impl Fn(&Crossover, &NodeName) -> Option<Standing>,
    ) -> Result<(), ApplyError> {
        let (run, crossover) = (&session.run_with(self.observation.as_deref())?, &self.progress()?.crossover);
        let has_data = |node: &&NodeName| {
            run.observation.hosts.get(*node).and_then(|host| host.has_data(ComponentName::Postgresql)) != Some(false)
                || run.observation.cluster_state.members.contains(*node)
        };
        let nodes = run.hosts_with(NodeRole::Database).map(|host| &host.name).filter(has_data);
        let changes = nodes.filter_map(|node| Some((node.clone(), wanted(crossover, node)?)));
        let changes: Vec<_> = changes.filter(|(node, wanted)| self.standings.get(node) != Some(wanted)).collect();
        let set = changes.iter().map(|(node, wanted)| Box::pin(standing::set_after_draining(run, node, wanted)));
        let result: Result<(), ApplyError> = join_all(set).await.into_iter().collect();
        for (node, wanted) in changes {
            // After a failure, the node's standing is unknown.
            _ = if result.is_ok() { self.standings.insert(node, wanted) } else { self.standings.remove(&node) };
        }
        result
    }

    pub(super) async fn leader(&self, session: &Session<'_>) -> Result<NodeName, ApplyError> {
        health::current_leader(&session.run_with(self.observation.as_deref())?).await
    }

    /// Disables or enables the subscriptions and jobs.
    pub(super) async fn set_work(&self, session: &Session<'_>, is_enabled: bool) -> Result<(), ApplyError> {
        let work = self.progress()?.work.clone();
        if work.is_empty() {
            return Ok(());
        }
        let title = if is_enabled {
            msg!("enabling the subscriptions and scheduled jobs")
        } else {
            msg!("disabling the subscriptions and scheduled jobs")
        };
        let leader = session.run_with(self.observation.as_deref())?.host(&self.leader(session).await?)?;
        task::perform(session.events, [leader], title, &ReleaseStep::SetWork { work, is_enabled }).await
    }

    /// Waits until a replica that is not restricted can replace the leader.
    async fn candidate(&self, session: &Session<'_>, leader: &NodeName) -> Result<NodeName, ApplyError> {
        let run = session.run_with(self.observation.as_deref())?;
        let context = &RunContext { ignored: &ignoring(run.context, []), ..*run.context };
        let action = Operation::Switchover(None).actions(session.cluster, &state::query(&run).await).pop();
        let action = action.ok_or_else(|| ApplyError::Moved(msg!("{leader} is no longer the leader")))?;
        Box::pin(switchover::prepare(&Run { context, ..run }, &action, leader)).await
    }

    /// Returns every node to its standing before the crossover. The old side is the leader again before the new one opens.
    async fn go_back(&mut self, session: &Session<'_>) -> Result<(), ApplyError> {
        let (mut leader, crossover) = (self.leader(session).await?, self.progress()?.crossover.clone());
        let is_replica_of = |leader: NodeName, is_new: bool| {
            move |crossover: &Crossover, node: &NodeName| {
                // A node that was unreachable at the beginning keeps its standing until the next `apply`.
                let before = crossover.before.get(node.as_str())?.clone();
                // It may have been upgraded without preparation.
                let is_exposed = is_new && crossover.switches_over && !before.is_restricted();
                let restricted = Standing { duty: Duty::Restricted, indexed_with: None };
                (*node != leader && crossover.is_new(node) == is_new).then_some(if is_exposed {
                    restricted
                } else {
                    before
                })
            }
        };
        self.set_standings(session, is_replica_of(leader.clone(), false)).await?;
        self.set_standings(session, is_replica_of(leader.clone(), true)).await?;
        if crossover.switches_over && crossover.is_new(&leader) {
            // The old leader may still be restarting. Clients are rejected meanwhile, so a fault must not prevent the way back.
            let _ = health::all_members_healthy(&session.run_with(self.observation.as_deref())?, 30).await;
            let candidate = self.candidate(session, &leader).await?;
            switchover::switch_now(&session.run_with(self.observation.as_deref())?, &leader, &candidate).await?;
            leader = candidate;
            self.set_standings(session, is_replica_of(leader.clone(), true)).await?;
        }
        let of_leader = crossover.before(&leader).with_duty(Duty::Full);
        self.set_standings(session, |_, node| (*node == leader).then(|| of_leader.clone())).await?;
        self.set_work(session, true).await?;
        self.is_under_way = false;
        Ok(())
    }
}

/// Subscriptions and jobs need no login, and start as soon as a server is promoted.
pub(super) struct HoldWork;

impl Stage<Crossing> for HoldWork {
    const NAME: &'static str = "hold-work";

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        crossing.is_under_way = true;
        crossing.set_work(session, false).await
    }

    /// It reverses all later stages too.
    async fn undo(&self, crossing: &mut Crossing, session: &Session<'_>, _: Cause) -> Result<(), ApplyError> {
        if crossing.indexes == Indexes::Unchanged { Box::pin(crossing.go_back(session)).await } else { Ok(()) }
    }
}

/// Leaves only closed nodes of the new side as candidates for a promotion, and takes all replicas off the routes.
pub(super) struct SeparateSides;

impl Stage<Crossing> for SeparateSides {
    const NAME: &'static str = "separate-sides";

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        let (leader, crossover) = (&crossing.leader(session).await?, &crossing.progress()?.crossover);
        let state = &session.run_with(crossing.observation.as_deref())?.observation.cluster_state;
        let candidate = crossover.candidate(session.cluster, state).filter(|_| !crossover.is_new(leader));
        for is_new in [true, false] {
            let wanted = |crossover: &Crossover, node: &NodeName| match (node == leader, crossover.is_new(node)) {
                (_, side) if side != is_new => None,
                // So Patroni makes the candidate the synchronous standby, and no other node that the checks have not covered.
                (false, true)
                    if candidate.is_some_and(|candidate| candidate != node) && !crossover.is_prepared(node) =>
                {
                    Some(crossover.before(node).with_duty(Duty::Restricted))
                }
                (false, _) => Some(separated(crossover, node)),
                (true, false) => Some(crossover.before(node).with_duty(Duty::Outgoing)),
                (true, true) => None,
            };
            crossing.set_standings(session, wanted).await?;
        }
        Ok(())
    }
}

/// Waits until a replica of the new side is ready for the switchover.
pub(super) struct AwaitCandidate;

impl Stage<Crossing> for AwaitCandidate {
    const NAME: &'static str = "await-candidate";

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        let leader = crossing.leader(session).await?;
        if !crossing.progress()?.crossover.is_new(&leader) {
            health::all_members_healthy(&session.run_with(crossing.observation.as_deref())?, 60).await?;
            let candidate = crossing.candidate(session, &leader).await?;
            crossing.switchover = Some((leader, candidate));
        }
        Ok(())
    }
}

/// Lets pooled writers wait until the leader accepts clients again, and pooled readers until the replicas do.
pub(super) struct PausePools;

impl Stage<Crossing> for PausePools {
    const NAME: &'static str = "switch-and-rebuild";
    const KIND: StageKind = StageKind::Enclosing;

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        let leader = crossing.leader(session).await?;
        Box::pin(client_hold::prepare_pause(&session.run_with(crossing.observation.as_deref())?, &leader)).await
    }

    async fn enclose(
        &self,
        crossing: &mut Crossing,
        session: &Session<'_>,
        stages: &dyn Enclosed<Crossing>,
    ) -> Result<(), ApplyError> {
        let (observation, leader) = (crossing.observation.clone(), crossing.leader(session).await?);
        let run = &session.run_with(observation.as_deref())?;
        let paused = async {
            let started = Instant::now();
            Box::pin(client_hold::pause(run, &leader)).await?.during(stages.run(crossing)).await?;
            crossing.pause = session.earlier.is_none().then(|| started.elapsed());
            // Without a fallback, the pooled readers have no server before this.
            if session.cluster.reads_fall_back_to_leader() {
                return Ok(());
            }
            Box::pin(Reopen.run(crossing, session)).await
        };
        client_hold::pause_reads(run).await?.during(Box::pin(paused)).await
    }
}

pub(super) struct SwitchOver;

impl Stage<Crossing> for SwitchOver {
    const NAME: &'static str = "switch-over";

    async fn is_complete(&self, crossing: &Crossing, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(crossing.switchover.is_none())
    }

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        let (leader, candidate) = crossing.switchover.as_ref().ok_or_else(out_of_order)?;
        switchover::switch_now(&session.run_with(crossing.observation.as_deref())?, leader, candidate).await
    }
}

/// Restricts the old leader, and closes the rest of the new side. Without a switchover, that includes the leader.
pub(super) struct CloseLeader;

impl Stage<Crossing> for CloseLeader {
    const NAME: &'static str = "close-leader";

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        let leader = crossing.leader(session).await?;
        if !crossing.progress()?.crossover.is_new(&leader) {
            return Err(ApplyError::Moved(msg!("{leader} is the leader, and has the old collations")));
        }
        let wanted = |crossover: &Crossover, node: &NodeName| {
            let standing = separated(crossover, node);
            Some(if *node == leader { standing.with_duty(Duty::Closed) } else { standing })
        };
        crossing.set_standings(session, wanted).await
    }
}

/// The stage of `--cancel`.
pub(super) struct GoBack;

impl Stage<Crossing> for GoBack {
    const NAME: &'static str = "go-back";

    async fn is_complete(&self, crossing: &Crossing, _: &Session<'_>) -> Result<bool, ApplyError> {
        if crossing.indexes != Indexes::Unchanged {
            let text = msg!("the crossover cannot be canceled, because it has begun to rebuild the indexes");
            let refusal =
                Finding::down(CROSSOVER, "cluster", text).remedy(msg!("Run `quorate os crossover` to complete it."));
            return Err(task::refuse(refusal));
        }
        Ok(!crossing.had_work())
    }

    async fn run(&self, crossing: &mut Crossing, session: &Session<'_>) -> Result<(), ApplyError> {
        Box::pin(crossing.go_back(session)).await
    }
}
