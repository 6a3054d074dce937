//! What `switchover` and its like share: the plan, the question, the run, the last words.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::{self, ApplyError};
use quorate::cluster::NodeName;
use quorate::message::{Message, msg};
use quorate::observe::{Events, Observation, ObserveError, RunContext};
use quorate::plan::Operation;
use quorate::report::{self, Progress, table};
use serde_json::json;

use super::context::Context;
use super::failure::{Failure, no_terminal};
use super::run_input::RunInput;
use super::skip::Skip;

/// Options of the verbs that go from node to node.
#[derive(Debug, clap::Args)]
pub(crate) struct NodeByNode {
    /// Act only on these nodes (default: all nodes)
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
    /// Continue even if this preflight check fails (can be repeated)
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(IGNORABLE))]
    ignore: Vec<String>,
}

/// What makes a switchover dear, and not unsafe.
pub(crate) const IGNORABLE: [&str; 5] =
    ["change.transaction", "change.lag", "change.slot_sync", "change.roles", "change.extensions"];

impl NodeByNode {
    /// Does on the named nodes, or on all, what an operator asks; nobody named is an empty set.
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
        let nodes = self.nodes.iter().map(|name| context.node(name)).collect::<Result<BTreeSet<_>, _>>()?;
        let words = std::iter::once(verb).chain(self.nodes.iter().map(String::as_str)).collect::<Vec<_>>().join(" ");
        let (operation, ignored, skip) = (operation(nodes), self.ignore.iter().cloned().collect(), &self.skip);
        run(context, &Request { words: &words, operation, yes: self.yes, ignored, skip })
    }
}

/// What an operator asks, and how.
pub(crate) struct Request<'a> {
    /// The verb with its arguments, as it is typed.
    pub(crate) words: &'a str,
    pub(crate) operation: Operation,
    /// Whether it was said already that it may be done.
    pub(crate) yes: bool,
    /// Checks that do not forbid it.
    pub(crate) ignored: BTreeSet<String>,
    /// Hosts that it may do without.
    pub(crate) skip: &'a Skip,
}

impl Request<'_> {
    /// The verb alone.
    fn verb(&self) -> &str {
        self.words.split(' ').next().unwrap_or_default()
    }
}

/// Shows what would be done, asks, does it, and says how the cluster stands.
pub(crate) fn run(context: &Context, request: &Request<'_>) -> Result<ExitCode, Failure> {
    let input = RunInput::read(context, request.words, request.ignored.clone())?;
    let run = input.run_context();
    if context.json {
        drop(context.json_lines(request.verb())?);
    }
    let mut progress = Progress::new(context.err, context.live, Context::note);
    let (events, received) = Events::channel();
    let switch = events.switch();
    let work = async {
        let mut fleet = request.skip.fleet(&input.cluster).await?;
        let operation = match &request.operation {
            // All that there are.
            Operation::Restart(named) if named.is_empty() && !fleet.left_out().is_empty() => {
                Operation::Restart(fleet.hosts().map(|host| host.name.clone()).collect())
            }
            other => other.clone(),
        };
        let work = async {
            let approve = async |observation: &Observation| ask(context, request, &run, observation).await;
            let outcome = apply::operate(&run, &mut fleet, &events, &operation, approve).await;
            drop(events);
            outcome
        };
        let (outcome, ()) = tokio::join!(work, super::apply::show(context, request.verb(), received, &mut progress));
        fleet.close().await;
        outcome.map_err(|error| failed(context, request, error).redacted(&input.secrets))
    };
    let outcome = Context::block_on_run(&switch, work)?;
    let code = super::verify::code(&outcome.findings);
    if context.json {
        let result = json!({"exit": code, "changed": outcome.changed, "findings": outcome.findings});
        context.json_lines(request.verb())?.record("result", &result)?;
        return Ok(ExitCode::from(code));
    }
    if !outcome.findings.is_empty() {
        Context::print(&table(&outcome.findings, true, context.out));
    }
    context.say(match progress.moved() {
        Some(moved) => report::moved(moved),
        None if outcome.changed => msg!("{command}: done", command = request.words),
        None => msg!("nothing to do: the cluster is already in the requested state"),
    });
    Ok(ExitCode::from(code))
}

/// Says at once what would refuse it, and does nothing: for what is asked only after hours.
pub(crate) fn possible(context: &Context, request: &Request<'_>) -> Result<(), Failure> {
    if !request.yes && !context.can_ask() {
        return Err(failed(context, request, ApplyError::NotApproved(no_terminal())));
    }
    let input = RunInput::read(context, request.words, request.ignored.clone())?;
    let run = input.run_context();
    let (events, _nobody) = Events::channel();
    let work = async {
        let mut fleet = request.skip.fleet(&input.cluster).await?;
        let declined = async |_: &Observation| Err(ApplyError::Declined);
        let outcome = apply::operate(&run, &mut fleet, &events, &request.operation, declined).await;
        fleet.close().await;
        match outcome {
            Ok(_) | Err(ApplyError::Declined) => Ok(()),
            Err(error) => Err(failed(context, request, error).redacted(&input.secrets)),
        }
    };
    Context::block_on(context.watched(msg!("running the preflight checks"), work))
}

/// Shows the plan, and asks at a terminal.
async fn ask(
    context: &Context,
    request: &Request<'_>,
    run: &RunContext<'_>,
    observation: &Observation,
) -> Result<(), ApplyError> {
    super::apply::shown_so_far().await;
    super::plan::show_before_approval(context, run, observation);
    if request.yes {
        return Ok(());
    }
    if request.operation.gives_data_up() {
        let question = msg!("To continue, type the cluster name:");
        return context.name_typed(run.cluster.name.as_str(), question).await;
    }
    match context.confirm(msg!("Continue?")).await {
        Some(true) => Ok(()),
        Some(false) => Err(ApplyError::Declined),
        None => Err(ApplyError::NotApproved(no_terminal())),
    }
}

/// Says how the same is done where nobody can be asked.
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

/// What `apply` would say to do next is not what whoever typed another verb does.
fn failed(context: &Context, request: &Request<'_>, error: ApplyError) -> Failure {
    let command = context.command(request.words);
    let hint = match &error {
        ApplyError::NotApproved(_) => return not_approved(context, request.words, error),
        ApplyError::Observe(ObserveError::Refused(_)) => {
            msg!("Fix the problems listed above, then run `{command}` again.")
        }
        ApplyError::Stale(_) => run_again(&command),
        ApplyError::Step(_) | ApplyError::Lost(_) | ApplyError::Gate { .. } | ApplyError::Moved(_)
            if matches!(request.operation, Operation::Restore(_)) =>
        {
            // To do it again would exchange the data a second time, if it is exchanged already.
            msg!(
                "Run `quorate verify` to check the state of the cluster, and `quorate apply` to complete the remaining steps. Then check which data the cluster has before you do anything else."
            )
        }
        ApplyError::Step(_) | ApplyError::Lost(_) | ApplyError::Gate { .. } | ApplyError::Moved(_) => {
            msg!("Run `quorate verify` to check the state of the cluster, then run `{command}` again.")
        }
        _ => return error.into(),
    };
    Failure { hints: vec![hint], ..error.into() }
}
