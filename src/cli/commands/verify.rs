//! `quorate verify`.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use quorate::health::Verdict;
use quorate::host::Fleet;
use quorate::message::phrase;
use quorate::observe;
use quorate::report::table;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::output;
use crate::cli::run_input::{CHECKING_HOSTS, RunInput};

/// Options of `verify`.
#[derive(Debug, clap::Args)]
pub(crate) struct Verify {
    /// Repeat the checks until the cluster is healthy, for at most this many seconds (120 if no number is given)
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "120")]
    wait: Option<u64>,
}

/// Runs the health checks and prints the findings.
pub(crate) fn run(context: &Context, verb: &Verify) -> Result<ExitCode, Failure> {
    let input = RunInput::read(context, "verify", BTreeSet::new())?;
    let run = input.run_context();
    let what = if verb.wait.is_some() { phrase!("waiting for the cluster to be healthy") } else { CHECKING_HOSTS };
    let findings = context.step(what, async {
        let limit = Duration::from_secs(verb.wait.unwrap_or(0));
        let mut findings = observe::wait_until_healthy(&run, limit, Fleet::connect_reachable).await?;
        context.review_remedies(&mut findings).await;
        Ok::<_, Failure>(findings)
    })?;
    let verdict = Verdict::of(&findings);
    if context.json {
        let mut lines = context.json_lines("verify")?;
        for finding in &findings {
            lines.record("finding", finding)?;
        }
        let result = serde_json::json!({"level": verdict.level(), "ok": verdict.ok, "degraded": verdict.degraded, "down": verdict.down});
        lines.closing("result", &result)?;
    } else {
        output::print(&table(&findings, true, context.out));
    }
    Ok(ExitCode::from(verdict.level().exit_code()))
}
