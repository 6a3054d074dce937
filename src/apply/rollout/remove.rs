//! Removes the services and files that the inventory no longer needs.

use std::net::IpAddr;

use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::service::STOP_LIMIT;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::cluster::{ComponentName, NodeName, NodeRole};
use crate::component::routing::Routing;
use crate::host::Command;
use crate::message::msg;
use crate::plan::{self, Action, FileChanges, Verb};

/// Stops and disables HAProxy, PgBouncer or keepalived on a node that has lost it, and removes `vip` from the host. After the last
/// keepalived that the plan stops, it waits until one of the remaining candidates holds the VIP.
pub(super) async fn stop_service(
    run: &Run<'_>,
    node: &NodeName,
    component: ComponentName,
    vip: Option<IpAddr>,
) -> Result<(), ApplyError> {
    if let Some(file) = crate::component::routing::of(component).and_then(Routing::address_check_file) {
        // The node would otherwise give up the VIP when the process stops.
        let title = msg!("removing {service} from the health check of keepalived", service = component);
        let forget = Command::new("forget-pooler", title, r#"rm -f "$1""#).arg(file);
        step(run.events, run.host(node)?, forget).await?;
    }
    // One unit, no files and no reloads. The two empty arguments mean that PostgreSQL is not stopped.
    let command = Command::new("retire", msg!("stopping {service}", service = component), include_str!("../retire.sh"))
        .args(["1", "0", "0"])
        .arg(vip.map_or_default(|vip| vip.to_string()))
        .args(["", ""])
        .arg(component.unit())
        .timeout(STOP_LIMIT);
    step(run.events, run.host(node)?, command).await?;
    let stops_it = |action: &&Action| action.verb() == Verb::Stop && action.component() == Some(component);
    let is_last = run.observation.plan.actions.iter().rfind(stops_it).and_then(Action::node) == Some(node);
    // If the same run changes the VIP, the remaining candidates get the new address only later.
    let keeps_vip = run.context.cluster.vip().is_some_and(|wanted| Some(wanted.address) == vip);
    if component.role() == Some(NodeRole::VipCandidate) && is_last && keeps_vip {
        health::vip_moved(run).await?;
    }
    Ok(())
}

/// Stops and disables the units among the files, and deletes the files.
pub(super) async fn remove_files(run: &Run<'_>, node: &NodeName, part: &FileChanges) -> Result<(), ApplyError> {
    let files: Vec<String> = part.files.iter().map(|file| file.path.clone()).collect();
    let mut units: Vec<String> = files.iter().filter_map(|path| plan::unit(path)).map(str::to_owned).collect();
    plan::stop_order(&mut units);
    // The three empty arguments mean that neither the VIP nor PostgreSQL is stopped.
    let command = Command::new(
        "retire",
        msg!("removing services and files that the inventory no longer needs"),
        include_str!("../retire.sh"),
    )
    .args([units.len(), files.len(), 0].map(|count| count.to_string()))
    .args(["", "", ""])
    .args(units)
    .args(files)
    .timeout(STOP_LIMIT);
    step(run.events, run.host(node)?, command).await.map(drop)
}
