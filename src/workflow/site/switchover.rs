//! `quorate site switchover`. The target is promoted only after it has replayed the last WAL of the demoted site.

use std::rc::Rc;
use std::time::Duration;

use tokio::time::Instant;

use super::demotion::{demote, end_of_wal};
use super::lost_slots::read_slots;
use super::{Site, ValidSlots, require_all_hosts};
use crate::apply::database::shutdown::reporting_force;
use crate::apply::database::switchover::{CHECK_TIMELINES, UNMARK};
use crate::apply::database::{backlog, sql};
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::apply::{ApplyError, client_hold};
use crate::cluster::{Cluster, NodeRole};
use crate::component::checks::resources::collation_refusal_between;
use crate::component::checks::site::other_system;
use crate::health::{Finding, Sites, WorkflowKind};
use crate::host::Command;
use crate::message::{Message, msg};
use crate::observe::Observation;
use crate::plan::admission;
use crate::plan::site as decide;
use crate::protocol::SiteStep;
use crate::workflow::stage::{DeferSignals, stages};
use crate::workflow::{Cause, Enclosed, Hosts, Recording, Remark, Section, Session, Stage, StageKind, Workflow, task};

const ACTION: &str = "cluster/site/switchover";

/// A switchover between the two sites.
pub struct SiteSwitchover {
    /// The site that becomes active.
    target: Cluster,
    source: Cluster,
    /// The source and the target, as the last survey has observed them.
    observations: Option<(Rc<Observation>, Rc<Observation>)>,
    progress: Progress,
    remarks: Vec<Remark>,
    /// Whether this run has promoted the target.
    pub has_promoted: bool,
    /// How long writes were stopped, if this run has stopped them.
    pub pause: Option<Duration>,
    /// The problems that remain at the new active site.
    pub findings: Vec<Finding>,
}

/// The state of the site that this run demotes.
#[derive(Default)]
struct Progress {
    /// Whether it was configured as the active site at the last survey.
    was_active: bool,
    /// The position that the target must reach.
    end_of_wal: Option<u64>,
    is_active_again: bool,
}

impl SiteSwitchover {
    /// Creates the switchover from `source` to `target`.
    pub fn new(source: Cluster, target: Cluster) -> Self {
        let (observations, progress, remarks, has_promoted, pause, findings) = Default::default();
        Self { target, source, observations, progress, remarks, has_promoted, pause, findings }
    }

    /// Returns the source and the target.
    async fn observe<'a>(&'a self, session: &Session<'a>) -> Result<(Site<'a>, Site<'a>), ApplyError> {
        tokio::try_join!(Box::pin(Site::observe(session, &self.source)), Box::pin(Site::observe(session, &self.target)))
    }

    fn source<'a>(&'a self, session: &Session<'a>) -> Result<Site<'a>, ApplyError> {
        Site::observed(session, &self.source, self.observations.as_ref().map(|(source, _)| source))
    }

    fn target<'a>(&'a self, session: &Session<'a>) -> Result<Site<'a>, ApplyError> {
        Site::observed(session, &self.target, self.observations.as_ref().map(|(_, target)| target))
    }

    /// Returns the hosts of both sites with the source's leader. The proxies of both route to the primary, and hold pooled clients.
    fn both<'a>(&self, session: &Session<'a>) -> Result<Site<'a>, ApplyError> {
        Site::observed(session, session.cluster, self.observations.as_ref().map(|(source, _)| source))
    }
}

impl Workflow for SiteSwitchover {
    type Error = ApplyError;
    type Report = Remark;

    const KIND: WorkflowKind = WorkflowKind::SiteSwitchover;

    fn command(&self) -> admission::Command {
        admission::Command::SiteSwitchover
    }

    fn site(&self) -> Option<&Cluster> {
        Some(&self.target)
    }

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let switch = Section::Locked {
            hosts: Hosts::Reachable,
            action: ACTION,
            question: |switchover: &Self| {
                switchover.progress.was_active.then(|| msg!("To switch the sites, type the cluster name:"))
            },
            stages: stages![
                Survey,
                DeferSignals,
                InvalidateSlots,
                PausePools,
                Demote,
                CatchUp,
                // The point of no return.
                Promote,
                AwaitSites,
            ],
        };
        vec![Section::Unlocked(Hosts::Reachable, stages![Survey]), switch]
    }

    fn recording(&self) -> Option<Recording> {
        let to = |site: &Cluster| format!("site switchover --to {}", site.site_name());
        Some(Recording { resume: to(&self.target), cancel: to(&self.source), ..Recording::default() })
    }

    fn error_after_undo(&self, cause: ApplyError, undone: Result<(), ApplyError>) -> ApplyError {
        let place = Message::verbatim(self.source.site_name());
        task::rolled_back(ACTION, place, cause, undone.map(|()| self.progress.is_active_again))
    }

    /// The record only names the commands. It stays while no site has a primary.
    async fn is_unfinished(&self, session: &Session<'_>) -> bool {
        let Ok(target) = Box::pin(Site::observe(session, &self.target)).await else { return true };
        !target.sites().is_ok_and(|sites| sites.own.has_primary || sites.other.has_primary)
    }

    fn take_reports(&mut self) -> Vec<Remark> {
        std::mem::take(&mut self.remarks)
    }
}

