//! `quorate site`: the three commands that change which site is active. design/sites.md explains the method.
//!
//! They connect to the hosts of both sites, so the lock, the history and the record cover both. The role of a site is in Patroni's
//! dynamic configuration, which shows the stages that are complete.

mod archive;
mod demotion;
mod fenced;
mod lost_slots;
mod promote;
mod rejoin;
mod switchover;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

pub(super) use lost_slots::{ValidSlots, read_slots, unprotected};
pub use promote::PromoteSite;
pub use rejoin::RejoinSite;
pub use switchover::SiteSwitchover;

use super::session::out_of_order;
use super::task::{self, Task};
use super::{Session, left_out};
use crate::apply::run::Run;
use crate::apply::wait::{health, site};
use crate::apply::{ApplyError, routing};
use crate::cluster::{Cluster, Endpoint, NodeName, NodeRole};
use crate::component::patroni;
use crate::health::{Finding, Sites};
use crate::host::{Fleet, Host};
use crate::message::{Message, msg};
use crate::observe::{Events, Extent, Observation, RunContext, observe};
use crate::plan;
use crate::protocol::{LocalPatroni, SiteStep, TaskRequest};

/// After this time, HAProxy's own health checks find the new primary.
const ROUTING_LIMIT: Duration = Duration::from_secs(5);

impl Task for SiteStep {
    fn request(&self) -> TaskRequest {
        TaskRequest::Site(self.clone())
    }
}

/// One site within a session. The cutover of a migration promotes its cluster in the same way.
pub(super) struct Site<'a> {
    pub(super) context: RunContext<'a>,
    pub(super) fleet: Fleet,
    pub(super) events: &'a Events,
    pub(super) observation: Rc<Observation>,
}

impl<'a> Site<'a> {
    pub(super) async fn observe(session: &Session<'a>, cluster: &'a Cluster) -> Result<Self, ApplyError> {
        Self::observe_to(Extent::WithoutWrite, session, cluster).await
    }

    pub(super) async fn observe_to(
        extent: Extent,
        session: &Session<'a>,
        cluster: &'a Cluster,
    ) -> Result<Self, ApplyError> {
        let (context, fleet) = (RunContext { cluster, ..*session.context()? }, session.fleet.part(cluster));
        let observation = Rc::new(Box::pin(observe(&context, &fleet, session.events, extent)).await?);
        Ok(Self { context, fleet, events: session.events, observation })
    }

    /// Returns the site as an earlier stage has observed it.
    pub(super) fn observed(
        session: &Session<'a>,
        cluster: &'a Cluster,
        observation: Option<&Rc<Observation>>,
    ) -> Result<Self, ApplyError> {
        let (context, fleet) = (RunContext { cluster, ..*session.context()? }, session.fleet.part(cluster));
        Ok(Self { context, fleet, events: session.events, observation: observation.cloned().ok_or_else(out_of_order)? })
    }

    pub(super) fn run(&self) -> Run<'_> {
        Run { context: &self.context, fleet: &self.fleet, events: self.events, observation: &self.observation }
    }

    /// Returns both sites, as the nodes of this one see them.
    fn sites(&self) -> Result<&Sites, ApplyError> {
        self.observation.cluster_state.sites.as_ref().ok_or_else(|| task::refuse(plan::no_leader()))
    }

    pub(super) fn leader(&self) -> Result<&Host, ApplyError> {
        let leader = self.observation.cluster_state.leader.as_ref();
        leader.and_then(|leader| self.fleet.host(leader)).ok_or_else(|| task::refuse(plan::no_leader()))
    }

    pub(super) fn patroni(&self, host: &Host) -> Result<LocalPatroni, ApplyError> {
        Ok(LocalPatroni {
            url: self.run().url(Endpoint::Patroni, &host.name)?,
            python: self.observation.python(&host.name),
        })
    }

    /// Promotes the site, and routes the proxies of `routing` to its primary.
    async fn promote(&self, routing: &Run<'_>, is_other_site_lost: bool) -> Result<(), ApplyError> {
        let time = plan::site::promotion_time(self.sites()?, jiff::Timestamp::now().as_second());
        let patch = patroni::site::promotion(&self.observation.desired.dcs, Some(time));
        let title = msg!("promoting the site {site}", site = self.context.cluster.site_name());
        self.promote_with(routing, patch, title, is_other_site_lost).await
    }

    /// Like [`Self::promote`], with this change of the dynamic configuration.
    pub(super) async fn promote_with(
        &self,
        routing: &Run<'_>,
        patch: serde_json::Value,
        title: Message,
        is_other_site_lost: bool,
    ) -> Result<(), ApplyError> {
        let (cluster, host) = (self.context.cluster, self.leader()?);
        let port = cluster.postgresql.port;
        let step = SiteStep::Promote { patroni: self.patroni(host)?, port, patch, is_other_site_lost };
        let primary: String = task::query(self.events, host, title, &step).await?;
        if let Some(node) = cluster.database_nodes().find(|node| node.name.as_str() == primary) {
            let _ = tokio::time::timeout(ROUTING_LIMIT, Box::pin(routing::follow(routing, &node.name, None))).await;
        }
        Ok(())
    }

    /// Waits until the members of this standby site are healthy, and its leader streams from the other site.
    async fn await_streaming(&self) -> Result<(), ApplyError> {
        let restart = async |node: &NodeName| {
            let title = msg!("stopping Patroni, so that it checks again whether a rewind is needed");
            task::perform(self.events, self.fleet.host(node), title, &SiteStep::FenceAfterRewind).await?;
            let title = msg!("starting Patroni");
            task::perform(self.events, self.fleet.host(node), title, &SiteStep::Unfence).await
        };
        // Members that have diverged together look healthy, so the health check comes second.
        Box::pin(site::streaming(&self.run(), restart)).await?;
        health::all_members_recovered(&self.run(), 120).await
    }

    /// Opens the client ports, if a fence has closed them.
    async fn open_ports(&self) -> Result<(), ApplyError> {
        let title = msg!("opening the client ports");
        task::perform(self.events, self.fleet.with_role(NodeRole::Proxy), title, &SiteStep::OpenPorts).await
    }

    /// Returns the problems that remain at this site when its routes and replicas have settled.
    pub(super) async fn problems(&self) -> Result<Vec<Finding>, ApplyError> {
        health::remaining_problems(&self.run()).await
    }
}

/// Closes the client ports of a fenced site, so that its clients try the address of the other one.
async fn close_ports<'a>(events: &Events, proxies: impl Iterator<Item = &'a Host>) -> Result<(), ApplyError> {
    task::perform(events, proxies, msg!("closing the client ports until the site rejoins"), &SiteStep::ClosePorts).await
}

/// Fails unless every host is connected.
fn require_all_hosts(fleet: &Fleet) -> Result<(), ApplyError> {
    left_out::require_hosts(fleet, &BTreeSet::new())
}
