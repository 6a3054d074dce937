//! `quorate pause` and `quorate resume`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::message::{Phrase, phrase};
use quorate::plan::Operation;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::operate::{self, Request};
use crate::cli::skip::Skip;

/// Options of `pause`.
#[derive(Debug, clap::Args)]
#[command(after_help = DETAILS.english())]
pub(crate) struct Pause {
    #[command(flatten)]
    skip: Skip,
}

/// Options of `resume`.
#[derive(Debug, clap::Args)]
pub(crate) struct Resume {
    #[command(flatten)]
    skip: Skip,
}

const DETAILS: Phrase = phrase!(
    "In maintenance mode, Patroni does not replace a failed leader, and `quorate apply` makes no changes. The cluster stays in this mode until you run `quorate resume`."
);

/// Disables automatic failover.
pub(crate) fn pause(context: &Context, verb: &Pause) -> Result<ExitCode, Failure> {
    run(context, "pause", Operation::Pause, &verb.skip)
}

/// Enables automatic failover.
pub(crate) fn resume(context: &Context, verb: &Resume) -> Result<ExitCode, Failure> {
    run(context, "resume", Operation::Resume, &verb.skip)
}

/// Neither command affects clients, so there is no confirmation.
fn run(context: &Context, words: &str, operation: Operation, skip: &Skip) -> Result<ExitCode, Failure> {
    operate::run(context, &Request { words, operation, yes: true, ignored: BTreeSet::new(), skip })
}
