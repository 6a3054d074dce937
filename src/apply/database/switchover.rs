//! Switchover and manual failover.
//!
//! A switchover waits until all members are healthy, the leader has archived its WAL and the candidate has caught up, runs a checkpoint, and sends `POST
//! /switchover` to the leader's Patroni. Patroni performs it. Meanwhile, quorate updates every HAProxy without waiting
//! for its health checks, and measures how long writes through the entry address fail. The switchover is complete when the
//! previous leader streams as a replica. PgBouncer is paused from the request until HAProxy routes to the new leader.

use std::time::Duration;

use tokio::time::Instant;

use super::{backlog, candidate, promotion, server, settings, sql, standing, synchronous};
use crate::apply::call::{self, MARGIN, SWITCHOVER_LIMIT};
use crate::apply::client_hold;
use crate::apply::error::ApplyError;
use crate::apply::failure::{FailureKind, StepFailure};
use crate::apply::run::Run;
use crate::apply::step::{step, waiting_for};
use crate::apply::wait::{health, logs, state};
use crate::cluster::{ComponentName, Durability, Endpoint, NodeName, NodeRole, PROBE_ROLE, SecretName};
use crate::component::{patroni, postgresql};
use crate::health::ClusterState;
use crate::host::{Call, Command, Host};
use crate::message::{Message, msg};
use crate::observe::startup::current_obstacles;
use crate::observe::{Event, Moved, RunContext, millis};
use crate::plan::{Action, Origin, Verb};
use crate::protocol::{OutageWriter, Password, PatroniOperation, Response};

/// How many times the switchover is requested.
const TRIES: u32 = 3;

/// The HTTP status with which Patroni reports that it has given up a change of leader, or has stopped waiting for it.
const UNAVAILABLE: i32 = 503;

/// Writes the time until which `templates/patroni/handover` may stop PostgreSQL, so that the leader does not wait for
/// Patroni's next check. The marker expires after 60 s, in case this run is interrupted.
const ALLOW_FAST_STOP: &str = r#"
mark=/run/quorate-handover; echo "$(($(date +%s) + 60))" >$mark.new && chmod 0644 $mark.new && mv -f $mark.new $mark"#;

/// Spares the candidate's promotion the search for used timeline numbers, unless it has to skip one. The marker expires after a minute.
pub(crate) const CHECK_TIMELINES: &str = "cd / && timeout 15 setpriv --reuid=postgres --regid=postgres --init-groups \
    /etc/patroni/reserve-timelines.py --check && touch /run/quorate-timelines-checked; true";

/// Removes the markers of a switchover.
pub(crate) const UNMARK: &str = "rm -f /run/quorate-handover /run/quorate-timelines-checked";

/// Switches over from `leader` to `to`, or to the best candidate. The previous leader restarts as a replica, which also
/// applies its pending parameters.
///
/// Patroni declines if the candidate is unreachable or lagging at that moment, so the request is repeated.
pub(crate) async fn switchover(
    run: &Run<'_>,
    action: &Action,
    leader: &NodeName,
    to: Option<&NodeName>,
) -> Result<(), ApplyError> {
    let mut tries = 1;
    loop {
        match try_switchover(run, action, leader, to).await {
            Err(ApplyError::Step(failure)) if patroni_declined(&failure) && tries < TRIES => {
                tries += 1;
                wait_for_synchronous_standby(run).await?;
            }
            Err(ApplyError::Step(mut failure)) if patroni_declined(&failure) => {
                // Only Patroni's log has the reason. The lines with each member's full response are omitted.
                let journal = logs::of_host(run.host(leader)?, ComponentName::Patroni.as_str()).await;
                let why = journal.lines().filter(|line| !line.contains("Got response"));
                failure.said = std::iter::once(&*failure.said).chain(why).collect::<Vec<_>>().join("\n");
                return Err(ApplyError::Step(failure));
            }
            done => return done,
        }
    }
}

/// Promotes a replica when the cluster has no leader. Patroni does not automatically promote a replica that may lack
/// commits.
pub(crate) async fn failover(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    standing::promote_with_full_duty(run, node, Box::pin(promote(run, node)), Box::pin(accepts_writes(run, node))).await
}

async fn promote(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let operation = PatroniOperation::Failover { candidate: node.to_string() };
    let url = run.url(Endpoint::Patroni, node)?;
    match request_leader_change(run, run.host(node)?, url, msg!("promoting the replica to leader"), operation).await {
        // Patroni has dropped the request, but a member can still win the election.
        Err(ApplyError::Step(failure)) if failure.code == UNAVAILABLE => health::leader_elected(run).await?,
        result => _ = result?,
    }
    accepts_writes(run, node).await
}

async fn accepts_writes(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let wait = Box::pin(promotion::wait_for_primary(run, node, None));
    run.events.step("", waiting_for(&msg!("{node} to accept writes")), wait).await.map(drop)
}

/// In a synchronous mode, waits until Patroni has chosen a synchronous standby: it accepts no other candidate.
async fn wait_for_synchronous_standby(run: &Run<'_>) -> Result<(), ApplyError> {
    if run.observation.cluster_state.durability(run.context.cluster) != Durability::Async {
        state::wait_for_patroni(run, Duration::from_secs(15), None, |state| !state.synchronous.is_empty()).await?;
    }
    Ok(())
}

