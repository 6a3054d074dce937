//! What `switchover` and its like share: the plan, the question, the run, the last words.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use quorate::apply::{self, ApplyError};
use quorate::cluster::NodeName;
use quorate::observe::{Events, Observation, ObserveError, RunContext};
use quorate::plan::Operation;
use quorate::report::{self, Progress, table};
use serde_json::json;

use super::context::Context;
use super::failure::Failure;
use super::run_input::RunInput;
use super::skip::Skip;

/// Options of the verbs that go from node to node.
#[derive(Debug, clap::Args)]
pub(crate) struct NodeByNode {
    /// On these nodes alone
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Do not ask
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
    /// Go on although this check forbids it; can be given several times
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
            let hint = "run this once it is back, or do not name it";
            return Err(Failure::usage(format!("{name} is named, and left out at the same time"), hint));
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
    Context::print(&match progress.moved() {
        Some(moved) => format!("{}\n", context.out.said(&report::moved(moved))),
        None if outcome.changed => format!("{}: done\n", request.words),
        None => "nothing to do: it is so already\n".to_owned(),
    });
    Ok(ExitCode::from(code))
}

/// Says at once what would refuse it, and does nothing: for what is asked only after hours.
pub(crate) fn possible(context: &Context, request: &Request<'_>) -> Result<(), Failure> {
    if !request.yes && !context.can_ask() {
        return Err(failed(context, request, ApplyError::NotApproved("there is no terminal to ask at".to_owned())));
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
    Context::block_on(context.watched("looking whether that can be done now", work))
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
        return context.name_typed(run.cluster.name.as_str(), "to go on, type the cluster's name:").await;
    }
    match context.confirm("go on?").await {
        Some(true) => Ok(()),
        Some(false) => Err(ApplyError::Declined),
        None => Err(ApplyError::NotApproved("there is no terminal to ask at".to_owned())),
    }
}

/// Says how the same is done where nobody can be asked.
pub(super) fn not_approved(context: &Context, words: &str, error: ApplyError) -> Failure {
    let hints = match &error {
        ApplyError::NotApproved(_) => vec![format!("`{} --yes` does it without asking", context.command(words))],
        _ => Vec::new(),
    };
    Failure { hints, ..error.into() }
}

/// What `apply` would say to do next is not what whoever typed another verb does.
fn failed(context: &Context, request: &Request<'_>, error: ApplyError) -> Failure {
    let again = context.command(request.words);
    let hint = match &error {
        ApplyError::NotApproved(_) => return not_approved(context, request.words, error),
        ApplyError::Observe(ObserveError::Refused(_)) => format!("fix what is named above, then run `{again}` again"),
        ApplyError::Stale(_) => format!("run `{again}` again: it looks at the cluster anew"),
        ApplyError::Step(_) | ApplyError::Lost(_) | ApplyError::Gate { .. } | ApplyError::Moved(_)
            if matches!(request.operation, Operation::Restore(_)) =>
        {
            // To do it again would exchange the data a second time, if it is exchanged already.
            let (verify, apply) = (context.command("verify"), context.command("apply"));
            format!(
                "`{verify}` says how the cluster stands now, and `{apply}` goes on; then look at the data before anything else"
            )
        }
        ApplyError::Step(_) | ApplyError::Lost(_) | ApplyError::Gate { .. } | ApplyError::Moved(_) => {
            format!("`{}` says how the cluster stands now; then run `{again}` again", context.command("verify"))
        }
        _ => return error.into(),
    };
    Failure { hints: vec![hint], ..error.into() }
}
