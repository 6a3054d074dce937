//! Causes the fault of a drill on its host, and undoes it.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::apply::database::switchover;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::cluster::{Cluster, ComponentName};
use crate::health::Finding;
use crate::health::drill::Drill;
use crate::host::Command;
use crate::message::msg;
use crate::observe::ObserveError;
use crate::plan::PlannedDrill;

const SCRIPT: &str = include_str!("fault.sh");

/// Runs the script that `fault.sh` has left for its timer, unless the timer has already run it.
const UNDO: &str = "undo=/run/quorate/drill-undo; [ ! -e $undo ] || /bin/sh $undo || [ ! -e $undo ]";

/// The host's timer fires this many seconds after quorate should have undone the fault.
const TIMER_MARGIN: u32 = 30;

/// Returns why the host cannot cause the fault.
pub(super) async fn refusal(run: &Run<'_>, planned: &PlannedDrill) -> Result<Option<Finding>, ApplyError> {
    if !matches!(planned.drill, Drill::IsolateLeader | Drill::IsolateStandby) {
        return Ok(None);
    }
    let node = &planned.node;
    let check = Command::new("drill-check", msg!("checking that the host can drop packets"), SCRIPT).arg("check");
    let output = run.host(node)?.run(&check).await.map_err(ObserveError::from)?;
    Ok((!output.success()).then(|| {
        let text = msg!("{node} cannot be isolated, because neither `nft` nor `ip xfrm` works there");
        Finding::down("change.refused", node, text).remedy(msg!("Install the package nftables on {node}."))
    }))
}

/// Causes the fault. A switchover is the only action of the observation's plan, and is complete when this returns.
/// Returns how long the host needed to start its timer, before the fault.
pub(super) async fn cause(run: &Run<'_>, planned: &PlannedDrill) -> Result<Duration, ApplyError> {
    let (cluster, name) = (run.context.cluster, &planned.node);
    let seconds = planned.longest_hold(cluster).saturating_add(TIMER_MARGIN).to_string();
    let command = Command::new("drill-fault", msg!("causing the fault"), SCRIPT);
    let stop = |component: ComponentName| command.clone().arg("stop").arg(&seconds).arg(component.unit());
    let command = match planned.drill {
        Drill::StopHaproxy => stop(ComponentName::Haproxy),
        Drill::StopPgbouncer => stop(ComponentName::PgbouncerRw),
        Drill::StopKeepalived => stop(ComponentName::Keepalived),
        Drill::StopEtcdLeader => stop(ComponentName::Etcd),
        // The shutdown checkpoint can take minutes.
        Drill::StopPatroni => stop(ComponentName::Patroni).arg("--no-block"),
        Drill::KillPostgresql => {
            let data = run.observation.hosts.get(name).and_then(|host| host.folders.get(&ComponentName::Postgresql));
            command.arg("kill").arg(data.ok_or_else(|| ApplyError::not_connected(name))?)
        }
        Drill::IsolateLeader | Drill::IsolateStandby => {
            let node = cluster.node(name).ok_or_else(|| ApplyError::not_connected(name))?;
            let unit = cluster.vip_of(node).map_or_default(|_| ComponentName::Keepalived.unit());
            command.arg("isolate").args([seconds, unit, node.address.to_string(), ports(cluster)])
        }
        Drill::Switchover => {
            let mut actions = run.observation.plan.actions.iter();
            let found = actions.find_map(|action| Some((action, action.switchover()?)));
            let (action, order) = found.ok_or_else(ApplyError::changed_since_planning)?;
            return switchover::switchover(run, action, &order.from, order.to.as_ref()).await.map(|()| Duration::ZERO);
        }
    };
    let output = step(run.events, run.host(name)?, command).await?;
    Ok(output.text().trim().parse().map_or(Duration::ZERO, Duration::from_millis))
}

/// Returns the ports of the cluster's services, separated by commas.
fn ports(cluster: &Cluster) -> String {
    let ports: BTreeSet<u16> =
        cluster.endpoints().map(|endpoint| cluster.port(endpoint)).chain(cluster.route_ports()).collect();
    ports.iter().map(u16::to_string).collect::<Vec<_>>().join(",")
}

/// Undoes the fault, and stops its timer. Returns whether the drill has a fault that stays until it is undone.
pub(super) async fn undo(run: &Run<'_>, planned: &PlannedDrill) -> Result<bool, ApplyError> {
    if matches!(planned.drill, Drill::KillPostgresql | Drill::Switchover) {
        return Ok(false);
    }
    let command = Command::new("drill-undo", msg!("undoing the fault"), UNDO);
    step(run.events, run.host(&planned.node)?, command).await.map(|_| true)
}
