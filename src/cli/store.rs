//! The verb of the store that holds the lease: `quorate etcd`.

use std::collections::BTreeSet;
use std::process::ExitCode;

use quorate::cluster::{Version, exit};
use quorate::component::store::{PIN, RECOVERY, VERB};
use quorate::plan::Operation;

use super::context::Context;
use super::failure::Failure;
use super::operate::{self, Request};
use super::skip::Skip;

/// The verb.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Store {
    /// Bring etcd back when most of its members have lost their data, or pin another version of it
    #[command(subcommand, name = VERB)]
    Verb(Verb),
}

/// Verbs of `etcd`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Let one member go on with the data that it has, without the others
    Recover(Recover),
    /// Pin the source of a version that quorate does not know, in a folder beside the inventory; needs Go
    Pin {
        /// The version, such as 3.6.15
        #[arg(value_parser = Version::parse)]
        version: Version,
    },
}

/// Options of `etcd recover`.
#[derive(Debug, clap::Args)]
#[command(after_help = RECOVERY)]
pub(crate) struct Recover {
    /// The node that still has etcd's data
    #[arg(long, value_name = "NODE")]
    survivor: String,
    /// Do not ask
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    skip: Skip,
}

/// Runs one of them.
pub(crate) fn run(context: &Context, verb: &Store) -> Result<ExitCode, Failure> {
    match verb {
        Store::Verb(Verb::Recover(verb)) => recover(context, verb),
        Store::Verb(Verb::Pin { version }) => pin(context, *version),
    }
}

/// Makes the folder, whole or not at all, and prints the inventory's lines for it. The inventory is not read: it may name the folder already.
fn pin(context: &Context, version: Version) -> Result<ExitCode, Failure> {
    let (beside, name) = (super::plan::folder(&context.inventory), format!("{VERB}-{version}"));
    let folder = beside.join(&name);
    if !folder.exists() {
        let failed = |error: std::io::Error| {
            Failure::usage(format!("{}: {error}", folder.display()), "make it writable for you")
        };
        let new = tempfile::tempdir_in(beside).map_err(failed)?;
        let mut script = std::process::Command::new("sh");
        // Ctrl-C ends us before the folder is dropped.
        let tidy = r#"new=$2; trap 'rm -rf "$new"; exit 1' HUP INT TERM; "#;
        script
            .args(["-c", &[tidy, PIN].concat(), "pin", &version.to_string()])
            .arg(new.path())
            .stdout(context.child_output());
        if !script.status().map_err(failed)?.success() {
            let hint = "it needs curl, Go 1.24 or later, and a module proxy (GOPROXY) that has this version";
            return Err(Failure::new(exit::ARTIFACT, format!("{VERB} {version} can't be pinned"), hint));
        }
        std::fs::rename(new.path(), &folder).map_err(failed)?;
    }
    context.remark(&format!("pinned in {}: keep it with the inventory, and add these lines there", folder.display()));
    let pin = format!("{{component: {VERB}, version: {version}, kind: modules, file: {name}}}");
    context.text_result(&format!("{VERB}:\n  version: {version}\nartifacts:\n  pins:\n    - {pin}\n"))
}

/// Brings etcd back.
fn recover(context: &Context, verb: &Recover) -> Result<ExitCode, Failure> {
    let survivor = context.node(&verb.survivor)?;
    let words = format!("{VERB} recover --survivor {survivor}");
    let (operation, ignored, skip) = (Operation::Recover(survivor), BTreeSet::new(), &verb.skip);
    let code = operate::run(context, &Request { words: &words, operation, yes: verb.yes, ignored, skip })?;
    let first = if verb.skip.is_empty() { "" } else { "replace or repair the lost hosts; then " };
    Context::note(&format!("next: {first}`{}` adds the other members", context.command("apply")));
    Ok(code)
}