/// Makes one attempt, with the health checks before and after it.
async fn try_switchover(
    run: &Run<'_>,
    action: &Action,
    leader: &NodeName,
    to: Option<&NodeName>,
) -> Result<(), ApplyError> {
    let requested = action.origin == Origin::Operator;
    health::all_members_healthy(run, 60).await?;
    backlog::drain_before_switchover(run, leader).await?;
    // This waits for an election, so a missing response is not mistaken for a change of leader.
    let current = health::current_leader(run).await?;
    let cluster_state = state::query(run).await;
    if current != *leader {
        // A failover has already restarted the previous leader. It needs another restart if its packages were upgraded
        // since, or a parameter is still pending.
        let mut actions = run.observation.plan.actions.iter();
        let upgraded = actions
            .any(|one| matches!(one.verb(), Verb::Upgrade | Verb::UpgradeExtensions) && one.node() == Some(leader));
        if upgraded || cluster_state.pending.contains(leader) {
            server::restart(run, leader).await?;
        }
        health::all_members_healthy(run, 90).await?;
        // An operator who named a candidate wants exactly that node as the leader.
        return match to {
            Some(to) if requested && *to != current => Err(promotion::other_leader(&current, to)),
            _ => Ok(()),
        };
    }
    // Patroni must have the new parameters before the restart. An operator's request changes none.
    if !requested {
        server::wait_for_pending_restart(run, leader).await?;
    }
    Box::pin(client_hold::prepare_pause(run, leader)).await?;
    let current = Box::pin(current_obstacles(run.context, run.fleet)).await;
    match server::ensure_can_start(run, &current, leader) {
        Err(error) if !requested => return Err(settings::roll_back_parameters(run, action, leader, error).await),
        result => result?,
    }
    let state = ClusterState { obstacles: current.obstacles, ..cluster_state.clone() };
    let candidate = candidate::wait_until_ready(run, action, leader, to, state).await?;
    sql::checkpoint(run, leader).await?;
    let switch = Box::pin(switch_leader(run, leader, &candidate, &cluster_state, true));
    // The usual candidate is a synchronous standby already. One that the operator has named, or that spares a route, may not be.
    let gap_ms = if to.is_some() || !run.context.cluster.haproxy.routes.is_empty() {
        Box::pin(synchronous::while_synchronous(run, leader, &candidate, switch)).await?
    } else {
        switch.await?
    };
    let began = Instant::now();
    match health::all_members_recovered(run, 120).await {
        Err(error) if requested => Err(error),
        // The new leader stays. The parameters with which the previous leader does not start are rolled back.
        Err(error) => Err(settings::roll_back_parameters(run, action, leader, error).await),
        Ok(()) => {
            let redundant_ms = millis(began.elapsed());
            run.events.send(Event::Moved(Moved { from: leader.clone(), to: candidate, gap_ms, redundant_ms }));
            Ok(())
        }
    }
}

/// Does all of a switchover that precedes the pause of the pools. Returns the candidate.
pub(crate) async fn prepare(run: &Run<'_>, action: &Action, leader: &NodeName) -> Result<NodeName, ApplyError> {
    backlog::drain_before_switchover(run, leader).await?;
    wait_for_synchronous_standby(run).await?;
    let candidate = candidate::wait_until_ready(run, action, leader, None, state::query(run).await).await?;
    sql::checkpoint(run, leader).await?;
    Ok(candidate)
}

/// Switches over after [`prepare`], for a caller that pauses the pools itself. It ends when the candidate is the primary.
pub(crate) async fn switch_now(run: &Run<'_>, leader: &NodeName, candidate: &NodeName) -> Result<(), ApplyError> {
    let mut tries = 1;
    loop {
        wait_for_synchronous_standby(run).await?;
        let switch = Box::pin(switch_leader(run, leader, candidate, &run.observation.cluster_state, false));
        match Box::pin(synchronous::while_synchronous(run, leader, candidate, switch)).await {
            Err(ApplyError::Step(failure)) if patroni_declined(&failure) && tries < TRIES => tries += 1,
            result => return result.map(drop),
        }
    }
}

/// Performs the switchover. Returns the write outage in milliseconds, if it was measured.
async fn switch_leader(
    run: &Run<'_>,
    leader: &NodeName,
    candidate: &NodeName,
    cluster_state: &ClusterState,
    pauses_pools: bool,
) -> Result<Option<u64>, ApplyError> {
    let host = run.host(leader)?;
    let promoted = run.host(candidate)?;
    for (host, script) in [(promoted, CHECK_TIMELINES), (host, ALLOW_FAST_STOP)] {
        step(run.events, host, Command::new("mark-handover", msg!("preparing the switchover"), script)).await?;
    }
    let moved = Box::pin(async {
        let requester = start_measuring(run, leader, candidate).await?;
        let paused =
            if pauses_pools { client_hold::pause(run, leader).await? } else { client_hold::Hold::released(run) };
        // Patroni answers the request up to a second after the promotion, so the pools do not wait for that.
        let route = async {
            promotion::route_when_writable(run, candidate, Some(leader)).await?;
            paused.release().await
        };
        let request = request_switchover(run, requester, leader, candidate, cluster_state);
        paused.during(async { tokio::try_join!(request, Box::pin(route)) }).await
    })
    .await;
    // A failure is harmless, because the markers expire.
    let unmark = Command::new("unmark-handover", msg!("cleaning up after the switchover"), UNMARK);
    let _ = tokio::join!(host.run(&unmark), promoted.run(&unmark));
    let (gap_ms, ()) = moved?;
    // If the run controls no HAProxy, nothing has confirmed the promotion yet.
    Box::pin(promotion::wait_for_primary(run, candidate, Some(leader))).await?;
    Ok(gap_ms)
}