/// Refuses if the sites are not ready. It runs before the confirmation, and again under the lock.
struct Survey;

impl Stage<SiteSwitchover> for Survey {
    const NAME: &'static str = "survey";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, switchover: &mut SiteSwitchover, session: &Session<'_>) -> Result<(), ApplyError> {
        require_all_hosts(session.fleet)?;
        let (source, target) = Box::pin(switchover.observe(session)).await?;
        // Each site reports its own role, because the query between the sites has a short time limit.
        let roles = Sites { other: source.sites()?.own.clone(), ..target.sites()?.clone() };
        decide::switchover_refusal(&roles).map_or(Ok(()), |refusal| Err(task::refuse(refusal)))?;
        let (is_active, mut effects) = (!source.observation.cluster_state.is_standby, Vec::new());
        if is_active {
            let unready = |site: &Site<'_>| {
                decide::unready_site(site.context.cluster, &site.observation.plan, &site.observation.health)
            };
            let at_source =
                unready(&source).into_iter().map(|finding| decide::about_other_site(target.context.cluster, finding));
            let refusals = at_source.chain(unready(&target)).chain(decide::unready_standby(target.sites()?));
            let [active, standby] = [&source, &target].map(|site| &site.observation.cluster_state);
            let collation = standby.leader.as_ref().and_then(|node| collation_refusal_between(active, standby, node));
            task::permit(session, refusals.chain(collation).collect())?;
            if !session.fleet.is_locked() {
                let primary = source.observation.cluster_state.databases.get(&source.leader()?.name);
                effects = decide::switchover_effects(target.context.cluster, target.sites()?, primary);
                effects.extend(other_system(&roles.own.settings, &roles.other).map(|finding| finding.text));
            } else if !switchover.progress.was_active {
                return Err(ApplyError::changed_since_planning());
            }
        }
        switchover.observations = Some((source.observation, target.observation));
        (switchover.progress.was_active, switchover.remarks) =
            (is_active, effects.into_iter().map(Remark::Effect).collect());
        Ok(())
    }
}

/// The target's leader restarts for this stage, so it comes before writes stop.
struct InvalidateSlots;

impl Stage<SiteSwitchover> for InvalidateSlots {
    const NAME: &'static str = "invalidate-slots";

    async fn is_complete(&self, switchover: &SiteSwitchover, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!switchover.target(session)?.observation.cluster_state.is_standby)
    }

    async fn run(&self, switchover: &mut SiteSwitchover, session: &Session<'_>) -> Result<(), ApplyError> {
        let (source, target) = (switchover.source(session)?, switchover.target(session)?);
        let ((former, unread), valid) = if switchover.progress.was_active {
            (read_slots([source.leader()?].into_iter()).await, ValidSlots::Invalidate)
        } else {
            (Default::default(), ValidSlots::Keep)
        };
        let warning = Box::pin(target.invalidate_slots(&former, valid)).await?;
        drop((source, target));
        switchover.remarks.extend(unread.into_iter().chain(warning));
        Ok(())
    }
}

/// Lets pooled clients wait until one of the sites has a primary again.
struct PausePools;

impl Stage<SiteSwitchover> for PausePools {
    const NAME: &'static str = "pause-pools";
    const KIND: StageKind = StageKind::Enclosing;

    async fn is_complete(&self, switchover: &SiteSwitchover, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!switchover.progress.was_active)
    }

    async fn run(&self, switchover: &mut SiteSwitchover, session: &Session<'_>) -> Result<(), ApplyError> {
        let (source, both) = (switchover.source(session)?, switchover.both(session)?);
        let leader = &source.leader()?.name;
        backlog::drain_before_switchover(&source.run(), leader).await?;
        Box::pin(client_hold::prepare_pause(&both.run(), leader)).await?;
        sql::checkpoint(&both.run(), leader).await?;
        let mark = Command::new("mark-handover", msg!("preparing the switchover"), CHECK_TIMELINES);
        step(session.events, switchover.target(session)?.leader()?, mark).await.map(drop)
    }

    async fn enclose(
        &self,
        switchover: &mut SiteSwitchover,
        session: &Session<'_>,
        stages: &dyn Enclosed<SiteSwitchover>,
    ) -> Result<(), ApplyError> {
        let (both, started) = (switchover.both(session)?, Instant::now());
        let run: &Run<'_> = &both.run();
        let paused = async {
            Box::pin(client_hold::pause(run, &both.leader()?.name)).await?.during(stages.run(switchover)).await
        };
        let result = Box::pin(paused).await;
        switchover.pause = Some(started.elapsed());
        // A failure is harmless, because the marker expires.
        let unmark = Command::new("unmark-handover", msg!("cleaning up after the switchover"), UNMARK);
        let _ = switchover.target(session)?.leader()?.run(&unmark).await;
        result
    }
}

