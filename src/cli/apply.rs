//! `quorate apply`, and the run that `rollback` shares with it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;

use quorate::apply::{self, ApplyError, Outcome};
use quorate::cluster::{Endpoint, NodeName, SecretName};
use quorate::component::Sensitive;
use quorate::health::{Level, Verdict};
use quorate::observe::{Event, Events, Observation};
use quorate::plan::{self, Impact, Plan, SavedPlan, Summary};
use quorate::report::{Progress, table};

use super::context::Context;
use super::failure::Failure;
use super::run_input::RunInput;
use super::skip::Skip;

/// Options of `apply`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Apply {
    /// Carry out this plan of `quorate plan -o FILE`, without asking; refused (6) if the inventory or the hosts moved since
    #[arg(value_name = "FILE")]
    plan: Option<PathBuf>,
    #[command(flatten)]
    approval: Approval,
    #[command(flatten)]
    source: super::bundle::Source,
}

const EXAMPLES: &str = "Examples:
  quorate apply                      shows the plan, asks, does it, verifies
  quorate apply --max-impact reload  in a job: does it only if nothing restarts, else exit code 5
  quorate apply change.plan          does what `quorate plan -o change.plan` wrote, or nothing
  quorate apply --bundle pg.bundle   from that file alone: no registry is asked";

/// What a run may do.
#[derive(Debug, clap::Args)]
pub(crate) struct Limits {
    /// Do nothing that affects clients more than this
    #[arg(long, value_name = "CLASS", value_parser = PossibleValuesParser::new(Impact::WORDS))]
    max_impact: Option<String>,
    /// Go on although this check of the preflight failed; can be given several times
    #[arg(long, value_name = "CHECK", value_parser = PossibleValuesParser::new(IGNORABLE))]
    ignore: Vec<String>,
    #[command(flatten)]
    pub(crate) skip: Skip,
}

/// That, and whether it is asked about it.
#[derive(Debug, clap::Args)]
pub(crate) struct Approval {
    #[command(flatten)]
    pub(crate) limits: Limits,
    /// Do not ask
    #[arg(short, long)]
    yes: bool,
    /// Allow all passwords that the cluster itself uses to change at once, as another secrets file has them
    #[arg(long)]
    rotate_secrets: bool,
    /// At the end, remove former passwords and keys from what the hosts keep of earlier generations
    #[arg(long, conflicts_with = "skip_unreachable")]
    forget_old: bool,
}

/// Checks that judge whether something is wise. None that protects data, addresses or the quorum is among them.
const IGNORABLE: [&str; 8] = [
    "memory.shared_buffers",
    "disk.space",
    "clock.offset",
    "data.others",
    "change.lag",
    "change.slot_sync",
    "change.roles",
    "change.extensions",
];

impl Limits {
    pub(crate) fn ignored(&self) -> BTreeSet<String> {
        self.ignore.iter().cloned().collect()
    }

    fn ceiling(&self) -> Option<Impact> {
        self.max_impact.as_deref().and_then(Impact::of_word)
    }

    /// What of a plan is above the ceiling, in words.
    pub(crate) fn above(&self, plan: &Plan) -> Option<String> {
        let ceiling = self.ceiling()?;
        let above = plan.actions.iter().filter(|action| action.impact > ceiling);
        let ids: Vec<&str> = above.map(|action| action.id.as_str()).collect();
        (!ids.is_empty()).then(|| format!("above --max-impact {ceiling}: {}", ids.join(", ")))
    }
}

impl Approval {
    pub(crate) fn ignored(&self) -> BTreeSet<String> {
        self.limits.ignored()
    }

