//! Performs the actions of a plan in order. Those of one wave run concurrently.

use futures_util::future::join_all;

use super::update::{Method, Update};
use super::{change, patroni_restart, remove, runtime, together, waves};
use crate::apply::database::shutdown::reporting_force;
use crate::apply::database::{
    bootstrap, extensions, pause, reinit, restart, roles, sessions, settings, sql, switchover,
};
use crate::apply::error::ApplyError;
use crate::apply::install::upgrade;
use crate::apply::members::{gateway, leave, maintenance, membership};
use crate::apply::run::Run;
use crate::apply::step::{label, step, stop_if_requested};
use crate::apply::wait::health;
use crate::apply::{connections, routing, service};
use crate::cluster::{ComponentName, NodeName};
use crate::component;
use crate::component::routing::Step;
use crate::host::confirm;
use crate::message::msg;
use crate::observe::Event;
use crate::plan::{Action, ActionKind, FileChanges, ServiceChange, Switchover};

/// Performs the actions of the plan, except those of the install phase.
pub(crate) async fn run_actions(run: &Run<'_>, run_id: &str) -> Result<(), ApplyError> {
    activating(run, run_in_waves(run, run_id)).await
}

/// Runs the phase in which services change. A signal then stops the run only between two actions.
pub(crate) async fn activating(
    run: &Run<'_>,
    work: impl Future<Output = Result<(), ApplyError>>,
) -> Result<(), ApplyError> {
    run.events.send(Event::Phase { name: "activate" });
    run.events.set_serving(true);
    let result = work.await;
    run.events.set_serving(false);
    result
}

/// Performs the actions in order. Consecutive actions that may overlap run at the same time, as one wave.
async fn run_in_waves(run: &Run<'_>, run_id: &str) -> Result<(), ApplyError> {
    let actions: Vec<&Action> = run.observation.plan.serving().collect();
    let (mut rest, mut previous) = (actions.as_slice(), None);
    let joining = connections::first_start_of_a_new_node(run);
    while let Some(first) = rest.first() {
        stop_if_requested(run.events)?;
        let (wave, later) = rest.split_at(waves::next_size(run, previous, rest));
        (rest, previous) = (later, wave.last().copied());
        if joining.is_some_and(|joining| wave.iter().any(|action| action.id == joining.id)) {
            Box::pin(connections::require(run)).await?;
        }
        let results = join_all(wave.iter().map(|action| run_action(run, run_id, action))).await;
        // A node that needs the operator is reported first, and a completed rollback last.
        let rank = |error: &ApplyError| match error {
            ApplyError::RollbackFailed { .. } => 0,
            ApplyError::RolledBack { .. } => 2,
            _ => 1,
        };
        results.into_iter().filter_map(Result::err).min_by_key(rank).map_or(Ok(()), Err)?;
        verify_started(run, first, rest.first().copied()).await?;
    }
    Ok(())
}

/// Performs one action, and emits the events for its start and its end.
pub(crate) async fn run_action(run: &Run<'_>, run_id: &str, action: &Action) -> Result<(), ApplyError> {
    let update = |component, method| Update { run_id, action_id: &action.id, component, method, parts: action.parts() };
    let update_node = async |ServiceChange { node, component, part }: &ServiceChange, method| {
        change::change_node(run, &update(*component, method), node, part).await
    };
    let perform = async {
        match &action.kind {
            // The install phase has prepared the host.
            ActionKind::Prepare { .. } => Ok(()),
            // The new generation omits the unmanaged roles.
            ActionKind::Unmanage => roles::disable_removed_roles(run).await,
            ActionKind::Clear { node, component, commands } => runtime::clear(run, node, *component, commands).await,
            ActionKind::Start(ServiceChange { node, component, part }) => {
                start_service(run, node, *component, part).await
            }
            ActionKind::Enable { node, component } => {
                start_service(run, node, *component, &FileChanges::default()).await
            }
            ActionKind::Join { node, part } => membership::join(run, node, part).await,
            ActionKind::Bootstrap { node, part } => bootstrap::bootstrap(run, node, part).await,
            ActionKind::Write(change) => update_node(change, Method::Write).await,
            ActionKind::Reload(change) => update_node(change, Method::Reload).await,
            ActionKind::Restart(change) => update_node(change, Method::Restart).await,
            ActionKind::ReloadTogether { component, .. } => {
                together::change_all_nodes(run, &update(*component, Method::Reload)).await
            }
            ActionKind::RestartPatroni { .. } => {
                patroni_restart::restart_patroni(run, &update(ComponentName::Patroni, Method::RestartAlone)).await
            }
            ActionKind::Stop { node, component, vip } => remove::stop_service(run, node, *component, *vip).await,
            ActionKind::Remove { node, part } => remove::remove_files(run, node, part).await,
            ActionKind::Sql => roles::apply_roles(run).await,
            ActionKind::CreateExtensions { uses } => extensions::create(run, uses).await,
            ActionKind::UpgradeExtensions { node, packages } => upgrade::upgrade_extensions(run, node, packages).await,
            ActionKind::UpdateExtensions { uses } => extensions::update(run, uses).await,
            ActionKind::Reset { node } => sql::reset_parameters(run, node).await,
            ActionKind::CloseSessions { node, backends, is_delayed } => {
                sessions::close(run, node, backends, *is_delayed).await
            }
            ActionKind::Patch => settings::patch(run).await,
            ActionKind::RestartDatabase { node, .. } => {
                reporting_force(run, node, Box::pin(restart::restart_database(run, action, node))).await
            }
            ActionKind::Switchover(Switchover { from, to, .. }) => {
                reporting_force(run, from, Box::pin(switchover::switchover(run, action, from, to.as_ref()))).await
            }
            ActionKind::Failover { to } => switchover::failover(run, to).await,
            ActionKind::Pause => pause::pause_on_request(run).await,
            ActionKind::Resume => pause::resume(run).await,
            ActionKind::Reinit { node } => reinit::reinit(run, node).await,
            ActionKind::Upgrade { node, release } => upgrade::upgrade(run, node, release.as_deref()).await,
            ActionKind::Reboot { .. } | ActionKind::ResumeReboot | ActionKind::Restore { .. } => {
                Err(ApplyError::Bug(msg!("only a workflow can perform the action {id}", id = action.id)))
            }
            ActionKind::Leave { node } => leave::leave(run, node, None).await,
            ActionKind::LeaveRole { node, role } => leave::leave(run, node, Some(*role)).await,
            ActionKind::Recover { survivor } => membership::recover(run, survivor).await,
            ActionKind::Compact => maintenance::compact(run).await,
            ActionKind::EnableAuth => maintenance::switch_auth(run, true).await,
            ActionKind::DisableAuth => maintenance::switch_auth(run, false).await,
        }
    };
    run.events.action(&action.id, label(action), Box::pin(perform)).await
}

