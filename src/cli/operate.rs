//! Runs an operator request, such as `switchover`: shows its plan, asks for confirmation and prints the result.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::{self, ApplyError, Outcome};
use quorate::cluster::NodeName;
use quorate::health::Verdict;
use quorate::message::{Message, msg};
use quorate::observe::{Observation, ObserveError, RunContext};
use quorate::plan::Operation;
use quorate::report::{self, table};
use serde_json::{Value, json};

use super::context::Context;
use super::failure::{Failure, no_terminal};
use super::run_input::RunInput;
use super::skip::Skip;
use super::{output, plan_output, progress};

/// Options of the commands that act on one node at a time.
#[derive(Debug, clap::Args)]
pub(crate) struct NodeByNode {
    /// Act only on these nodes (default: all database nodes)
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) skip: Skip,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(IGNORABLE))]
    pub(crate) ignore: Vec<String>,
}

/// The checks for conditions that make a switchover slow or disruptive, but lose no data.
pub(crate) const IGNORABLE: [&str; 10] = [
    "change.transaction",
    "change.lag",
    "change.slot_sync",
    "change.collation",
    "change.roles",
    "change.extensions",
    "change.archive",
    "change.backup",
    "change.startup",
    "change.route",
];

impl NodeByNode {
    /// Runs an operation on the named nodes. An empty set means all database nodes.
    pub(crate) fn run(
        &self,
        context: &Context,
        verb: &str,
        operation: impl FnOnce(BTreeSet<NodeName>) -> Operation,
    ) -> Result<ExitCode, Failure> {
        if let Some(name) = self.nodes.iter().find(|name| self.skip.leaves_out(name)) {
            return Err(Failure::usage(
                msg!("{name} is both a target of the command and listed in `--skip-unreachable`"),
                msg!("Remove {name} from the targets, or run the command when {name} is reachable again."),
            ));
        }
        let nodes = self.nodes.iter().map(|name| context.database_node(name)).collect::<Result<BTreeSet<_>, _>>()?;
        let words = std::iter::once(verb).chain(self.nodes.iter().map(String::as_str)).collect::<Vec<_>>().join(" ");
        let (operation, ignored, skip) = (operation(nodes), self.ignore.iter().cloned().collect(), &self.skip);
        run(context, &Request { words: &words, operation, yes: self.yes, ignored, skip })
    }
}

/// An operator request with its options.
pub(crate) struct Request<'a> {
    /// The command with its arguments, as it is typed.
    pub(crate) words: &'a str,
    pub(crate) operation: Operation,
    /// Whether the confirmation is skipped.
    pub(crate) yes: bool,
    /// The checks to ignore.
    pub(crate) ignored: BTreeSet<String>,
    /// The nodes that may be skipped.
    pub(crate) skip: &'a Skip,
}

/// Runs a request, and prints the remaining problems of the cluster.
pub(crate) fn run(context: &Context, request: &Request<'_>) -> Result<ExitCode, Failure> {
    run_with_fields(context, request, Vec::new())
}

/// Runs a request whose `result` record has further fields.
pub(crate) fn run_with_fields(
    context: &Context,
    request: &Request<'_>,
    fields: Vec<(&str, Value)>,
) -> Result<ExitCode, Failure> {
    let mut input = RunInput::read(context, request.words, request.ignored.clone())?;
    input.skip = request.skip.clone();
    let run = input.run_context();
    let (outcome, progress) = progress::follow(context, verb_of(request.words), async |events| {
        let mut fleet = input.connect(context).await?;
        let approve =
            async |observation: &Observation| ask(context, &request.operation, request.yes, &run, observation).await;
        let outcome = Box::pin(apply::operate(&run, &mut fleet, events, &request.operation, approve)).await;
        fleet.close().await;
        outcome
            .map_err(|error| failed(context, request.words, Some(&request.operation), error).redacted(&input.secrets))
    })?;
    print_outcome(context, request.words, outcome, progress.moved().map(report::moved), fields)
}

/// Returns the name of a command.
pub(crate) fn verb_of(words: &str) -> &str {
    words.split(' ').next().unwrap_or_default()
}

