//! `quorate apply`, and the run that `rollback` shares with it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;

use quorate::apply::{self, ApplyError, Outcome};
use quorate::cluster::{Endpoint, NodeName, SecretName};
use quorate::component::Sensitive;
use quorate::health::{Level, Verdict};
use quorate::message::{Message, msg, phrase};
use quorate::observe::{Event, Events, Observation};
use quorate::plan::{self, Impact, Plan, SavedPlan, Summary};
use quorate::report::{Progress, table};

use super::context::Context;
use super::failure::Failure;
use super::run_input::RunInput;
use super::skip::Skip;

/// Options of `apply`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Apply {
    /// Apply a plan saved by `quorate plan -o FILE` without confirmation; exit with code 6 if the inventory or the hosts have changed since
    #[arg(value_name = "FILE")]
    plan: Option<PathBuf>,
    #[command(flatten)]
    approval: Approval,
    #[command(flatten)]
    source: super::bundle::Source,
}

fn details() -> String {
    super::help::details(
        &[],
        &[
            ("quorate apply", phrase!("Show the plan, ask for confirmation, apply it and verify the cluster")),
            (
                "quorate apply --max-impact reload",
                phrase!("In a script: apply only if no service needs a restart, otherwise exit with code 5"),
            ),
            ("quorate apply change.plan", phrase!("Apply a saved plan")),
            ("quorate apply --bundle pg.bundle", phrase!("Install offline from a bundle")),
        ],
    )
}

/// What a run may do.
#[derive(Debug, clap::Args)]
pub(crate) struct Limits {
    /// Refuse a plan whose impact on clients is higher than this; `apply` and `rollback` run any other plan without confirmation
    #[arg(long, value_name = "CLASS", value_parser = PossibleValuesParser::new(Impact::WORDS))]
    max_impact: Option<String>,
    /// Continue even if this preflight check fails (can be repeated)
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
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Allow all internal passwords of the cluster to change at once; without this option, such a change is refused because it suggests a wrong secrets file
    #[arg(long)]
    rotate_secrets: bool,
    /// After a successful run, delete old passwords and keys from the copies of earlier configurations that the hosts keep
    #[arg(long, conflicts_with = "skip_unreachable")]
    forget_old: bool,
}

/// Checks that judge whether something is wise. None that protects data, addresses or the quorum is among them.
const IGNORABLE: [&str; 10] = [
    "memory.shared_buffers",
    "disk.space",
    "clock.offset",
    "data.others",
    "host.fapolicyd",
    "package.available",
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
    pub(crate) fn above(&self, plan: &Plan) -> Option<Message> {
        let ceiling = self.ceiling()?;
        let above = plan.actions.iter().filter(|action| action.impact > ceiling);
        let ids: Vec<&str> = above.map(|action| action.id.as_str()).collect();
        let (ceiling, actions) = (ceiling.to_string(), ids.join(", "));
        (!ids.is_empty()).then(|| msg!("these actions exceed `--max-impact {ceiling}`: {actions}"))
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
            [question(plan, summary)].into_iter().chain(sensitive.iter().map(|change| msg!("{change}. Are you sure?")));
        for question in questions {
            match context.confirm(&question).await {
                Some(false) => return Err(ApplyError::Declined),
                None if summary.impact > Impact::Reload => {
                    return Err(ApplyError::NotApproved(msg!(
                        "a plan with impact `{impact}` requires confirmation, but no terminal is available",
                        impact = summary.impact.to_string()
                    )));
                }
                Some(true) | None => {}
            }
        }
        Ok(())
    }
}

fn question(plan: &Plan, summary: Summary) -> Message {
    if plan.bootstrap.is_some() {
        let nodes: Vec<&str> = plan.nodes.keys().map(NodeName::as_str).collect();
        msg!("Install the cluster on {nodes}?", nodes = nodes.join(", "))
    } else if summary.impact == Impact::None {
        msg!("No connection will be closed. Continue?")
    } else {
        // The line above says what clients will notice.
        msg!("Continue?")
    }
}

/// Installs, or converges; ends with the judgement.
pub(crate) fn run(context: &Context, verb: &Apply) -> Result<ExitCode, Failure> {
    let saved = verb.plan.as_deref().map(super::plan::read).transpose()?;
    let command = verb.plan.as_ref().map_or_else(|| "apply".to_owned(), |file| format!("apply {}", file.display()));
    let mut input = RunInput::read(context, &command, verb.approval.ignored())?;
    input.use_bundle(context, verb.source.open(context)?);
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
        return Err(ApplyError::Stale(msg!("all of its actions have already been applied")).into());
    }
    if approval.forget_old && outcome.is_complete() {
        context
            .remark(msg!("deleted the old passwords and keys from the earlier configuration generations on the hosts"));
    } else if approval.forget_old {
        context.warning(msg!("the old passwords and keys are still on the hosts"));
        context.hint(msg!("Run `quorate apply --forget-old` when all changes are applied and the cluster is healthy."));
    }
    if context.json {
        let code = super::verify::code(&outcome.findings);
        let result = serde_json::json!({"exit": code, "changed": outcome.changed, "generation": outcome.generation});
        context.json_lines("apply")?.record("result", &result)?;
        return Ok(ExitCode::from(code));
    }
    if outcome.changed {
        let heading = context.err.strong(context.err.translate(phrase!("elapsed time")));
        Context::note(&format!("{heading}\n{}", progress.times().trim_end()));
    } else {
        input.skip.nothing_to_do(context, outcome.goes_on);
        if let Some(generation) = outcome.generation {
            context.remark(msg!("recorded the current state as configuration generation {generation}, because an earlier run stopped before recording it"));
        }
    }
    if saved.is_some() && outcome.goes_on {
        context.hint(msg!(
            "This change has more stages, each with its own plan. Run `quorate plan` to see the next stage."
        ));
    }
    if !input.skip.is_empty() && input.secrets.get(&SecretName::FormerCertificates).is_some() {
        context.hint(msg!("Keep `certificates_former` in the secrets file until `apply` has run on all hosts without `--skip-unreachable`."));
    }
    Context::print(&table(&outcome.findings, false, context.out));
    if Verdict::of(&outcome.findings).level() == Level::Ok {
        let (vip, port) = (input.cluster.vip.address, |endpoint| input.cluster.port(endpoint));
        let (write, read) = (port(Endpoint::Primary), port(Endpoint::Replicas));
        let cluster = &input.cluster.name;
        context.say(msg!("{cluster} is up: read-write at {vip}:{write}, read-only at {vip}:{read}"));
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
                    context.remark(note);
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