    /// Approves a plan, or says why not. At a terminal every change is asked for; without one, whatever is above a reload needs an option. A
    /// saved plan was approved by whoever saved it.
    async fn ask(&self, context: &Context, observation: &Observation, saved: bool) -> Result<(), ApplyError> {
        let plan = &observation.plan;
        if let Some(above) = self.limits.above(plan) {
            return Err(ApplyError::NotApproved(above));
        }
        let sensitive = plan::sensitive(plan, &observation.hosts);
        if Sensitive::is_every_password(&sensitive) && !self.rotate_secrets {
            return Err(ApplyError::OtherSecrets);
        }
        if self.yes || saved || self.limits.ceiling().is_some() || plan.is_empty() {
            return Ok(());
        }
        let summary = Summary::of(&plan.actions);
        let questions =
            [question(plan, summary)].into_iter().chain(sensitive.iter().map(|one| format!("{one}; sure?")));
        for question in questions {
            match context.confirm(&question).await {
                Some(false) => return Err(ApplyError::Declined),
                None if summary.impact > Impact::Reload => {
                    return Err(ApplyError::NotApproved(format!(
                        "the impact is {}, and there is no terminal to ask at",
                        summary.impact
                    )));
                }
                Some(true) | None => {}
            }
        }
        Ok(())
    }
}

fn question(plan: &Plan, summary: Summary) -> String {
    if plan.bootstrap.is_some() {
        let nodes: Vec<&str> = plan.nodes.keys().map(NodeName::as_str).collect();
        format!("this installs the cluster on {}; go on?", nodes.join(", "))
    } else if summary.impact == Impact::None {
        "no connection is cut; go on?".to_owned()
    } else {
        // The line above says what clients will notice.
        "go on?".to_owned()
    }
}

/// Installs, or converges; ends with the judgement.
pub(crate) fn run(context: &Context, verb: &Apply) -> Result<ExitCode, Failure> {
    let saved = verb.plan.as_deref().map(super::plan::read).transpose()?;
    let command = verb.plan.as_ref().map_or_else(|| "apply".to_owned(), |file| format!("apply {}", file.display()));
    let mut input = RunInput::read(context, &command, verb.approval.ignored())?;
    input.bundle = verb.source.open(context)?;
    input.skip = verb.approval.limits.skip.clone();
    if let Some(moved) =
        saved.as_ref().and_then(|saved| saved.moved_here(input.cluster.name.as_str(), &input.operator.inventory))
    {
        return Err(ApplyError::Stale(moved).into());
    }
    drive(context, &input, &verb.approval, saved.as_ref())
}

/// A run from the first look to the judgement.
pub(crate) fn drive(
    context: &Context,
    input: &RunInput,
    approval: &Approval,
    saved: Option<&SavedPlan>,
) -> Result<ExitCode, Failure> {
    if context.json {
        drop(context.json_lines("apply")?);
    }
    let mut progress = Progress::new(context.err, context.live, Context::note);
    let (events, received) = Events::channel();
    let switch = events.switch();
    let run = Job { context, input, approval, saved };
    let outcome = Context::block_on_run(&switch, run.follow(events, received, &mut progress))?;
    if saved.is_some_and(|saved| !saved.actions.is_empty()) && !outcome.changed {
        return Err(ApplyError::Stale("all of it is done already".to_owned()).into());
    }
    if approval.forget_old {
        context.remark(if outcome.is_complete() {
            "earlier generations on the hosts hold no passwords and keys any more"
        } else {
            "former secrets are still on the hosts: `quorate apply --forget-old` removes them once all is done and well"
        });
    }
    if context.json {
        let code = super::verify::code(&outcome.findings);
        let result = serde_json::json!({"exit": code, "changed": outcome.changed, "generation": outcome.generation});
        context.json_lines("apply")?.record("result", &result)?;
        return Ok(ExitCode::from(code));
    }
    if outcome.changed {
        Context::note(&format!("{}\n{}", context.err.strong("time"), progress.times().trim_end()));
    } else {
        input.skip.nothing_to_do(context, outcome.goes_on);
        if let Some(generation) = outcome.generation {
            Context::note(&format!("kept as generation {generation}: a run before this one had not come so far"));
        }
    }
    if saved.is_some() && outcome.goes_on {
        Context::note(&format!("this was one step of several: `{}` shows the next", context.command("plan")));
    }
    if !input.skip.is_empty() && input.secrets.get(&SecretName::FormerCertificates).is_some() {
        Context::note("keep `certificates_former` in the secrets file until a plain `apply` has reached all hosts");
    }
    Context::print(&table(&outcome.findings, false, context.out));
    if Verdict::of(&outcome.findings).level() == Level::Ok {
        let (vip, port) = (input.cluster.vip.address, |endpoint| input.cluster.port(endpoint));
        let (write, read) = (port(Endpoint::Primary), port(Endpoint::Replicas));
        let up = format!("{} is up: write at {vip}:{write}, read at {vip}:{read}", input.cluster.name);
        Context::print(&(context.out.lines(0, &context.out.said(&up)).join("\n") + "\n"));
    }
    Ok(super::verify::exit(&outcome.findings))
}