/// Prints the remaining problems and the last line, which is `summary` if there is one. `fields` are added to the `result` record.
pub(crate) fn print_outcome(
    context: &Context,
    words: &str,
    mut outcome: Outcome,
    summary: Option<Message>,
    fields: Vec<(&str, Value)>,
) -> Result<ExitCode, Failure> {
    context.withhold_remedies(&mut outcome.findings);
    let code = Verdict::of(&outcome.findings).level().exit_code();
    if context.json {
        let mut result = json!({"exit": code, "changed": outcome.changed, "findings": outcome.findings});
        for (name, value) in fields {
            result[name] = value;
        }
        context.json_lines(verb_of(words))?.record("result", &result)?;
        return Ok(ExitCode::from(code));
    }
    if !outcome.findings.is_empty() {
        output::print(&table(&outcome.findings, true, context.out));
    }
    context.say(match summary {
        Some(summary) => summary,
        None if outcome.changed => msg!("{command}: done", command = words),
        None => msg!("nothing to do: the cluster is already in the requested state"),
    });
    Ok(ExitCode::from(code))
}

/// Shows the plan, and asks at a terminal.
#[expect(clippy::result_large_err, reason = "an approval returns the error type of a run")]
pub(super) async fn ask(
    context: &Context,
    operation: &Operation,
    yes: bool,
    run: &RunContext<'_>,
    observation: &Observation,
) -> Result<(), ApplyError> {
    progress::flush().await;
    plan_output::show_before_approval(context, run, observation);
    if yes {
        return Ok(());
    }
    if operation.gives_data_up() {
        let question = msg!("To continue, type the cluster name:");
        return context.name_typed(run.cluster.name.as_str(), question).await;
    }
    match context.confirm(msg!("Continue?")).await {
        Some(true) => Ok(()),
        Some(false) => Err(ApplyError::Declined),
        None => Err(ApplyError::NotApproved(no_terminal())),
    }
}

/// Converts the error of a prompt. Without a terminal, the hint names `--yes`.
pub(super) fn not_approved(context: &Context, words: &str, error: ApplyError) -> Failure {
    let hints = match &error {
        ApplyError::NotApproved(_) => {
            let command = context.command(&format!("{words} --yes"));
            vec![msg!("Run `{command}` to continue without confirmation.")]
        }
        _ => Vec::new(),
    };
    Failure { hints, ..error.into() }
}

/// Returns the hint for a command whose plan became stale before it started.
pub(super) fn run_again(command: &str) -> Message {
    msg!("Run `{command}` again to start from the current state of the cluster.")
}

/// Converts an error, and replaces the hints that name `apply`.
pub(crate) fn failed(context: &Context, words: &str, operation: Option<&Operation>, error: ApplyError) -> Failure {
    let command = context.command(words);
    let hint = match &error {
        ApplyError::NotApproved(_) => return not_approved(context, words, error),
        ApplyError::Observe(ObserveError::Refused(_)) => {
            msg!("Fix the problems listed above, then run `{command}` again.")
        }
        ApplyError::Stale(_) => run_again(&command),
        ApplyError::Step(_) | ApplyError::Lost(_) | ApplyError::HealthWait { .. } | ApplyError::Moved(_)
            if matches!(operation, Some(Operation::RestoreInPlace(..))) =>
        {
            msg!(
                "Run `quorate verify` to check the state of the cluster. If Patroni is still stopped, run `{command}` again."
            )
        }
        ApplyError::Step(_) | ApplyError::Lost(_) | ApplyError::HealthWait { .. } | ApplyError::Moved(_)
            if matches!(operation, Some(Operation::Restore(_))) =>
        {
            // If the data was already replaced, repeating the command would replace it again.
            msg!(
                "Run `quorate verify` to check the state of the cluster, and `quorate apply` to complete the remaining steps. Then check which data the cluster has before you do anything else."
            )
        }
        ApplyError::Step(_) | ApplyError::Lost(_) | ApplyError::HealthWait { .. }
            if matches!(operation, Some(Operation::Switchover(_))) =>
        {
            // Repeating a switchover that Patroni has completed would interrupt the clients again.
            msg!(
                "Patroni may still complete the switchover. Run `quorate status` to see the current leader. If it has not changed, run `{command}` again."
            )
        }
        ApplyError::Step(_) | ApplyError::Lost(_) | ApplyError::HealthWait { .. } | ApplyError::Moved(_) => {
            msg!("Run `quorate verify` to check the state of the cluster, then run `{command}` again.")
        }
        _ => return error.into(),
    };
    Failure { hints: vec![hint], ..error.into() }
}
