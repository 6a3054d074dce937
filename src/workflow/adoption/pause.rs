//! Turns automatic failover off and on. No Patroni promotes, demotes or stops a PostgreSQL in between, and no timer ends that time.

use super::Adoption;
use super::hosts::{Statuses, is_on, wait};
use super::skipped::{await_end_of_streams, stream_from_outside};
use crate::apply::ApplyError;
use crate::host::Host;
use crate::message::msg;
use crate::protocol::{AdoptedService, AdoptionStatus, AdoptionStep, Side, StoreChange};
use crate::workflow::{Session, Stage, task};

pub(super) const CORE: [AdoptedService; 2] = [AdoptedService::Etcd, AdoptedService::Patroni];

pub(super) fn has_running_server(status: &AdoptionStatus) -> bool {
    status.server.is_some_and(|server| server.is_running)
}

/// Waits until the HA loop of each of these members is in the expected mode.
async fn wait_for_mode(
    hosts: &Statuses,
    session: &Session<'_>,
    side: Side,
    members: &[&Host],
    is_paused: bool,
) -> Result<(), ApplyError> {
    let until = if is_paused {
        msg!("all members to enter maintenance mode")
    } else {
        msg!("all members to leave maintenance mode")
    };
    wait(session, until, async || {
        let keys = hosts.store(session, side, StoreChange::Read).await?;
        Ok(members.iter().all(|member| keys.members.get(member.name.as_str()) == Some(&is_paused)))
    })
    .await
}

/// Ends maintenance mode once a running primary has the leader lock, or no primary runs. Patroni would otherwise promote a second one.
async fn resume(adoption: &mut Adoption, session: &Session<'_>, side: Side) -> Result<(), ApplyError> {
    await_end_of_streams(&mut adoption.hosts, session).await?;
    wait(session, msg!("the primary to hold the leader lock"), async || {
        let hosts = Statuses::read(session).await?;
        let leader = hosts.store(session, side, StoreChange::Read).await?.leader;
        Ok(match hosts.primary(session)? {
            Some(primary) => leader.as_deref() == Some(primary.name.as_str()),
            None => {
                leader.is_none()
                    && (session.fleet.left_out().is_empty() || stream_from_outside(&hosts, session).await?.is_none())
            }
        })
    })
    .await?;
    let hosts = &Statuses::read(session).await?;
    session
        .events
        .step("", msg!("turning automatic failover on"), hosts.store(session, side, StoreChange::Resume))
        .await?;
    let members =
        hosts.select(session, |status| status.is_patroni_running && is_on(status, side, AdoptedService::Patroni));
    wait_for_mode(hosts, session, side, &members, false).await?;
    let since = adoption.takeover.paused_at.take();
    adoption.failover_off_seconds =
        since.map(|since| jiff::Timestamp::now().as_second().saturating_sub(since).unsigned_abs());
    unpin_when_resumed(session).await
}

/// Some releases of Patroni clear `synchronous_standby_names` when they read the end of the pause. So this comes afterwards.
async fn unpin_when_resumed(session: &Session<'_>) -> Result<(), ApplyError> {
    wait(session, msg!("all members to apply the new PostgreSQL parameters"), async || {
        let is_late = |status: &AdoptionStatus| status.is_patroni_running && !status.is_patroni_unpaused;
        Ok(Statuses::read(session).await?.select(session, is_late).is_empty())
    })
    .await?;
    unpin(session).await
}

/// A host that was skipped can still have the pin, so the last stages repeat this.
pub(super) async fn unpin(session: &Session<'_>) -> Result<(), ApplyError> {
    let servers = Statuses::read(session).await?.select(session, |status| status.server.is_some());
    let title = msg!("removing temporary settings from PostgreSQL");
    task::perform(session.events, servers, title, &AdoptionStep::UnpinStandbys).await
}

/// Pauses every running Patroni, but leaves it running: it answers HAProxy correctly even without its DCS.
pub(super) struct Pause;

