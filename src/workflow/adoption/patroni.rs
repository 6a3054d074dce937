//! Replaces etcd and Patroni while automatic failover is off.

use super::hosts::{Statuses, runs, switch, wait};
use super::pause::CORE;
use super::{Adoption, Goal};
use crate::apply::{ApplyError, call, service};
use crate::cluster::ComponentName;
use crate::message::{Phrase, msg, phrase};
use crate::protocol::{AdoptedService, AdoptionStep, StoreChange, UnitAction};
use crate::workflow::{Session, Stage, task};

/// Starts the primary after its host has rebooted. A paused Patroni does not, and a failover could lose its last commits.
pub(super) struct StartPrimary;

impl Stage<Adoption> for StartPrimary {
    const NAME: &'static str = "start-primary";

    async fn is_complete(&self, adoption: &Adoption, session: &Session<'_>) -> Result<bool, ApplyError> {
        let has_patroni = adoption.hosts.has(adoption.goal.side(), AdoptedService::Patroni);
        Ok(!adoption.is_paused || !has_patroni || adoption.hosts.primary(session)?.is_some())
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        // After a promotion by hand, a second node has the data of a primary.
        let found = adoption.hosts.select(session, |status| status.server.is_some_and(|server| server.is_primary));
        if matches!(found[..], [only] if Some(only.name.as_str()) == adoption.takeover.primary.as_deref()) {
            task::perform(session.events, found, msg!("starting the primary again"), &AdoptionStep::StartPrimary)
                .await?;
            adoption.hosts = Statuses::read(session).await?;
        }
        Ok(())
    }
}

/// Replaces etcd on all hosts at once. Each side has its own data.
pub(super) struct SwitchEtcd;

impl Stage<Adoption> for SwitchEtcd {
    const NAME: &'static str = "etcd";

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(adoption.has_nothing_to_switch())
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        let hosts = adoption.hosts.select(session, |status| status.services.contains_key(&AdoptedService::Etcd));
        switch(session, &hosts, AdoptedService::Etcd, adoption.goal.side(), false).await
    }
}

/// Writes the keys that a Patroni must find at its start. Without `pause`, a replica would promote itself beside the primary.
pub(super) struct Seed;

impl Stage<Adoption> for Seed {
    const NAME: &'static str = "seed";
    const TITLE: Option<Phrase> = Some(phrase!("writing the cluster's keys into the DCS"));

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        let (hosts, to) = (&adoption.hosts, adoption.goal.side());
        // Once the Patronis use this DCS, its key `sync` is newer than the record's.
        Ok(!adoption.is_paused || !hosts.has(to, AdoptedService::Patroni) || hosts.are_on(to, &CORE))
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        let primary = adoption.hosts.primary(session)?.map(|host| host.name.to_string());
        let (sync, has_absent_hosts) = (adoption.takeover.sync.clone(), !adoption.left_out.is_empty());
        let change = StoreChange::Seed { sync, primary, has_absent_hosts };
        adoption.hosts.store(session, adoption.goal.side(), change).await.map(drop)
    }
}

/// Replaces Patroni on one host at a time, the primary's last.
pub(super) struct SwitchPatroni;

impl Stage<Adoption> for SwitchPatroni {
    const NAME: &'static str = "patroni";

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(!adoption.is_paused)
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        let (hosts, to) = (&adoption.hosts, adoption.goal.side());
        let primary = hosts.primary(session)?.map(|host| &host.name);
        let mut members = hosts.select(session, |status| status.server.is_some());
        members.sort_by_key(|member| Some(&member.name) == primary);
        let joining = hosts.select(session, |status| runs(status, to, AdoptedService::Patroni));
        let stopped = hosts.select(session, |status| status.server.is_some_and(|server| !server.is_running));
        for member in members {
            switch(session, &[member], AdoptedService::Patroni, to, false).await?;
            if joining.iter().any(|host| host.name == member.name) {
                wait(session, msg!("{node} to join the cluster", node = member.name), async || {
                    let keys = hosts.store(session, to, StoreChange::Read).await?;
                    let is_stopped = stopped.iter().any(|host| host.name == member.name);
                    let name = member.name.to_string();
                    Ok(keys.running.contains(&name) || (is_stopped && keys.members.contains_key(&name)))
                })
                .await?;
            }
        }
        Ok(())
    }
}

/// Makes quorate's Patronis write PostgreSQL's files, and report the parameters that wait for a restart.
pub(super) struct ReloadPatroni;

impl Stage<Adoption> for ReloadPatroni {
    const NAME: &'static str = "reload";

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(adoption.has_nothing_to_switch() || adoption.goal == Goal::Undo)
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        for member in adoption.hosts.select(session, |status| status.server.is_some()) {
            call::perform(session.events, member, service::control(ComponentName::Patroni, UnitAction::Reload)).await?;
        }
        Ok(())
    }
}