struct Demote;

impl Stage<SiteSwitchover> for Demote {
    const NAME: &'static str = "demote";

    async fn is_complete(&self, switchover: &SiteSwitchover, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!switchover.progress.was_active)
    }

    async fn run(&self, switchover: &mut SiteSwitchover, session: &Session<'_>) -> Result<(), ApplyError> {
        let source = switchover.source(session)?;
        let end_of_wal = reporting_force(&source.run(), &source.leader()?.name, Box::pin(demote(&source))).await?;
        drop(source);
        switchover.progress.end_of_wal = Some(end_of_wal);
        Ok(())
    }

    /// The source stays a standby if the target may have been promoted. It also does if an earlier run has demoted it and one of its
    /// nodes is missing now, because only that node may have the last commits.
    async fn undo(
        &self,
        switchover: &mut SiteSwitchover,
        session: &Session<'_>,
        cause: Cause,
    ) -> Result<(), ApplyError> {
        let Progress { was_active, end_of_wal, .. } = switchover.progress;
        if cause != Cause::PointOfNoReturnFailed && (was_active || end_of_wal.is_some()) {
            Box::pin(switchover.source(session)?.promote(&switchover.both(session)?.run(), false)).await?;
            switchover.progress.is_active_again = true;
        }
        Ok(())
    }
}

/// Waits until the target has replayed all WAL of the source.
struct CatchUp;

impl Stage<SiteSwitchover> for CatchUp {
    const NAME: &'static str = "catch-up";

    /// The target is configured as active only after this stage.
    async fn is_complete(&self, switchover: &SiteSwitchover, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!switchover.target(session)?.observation.cluster_state.is_standby)
    }

    async fn run(&self, switchover: &mut SiteSwitchover, session: &Session<'_>) -> Result<(), ApplyError> {
        let lsn = match switchover.progress.end_of_wal {
            Some(lsn) => lsn,
            None => Box::pin(end_of_wal(&switchover.source(session)?)).await?,
        };
        switchover.progress.end_of_wal = Some(lsn);
        let target = switchover.target(session)?;
        let step = SiteStep::CatchUp { patroni: target.patroni(target.leader()?)?, lsn };
        task::perform(session.events, [target.leader()?], msg!("replaying the last WAL of the other site"), &step).await
    }
}

struct Promote;

impl Stage<SiteSwitchover> for Promote {
    const NAME: &'static str = "promote";
    const KIND: StageKind = StageKind::PointOfNoReturn;

    async fn is_complete(&self, switchover: &SiteSwitchover, session: &Session<'_>) -> Result<bool, ApplyError> {
        let target = switchover.target(session)?;
        // A demoted primary keeps running for a moment.
        Ok(target.sites()?.own.has_primary && !target.observation.cluster_state.is_standby)
    }

    async fn run(&self, switchover: &mut SiteSwitchover, session: &Session<'_>) -> Result<(), ApplyError> {
        Box::pin(switchover.target(session)?.promote(&switchover.both(session)?.run(), false)).await?;
        switchover.has_promoted = true;
        Ok(())
    }
}

struct AwaitSites;

impl Stage<SiteSwitchover> for AwaitSites {
    const NAME: &'static str = "await-sites";
    const KIND: StageKind = StageKind::Closing;

    async fn run(&self, switchover: &mut SiteSwitchover, session: &Session<'_>) -> Result<(), ApplyError> {
        let (source, target) = Box::pin(switchover.observe(session)).await?;
        health::all_members_recovered(&target.run(), 120).await?;
        source.await_streaming().await.map_err(|mut error| {
            if let ApplyError::HealthWait { missing, .. } = &mut error {
                *missing = missing.drain(..).map(|found| decide::about_other_site(&switchover.target, found)).collect();
            }
            error
        })?;
        if switchover.has_promoted || session.earlier.is_some() {
            source.drop_former_slots(source.fleet.with_role(NodeRole::Database)).await?;
        }
        let findings = target.problems().await?;
        drop((source, target));
        switchover.findings = findings;
        Ok(())
    }
}
