//! Replaces HAProxy and keepalived. The keepaliveds of the two sides ignore each other, so they never run at the same time.

use super::hosts::{Statuses, is_on, runs, switch, wait};
use super::{Adoption, Goal};
use crate::apply::ApplyError;
use crate::host::Host;
use crate::message::msg;
use crate::protocol::AdoptedService::{Haproxy, Keepalived};
use crate::protocol::{AdoptionStatus, AdoptionStep};
use crate::workflow::{Session, Stage, task};

async fn stop_keepalived(session: &Session<'_>, hosts: &[&Host]) -> Result<(), ApplyError> {
    let title = msg!("stopping {service}", service = "keepalived");
    task::perform(session.events, hosts.iter().copied(), title, &AdoptionStep::Stop { service: Keepalived }).await
}

/// The host with the VIP serves the clients until the other proxies are ready.
pub(super) struct SwitchProxies;

impl Stage<Adoption> for SwitchProxies {
    const NAME: &'static str = "proxies";

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(adoption.has_nothing_to_switch())
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        let to = adoption.goal.side();
        let is_behind =
            |status: &AdoptionStatus| status.services.contains_key(&Keepalived) && !is_on(status, to, Keepalived);
        let holds = |status: &AdoptionStatus| status.has_vip && is_behind(status);
        let hosts = &Statuses::read(session).await?;
        stop_keepalived(session, &hosts.select(session, |status| is_behind(status) && !status.has_vip)).await?;
        for host in hosts.select(session, |status| status.services.contains_key(&Haproxy) && !holds(status)) {
            switch(session, &[host], Haproxy, to, false).await?;
        }
        let holders = hosts.select(session, holds);
        let is_taken = !hosts.select(session, |status| status.has_vip && is_on(status, to, Keepalived)).is_empty();
        let successors = hosts.select(session, |status| runs(status, to, Keepalived) && !holds(status));
        let successor = successors.get(..1).unwrap_or_default();
        // Both requests continue on their hosts, so a run that is killed here leaves the VIP with a holder.
        let (started, released) =
            tokio::join!(switch(session, successor, Keepalived, to, !is_taken), stop_keepalived(session, &holders));
        released.and(started)?;
        let wait_for_vip = async || {
            let has_holder = async || Ok(!Statuses::read(session).await?.select(session, |one| one.has_vip).is_empty());
            wait(session, msg!("a proxy to take the VIP"), has_holder).await
        };
        if !successor.is_empty() {
            wait_for_vip().await?;
        }
        let former = hosts.select(session, |status| status.services.contains_key(&Haproxy) && holds(status));
        switch(session, &former, Haproxy, to, false).await?;
        for host in hosts.select(session, |status| status.services.contains_key(&Keepalived)) {
            switch(session, &[host], Keepalived, to, false).await?;
        }
        if hosts.has(to, Keepalived) {
            wait_for_vip().await?;
        }
        // The record of the next stage has these.
        adoption.is_adopted = adoption.goal == Goal::Adopt;
        adoption.takeover.is_prepared = adoption.is_adopted || !adoption.left_out.is_empty();
        Ok(())
    }
}
