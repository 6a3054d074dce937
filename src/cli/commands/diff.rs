//! `quorate diff`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::cluster::exit;
use quorate::message::{Message, msg, phrase, plural};
use quorate::observe::ObserveError;
use quorate::plan::{AlteredParameter, Difference, Plan};
use quorate::report;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::former::Former;
use crate::cli::run_input::RunInput;
use crate::cli::skip::Skip;
use crate::cli::{help, output};

/// Options of `diff`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Diff {
    /// Show only the number of added and removed lines for each file
    #[arg(long)]
    stat: bool,
    /// Exit with code 3 if there are differences
    #[arg(long)]
    exit_code: bool,
    #[command(flatten)]
    skip: Skip,
    #[command(flatten)]
    former: Former,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "Lines with `-` are on the hosts now, and lines with `+` come from the inventory. Secrets are hidden."
        )],
        &[
            ("quorate diff --stat", phrase!("List the files that differ, and mark those that were edited manually")),
            ("quorate diff --exit-code", phrase!("Detect configuration drift in a nightly job")),
        ],
    )
}

/// Shows what differs.
pub(crate) fn run(context: &Context, verb: &Diff) -> Result<ExitCode, Failure> {
    let (input, observation) =
        if let Some((input, observation)) = verb.former.preview(context, "diff", BTreeSet::new())? {
            if let Err(ObserveError::Refused(refusals)) = observation.permitted_change(&input.run_context()) {
                for refusal in refusals {
                    context.warning(msg!("`apply` will refuse this change: {reason}", reason = refusal.text));
                }
            }
            (input, observation)
        } else {
            let mut input = RunInput::read(context, "diff", BTreeSet::new())?;
            input.skip = verb.skip.clone();
            let observation = input.preview(context)?;
            (input, observation)
        };
    let difference = Difference::of(&observation.plan, &observation.hosts, &input.secrets);
    let cluster = input.run_context().cluster;
    let altered = AlteredParameter::all(cluster, &observation.cluster_state, &difference, &input.secrets);
    if !context.json && !altered.is_empty() {
        output::print(&report::altered(&altered, context.out));
    }
    if context.json {
        records(context, &difference, &altered)?;
    } else if difference.is_empty() && !altered.is_empty() {
        context.remark(msg!("`quorate apply` leaves these entries alone; all other files, settings, roles and databases match the inventory"));
    } else if difference.is_empty() {
        context.remark(nothing(&observation.plan));
    } else if verb.stat {
        output::print(&report::stat(&difference, context.out));
    } else {
        output::print(&report::diff(&difference, context.out));
    }
    Ok(if verb.exit_code && !difference.is_empty() { ExitCode::from(exit::DIFFERS) } else { ExitCode::SUCCESS })
}

/// Files are not all that a plan is made of: a version, a service that does not run.
fn nothing(plan: &Plan) -> Message {
    match plan.actions.len() {
        0 => msg!("no differences: all files, settings, roles and databases match the inventory"),
        actions => plural!(
            actions,
            "no differences in files, settings, roles or databases, but {count} action is pending; run `quorate plan` to see it",
            "no differences in files, settings, roles or databases, but {count} actions are pending; run `quorate plan` to see them"
        ),
    }
}

fn records(context: &Context, difference: &Difference, altered: &[AlteredParameter]) -> Result<(), Failure> {
    let mut lines = context.json_lines("diff")?;
    for file in &difference.files {
        let attributes = file.attributes.as_ref().map(|(from, to)| json!({"from": from, "to": to}));
        let record = json!({
            "path": file.path,
            "nodes": file.nodes.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "cause": file.cause,
            "new": file.created,
            "retired": file.retired,
            "comments_only": file.comments_only,
            "attributes": attributes,
            "added": file.added,
            "removed": file.removed,
            "diff": report::unified(file),
        });
        lines.record("file", &record)?;
    }
    for setting in &difference.settings {
        let derived = difference.derived.contains(&setting.path);
        let record = json!({"path": setting.path, "from": setting.from, "to": setting.to, "cause": setting.cause, "derived": derived});
        lines.record("setting", &record)?;
    }
    for one in &difference.running {
        lines.record("running", one)?;
    }
    for one in &difference.objects {
        lines.record("object", one)?;
    }
    let files: usize = difference.files.iter().map(|file| file.nodes.len()).sum();
    let settings = difference.settings.len() + difference.running.len();
    let summary = json!({"files": files, "settings": settings, "objects": difference.objects.len(), "by_hand": difference.by_hand(), "alter_system": altered});
    Ok(lines.closing("summary", &summary)?)
}
