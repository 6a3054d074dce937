//! The switchover: the leader hands over to a standby, and starts again as one.
//!
//! Patroni does it. Around it, each HAProxy is told who stops and who leads as soon as that is so, the former leader is spared Patroni's own
//! pause between two looks, and a client of the VIP measures how long nobody can write.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::{candidate, server, settings, sql};
use crate::apply::call::{self, Answer, SWITCHOVER_LIMIT};
use crate::apply::error::ApplyError;
use crate::apply::failure::{FailureKind, StepFailure};
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::apply::wait::{health, logs, state};
use crate::cluster::{ComponentName, Durability, Endpoint, NodeName, PROBE_ROLE, Secret, SecretName};
use crate::component::{patroni, postgresql};
use crate::health::ClusterState;
use crate::host::Command;
use crate::message::msg;
use crate::observe::{Event, Moved, RunContext, millis};
use crate::plan::{Action, Origin, Verb};

/// How often it is asked.
const TRIES: u32 = 3;

/// The program that asks for it, and measures.
const HANDOVER: &str =
    concat!(include_str!("../../health/http.py"), include_str!("../call.py"), include_str!("../handover.py"));

/// What lets `templates/patroni/handover` stop PostgreSQL: the second until which it may. A run that dies leaves nothing that lasts.
const MARK: &str = r#"
mark=/run/quorate-handover; echo "$(($(date +%s) + 60))" >$mark.new && chmod 0644 $mark.new && mv -f $mark.new $mark"#;

/// Hands the lead over; the former leader starts again as a replica, with all that waited for a restart.
///
/// Patroni gives a switchover up, and stays as it is, where the next leader was silent or behind at that moment. So it is asked again.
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
                // Only there it says why, behind each member's whole answer.
                let journal = logs::of_host(run.host(leader)?, ComponentName::Patroni.as_str()).await;
                let why = journal.lines().filter(|line| !line.contains("Got response"));
                failure.said = std::iter::once(&*failure.said).chain(why).collect::<Vec<_>>().join("\n");
                return Err(ApplyError::Step(failure));
            }
            done => return done,
        }
    }
}

/// Makes a replica the leader where nobody leads: Patroni itself lets nobody lead that may lack a commit.
pub(crate) async fn failover(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let body = Some(json!({"candidate": node}));
    match call::patroni(run, node, msg!("promoting the replica to leader"), "POST", "/failover", body, SWITCHOVER_LIMIT)
        .await
    {
        // Patroni did not see the end of it in its time: who leads then says more.
        Err(ApplyError::Step(failure)) if failure.code == 503 => {}
        answer => drop(answer?),
    }
    health::leader_elected(run).await
}

/// In a synchronous mode, waits until Patroni has chosen a synchronous standby: it accepts no other candidate.
async fn wait_for_synchronous_standby(run: &Run<'_>) -> Result<(), ApplyError> {
    if run.context.cluster.durability != Durability::Async {
        state::wait_for_patroni(run, Duration::from_secs(15), None, |state| !state.synchronous.is_empty()).await?;
    }
    Ok(())
}

async fn try_switchover(
    run: &Run<'_>,
    action: &Action,
    leader: &NodeName,
    to: Option<&NodeName>,
) -> Result<(), ApplyError> {
    let requested = action.origin == Origin::Operator;
    health::all_members_healthy(run, 60).await?;
    // A moment without an answer is no other leader.
    let leads = health::current_leader(run).await?;
    let cluster_state = state::query(run).await;
    if leads != *leader {
        // The lead moved by itself meanwhile, which restarted the former leader; mostly with what it waited for, but before its new packages.
        let mut actions = run.observation.plan.actions.iter();
        let upgraded = actions.any(|one| one.verb() == Verb::Upgrade && one.node() == Some(leader));
        if upgraded || cluster_state.pending.contains(leader) {
            server::restart(run, leader).await?;
        }
        health::all_members_healthy(run, 90).await?;
        // Whoever named a node, and gives no other reason, wants that one to lead.
        return match to {
            Some(to) if requested && *to != leads => {
                Err(ApplyError::Moved(msg!("{leads} became the leader in the meantime, instead of {to}")))
            }
            _ => Ok(()),
        };
    }
    // Where no setting is the reason, there is none that Patroni has to learn of before.
    if !requested {
        server::wait_for_pending_restart(run, leader).await?;
    }
    let candidate = candidate::wait_until_ready(run, leader, to, cluster_state.clone()).await?;
    let gap_ms = switch_leader(run, leader, &candidate, &cluster_state).await?;
    let began = Instant::now();
    match health::all_members_recovered(run, 120).await {
        Err(error) if requested => Err(error),
        // The lead stays where it is; the settings that the former leader does not start with go back.
        Err(error) => Err(settings::roll_back_parameters(run, action, leader, error).await),
        Ok(()) => {
            let redundant_ms = millis(began.elapsed());
            run.events.send(Event::Moved(Moved { from: leader.clone(), to: candidate, gap_ms, redundant_ms }));
            Ok(())
        }
    }
}

