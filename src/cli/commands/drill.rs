//! `quorate drill`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::{self, ApplyError, DrillOrder, DrillOutcome};
use quorate::cluster::{exit, quantity};
use quorate::health::drill::{self, DrillReport, DrillResult, UntestedDrill};
use quorate::message::{msg, phrase};
use quorate::observe::ObserveError;
use quorate::plan::PlannedDrill;
use quorate::report;
use serde::Serialize;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::options::InvalidValue;
use crate::cli::run_input::RunInput;
use crate::cli::{files, help, operate, output, progress};

/// The name that selects every drill.
const ALL: &str = "all";

/// Verbs of `drill`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Drill {
    /// List the failure drills
    List,
    /// Cause faults on purpose, and measure what clients notice
    Run(Run),
}

/// Options of `drill run`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Run {
    /// The drills to run, or `all` for every drill that the cluster can tolerate
    #[arg(value_name = "NAME", required = true)]
    #[arg(value_parser = PossibleValuesParser::new(drill::Drill::WORDS.iter().copied().chain([ALL])))]
    names: Vec<String>,
    /// Exit with code 13 if writes stop for longer than this, such as `5s` or `800ms`
    #[arg(long, value_name = "DURATION", value_parser = milliseconds)]
    max_outage: Option<u64>,
    /// Also write the report to this file, as one HTML page
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(operate::IGNORABLE.into_iter().chain([quorate::component::releases::ID])))]
    ignore: Vec<String>,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The faults are real, and your applications notice them. A drill starts only on a healthy cluster. The host undoes the fault even if quorate is killed."
        )],
        &[
            ("quorate drill run stop-haproxy stop-patroni", phrase!("Test the loss of a proxy, then a failover")),
            ("quorate drill run all --html drills.html", phrase!("Run every drill, and write a report")),
            ("quorate drill run switchover --max-outage 2s --yes", phrase!("In a script: check an outage budget")),
        ],
    )
}

/// Parses `--max-outage`. The unit is required, because a bare number could mean seconds or milliseconds.
fn milliseconds(text: &str) -> Result<u64, InvalidValue> {
    let number = quantity::number(text, false, "ms").filter(|_| text.ends_with(char::is_alphabetic));
    let whole = number.and_then(|number| number.round().to_string().parse::<u64>().ok());
    whole.filter(|ms| *ms > 0).ok_or_else(|| {
        InvalidValue(msg!("expected a duration of at least 1ms with a unit, such as `800ms`, `1.5s` or `1min`"))
    })
}

/// Lists or runs the drills.
pub(crate) fn run(context: &Context, verb: &Drill) -> Result<ExitCode, Failure> {
    match verb {
        Drill::List => list(context),
        Drill::Run(verb) => run_drills(context, verb),
    }
}

fn list(context: &Context) -> Result<ExitCode, Failure> {
    if !context.json {
        for drill in drill::Drill::ALL {
            output::print(&format!("{drill:<18}{}\n", context.out.translate(report::drill_title(drill))));
        }
    }
    let drills = drill::Drill::ALL.map(|drill| json!({"name": drill, "title": report::drill_title(drill)}));
    context.result(&json!({"drills": drills}))
}

fn order(verb: &Run) -> Result<DrillOrder, Failure> {
    let skips = verb.names.iter().any(|name| name == ALL);
    if skips && verb.names.len() > 1 {
        return Err(Failure::usage(
            msg!("`all` cannot be combined with other names"),
            msg!("Specify either `all` or the names from `quorate drill list`."),
        ));
    }
    let named = verb.names.iter().filter_map(|name| drill::Drill::of_word(name));
    let drills = if skips { drill::Drill::ALL.to_vec() } else { named.collect() };
    Ok(DrillOrder { drills, skips, max_outage_ms: verb.max_outage })
}

/// Fails unless the report can be written, so that no drill is run in vain.
fn check_writable(path: &Path) -> Result<(), Failure> {
    let is_file = path.metadata().map_or_else(|_| !path.to_string_lossy().ends_with('/'), |found| found.is_file());
    if !is_file || path.is_symlink() {
        return Err(Failure::usage(
            msg!("cannot write the report to {path}: it is not a regular file", path = path.display()),
            msg!("Specify a file name, such as `--html drills.html`."),
        ));
    }
    tempfile::NamedTempFile::new_in(files::directory(path)).map(drop).map_err(|error| Failure::unwritable(path, &error))
}

