//! `quorate etcd`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::artifact::{PinError, pin_modules};
use quorate::cluster::{NodeRole, Version, exit};
use quorate::component::store::VERB;
use quorate::message::{Phrase, msg, phrase};
use quorate::plan::Operation;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::operate::{self, Request};
use crate::cli::skip::Skip;
use crate::cli::{files, help};

/// The verb.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Store {
    /// Manage etcd: recover it after a loss of quorum, or prepare the build of another version
    #[command(subcommand, name = VERB)]
    Verb(Verb),
}

/// Verbs of `etcd`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Force a new etcd cluster from the data of one member
    Recover(Recover),
    /// Pin the sources of an etcd version that is not built in, in a directory next to the inventory (requires Go)
    Pin {
        /// The etcd version, such as 3.6.15
        #[arg(value_parser = Version::parse)]
        version: Version,
    },
}

/// Options of `etcd recover`.
#[derive(Debug, clap::Args)]
#[command(after_help = recover_details())]
pub(crate) struct Recover {
    /// The node that still has its etcd data
    #[arg(long, value_name = "NODE")]
    survivor: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
}

fn recover_details() -> String {
    let command = format!("quorate {VERB} recover --survivor db01");
    help::details(
        &[
            phrase!(
                "Use this command when a majority of the etcd members have lost their data, so that etcd cannot elect a leader. PostgreSQL keeps running meanwhile if its hosts are up. Afterwards, `quorate apply` adds the other members again."
            ),
            phrase!(
                "Make sure that any unreachable hosts are shut down. If they are still running, they could have a leader of their own."
            ),
        ],
        &[
            (&command, Phrase::EMPTY),
            (
                &format!("{command} --skip-unreachable db02 --skip-unreachable db03"),
                phrase!("Recover after losing the hosts of db02 and db03"),
            ),
        ],
    )
}

/// Runs one of them.
pub(crate) fn run(context: &Context, verb: &Store) -> Result<ExitCode, Failure> {
    match verb {
        Store::Verb(Verb::Recover(verb)) => recover(context, verb),
        Store::Verb(Verb::Pin { version }) => pin(context, *version),
    }
}

/// Pins a version and prints the inventory keys for it. The inventory is not read, because it may already name the missing directory.
fn pin(context: &Context, version: Version) -> Result<ExitCode, Failure> {
    let (parent, name) = (files::directory(&context.inventory), format!("{VERB}-{version}"));
    let directory = parent.join(&name);
    pin_modules(version, parent, &name, context.child_output()).map_err(|error| match error {
        PinError::Io(error) => Failure::unwritable(&directory, &error),
        PinError::Script => Failure::new(
            exit::ARTIFACT,
            msg!("could not pin etcd {version} to the checksums of its Go modules"),
            msg!("Check that curl and Go 1.24 or later are installed, and that the module proxy (GOPROXY) has this version."),
        ),
    })?;
    context.remark(msg!(
        "The pinned checksums are in {directory}. Keep this directory with the inventory, and add these lines to the inventory:",
        directory = directory.display()
    ));
    let pin = format!("{{component: {VERB}, version: {version}, kind: modules, file: {name}}}");
    context.text_result(&format!("{VERB}:\n  version: {version}\nartifacts:\n  pins:\n    - {pin}\n"))
}

/// Brings etcd back.
fn recover(context: &Context, verb: &Recover) -> Result<ExitCode, Failure> {
    let survivor = context.node_with_role(&verb.survivor, NodeRole::Voter)?;
    let words = format!("{VERB} recover --survivor {survivor}");
    let (operation, ignored, skip) = (Operation::Recover(survivor), BTreeSet::new(), &verb.skip);
    let code = operate::run(context, &Request { words: &words, operation, yes: verb.yes, ignored, skip })?;
    context.hint(if verb.skip.is_empty() {
        msg!("Run `quorate apply` to add the other etcd members.")
    } else {
        msg!("Replace or repair the lost hosts, then run `quorate apply` to add the other etcd members.")
    });
    Ok(code)
}