/// The switchover itself; returns for how long a client could not write, if that was measured.
async fn switch_leader(
    run: &Run<'_>,
    leader: &NodeName,
    candidate: &NodeName,
    cluster_state: &ClusterState,
) -> Result<Option<u64>, ApplyError> {
    let host = run.host(leader)?;
    sql::checkpoint(run, leader).await?;
    step(run.events, host, Command::new("mark-handover", msg!("preparing the switchover"), MARK)).await?;
    let asked = async {
        match request_switchover(run, leader, candidate, cluster_state).await {
            // Patroni did not see the end of it in its time: who leads then says more.
            Err(ApplyError::Step(failure)) if failure.code == 503 && !patroni_declined(&failure) => Ok(None),
            answer => answer.map(|answer| answer.gap_ms),
        }
    };
    let moved = tokio::try_join!(asked, call::follow(run, candidate, Some(leader)));
    // It ends by itself too.
    let _ = host
        .run(&Command::new("unmark-handover", msg!("cleaning up after the switchover"), "rm -f /run/quorate-handover"))
        .await;
    moved.map(|(gap_ms, ())| gap_ms)
}

/// Asks Patroni, from a host that neither leads nor shall, if there is one: a client there loses its connection and nothing else.
async fn request_switchover(
    run: &Run<'_>,
    leader: &NodeName,
    candidate: &NodeName,
    cluster_state: &ClusterState,
) -> Result<Answer, ApplyError> {
    let third = run.fleet.hosts().find(|host| host.name != *leader && host.name != *candidate);
    let host = third.map_or_else(|| run.host(candidate), Ok)?;
    // A cluster that was not turned to TLS yet, or back, speaks as before.
    let scheme = if cluster_state.api_in_the_clear.contains(leader) { "http" } else { "https" };
    let url = run.url(Endpoint::Patroni, leader)?;
    let place = url.split_once(':').map_or(&*url, |(_, place)| place);
    let mut asked = json!({
        "method": "POST",
        "url": format!("{scheme}:{place}/switchover"),
        "body": {"leader": leader, "candidate": candidate},
        "login": true,
        "timeout": SWITCHOVER_LIMIT.as_secs(),
    });
    asked["client"] = client(run.context);
    let title = msg!("requesting the switchover from {leader} to {candidate}");
    call::answered(
        run.events,
        host,
        call::python(run.observation, "switchover", host, title, HANDOVER, &[]),
        &asked,
        SWITCHOVER_LIMIT,
    )
    .await
}

/// How a client logs in through the VIP, and what it writes there.
fn client(context: &RunContext<'_>) -> Value {
    let cluster = context.cluster;
    let password = context.secrets.get(&SecretName::Probe).map(Secret::expose);
    // Without a value, psycopg leaves it out.
    let certificate = cluster.own_roles_show_certificates().then_some(patroni::CLIENT_CERTIFICATE);
    let statement = format!(
        "INSERT INTO {} (id, token, at) VALUES (2, 'switchover', now()) ON CONFLICT (id) DO UPDATE SET at = excluded.at",
        postgresql::PROBE_TABLE
    );
    json!({
        "login": {
            "host": cluster.vip.address,
            "port": cluster.port(Endpoint::Primary),
            "dbname": "postgres",
            "user": PROBE_ROLE,
            "password": password,
            "connect_timeout": 2,
            "application_name": "quorate switchover",
            "sslcert": certificate,
            "sslkey": certificate,
        },
        "statement": statement,
    })
}

/// Returns whether Patroni did nothing: it refused at once, or looked at the members and stayed as it was (api.py, `poll_failover_result`).
fn patroni_declined(failure: &StepFailure) -> bool {
    /// Patroni sends status 503 both for this result and for "status unknown", so only its response body tells them apart.
    const PATRONI_GAVE_UP: &str = "Switchover failed";
    failure.kind == FailureKind::Http && (failure.code == 412 || failure.said.trim() == PATRONI_GAVE_UP)
}
