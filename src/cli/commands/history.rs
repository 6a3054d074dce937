//! `quorate history`.

use std::process::ExitCode;

use quorate::message::{msg, phrase};
use quorate::observe;
use quorate::report;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::{help, output, signals};

/// Options of `history`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct History {}

fn details() -> String {
    help::details(
        &[phrase!(
            "The newest run is listed first. Every host stores the history, so this command works while some hosts are down."
        )],
        &[("quorate history --json", phrase!("Print the runs as JSON, with the hosts that recorded each run"))],
    )
}

/// Shows which runs changed the cluster.
pub(crate) fn run(context: &Context, _: &History) -> Result<ExitCode, Failure> {
    let cluster = context.cluster_to_ask()?;
    let observe::History { runs, current, kept, unreachable } =
        signals::block_on(async { Ok(observe::history(&cluster).await?) })?;
    if context.json {
        let mut lines = context.json_lines("history")?;
        for run in &runs {
            lines.record("run", run)?;
        }
        lines.record("generations", &json!({"current": current, "kept": kept}))?;
        for (name, error) in &unreachable {
            lines.record("unreachable", &json!({"host": name.as_str(), "message": error.to_string()}))?;
        }
    } else if runs.is_empty() {
        context.remark(msg!("the history is empty: no run has changed this cluster yet"));
    } else {
        output::print(&report::history(&runs, current, &kept, context.out));
    }
    for error in unreachable.values() {
        context.warning(msg!("{error}; the history was read from the other hosts"));
    }
    Ok(ExitCode::SUCCESS)
}
