//! The stages that reboot a host.

use std::time::Duration;

use super::progress::BootState;
use super::{Reboot, boot};
use crate::apply::database::{server, sql};
use crate::apply::run::Run;
use crate::apply::service::{self, STOP_LIMIT};
use crate::apply::step::step;
use crate::apply::wait::{health, state};
use crate::apply::{ApplyError, call};
use crate::cluster::{ComponentName, NodeName, NodeRole};
use crate::host::{Command, Host};
use crate::message::msg;
use crate::protocol::UnitAction;
use crate::workflow::session::out_of_order;
use crate::workflow::{Session, Stage, StageKind};

/// How long the leader may take to replace a synchronous standby that has stopped.
const STANDBY_LIMIT: Duration = Duration::from_secs(15);

/// Checks that the host will accept logins again, and notes its boot id. The driver stores that before the next stage.
pub(super) struct PrepareRestart(pub(super) NodeName);

impl Stage<Reboot> for PrepareRestart {
    const NAME: &'static str = "prepare-restart";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, reboot: &mut Reboot, session: &Session<'_>) -> Result<(), ApplyError> {
        let host = session.run()?.host(&self.0)?;
        let check = Command::new("check-sshd", msg!("checking that sshd can start"), include_str!("check-sshd.sh"));
        step(session.events, host, check).await?;
        reboot.progress.boots.push((self.0.to_string(), BootState::read(host).await?.boot_id));
        Ok(())
    }
}

/// Reboots the host, and waits until it is part of the run again. The plan leaves out a host that has a new boot id.
pub(super) struct RestartHost(pub(super) NodeName);

impl Stage<Reboot> for RestartHost {
    const NAME: &'static str = "reboot";

    async fn run(&self, reboot: &mut Reboot, session: &Session<'_>) -> Result<(), ApplyError> {
        let run = session.run()?;
        let (host, before) = (run.host(&self.0)?, reboot.progress.boot_id_before(&self.0).ok_or_else(out_of_order)?);
        Box::pin(shut_down(&run, host)).await?;
        boot::wait(&run, host, before, reboot.request.timeout_seconds).await
    }
}

/// Stops the replica and reboots. Starts the replica again if the host does not reboot.
async fn shut_down(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    if !run.context.cluster.has_role(&host.name, NodeRole::Database) {
        return boot::request(run, host).await;
    }
    // The checkpoint shortens the shutdown, and a failure only makes it slower.
    let _ = sql::checkpoint(run, &host.name).await;
    let leader = health::current_leader(run).await?;
    if leader == host.name {
        return Err(ApplyError::Moved(msg!(
            "{node} has become the leader, and the approved plan does not include restarting the leader",
            node = leader
        )));
    }
    let control = |action| service::control(ComponentName::Patroni, action).timeout(STOP_LIMIT);
    let result = async {
        // Commits wait for a synchronous standby until the leader's Patroni has chosen another one in its HA loop.
        let stop = async {
            tokio::select! {
                stopped = call::perform(run.events, host, control(UnitAction::Suspend)) => stopped,
                () = server::keep_waking_patroni(run, Some(&leader)) => Ok(()),
            }
        };
        Box::pin(crate::apply::client_hold::drained(run, &host.name, stop)).await?;
        state::wait_for_patroni(run, STANDBY_LIMIT, Some(&leader), |now| !now.synchronous.contains(&host.name)).await?;
        boot::request(run, host).await
    }
    .await;
    if result.is_err() {
        // If this fails too, the host's timer starts Patroni.
        let _ = call::perform(run.events, host, control(UnitAction::Resume)).await;
    }
    result
}
