//! What is made from the program itself: schema, completions, manual pages.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::CommandFactory as _;

use quorate::message::msg;

use super::context::Context;
use super::failure::{Failed, Failure};

/// Options of `completions`.
#[derive(Debug, clap::Args)]
pub(crate) struct Completions {
    /// The shell to generate completions for
    shell: clap_complete::Shell,
}

/// Options of `man`.
#[derive(Debug, clap::Args)]
pub(crate) struct Man {
    /// Write the pages to this directory
    #[arg(short, long, value_name = "DIR")]
    output: PathBuf,
}

/// Prints the inventory's JSON Schema; with `--json`, on one line.
pub(crate) fn schema(context: &Context) -> Result<ExitCode, Failure> {
    Context::print(&if context.json { format!("{}\n", quorate::inventory::json_schema()) } else { schema_text()? });
    Ok(ExitCode::SUCCESS)
}

/// Returns the inventory's JSON Schema as a file holds it.
pub(crate) fn schema_text() -> Result<String, Failure> {
    let text = serde_json::to_string_pretty(&quorate::inventory::json_schema());
    Ok(text.with_context(|| Failed(msg!("could not generate the schema")))? + "\n")
}

/// Prints shell completions.
pub(crate) fn completions(context: &Context, verb: &Completions) -> Result<ExitCode, Failure> {
    let mut text = Vec::new();
    clap_complete::generate(verb.shell, &mut super::Cli::command(), "quorate", &mut text);
    context.text_result(&String::from_utf8_lossy(&text))
}

/// Writes a manual page per verb.
pub(crate) fn man(context: &Context, verb: &Man) -> Result<ExitCode, Failure> {
    std::fs::create_dir_all(&verb.output)
        .and_then(|()| clap_mangen::generate_to(super::Cli::command(), &verb.output))
        .map_err(|error| Failure::unwritable(&verb.output, &error))?;
    context.result(&serde_json::json!({"directory": verb.output.to_string_lossy()}))
}
