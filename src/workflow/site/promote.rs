//! `quorate site promote`: makes the standby site active after the loss of the other one.

use std::rc::Rc;

use super::{Site, ValidSlots, archive, close_ports, lost_slots};
use crate::apply::ApplyError;
use crate::apply::wait::health;
use crate::cluster::{Cluster, NodeRole};
use crate::component::checks::site::SYSTEM;
use crate::health::{Finding, Level, SiteRole, WorkflowKind};
use crate::message::ToMessage;
use crate::message::{Message, msg};
use crate::observe::{Extent, Observation};
use crate::plan::admission::Command;
use crate::plan::site::promotion_refusal;
use crate::protocol::{ArchiveSearch, ArchivedWal, SiteStep};
use crate::workflow::stage::{DeferSignals, stages};
use crate::workflow::{Hosts, Recording, Remark, Section, Session, Stage, StageKind, Workflow, task};

/// A promotion of the standby site.
pub struct PromoteSite {
    site: Cluster,
    /// Whether the user has stated that the other site is off, or will be asked.
    accepts_unreachable: bool,
    /// The database nodes of the other site that the user was told about, because they cannot be stopped.
    unreachable: Vec<String>,
    /// Whether to replay the WAL that only the backup repository has.
    pub waits: bool,
    /// That WAL, as the user was told about it.
    archived: ArchiveSearch,
    /// The bytes of that WAL that were not replayed, if they are known.
    pub unreplayed_bytes: Option<u64>,
    /// The site, as observed under the lock.
    observation: Option<Rc<Observation>>,
    remarks: Vec<Remark>,
    /// Whether the site was a standby or fenced when the command began.
    pub was_standby: bool,
    /// The time of the last commit that the site has replayed.
    pub last_commit: Option<jiff::Timestamp>,
    /// The problems that remain.
    pub findings: Vec<Finding>,
}

impl PromoteSite {
    /// Creates the promotion of `site`.
    pub fn new(site: Cluster, accepts_unreachable: bool) -> Self {
        let (unreachable, observation, remarks, was_standby, last_commit, findings) = Default::default();
        Self {
            site,
            accepts_unreachable,
            waits: true,
            archived: ArchiveSearch::default(),
            unreplayed_bytes: None,
            unreachable,
            observation,
            remarks,
            was_standby,
            last_commit,
            findings,
        }
    }

    /// Returns the database nodes of the other site that are not connected. Without its inventory, that is the whole site.
    fn unreachable(&self, session: &Session<'_>) -> Vec<String> {
        let missing = self.site.remote_database_nodes().filter(|node| session.fleet.host(&node.name).is_none());
        let whole_site = self.site.other_site().is_none().then(|| self.site.other_site_name());
        missing.map(|node| node.name.to_string()).chain(whole_site).collect()
    }

    fn observed<'a>(&'a self, session: &Session<'a>) -> Result<Site<'a>, ApplyError> {
        Site::observed(session, &self.site, self.observation.as_ref())
    }

    async fn observe<'a>(&'a self, session: &Session<'a>) -> Result<Site<'a>, ApplyError> {
        let site = Site::observe_to(Extent::UrgentWithoutWrite, session, &self.site).await?;
        promotion_refusal(site.sites()?, &self.unreachable(session))
            .map_or(Ok(site), |refusal| Err(task::refuse(refusal)))
    }
}

impl Workflow for PromoteSite {
    type Error = ApplyError;
    type Report = Remark;

    const KIND: WorkflowKind = WorkflowKind::Promotion;

    fn command(&self) -> Command {
        Command::SitePromote
    }

    fn site(&self) -> Option<&Cluster> {
        Some(&self.site)
    }

    #[inline]
    fn sections(&self) -> Vec<Section<Self>> {
        let promote = Section::Locked {
            hosts: Hosts::Reachable,
            action: "cluster/site/promote",
            question: |promotion: &Self| match (promotion.was_standby, promotion.unreachable.is_empty()) {
                (false, _) => None,
                (true, true) => Some(msg!("To promote the site, type the cluster name:")),
                (true, false) => {
                    Some(msg!("To confirm that these hosts are off and to promote the site, type the cluster name:"))
                }
            },
            stages: stages![
                CheckAgain,
                DeferSignals,
                FenceOtherSite,
                StartFencedSite,
                ReplayArchive,
                InvalidateSlots,
                // The point of no return.
                Promote,
                AwaitSite,
            ],
        };
        vec![Section::Unlocked(Hosts::Reachable, stages![Survey]), promote]
    }

    fn recording(&self) -> Option<Recording> {
        Some(Recording { resume: format!("site promote {}", self.site.site_name()), ..Recording::default() })
    }

