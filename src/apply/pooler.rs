//! Pauses and drains PgBouncer around a restart of PostgreSQL, so that pooled clients only wait. `design/pooler.md` has the steps.
//!
//! A timer on each proxy ends the pause or the drain, unless this run keeps restarting it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::call::{self, MARGIN};
use super::error::ApplyError;
use super::run::Run;
use super::step::{stop_if_requested, waiting_for};
use crate::cluster::{ComponentName, NodeName, PROBE_ROLE, Pooler};
use crate::component::{self, StopOf, pgbouncer};
use crate::health::Transaction;
use crate::host::{Call, Host};
use crate::message::{Message, msg};
use crate::protocol::{Password, PoolerOperation, PoolerRequest, PostgresqlOperation, Request, Response};

/// The pools serve again this many seconds after the last sign of life of a run.
const TIMER_SECONDS: u64 = 15;
const RENEWAL_INTERVAL: Duration = Duration::from_secs(4);

/// The time limit of each attempt to pause, in seconds. All other clients wait that long for the slowest transaction.
const PAUSE_ATTEMPTS: [u64; 4] = [3, 3, 5, 8];
const READ_PAUSE_SECONDS: u64 = 5;
/// Between two attempts, the pools serve the clients that have waited.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// How long a run waits for the long transactions of pooled clients before it gives up.
const TRANSACTION_LIMIT: Duration = Duration::from_secs(60);
/// How long a replica's restart waits for the transactions of pooled clients.
const DRAIN_SECONDS: u64 = 15;
/// How long paused pools wait for HAProxy to reach a server.
const RESUME_SECONDS: u64 = 10;
const VERIFY_SECONDS: u64 = 20;

fn request(service: ComponentName, title: Message, operation: PoolerOperation) -> Call {
    let request = Request::Pgbouncer(PoolerRequest { service: service.to_string(), operation });
    Call::new(title, request).timeout(Duration::from_secs(VERIFY_SECONDS) + 2 * MARGIN)
}

/// Returns each daemon that holds its clients during a stop, with each of its hosts.
fn holding<'a>(run: &Run<'a>, stop: StopOf) -> Vec<(ComponentName, &'a Host)> {
    let services = component::holders(run.context.cluster, stop).into_iter();
    services.flat_map(|service| run.hosts_running(service).map(move |host| (service, host))).collect()
}

/// Sends a request to all those daemons at once, as a step on each host.
async fn on_proxies(
    run: &Run<'_>,
    stop: StopOf,
    title: impl Fn(ComponentName) -> Message,
    operation: PoolerOperation,
) -> Result<Vec<Response>, ApplyError> {
    let calls: Vec<_> = holding(run, stop)
        .into_iter()
        .map(|(service, host)| (host, request(service, title(service), operation.clone())))
        .collect();
    join_all(calls.iter().map(|(host, call)| call::request(run.events, host, call))).await.into_iter().collect()
}

/// Fails unless a process that was started or changed responds and can log in to PostgreSQL.
pub(super) async fn verify(run: &Run<'_>, host: &Host, pooler: Pooler) -> Result<(), ApplyError> {
    let operation = PoolerOperation::Verify { user: PROBE_ROLE.to_owned(), seconds: VERIFY_SECONDS };
    let title = msg!("testing a login through {service}", service = pooler.component());
    call::perform(run.events, host, request(pooler.component(), title, operation)).await
}

/// A pause or a drain on all proxies.
pub(crate) struct Hold<'a> {
    run: &'a Run<'a>,
    stop: StopOf,
    /// The drained node.
    server: Option<String>,
    is_released: AtomicBool,
}

impl<'a> Hold<'a> {
    fn new(run: &'a Run<'a>, stop: StopOf, server: Option<&NodeName>) -> Self {
        Self { run, stop, server: server.map(ToString::to_string), is_released: AtomicBool::new(false) }
    }

