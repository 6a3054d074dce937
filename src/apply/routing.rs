//! Runs the [steps](Step) of the components that carry clients.

use futures_util::future::join_all;

use super::call;
use super::error::ApplyError;
use super::run::Run;
use crate::cluster::{ComponentName, NodeName};
use crate::component::routing::{self, Step, StepRequest};
use crate::host::{Call, Host};
use crate::protocol::Response;

fn call_of(StepRequest { title, request, timeout }: StepRequest) -> Call {
    Call::new(title, request).timeout(timeout)
}

/// Returns the calls of a step: one for each host of each component that takes part.
pub(super) fn calls<'a>(run: &Run<'a>, step: Step<'_>) -> Vec<(ComponentName, &'a Host, Call)> {
    let on_hosts = |(component, request): (ComponentName, StepRequest)| {
        run.hosts_running(component).map(move |host| (component, host, call_of(request.clone())))
    };
    routing::requests(run.context.cluster, step).into_iter().flat_map(on_hosts).collect()
}

/// Sends a step once to all those hosts at the same time.
pub(super) async fn send(run: &Run<'_>, step: Step<'_>) -> Result<Vec<Response>, ApplyError> {
    let calls = calls(run, step);
    join_all(calls.iter().map(|(_, host, call)| call::request(run.events, host, call))).await.into_iter().collect()
}

/// Repeats a step while it is pending. It leaves out the services that the plan starts later.
pub(super) async fn complete(run: &Run<'_>, step: Step<'_>) -> Result<(), ApplyError> {
    let begun = run.events.actions();
    let starts_later = |component, host: &Host| {
        let mut actions = run.observation.plan.actions.iter().filter(|action| action.node() == Some(&host.name));
        actions.any(|action| action.starts(component) && !begun.iter().any(|(id, _)| *id == action.id))
    };
    let repeat = async |host, call| {
        // The host responds only after its own wait, so no pause is needed.
        while call::send(host, call).await? == Response::Pending {}
        Ok(())
    };
    let calls = calls(run, step);
    let running = calls.iter().filter(|(component, host, _)| !starts_later(*component, host));
    let steps = running
        .map(|(_, host, call)| run.events.step(host.name.as_str(), call.step.clone(), Box::pin(repeat(*host, call))));
    join_all(steps).await.into_iter().collect()
}

/// Performs a step of one component on one host. Returns whether the component has that step.
pub(super) async fn perform(
    run: &Run<'_>,
    host: &Host,
    component: ComponentName,
    step: Step<'_>,
) -> Result<bool, ApplyError> {
    match routing::of(component).and_then(|routing| routing.request(run.context.cluster, step)) {
        Some(request) => call::perform(run.events, host, call_of(request)).await.map(|()| true),
        None => Ok(false),
    }
}

/// Runs the reload of a service between the steps that it needs before and after.
pub(super) async fn around_reload(
    run: &Run<'_>,
    host: &Host,
    component: ComponentName,
    reload: impl Future<Output = Result<(), ApplyError>>,
) -> Result<(), ApplyError> {
    perform(run, host, component, Step::BeforeReload).await?;
    reload.await?;
    perform(run, host, component, Step::AfterReload).await.map(drop)
}

/// Routes the clients to a new leader. It has no time limit: the caller watches the progress of the promotion.
pub(crate) async fn follow(run: &Run<'_>, leader: &NodeName, former: Option<&NodeName>) -> Result<(), ApplyError> {
    let (leader, former) = (run.node(leader)?, former.map(|name| run.node(name)).transpose()?);
    complete(run, Step::FollowLeader { leader, former }).await
}

/// Keeps routing to a node while its Patroni restarts.
pub(super) async fn keep_routing(run: &Run<'_>, node: &NodeName, leader: &NodeName) -> Result<(), ApplyError> {
    let is_primary = node == leader && !run.observation.cluster_state.is_standby;
    complete(run, Step::KeepRouting { node: run.node(node)?, is_primary }).await
}

/// Replaces each shared connection after its current transaction. PostgreSQL checks a login only for a new connection.
pub(crate) async fn reconnect(run: &Run<'_>) -> Result<(), ApplyError> {
    send(run, Step::Reconnect).await.map(drop)
}