/// Starts the client that measures the outage, and returns its host. This takes a while, so it precedes the pause.
///
/// Only database nodes have Patroni's login and a PostgreSQL driver. One that is neither leader nor candidate is preferred, so that
/// the measured outage is that of an ordinary client.
async fn start_measuring<'a>(
    run: &'a Run<'_>,
    leader: &NodeName,
    candidate: &NodeName,
) -> Result<&'a Host, ApplyError> {
    let third = run.hosts_with(NodeRole::Database).find(|host| host.name != *leader && host.name != *candidate);
    let host = third.map_or_else(|| run.host(candidate), Ok)?;
    let operation = PatroniOperation::PrepareSwitchover { writer: outage_writer(run.context) };
    let request =
        call::patroni_request(run.observation, host, run.url(Endpoint::Patroni, leader)?, operation, SWITCHOVER_LIMIT);
    call::send(host, &Call::new(msg!("preparing the switchover"), request).timeout(SWITCHOVER_LIMIT + MARGIN)).await?;
    Ok(host)
}

/// Sends the request from `host` to the leader's Patroni.
async fn request_switchover(
    run: &Run<'_>,
    host: &Host,
    leader: &NodeName,
    candidate: &NodeName,
    cluster_state: &ClusterState,
) -> Result<Option<u64>, ApplyError> {
    // The running Patroni may still use the previous TLS setting.
    let scheme = if cluster_state.api_in_the_clear.contains(leader) { "http" } else { "https" };
    let url = run.url(Endpoint::Patroni, leader)?;
    let place = url.split_once(':').map_or(&*url, |(_, place)| place);
    let operation = PatroniOperation::Switchover { leader: leader.to_string(), candidate: candidate.to_string() };
    let title = msg!("requesting the switchover from {leader} to {candidate}");
    request_leader_change(run, host, format!("{scheme}:{place}"), title, operation).await
}

/// Requests a switchover or failover, as a step. Returns the write outage in milliseconds, if it was measured.
///
/// Patroni responds after at most 2 × `loop_wait` (at least 20 s), even if the change is still in progress. That is not a failure.
async fn request_leader_change(
    run: &Run<'_>,
    host: &Host,
    url: String,
    title: Message,
    operation: PatroniOperation,
) -> Result<Option<u64>, ApplyError> {
    let limit = SWITCHOVER_LIMIT + 2 * state::loop_wait(run);
    let request = call::patroni_request(run.observation, host, url, operation, limit);
    let request = Call::new(title.clone(), request).timeout(limit + MARGIN);
    let sent = async {
        match call::send(host, &request).await {
            Ok(Response::Http(response)) => Ok(response.gap_ms),
            Ok(other) => Err(call::unreadable(&request.step, &format!("{other:?}"))),
            Err(ApplyError::Step(failure)) if failure.code == UNAVAILABLE && !patroni_declined(&failure) => Ok(None),
            Err(error) => Err(error),
        }
    };
    run.events.step(host.name.as_str(), title, Box::pin(sent)).await
}

/// Returns the client that measures the outage.
fn outage_writer(context: &RunContext<'_>) -> OutageWriter {
    let cluster = context.cluster;
    OutageWriter {
        host: cluster.entry_addresses().join(","),
        port: cluster.port(Endpoint::Primary),
        user: PROBE_ROLE.to_owned(),
        password: context.secrets.get(&SecretName::Probe).map(Password::from),
        certificate: cluster.own_roles_show_certificates().then(|| patroni::CLIENT_CERTIFICATE.to_owned()),
        statement: format!(
            "INSERT INTO {} (id, token, at) VALUES (2, 'switchover', now()) ON CONFLICT (id) DO UPDATE SET at = excluded.at",
            postgresql::PROBE_TABLE
        ),
    }
}

/// Returns whether Patroni changed nothing: it rejected the request, or gave up after checking the members (api.py,
/// `poll_failover_result`).
fn patroni_declined(failure: &StepFailure) -> bool {
    /// Patroni sends status 503 both for this result and for "status unknown", so only its response body tells them apart.
    const PATRONI_GAVE_UP: [&str; 2] = ["Switchover failed", "Failover failed"];
    failure.kind == FailureKind::Http && (failure.code == 412 || PATRONI_GAVE_UP.contains(&failure.said.trim()))
}