    fn take_reports(&mut self) -> Vec<Remark> {
        std::mem::take(&mut self.remarks)
    }
}

struct Survey;

impl Stage<PromoteSite> for Survey {
    const NAME: &'static str = "survey";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, promotion: &mut PromoteSite, session: &Session<'_>) -> Result<(), ApplyError> {
        let observed = Box::pin(promotion.observe(session)).await?;
        let (sites, found) = (observed.sites()?.clone(), Box::pin(archive::search(&observed, promotion.waits)).await?);
        let system = observed
            .observation
            .health
            .iter()
            .find(|finding| finding.id == SYSTEM)
            .map(|finding| Remark::Warning(finding.text.clone()));
        drop(observed);
        (promotion.was_standby, promotion.last_commit) = (!sites.own.is(SiteRole::Active), sites.own.last_commit);
        if !promotion.was_standby {
            return Ok(());
        }
        promotion.unreachable = promotion.unreachable(session);
        let (site, other_site) = (&sites.own.name, &sites.other.name);
        let replayed = sites.own.last_commit.map_or_else(
            || {
                if sites.own.is(SiteRole::Fenced) {
                    msg!("{site} has no commit that {other_site} accepted after its promotion.")
                } else {
                    msg!("{site} has replayed no commit since it was started.")
                }
            },
            |time| msg!("The last commit that {site} has replayed is from {time}.", time = format!("{time:.3}")),
        );
        let nodes = promotion.unreachable.join(", ");
        let other = if nodes.is_empty() {
            msg!("{other_site} is stopped first, and stays stopped until `quorate site rejoin {other_site}`.")
        } else {
            msg!("quorate cannot stop {nodes}. If {other_site} is still running, both sites will accept writes.")
        };
        let loss = msg!("The commits that {site} has not received are lost, and so are all logical slots.");
        promotion.remarks = [Message::sentences([replayed, loss]), other].map(Remark::Effect).into();
        promotion.remarks.extend(archive::describe(&found.wal, promotion.waits));
        promotion.remarks.extend(found.unmarked_timeline.map(archive::unmarked).into_iter().chain(system));
        promotion.archived = found;
        if nodes.is_empty() || promotion.accepts_unreachable {
            return Ok(());
        }
        let hint =
            msg!("Make sure that these hosts are off or cut off from all clients, then add `--other-site-is-off`.");
        Err(task::refuse(
            Finding::down("change.site", "cluster", msg!("{other_site} could not be stopped")).remedy(hint),
        ))
    }
}

/// Fails if the promotion would now have other effects than the user has confirmed.
struct CheckAgain;

impl Stage<PromoteSite> for CheckAgain {
    const NAME: &'static str = "check-again";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, promotion: &mut PromoteSite, session: &Session<'_>) -> Result<(), ApplyError> {
        let site = Box::pin(promotion.observe(session)).await?;
        let is_confirmed = promotion.was_standby
            && promotion.unreachable(session).iter().all(|node| promotion.unreachable.contains(node));
        if !site.sites()?.own.is(SiteRole::Active) && !is_confirmed {
            return Err(ApplyError::changed_since_planning());
        }
        promotion.observation = Some(site.observation);
        Ok(())
    }
}

struct FenceOtherSite;

impl Stage<PromoteSite> for FenceOtherSite {
    const NAME: &'static str = "fence";

    /// The site is configured as active only after this stage.
    async fn is_complete(&self, promotion: &PromoteSite, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(promotion.observed(session)?.sites()?.own.is(SiteRole::Active))
    }

    async fn run(&self, promotion: &mut PromoteSite, session: &Session<'_>) -> Result<(), ApplyError> {
        let others = |role| session.fleet.with_role(role).filter(|host| promotion.site.node(&host.name).is_none());
        let title = msg!("stopping Patroni and PostgreSQL until the site rejoins");
        task::perform(session.events, others(NodeRole::Database), title, &SiteStep::Fence).await?;
        // No site accepts writes now, so a faulty proxy must not stop the promotion.
        let warning = close_ports(session.events, others(NodeRole::Proxy)).await.err().map(|error| {
            msg!(
                "could not close the client ports of the other site ({error}); stop HAProxy and PgBouncer there",
                error = error.to_message()
            )
        });
        promotion.remarks.extend(warning.map(Remark::Warning));
        Ok(())
    }
}

/// Starts a fenced site as a standby, so that it is promoted like one.
struct StartFencedSite;

impl Stage<PromoteSite> for StartFencedSite {
    const NAME: &'static str = "start-fenced-site";