/// A run with all that it is about.
struct Job<'a> {
    context: &'a Context,
    input: &'a RunInput,
    approval: &'a Approval,
    saved: Option<&'a SavedPlan>,
}

impl Job<'_> {
    /// The run itself, with its events shown as they come.
    async fn follow<F: Fn(&str)>(
        &self,
        events: Events,
        received: tokio::sync::mpsc::UnboundedReceiver<Event>,
        progress: &mut Progress<F>,
    ) -> Result<Outcome, Failure> {
        let &Self { context, input, approval, saved } = self;
        let mut fleet = input.skip.fleet(&input.cluster).await?;
        let run = input.run_context();
        let work = async {
            let approve = async |observation: &Observation| {
                if let Some(saved) = saved
                    && let Some(moved) = saved.moved(&super::plan::taken_down(input, observation, &saved.salt))
                {
                    return Err(ApplyError::Stale(moved));
                }
                shown_so_far().await;
                // The plan comes first, then the question.
                for note in input.replaced() {
                    Context::note(&note);
                }
                super::plan::show_before_approval(context, &run, observation);
                approval.ask(context, observation, saved.is_some()).await
            };
            let outcome = loop {
                let outcome = Box::pin(apply::apply(&run, &mut fleet, &events, &approve)).await;
                // What was saved is one plan, and the next one nobody has seen yet. Without all hosts, the next step can't be made.
                if saved.is_some() || !outcome.as_ref().is_ok_and(|outcome| outcome.goes_on && outcome.changed) {
                    break outcome;
                }
            };
            let outcome = match outcome {
                Ok(outcome) if approval.forget_old && outcome.is_complete() => {
                    apply::forget_old(&input.operator, &mut fleet, &events).await.map(|()| outcome)
                }
                other => other,
            };
            drop(events);
            outcome
        };
        let (outcome, ()) = tokio::join!(work, show(context, "apply", received, progress));
        fleet.close().await;
        outcome.map_err(|error| Failure::from(error).redacted(&input.secrets))
    }
}

/// Lets what was done so far be shown before anything else is: a line drawn later would wipe a question away.
pub(crate) async fn shown_so_far() {
    for _ in 0..3 {
        tokio::task::yield_now().await;
    }
}

/// Shows a run's events as they come, until it ends.
pub(crate) async fn show<F: Fn(&str)>(
    context: &Context,
    command: &str,
    mut received: tokio::sync::mpsc::UnboundedReceiver<Event>,
    progress: &mut Progress<F>,
) {
    let mut tick = tokio::time::interval(std::time::Duration::from_secs(5));
    loop {
        tokio::select! {
            event = received.recv() => {
                let Some(event) = event else { break };
                if context.json && let Ok(mut lines) = context.json_lines(command) {
                    let _ = lines.tagged(&event);
                }
                progress.show(&event);
            }
            _ = tick.tick() => progress.heartbeat(),
        }
    }
}
