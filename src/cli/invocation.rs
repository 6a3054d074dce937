//! Reads from the command line what the commands in messages must repeat: the inventory and some other options.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::{ArgMatches, Command};
use quorate::cluster::{shell_path, shell_word};
use quorate::report::Invocation;

use super::options::{INVENTORY, VARIABLE};

/// The options that another command may need. `--yes` and `--max-impact` are not among them, because they approve a change.
const REPEATED: [&str; 7] =
    ["skip-unreachable", "ignore", "rotate-secrets", "bundle", "allowed-signers", "signer", "templates"];

/// Returns the invocation of a command line that was parsed.
pub(super) fn parsed(mut matches: &ArgMatches, inventory: &Path) -> Invocation {
    let mut names = Vec::new();
    while let Some((name, inner)) = matches.subcommand() {
        names.push(name);
        matches = inner;
    }
    let mut invocation = Invocation::new(&names.join(" "));
    for option in REPEATED {
        let (id, option) = (option.replace('-', "_"), format!("--{option}"));
        if let Ok(Some(&is_set)) = matches.try_get_one::<bool>(&id) {
            invocation = if is_set { invocation.with(&option, "") } else { invocation };
            continue;
        }
        for value in matches.try_get_raw(&id).ok().flatten().into_iter().flatten() {
            let value = if id == "signer" { shell_word(value) } else { shell_path(value) };
            invocation = invocation.with(&option, &value);
        }
    }
    with_inventory(invocation, inventory)
}

/// Returns the invocation of a command line that the parser rejected, and whether it has `--json`.
pub(super) fn rejected(root: &Command, arguments: &[OsString]) -> (Invocation, bool) {
    let (mut command, mut names) = (root, Vec::new());
    let (mut inventory, mut templates, mut json) = (std::env::var_os(VARIABLE), None, false);
    let mut words = arguments.iter().skip(1).take_while(|word| *word != "--");
    while let Some(word) = words.next() {
        let text = word.to_string_lossy();
        let (name, attached) = text.split_once('=').map_or((&*text, None), |(name, value)| (name, Some(value)));
        let mut value = || attached.map(OsString::from).or_else(|| words.next().cloned());
        match name {
            "-i" | "--inventory" => inventory = value(),
            "--templates" => templates = value(),
            "--json" => json = true,
            _ => {
                if let Some(inner) = command.find_subcommand(word) {
                    names.push(inner.get_name());
                    command = inner;
                }
            }
        }
    }
    let mut invocation = Invocation::new(&names.join(" "));
    if let Some(templates) = templates {
        invocation = invocation.with("--templates", &shell_path(templates));
    }
    (with_inventory(invocation, Path::new(inventory.as_deref().unwrap_or(OsStr::new(INVENTORY)))), json)
}

/// Adds `-i`, unless a command without it reads the same file.
fn with_inventory(invocation: Invocation, inventory: &Path) -> Invocation {
    let is_default = |path: &OsStr| path == INVENTORY;
    if is_default(inventory.as_os_str()) && std::env::var_os(VARIABLE).is_none_or(|path| is_default(&path)) {
        invocation
    } else {
        invocation.with("-i", &shell_path(inventory))
    }
}
