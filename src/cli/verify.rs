//! `quorate verify`.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use quorate::health::{Finding, Level, Verdict};
use quorate::host::{Fleet, HostError};
use quorate::message::phrase;
use quorate::observe::{self, ObserveError, RunContext, pause_after};
use quorate::report::table;
use tokio::time::Instant;

use super::context::Context;
use super::failure::Failure;
use super::run_input::RunInput;

/// Options of `verify`.
#[derive(Debug, clap::Args)]
pub(crate) struct Verify {
    /// Repeat the checks until the cluster is healthy, for at most this many seconds (120 if no number is given)
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "120")]
    wait: Option<u64>,
}

/// Asks every host and judges.
pub(crate) fn run(context: &Context, verb: &Verify) -> Result<ExitCode, Failure> {
    let input = RunInput::read(context, "verify", BTreeSet::new())?;
    let run = input.run_context();
    let until = Instant::now() + Duration::from_secs(verb.wait.unwrap_or(0));
    let look = async {
        loop {
            let asked = Instant::now();
            // A new connection each time: a host that was down may be back.
            let findings = match ask(&run).await {
                // Hosts that do not answer yet are what one waits for.
                Err(ObserveError::Hosts(errors))
                    if Instant::now() < until && !errors.iter().any(HostError::is_unsupported_state) =>
                {
                    pause_after(asked).await;
                    continue;
                }
                told => told?,
            };
            if Verdict::of(&findings).level() == Level::Ok || Instant::now() >= until {
                return Ok(findings);
            }
            pause_after(asked).await;
        }
    };
    let what = if verb.wait.is_some() {
        phrase!("waiting for the cluster to be healthy")
    } else {
        super::observe::CHECKING_HOSTS
    };
    let findings = Context::block_on(context.watched(what, look))?;
    if context.json {
        let mut lines = context.json_lines("verify")?;
        for finding in &findings {
            lines.record("finding", finding)?;
        }
        let verdict = Verdict::of(&findings);
        let result = serde_json::json!({"level": verdict.level(), "ok": verdict.ok, "degraded": verdict.degraded, "down": verdict.down});
        lines.closing("result", &result)?;
    } else {
        Context::print(&table(&findings, true, context.out));
    }
    Ok(exit(&findings))
}

/// Connects, looks and judges.
async fn ask(run: &RunContext<'_>) -> Result<Vec<Finding>, ObserveError> {
    let (mut fleet, failures) = Fleet::connect(run.cluster).await?;
    if fleet.hosts().next().is_none() {
        return Err(ObserveError::Hosts(failures.into_values().collect()));
    }
    fleet.leave_out(failures);
    let findings = observe::verify(run, &fleet).await;
    fleet.close().await;
    findings
}

/// The exit code of a judgement.
pub(crate) fn exit(findings: &[Finding]) -> ExitCode {
    ExitCode::from(code(findings))
}

/// The same as a number.
pub(crate) fn code(findings: &[Finding]) -> u8 {
    Verdict::of(findings).level().exit_code()
}
