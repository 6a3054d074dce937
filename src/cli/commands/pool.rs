//! `quorate pool`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::apply::{self, Outcome};
use quorate::message::{Phrase, msg, phrase};

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::run_input::RunInput;
use crate::cli::skip::Skip;
use crate::cli::{operate, progress};

const WORDS: &str = "pool reconnect";

const DETAILS: Phrase = phrase!(
    "Run this after a schema migration, or after you have changed a login with SQL. Open transactions finish first. A client in session mode keeps its connection."
);

/// The subcommands of `pool`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Pool {
    /// Replace the connections from PgBouncer to PostgreSQL, without a client error
    #[command(after_help = DETAILS.english())]
    Reconnect {
        #[command(flatten)]
        skip: Skip,
    },
}

/// Clients notice nothing, so there is no confirmation.
pub(crate) fn run(context: &Context, Pool::Reconnect { skip }: &Pool) -> Result<ExitCode, Failure> {
    let mut input = RunInput::read(context, WORDS, BTreeSet::new())?;
    input.skip = skip.clone();
    let run = input.run_context();
    if !quorate::component::routing::shares_connections(run.cluster) {
        return Err(Failure::usage(
            msg!("this cluster has no PgBouncer"),
            msg!("Check the key `pgbouncer` in the inventory."),
        ));
    }
    progress::follow(context, operate::verb_of(WORDS), async |events| {
        let mut fleet = input.connect(context).await?;
        let result = Box::pin(apply::reconnect_pools(&run, &mut fleet, events)).await;
        fleet.close().await;
        result.map_err(|error| operate::failed(context, WORDS, None, error).redacted(&input.secrets))
    })?;
    operate::print_outcome(context, WORDS, Outcome { changed: true, ..Outcome::UNCHANGED }, None, Vec::new())
}
