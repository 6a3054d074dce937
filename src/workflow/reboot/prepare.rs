//! The stages before a host is rebooted. A service that is stopped here has a timer on its host that starts it again.

use super::recovery::PATIENCE;
use super::{Reboot, boot};
use crate::apply::database::switchover;
use crate::apply::install::os_update;
use crate::apply::members::membership;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::apply::{ApplyError, call, service};
use crate::cluster::{NodeName, NodeRole};
use crate::component;
use crate::component::checks::startup;
use crate::host::{Command, Host};
use crate::message::msg;
use crate::observe::{Extent, Observation, ObserveError, observe};
use crate::plan::{self, Operation, RebootRequest, Summary};
use crate::protocol::UnitAction;
use crate::workflow::{Session, Stage, StageKind};

/// Fails if a service of the host keeps running only because it was started before its program broke.
pub(super) struct CheckPrograms(pub(super) NodeName);

impl Stage<Reboot> for CheckPrograms {
    const NAME: &'static str = "check-programs";
    const KIND: StageKind = StageKind::Check;

    async fn run(&self, _: &mut Reboot, session: &Session<'_>) -> Result<(), ApplyError> {
        let run = session.run()?;
        check_programs(&run, run.host(&self.0)?).await
    }
}

/// Checks that the cluster tolerates the loss of the host, and moves the PostgreSQL leader, the etcd leader and the VIP away from it.
pub(super) struct MoveLeaders(pub(super) NodeName);

impl Stage<Reboot> for MoveLeaders {
    const NAME: &'static str = "move-leaders";

    async fn run(&self, reboot: &mut Reboot, session: &Session<'_>) -> Result<(), ApplyError> {
        let run = session.run()?;
        Box::pin(move_leaders(&run, run.host(&self.0)?, &reboot.request)).await
    }
}

/// Installs the updates of the operating system. Without `--update`, it only waits for an update that an earlier run has started.
pub(super) struct InstallUpdates(pub(super) NodeName);

impl Stage<Reboot> for InstallUpdates {
    const NAME: &'static str = "install-updates";

    async fn run(&self, reboot: &mut Reboot, session: &Session<'_>) -> Result<(), ApplyError> {
        let run = session.run()?;
        let host = run.host(&self.0)?;
        if Box::pin(os_update::update(&run, host, reboot.request.update)).await? {
            // The update may have taken long, or damaged a service.
            check_programs(&run, host).await?;
            Box::pin(move_leaders(&run, host, &reboot.request)).await?;
        }
        Ok(())
    }
}

async fn check_programs(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    if run.context.ignored.contains(startup::REFUSAL) {
        return Ok(());
    }
    let services = run.observation.desired.nodes.get(&host.name).into_iter().flat_map(|node| &node.services);
    let title = msg!("checking that the services would start again");
    let check = Command::new("check-programs", title, include_str!("check-programs.sh"));
    let tests = services
        .filter_map(|service| Some([service.component.as_str(), component::of(service.component).version_option?]));
    step(run.events, host, check.args(tests.flatten())).await.map(drop)
}

/// Plans the reboot of one host for the current state of the cluster, and waits until no check refuses it.
async fn plan_again(run: &Run<'_>, node: &NodeName, request: &RebootRequest) -> Result<Observation, ApplyError> {
    let request = RebootRequest { nodes: [node.clone()].into(), ..request.clone() };
    let operation = Operation::Reboot(plan::Reboot { request, ..plan::Reboot::default() });
    let until = msg!("the cluster to be ready for the reboot of {node}");
    let last = poll(PATIENCE, Pace::Millis(2000), async |timer| {
        let observed = Box::pin(observe(run.context, run.fleet, run.events, Extent::Everything)).await;
        match observed.and_then(|mut now| now.plan_operation(run.context, &operation).map(|()| now)) {
            Ok(now) => Ok(Attempt::Done(Ok(now))),
            Err(ObserveError::Refused(missing)) => {
                if timer.report_due(boot::REPORT) {
                    timer.report(run.events, &until, &missing);
                }
                Ok(Attempt::Pending(Err(missing)))
            }
            // The exit code of this error would say that nothing was changed.
            Err(ObserveError::Hosts(errors)) => {
                Err(errors.into_iter().next().map_or_else(|| ApplyError::not_connected(node), ApplyError::Lost))
            }
            Err(error) => Err(error.into()),
        }
    });
    let seconds = PATIENCE.as_secs();
    last.await?.map_err(|missing| ApplyError::HealthWait { until, seconds, missing, journal: String::new() })
}

async fn move_leaders(run: &Run<'_>, host: &Host, request: &RebootRequest) -> Result<(), ApplyError> {
    let node = &host.name;
    let now = plan_again(run, node, request).await?;
    let (needed, approved) = (Summary::of(&now.plan.actions), Summary::of(&run.observation.plan.actions));
    if needed.impact > approved.impact || needed.switchovers > approved.switchovers {
        return Err(ApplyError::Moved(msg!(
            "the cluster has changed, and the reboot of {node} would now affect clients more than the approved plan does"
        )));
    }
    let run = &Run { observation: &now, ..*run };
    // The plan has its own action for the switchover, so this is needed only after a failover.
    if let Some(action) = now.plan.actions.iter().find(|action| action.switchover().is_some()) {
        switchover::switchover(run, action, node, None).await?;
    }
    if now.cluster_state.voters.leader.as_ref() == Some(node) {
        membership::transfer_leadership(run, node).await?;
    }
    let can_move_vip = run.context.cluster.proxy_vip().is_some() && run.context.cluster.vip_candidates().count() > 1;
    if now.cluster_state.vip_holder.as_ref() != Some(node) || !can_move_vip {
        return Ok(());
    }
    let control = |action| service::control(NodeRole::VipCandidate.component(), action);
    call::perform(run.events, host, control(UnitAction::Suspend)).await?;
    let moved = health::vip_moved(run).await;
    // With `nopreempt`, the host takes the VIP back only if no other host has it.
    let resumed = call::perform(run.events, host, control(UnitAction::Resume)).await;
    moved.and(resumed)
}
