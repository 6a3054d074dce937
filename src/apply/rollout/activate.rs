//! Carries out a plan's actions, in its order: what may go together goes at once, what serves goes one node at a time behind gates.

use futures_util::future::join_all;

use super::{change, paused_restart, remove};
use crate::apply::database::{bootstrap, pause, reinit, restart, restore, roles, settings, sql, switchover};
use crate::apply::error::ApplyError;
use crate::apply::install::upgrade;
use crate::apply::members::{leave, maintenance, membership};
use crate::apply::run::Run;
use crate::apply::service;
use crate::apply::step::{label, step, stop_if_requested};
use crate::apply::wait::health;
use crate::cluster::ComponentName;
use crate::component;
use crate::host::confirm;
use crate::observe::Event;
use crate::plan::{Action, Verb};

/// Performs the actions of the plan, except those of the install phase.
pub(crate) async fn run_actions(run: &Run<'_>, run_id: &str) -> Result<(), ApplyError> {
    run.events.send(Event::Phase { name: "activate" });
    run.events.set_serving(true);
    let result = run_in_waves(run, run_id).await;
    run.events.set_serving(false);
    result
}

/// Performs the actions in order. Consecutive actions that may overlap run at the same time, as one wave.
async fn run_in_waves(run: &Run<'_>, run_id: &str) -> Result<(), ApplyError> {
    let actions: Vec<&Action> = run.observation.plan.serving().collect();
    let mut rest = actions.as_slice();
    while let Some(first) = rest.first() {
        stop_if_requested(run.events)?;
        let together = rest.iter().take_while(|action| can_overlap(first, action, run.had_leader())).count();
        let (wave, later) = rest.split_at(together);
        rest = later;
        let results = join_all(wave.iter().map(|action| run_action(run, run_id, action))).await;
        results.into_iter().collect::<Result<(), ApplyError>>()?;
        let after = rest.first().map(|action| (action.component, action.verb));
        verify_started(run, first, after).await?;
    }
    Ok(())
}

/// One action between its two events.
async fn run_action(run: &Run<'_>, run_id: &str, action: &Action) -> Result<(), ApplyError> {
    run.events
        .action(&action.id, label(action), async {
            match action.verb {
                Verb::Prepare | Verb::Unmanage => Ok(()),
                Verb::Start => start_service(run, action).await,
                Verb::Join => membership::join(run, action).await,
                Verb::Bootstrap => bootstrap::bootstrap(run, action).await,
                Verb::Sql => roles::apply_roles(run).await,
                Verb::Compact => maintenance::compact(run).await,
                Verb::EnableAuth | Verb::DisableAuth => maintenance::switch_auth(run, action).await,
                Verb::Reset => sql::reset_parameters(run, action).await,
                Verb::Write | Verb::Reload | Verb::Restart if action.node.is_some() => {
                    change::change_node(run, run_id, action).await
                }
                Verb::Write | Verb::Reload | Verb::Restart => change::change_all_nodes(run, run_id, action).await,
                Verb::Patch => settings::patch(run).await,
                Verb::PauseRestart => paused_restart::restart_patroni(run, run_id, action).await,
                // An operator may have paused it for what is not well yet.
                Verb::Resume if action.requested => pause::resume_on_request(run).await,
                Verb::Resume => pause::resume(run).await,
                Verb::Pause => pause::pause_on_request(run).await,
                Verb::Reinit => reinit::reinit(run, action).await,
                Verb::Upgrade => upgrade::upgrade(run, action).await,
                Verb::RestartDatabase => restart::restart_database(run, action).await,
                Verb::Switchover => switchover::switchover(run, action).await,
                Verb::Failover => switchover::failover(run, action).await,
                Verb::Leave => leave::leave(run, action).await,
                Verb::Recover => membership::recover(run, action).await,
                Verb::Restore => restore::replace_data(run, action).await,
                Verb::Remove => remove::remove_files(run, action).await,
            }
        })
        .await
}

/// The gate behind services that were started: what comes next builds upon them.
async fn verify_started(run: &Run<'_>, done: &Action, next: Option<(ComponentName, Verb)>) -> Result<(), ApplyError> {
    let starts = |verb| matches!(verb, Verb::Start | Verb::Join);
    // Voters that were started can't be whole before the others have joined them.
    let goes_on = next.is_some_and(|(component, verb)| component == done.component && starts(verb));
    let started = starts(done.verb) && !goes_on;
    let component = component::of(done.component);
    if !started {
        return Ok(());
    }
    // A failed backup stops only the run that sets backups up, and not one that adds a node or restarts a timer.
    let had_backups = done.component == ComponentName::Pgbackrest
        && run.observation.states().any(|state| state.sums.contains_key(component::pgbackrest::PROGRAM));
    if let Some(gate) = component.rollout.gate_after_start().filter(|_| !had_backups) {
        health::wait_for(run, gate, done.component.as_str()).await?;
    }
    confirm_started(run, done.component).await
}

/// Settles what a dead run had changed of services that this one has started.
async fn confirm_started(run: &Run<'_>, component: ComponentName) -> Result<(), ApplyError> {
    let unit = &component.unit();
    let started = |action: &&Action| action.component == component && matches!(action.verb, Verb::Start | Verb::Join);
    let nodes = run.observation.plan.actions.iter().filter(started).filter_map(|action| action.node.as_ref());
    let open = nodes.filter(|name| run.observation.state(name).is_some_and(|node| node.undo.contains(unit)));
    let confirmed = open.map(|name| async move { step(run.events, run.host(name)?, confirm(unit)).await.map(drop) });
    join_all(confirmed).await.into_iter().collect()
}

/// Starts a service that does not run, or enables it for the boot; its files go live before.
async fn start_service(run: &Run<'_>, action: &Action) -> Result<(), ApplyError> {
    let Some(node) = &action.node else { return Ok(()) };
    let host = run.host(node)?;
    if action.component == ComponentName::Etcd {
        membership::allow_bootstrap(run.events, run.observation, host).await?;
    }
    service::start(run.events, host, action).await
}

/// What may be done at the same time as the one before it: starts of one component, and files that no process reads.
fn can_overlap(first: &Action, action: &Action, serves: bool) -> bool {
    let same = (first.component, first.verb) == (action.component, action.verb);
    let together = match first.verb {
        // The first node takes the VIP, so it does not have to move later.
        Verb::Start => first.component != ComponentName::Keepalived,
        Verb::Reload => first.component.is_firewall() && !serves,
        Verb::Write => first.node.is_some() && action.node.is_some(),
        _ => false,
    };
    first.id == action.id || (same && together)
}