fn run_drills(context: &Context, verb: &Run) -> Result<ExitCode, Failure> {
    let order = order(verb)?;
    verb.html.as_deref().map(check_writable).transpose()?;
    let words = format!("drill run {}", verb.names.join(" "));
    let input = RunInput::read(context, &words, verb.ignore.iter().cloned().collect())?;
    let run = input.run_context();
    let (outcome, _) = progress::follow(context, "drill run", async |events| {
        let mut fleet = input.connect(context).await?;
        let approve = async |planned: &[PlannedDrill], skipped: &[UntestedDrill]| {
            ask(context, verb, input.cluster.name.as_str(), planned, skipped).await
        };
        let outcome = Box::pin(apply::drill(&run, &mut fleet, events, &order, approve)).await;
        fleet.close().await;
        outcome.map_err(|error| failed(context, &words, error).redacted(&input.secrets))
    })?;
    let code = outcome.exit_code();
    let DrillOutcome { report, error, .. } = outcome;
    let written = verb.html.as_deref().map(|path| write_page(context, path, &report)).transpose();
    show(context, &report, code)?;
    match (error, written) {
        (Some(error @ ApplyError::Stopped(_)), _) => {
            Err(Failure { code, message: msg!("interrupted by a signal"), ..failed(context, &words, error) })
        }
        (Some(error), _) => Err(Failure { code, ..failed(context, &words, error).redacted(&input.secrets) }),
        (None, Err(failure)) => Err(Failure { code: if code == 0 { exit::BUG } else { code }, ..failure }),
        (None, Ok(_)) => Ok(ExitCode::from(code)),
    }
}

/// Shows the expected impact of each drill, and asks for the cluster name.
#[expect(clippy::result_large_err, reason = "an approval returns the error type of a run")]
async fn ask(
    context: &Context,
    verb: &Run,
    cluster: &str,
    planned: &[PlannedDrill],
    skipped: &[UntestedDrill],
) -> Result<(), ApplyError> {
    progress::flush().await;
    for PlannedDrill { drill, node, impact, .. } in planned {
        if !context.json {
            context.remark(msg!("{drill} on {node}: {impact}"));
        } else if let Ok(mut lines) = context.json_lines("drill run") {
            // As with progress records, a write error does not stop the run. Writing the last record reports it.
            let _ = lines.record("planned_drill", &json!({"drill": drill, "node": node, "impact": impact}));
        }
    }
    if !context.json {
        for UntestedDrill { drill, reason } in skipped {
            context.remark(msg!("{drill} is skipped: {reason}"));
        }
        if planned.len() > 1 {
            context.remark(msg!("Each drill chooses its node again, because the leader and the VIP can move."));
        }
    }
    if verb.yes {
        return Ok(());
    }
    context.name_typed(cluster, msg!("To continue, type the cluster name:")).await
}

fn write_page(context: &Context, path: &Path, report: &DrillReport) -> Result<(), Failure> {
    let page = report::drill_page(report, context.out.language);
    files::replace(path, page.as_bytes()).map_err(|error| Failure::unwritable(path, &error))?;
    if !context.json {
        context.remark(msg!("wrote the report to {path}", path = path.display()));
    }
    Ok(())
}

/// The record `drill`.
#[derive(Serialize)]
struct DrillRecord<'a> {
    #[serde(flatten)]
    result: &'a DrillResult,
    passed: bool,
}

fn show(context: &Context, report: &DrillReport, code: u8) -> Result<(), Failure> {
    if !context.json {
        output::print(&report::drill_summary(report, context.out));
        return Ok(());
    }
    let mut lines = context.json_lines("drill run")?;
    for result in &report.results {
        lines.record("drill", &DrillRecord { result, passed: result.passed(report.max_outage_ms) })?;
    }
    let DrillReport { cluster, max_outage_ms, unfinished, untested, .. } = report;
    let result = json!({
        "exit": code, "cluster": cluster, "max_outage_ms": max_outage_ms, "unfinished": unfinished, "untested": untested
    });
    Ok(lines.record("result", &result)?)
}

/// Converts an error, and replaces the hints that name `apply`.
fn failed(context: &Context, words: &str, error: ApplyError) -> Failure {
    let command = context.command(words);
    let hint = match &error {
        ApplyError::NotApproved(_) => return operate::not_approved(context, words, error),
        ApplyError::Observe(ObserveError::Refused(_)) => {
            msg!("Fix the problems listed above, then run `{command}` again.")
        }
        ApplyError::Stale(_) => operate::run_again(&command),
        ApplyError::Step(_)
        | ApplyError::Lost(_)
        | ApplyError::HealthWait { .. }
        | ApplyError::Moved(_)
        | ApplyError::Stopped(_) => {
            msg!(
                "The host undoes any remaining fault. Run `quorate verify --wait` to check that the cluster becomes healthy again."
            )
        }
        _ => return error.into(),
    };
    Failure { hints: vec![hint], ..error.into() }
}