    async fn is_complete(&self, promotion: &PromoteSite, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!promotion.observed(session)?.sites()?.own.is(SiteRole::Fenced))
    }

    async fn run(&self, promotion: &mut PromoteSite, session: &Session<'_>) -> Result<(), ApplyError> {
        Box::pin(promotion.observed(session)?.start_without_source()).await?;
        let site = Box::pin(promotion.observe(session)).await?;
        let found = Box::pin(archive::search(&site, promotion.waits)).await?;
        promotion.observation = Some(site.observation);
        promotion.remarks.extend(archive::describe(&found.wal, promotion.waits));
        promotion.remarks.extend(found.unmarked_timeline.map(archive::unmarked));
        promotion.archived = found;
        Ok(())
    }
}

struct ReplayArchive;

impl Stage<PromoteSite> for ReplayArchive {
    const NAME: &'static str = "replay-archive";

    async fn run(&self, promotion: &mut PromoteSite, session: &Session<'_>) -> Result<(), ApplyError> {
        let site = promotion.observed(session)?;
        // The other site may have archived more until it stopped.
        let found =
            if promotion.waits { Box::pin(archive::search(&site, true)).await? } else { promotion.archived.clone() };
        let mut last_commit = None;
        let (remaining, remark) = match &found.wal {
            ArchivedWal::Ahead(end) if promotion.waits => {
                let remaining = Box::pin(archive::replay(&site, end)).await?;
                if remaining > 0 {
                    return Err(archive::refuse(msg!(
                        "the replay has stopped making progress, and {amount} of WAL in the backup repository remain",
                        amount = crate::health::size(remaining)
                    )));
                }
                let site = Box::pin(Site::observe_to(Extent::UrgentWithoutWrite, session, &promotion.site)).await?;
                last_commit = site.sites()?.own.last_commit;
                (Some(0), None)
            }
            ArchivedWal::Ahead(end) => (Some(end.bytes), None),
            ArchivedWal::Nothing => (site.observation.cluster_state.is_standby.then_some(0), None),
            ArchivedWal::Diverged(_) | ArchivedWal::Unreadable(_) => {
                (None, archive::describe(&found.wal, true).filter(|_| found.wal != promotion.archived.wal))
            }
        };
        drop(site);
        (promotion.unreplayed_bytes, promotion.last_commit) = (remaining, last_commit.or(promotion.last_commit));
        let unmarked =
            found.unmarked_timeline.filter(|timeline| Some(*timeline) != promotion.archived.unmarked_timeline);
        promotion.remarks.extend(remark.into_iter().chain(unmarked.map(archive::unmarked)));
        Ok(())
    }
}

/// A failure of this stage does not keep the database down.
struct InvalidateSlots;

impl Stage<PromoteSite> for InvalidateSlots {
    const NAME: &'static str = "invalidate-slots";

    async fn is_complete(&self, promotion: &PromoteSite, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!promotion.observed(session)?.sites()?.own.is(SiteRole::Standby))
    }

    async fn run(&self, promotion: &mut PromoteSite, session: &Session<'_>) -> Result<(), ApplyError> {
        let site = promotion.observed(session)?;
        let (former, unread) = lost_slots::read_slots(session.fleet.with_role(NodeRole::Database)).await;
        let result = Box::pin(site.invalidate_slots(&former, ValidSlots::Invalidate)).await;
        drop(site);
        promotion.remarks.extend(unread);
        if result.is_err() {
            // Another member may have become the leader.
            promotion.observation = Some(Box::pin(promotion.observe(session)).await?.observation);
        }
        promotion.remarks.extend(result.unwrap_or_else(|error| Some(lost_slots::unprotected(&error.to_string()))));
        Ok(())
    }
}

struct Promote;

impl Stage<PromoteSite> for Promote {
    const NAME: &'static str = "promote";
    const KIND: StageKind = StageKind::PointOfNoReturn;

    async fn is_complete(&self, promotion: &PromoteSite, session: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(promotion.observed(session)?.sites()?.own.has_primary)
    }

    async fn run(&self, promotion: &mut PromoteSite, session: &Session<'_>) -> Result<(), ApplyError> {
        let site = promotion.observed(session)?;
        Box::pin(site.promote(&site.run(), true)).await
    }
}

struct AwaitSite;

impl Stage<PromoteSite> for AwaitSite {
    const NAME: &'static str = "await-site";
    const KIND: StageKind = StageKind::Closing;

    async fn run(&self, promotion: &mut PromoteSite, session: &Session<'_>) -> Result<(), ApplyError> {
        let site = Box::pin(Site::observe(session, &promotion.site)).await?;
        site.open_ports().await?;
        health::all_members_recovered(&site.run(), 120).await?;
        let mut findings = site.problems().await?;
        drop(site);
        // The user knows that the other site is gone.
        findings.retain(|finding| finding.id != "site.roles" || finding.level == Level::Down);
        promotion.findings = findings;
        Ok(())
    }
}
