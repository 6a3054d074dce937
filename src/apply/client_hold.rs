//! Pauses and drains the clients that can wait around a stop of PostgreSQL. `design/pooler.md` has the steps.
//!
//! A timer on each proxy ends the pause or the drain, unless this run keeps restarting it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::error::ApplyError;
use super::run::Run;
use super::step::{stop_if_requested, waiting_for};
use super::{call, routing};
use crate::cluster::NodeName;
use crate::component::pgbouncer;
use crate::component::routing::{HOLD_SECONDS, Step, StopOf, holds_clients};
use crate::health::Transaction;
use crate::host::{Call, Host};
use crate::message::{Message, msg};
use crate::protocol::{Password, PostgresqlOperation, Response};

const RENEWAL_INTERVAL: Duration = Duration::from_secs(HOLD_SECONDS.div_ceil(4));

/// The time limit of each attempt to pause, in seconds. All other clients wait that long for the slowest transaction.
const PAUSE_ATTEMPTS: [u64; 4] = [3, 3, 5, 8];
const READ_PAUSE_SECONDS: u64 = 5;
/// Between two attempts, the pools serve the clients that have waited.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// How long a run waits for the long transactions of pooled clients before it gives up.
const TRANSACTION_LIMIT: Duration = Duration::from_secs(60);
/// How long paused pools wait for a route to a server.
const RESUME_SECONDS: u64 = 10;

/// A pause or a drain on all proxies.
pub(crate) struct Hold<'a> {
    run: &'a Run<'a>,
    stop: StopOf,
    drained: Option<NodeName>,
    is_released: AtomicBool,
}

impl<'a> Hold<'a> {
    fn new(run: &'a Run<'a>, stop: StopOf, drained: Option<&NodeName>) -> Self {
        Self { run, stop, drained: drained.cloned(), is_released: AtomicBool::new(false) }
    }

    /// Returns a hold that does nothing.
    pub(crate) const fn released(run: &'a Run<'a>) -> Self {
        Self { run, stop: StopOf::Leader, drained: None, is_released: AtomicBool::new(true) }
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
        let renew = async |(_, host, call): (_, &Host, Call)| {
            loop {
                sleep(RENEWAL_INTERVAL).await;
                if self.is_released.load(Ordering::Relaxed) {
                    break;
                }
                // After a failure the timer ends the hold, which is the safe direction.
                let _ = host.call(&call).await;
            }
        };
        join_all(routing::calls(self.run, Step::ExtendHold(self.stop)).into_iter().map(renew)).await;
        std::future::pending().await
    }

    /// Lets the pools serve again as soon as a server is reachable.
    pub(crate) async fn release(&self) -> Result<(), ApplyError> {
        if !self.is_released.load(Ordering::Relaxed) {
            self.resume(RESUME_SECONDS).await?;
            self.is_released.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn resume(&self, seconds: u64) -> Result<(), ApplyError> {
        routing::send(self.run, Step::Resume { stop: self.stop, drained: self.drained.as_ref(), seconds })
            .await
            .map(drop)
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
    let drain_and_work = Box::pin(async {
        routing::send(run, Step::Drain(node)).await?;
        work.await
    });
    Hold::new(run, StopOf::Replica, Some(node)).during(drain_and_work).await
}

/// Does everything that may take long before the leader is stopped: it moves the pooled readers that have stayed on the leader since
/// its promotion, and waits for long transactions.
pub(crate) async fn prepare_pause(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    if !holds_clients(run.context.cluster) {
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
        let paused = routing::send(run, Step::Pause { stop: hold.stop, seconds }).await;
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
    routing::send(run, Step::Pause { stop: hold.stop, seconds: READ_PAUSE_SECONDS }).await?;
    Ok(hold)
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
    let (calls, mut pids) = (routing::calls(run, Step::ListBusySessions), Vec::new());
    for response in join_all(calls.iter().map(|(_, host, call)| call::send(host, call))).await {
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