impl Stage<Adoption> for Pause {
    const NAME: &'static str = "pause";

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(adoption.has_nothing_to_switch())
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        let to = adoption.goal.side();
        if adoption.hosts.are_on(to, &CORE) {
            let hosts = &adoption.hosts;
            // Without a Patroni, only the start of a single server's own unit may be missing.
            adoption.is_paused =
                !hosts.has(to, AdoptedService::Patroni) || hosts.store(session, to, StoreChange::Read).await?.is_paused;
            return Ok(());
        }
        // A skipped primary cannot be pinned. Its Patroni would drop the synchronous standby when the others leave its DCS.
        await_end_of_streams(&mut adoption.hosts, session).await?;
        adoption.is_paused = true;
        let is_untouched = adoption.hosts.are_on(to.other(), &CORE);
        for side in [Side::Old, Side::New] {
            let hosts = &adoption.hosts;
            // Between the sides, a DCS may be gone. A Patroni that has read `pause` keeps it.
            let members = hosts.select(session, |status| {
                let needs_pause = is_untouched || (status.is_patroni_unpaused && has_running_server(status));
                needs_pause && status.is_patroni_running && is_on(status, side, AdoptedService::Patroni)
            });
            if members.is_empty() && !(is_untouched && side != to && hosts.has(side, AdoptedService::Patroni)) {
                continue;
            }
            let pausing = hosts.store(session, side, StoreChange::Pause);
            let was_paused = session.events.step("", msg!("turning automatic failover off"), pausing).await?.is_paused;
            let earlier = adoption.takeover.paused_at.filter(|_| was_paused);
            adoption.takeover.paused_at = earlier.or_else(|| Some(jiff::Timestamp::now().as_second()));
            wait_for_mode(hosts, session, side, &members, true).await?;
            adoption.hosts = Statuses::read(session).await?;
            let Some(primary) = adoption.hosts.primary(session)? else {
                // An earlier run has completed the pause, or there is no replica, so none has been promoted.
                if earlier.is_some() || !adoption.hosts.has(Side::Old, AdoptedService::Patroni) {
                    adoption.takeover.sync = adoption.hosts.store(session, side, StoreChange::Read).await?.sync;
                    continue;
                }
                // A failover may be in progress, and only Patroni can complete it.
                resume(adoption, session, side).await?;
                return Err(ApplyError::ServiceDefect {
                    problem: msg!("the cluster has no primary, so automatic failover was turned on again"),
                    hint: msg!("Wait until Patroni has elected a leader."),
                });
            };
            let has_standby = |sync: &serde_json::Value| !sync["sync_standby"].is_null();
            if has_standby(&adoption.hosts.store(session, side, StoreChange::Read).await?.sync) {
                let title = msg!("keeping the synchronous standby in place");
                task::perform(session.events, [primary], title, &AdoptionStep::PinStandbys).await?;
            }
            adoption.takeover.sync = adoption.hosts.store(session, side, StoreChange::Share).await?.sync;
        }
        let primary = adoption.hosts.primary(session)?.map(|primary| primary.name.to_string());
        adoption.takeover.primary = primary.or(adoption.takeover.primary.take());
        Ok(())
    }
}

/// Turns automatic failover on.
pub(super) struct Resume;

impl Stage<Adoption> for Resume {
    const NAME: &'static str = "resume";

    async fn is_complete(&self, adoption: &Adoption, _: &Session<'_>) -> Result<bool, ApplyError> {
        Ok(adoption.has_nothing_to_switch() || !adoption.hosts.has(adoption.goal.side(), AdoptedService::Patroni))
    }

    async fn run(&self, adoption: &mut Adoption, session: &Session<'_>) -> Result<(), ApplyError> {
        if adoption.is_paused {
            resume(adoption, session, adoption.goal.side()).await
        } else {
            unpin_when_resumed(session).await
        }
    }
}