    /// Returns a hold that does nothing.
    pub(crate) const fn released(run: &'a Run<'a>) -> Self {
        Self { run, stop: StopOf::Leader, server: None, is_released: AtomicBool::new(true) }
    }

    /// Runs `work` while the timers are kept from elapsing, and then releases the pools, even after an error.
    pub(crate) async fn during<T>(&self, work: impl Future<Output = Result<T, ApplyError>>) -> Result<T, ApplyError> {
        let result = tokio::select! {
            result = work => result,
            never = self.keep_renewing() => match never {},
        };
        let released = self.release().await;
        result.and_then(|value| released.map(|()| value))
    }

    async fn keep_renewing(&self) -> std::convert::Infallible {
        let renew = async |(service, host): (ComponentName, &Host)| {
            let call = request(service, msg!("extending the pause of PgBouncer"), PoolerOperation::Renew);
            loop {
                sleep(RENEWAL_INTERVAL).await;
                if self.is_released.load(Ordering::Relaxed) {
                    break;
                }
                // After a failure the timer ends the hold, which is the safe direction.
                let _ = host.call(&call).await;
            }
        };
        join_all(holding(self.run, self.stop).into_iter().map(renew)).await;
        std::future::pending().await
    }

    /// Lets the pools serve again as soon as HAProxy has a server for them.
    pub(crate) async fn release(&self) -> Result<(), ApplyError> {
        if !self.is_released.load(Ordering::Relaxed) {
            self.resume(RESUME_SECONDS).await?;
            self.is_released.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn resume(&self, seconds: u64) -> Result<(), ApplyError> {
        let operation = PoolerOperation::Resume { server: self.server.clone(), seconds };
        on_proxies(self.run, self.stop, |service| msg!("resuming {service}"), operation).await.map(drop)
    }
}

/// Runs `work`, which stops PostgreSQL on `node`, after the pooled readers have moved to other servers.
///
/// The readers that are still on the node at the time limit get an error, as direct clients do.
pub(crate) async fn drained<T>(
    run: &Run<'_>,
    node: &NodeName,
    work: impl Future<Output = Result<T, ApplyError>>,
) -> Result<T, ApplyError> {
    let operation = PoolerOperation::Drain {
        server: node.to_string(),
        has_fallback: run.context.cluster.reads_fall_back_to_leader(),
        seconds: DRAIN_SECONDS,
        timer_seconds: TIMER_SECONDS,
    };
    let drain_and_work = Box::pin(async {
        on_proxies(run, StopOf::Replica, |_| msg!("moving the pooled readers away from {node}"), operation).await?;
        work.await
    });
    Hold::new(run, StopOf::Replica, Some(node)).during(drain_and_work).await
}

/// Does everything that may take long before the leader is stopped: it moves the pooled readers that have stayed on the leader since
/// its promotion, and waits for long transactions.
pub(crate) async fn prepare_pause(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    if holding(run, StopOf::Leader).is_empty() {
        return Ok(());
    }
    let deadline = Instant::now() + TRANSACTION_LIMIT;
    let wait = async {
        loop {
            let open = long_transactions(run, leader).await?;
            if open.is_empty() {
                return Ok(());
            }
            stop_if_requested(run.events)?;
            if Instant::now() > deadline {
                return Err(refusal(&pgbouncer::cannot_pause(leader, &open)));
            }
            sleep(RETRY_DELAY).await;
        }
    };
    run.events.step("", waiting_for(&msg!("the long transactions of pooled clients to end")), Box::pin(wait)).await?;
    drained(run, leader, async { Ok(()) }).await
}

/// Pauses the pools for writes on all proxies. If one of them cannot pause in time, all serve again before the next attempt.
pub(crate) async fn pause<'a>(run: &'a Run<'a>, leader: &NodeName) -> Result<Hold<'a>, ApplyError> {
    let hold = Hold::new(run, StopOf::Leader, None);
    for seconds in PAUSE_ATTEMPTS {
        let operation = PoolerOperation::Pause { seconds, timer_seconds: TIMER_SECONDS };
        let paused = on_proxies(run, hold.stop, |service| msg!("pausing {service}"), operation).await;
        if paused.as_ref().is_ok_and(|responses| !responses.contains(&Response::Pending)) {
            return Ok(hold);
        }
        let resumed = hold.resume(0).await;
        paused?;
        resumed?;
        long_transactions(run, leader).await?;
        sleep(RETRY_DELAY).await;
    }
    let open = long_transactions(run, leader).await?;
    Err(refusal(&if open.is_empty() {
        msg!("PgBouncer could not pause, because a transaction was still open after each attempt")
    } else {
        pgbouncer::cannot_pause(leader, &open)
    }))
}

/// Pauses the pools for reads, before all servers stop. A proxy with a long transaction keeps serving, and its readers get errors.
pub(crate) async fn pause_reads<'a>(run: &'a Run<'a>) -> Result<Hold<'a>, ApplyError> {
    let hold = Hold::new(run, StopOf::Replica, None);
    let operation = PoolerOperation::Pause { seconds: READ_PAUSE_SECONDS, timer_seconds: TIMER_SECONDS };
    on_proxies(run, hold.stop, |service| msg!("pausing {service}"), operation).await?;
    Ok(hold)
}

/// Replaces each server connection after its current transaction. PostgreSQL checks a login only for a new connection, and PgBouncer
/// then also forgets its prepared statements, and the server's version that it sends to each new client.
pub(crate) async fn reconnect(run: &Run<'_>) -> Result<(), ApplyError> {
    let title = |service: ComponentName| msg!("replacing the server connections of {service}");
    let requests = [StopOf::Leader, StopOf::Replica]
        .map(async |stop| on_proxies(run, stop, title, PoolerOperation::Reconnect).await.map(drop));
    join_all(requests).await.into_iter().collect()
}

fn refusal(reason: &Message) -> ApplyError {
    ApplyError::ServiceDefect {
        problem: msg!("PostgreSQL was not stopped: {reason}"),
        hint: pgbouncer::wait_or_terminate(),
    }
}

/// Returns the transactions of pooled clients that are too old for a pause. If the operator has allowed it, it terminates them instead.
async fn long_transactions(run: &Run<'_>, leader: &NodeName) -> Result<Vec<Transaction>, ApplyError> {
    let title = msg!("listing the transactions of pooled clients");
    let list = async |(service, host)| {
        call::send(host, &request(service, title.clone(), PoolerOperation::ListBusyServers)).await
    };
    let mut pids = Vec::new();
    for response in join_all(holding(run, StopOf::Leader).into_iter().map(list)).await {
        if let Response::Rows(rows) = response? {
            pids.extend(rows.lines().filter_map(|pid| pid.parse::<i32>().ok()).map(|pid| pid.to_string()));
        }
    }
    if pids.is_empty() {
        return Ok(Vec::new());
    }
    let columns = if run.context.ignored.contains("change.transaction") {
        "pg_terminate_backend(pid)"
    } else {
        "json_build_array(date_part('epoch', now() - xact_start)::bigint, pid::text, usename)"
    };
    let script = format!(
        "SET search_path = pg_catalog;\nSELECT {columns} FROM pg_stat_activity \
         WHERE pid IN ({}) AND client_addr IS NOT NULL AND xact_start < now() - interval '3 s' ORDER BY xact_start;",
        pids.join(", ")
    );
    let operation = PostgresqlOperation::Execute { script: Password(script), primary_only: true };
    let Response::Rows(rows) = call::send(run.host(leader)?, &call::postgresql(run, leader, title, operation)?).await?
    else {
        return Ok(Vec::new());
    };
    let rows = rows.lines().filter_map(|row| serde_json::from_str(row).ok());
    Ok(rows.map(|(seconds, pid, role)| Transaction { seconds, pid, role }).collect())
}
