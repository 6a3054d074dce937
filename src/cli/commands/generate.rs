//! `quorate schema`, `completions`, `man` and `sudoers`, which generate files without contacting a host.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use quorate::host;
use quorate::message::msg;

use crate::cli::context::Context;
use crate::cli::failure::{Failed, Failure};
use crate::cli::output;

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
    output::print(&if context.json { format!("{}\n", quorate::inventory::json_schema()) } else { schema_text()? });
    Ok(ExitCode::SUCCESS)
}

/// Returns the inventory's JSON Schema as a file holds it.
pub(crate) fn schema_text() -> Result<String, Failure> {
    let text = serde_json::to_string_pretty(&quorate::inventory::json_schema());
    Ok(text.with_context(|| Failed(msg!("could not generate the schema")))? + "\n")
}

/// Prints shell completions.
pub(crate) fn completions(context: &Context, verb: &Completions, mut root: clap::Command) -> Result<ExitCode, Failure> {
    let mut text = Vec::new();
    clap_complete::generate(verb.shell, &mut root, "quorate", &mut text);
    context.text_result(&String::from_utf8_lossy(&text))
}

/// Writes a manual page per verb.
pub(crate) fn man(context: &Context, verb: &Man, root: clap::Command) -> Result<ExitCode, Failure> {
    std::fs::create_dir_all(&verb.output)
        .and_then(|()| clap_mangen::generate_to(root, &verb.output))
        .map_err(|error| Failure::unwritable(&verb.output, &error))?;
    context.result(&serde_json::json!({"directory": verb.output.to_string_lossy()}))
}

/// Prints a file for `/etc/sudoers.d`.
pub(crate) fn sudoers(context: &Context) -> Result<ExitCode, Failure> {
    let mut rules = BTreeSet::new();
    for node in context.cluster()?.nodes {
        let Some(user) = node.ssh.user else {
            let why = msg!("the inventory does not set an SSH user for {node}", node = node.name);
            return Err(Failure::usage(why, msg!("Add `ssh: {{user: NAME}}` to the inventory.")));
        };
        rules.extend((user != "root").then(|| host::sudoers(&user, node.ssh.sudo)));
    }
    if rules.is_empty() {
        context.remark(msg!("no sudoers rules are needed: the SSH user is root on all nodes"));
        return context.text_result("");
    }
    context.text_result(&(include_str!("sudoers").to_owned() + &rules.into_iter().collect::<String>()))
}
