//! Rolls back a change that failed, and verifies the previous configuration.

use futures_util::future::join_all;

use super::update::{Method, Update};
use crate::apply::database::settings;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::health;
use crate::cluster::{ComponentName, Identifier};
use crate::component::{self, Moment, patroni};
use crate::host::{self, Host};
use crate::message::Message;

/// Takes a change back on some hosts, and says how that went.
pub(super) async fn roll_back(
    run: &Run<'_>,
    hosts: &[&Host],
    unit: &str,
    update: &Update<'_>,
    error: ApplyError,
) -> ApplyError {
    if matches!(error, ApplyError::Lost(_)) {
        // The host can't be reached or answers no more; it takes the change back by itself.
        return error;
    }
    if update.component == ComponentName::Patroni {
        // Patroni cannot apply its former file while a parameter of the node locks it out.
        let nodes = run.context.cluster.nodes.iter().filter(|node| update.parts.contains_key(&node.name));
        let names: Vec<&str> = nodes.flat_map(|node| node.parameters.keys()).map(Identifier::as_str).collect();
        settings::unlock_logins(run, hosts.iter().copied(), &names).await;
    }
    let undone: Result<Vec<_>, ApplyError> =
        join_all(hosts.iter().map(|host| async move { step(run.events, host, host::undo_now(unit)).await }))
            .await
            .into_iter()
            .collect();
    let moment = if update.method == Method::RestartPaused { Moment::RestartedPaused } else { Moment::Restarted };
    let judged = match undone {
        // Who streams is judged once the pause has ended.
        Ok(_) if moment == Moment::RestartedPaused => {
            let gate = component::of(update.component).rollout.gate_after_change(moment);
            health::wait_ignoring(run, gate, patroni::OF_REPLICAS, update.component.as_str()).await
        }
        Ok(_) => verify_previous_files(run, hosts, update.component, moment).await,
        // Lost on the way back: it takes the change back by itself.
        Err(lost @ ApplyError::Lost(_)) => return lost,
        Err(error) => Err(error),
    };
    let (place, cause) = (Message::list(hosts.iter().map(|host| Message::verbatim(&host.name))), Box::new(error));
    match judged {
        Ok(()) => ApplyError::RolledBack { action: update.action_id.to_owned(), place, cause },
        Err(again) => {
            ApplyError::RollbackFailed { action: update.action_id.to_owned(), place, cause, again: Box::new(again) }
        }
    }
}

/// Waits until all is well with the former files, and the services have read them.
async fn verify_previous_files(
    run: &Run<'_>,
    hosts: &[&Host],
    component: ComponentName,
    moment: Moment,
) -> Result<(), ApplyError> {
    if component == ComponentName::Patroni {
        for host in hosts {
            settings::wait_for_reload(run, &host.name).await?;
        }
    }
    health::wait_without_logs(run, component::of(component).rollout.gate_after_change(moment)).await
}
