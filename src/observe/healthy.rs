//! Runs the health checks of `quorate verify`, once or until the cluster is healthy.

use std::time::Duration;

use tokio::time::Instant;

use super::collect::verify;
use super::error::ObserveError;
use super::pace::pause_after;
use super::run_context::RunContext;
use crate::health::{Finding, Level, Verdict};
use crate::host::{Fleet, HostError};

/// Repeats all health checks until they pass or `limit` has elapsed, and returns the last result. The checks run at least once.
pub async fn wait_until_healthy(context: &RunContext<'_>, limit: Duration) -> Result<Vec<Finding>, ObserveError> {
    let began = Instant::now();
    loop {
        let attempt = Instant::now();
        let result = connect_and_verify(context).await;
        let may_improve = match &result {
            Ok(findings) => Verdict::of(findings).level() != Level::Ok,
            Err(ObserveError::Hosts(errors)) => !errors.iter().any(HostError::is_unsupported_state),
            Err(_) => false,
        };
        if !may_improve || began.elapsed() >= limit {
            return result;
        }
        pause_after(attempt).await;
    }
}

/// Opens new connections for each attempt, because a host that was down may be back.
async fn connect_and_verify(context: &RunContext<'_>) -> Result<Vec<Finding>, ObserveError> {
    let (mut fleet, unreachable) = Fleet::connect(context.cluster).await?;
    if fleet.hosts().next().is_none() {
        return Err(ObserveError::Hosts(unreachable.into_values().collect()));
    }
    fleet.leave_out(unreachable);
    let findings = verify(context, &fleet).await;
    fleet.close().await;
    findings
}