/// Performs a reload ahead of its place in the plan. It is repeated there, so this emits no events for the action.
pub(crate) async fn reload_early(run: &Run<'_>, run_id: &str, action: &Action) -> Result<(), ApplyError> {
    let ActionKind::Reload(ServiceChange { node, component, part }) = &action.kind else { return Ok(()) };
    let update =
        Update { run_id, action_id: &action.id, component: *component, method: Method::Reload, parts: action.parts() };
    Box::pin(change::change_node(run, &update, node, part)).await
}

/// Waits for the health check of a component after the last of its starts.
async fn verify_started(run: &Run<'_>, done: &Action, next: Option<&Action>) -> Result<(), ApplyError> {
    // etcd is not healthy until its remaining members have joined.
    let is_last_start = |name: &ComponentName| done.starts(*name) && !next.is_some_and(|next| next.starts(*name));
    let Some(name) = done.component().filter(is_last_start) else { return Ok(()) };
    // A failed backup stops only the run that sets backups up, and not one that adds a node or a site, or restarts a timer.
    let had_backups = name == ComponentName::Pgbackrest
        && (run.observation.plan.bootstrap.is_some() && run.context.cluster.site.is_some()
            || run.observation.states().any(|state| state.sums.contains_key(component::pgbackrest::PROGRAM)));
    if name == ComponentName::Patroni {
        roles::admit_started_replicas(run).await?;
    }
    if let Some(gate) = component::of(name).rollout.gate_after_start().filter(|_| !had_backups) {
        health::wait_for(run, gate, name.as_str()).await?;
    }
    if gateway::needs_check(run, name) {
        for node in run.observation.plan.actions.iter().filter(|action| action.starts(name)).filter_map(Action::node) {
            gateway::ensure_answers(run, node).await?;
        }
    }
    confirm_started(run, name).await
}

/// Confirms the changes that an interrupted run made to the services that this run has started.
async fn confirm_started(run: &Run<'_>, component: ComponentName) -> Result<(), ApplyError> {
    let unit = &component.unit();
    let started = |action: &&Action| action.starts(component);
    let nodes = run.observation.plan.actions.iter().filter(started).filter_map(Action::node);
    let open = nodes.filter(|name| run.observation.state(name).is_some_and(|node| node.undo.contains(unit)));
    let confirmed = open.map(|name| async move { step(run.events, run.host(name)?, confirm(unit)).await.map(drop) });
    join_all(confirmed).await.into_iter().collect()
}

/// Activates the files of a service, then starts and enables it.
async fn start_service(
    run: &Run<'_>,
    node: &NodeName,
    component: ComponentName,
    part: &FileChanges,
) -> Result<(), ApplyError> {
    let host = run.host(node)?;
    if component == ComponentName::Etcd {
        membership::allow_bootstrap(run.events, run.observation, host).await?;
    }
    service::start(run.events, host, component, part).await?;
    routing::perform(run, host, component, Step::TestLogin).await.map(drop)
}
