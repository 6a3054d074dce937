//! Completes the `quorate …` commands in messages, so that they can be pasted into a shell.
//!
//! Messages name a command between backticks, without the inventory. [`Invocation`] adds the inventory and the other options of the
//! current run that the command needs. A message that only reports another run's command puts it in double quotes instead.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::OnceLock;

use crate::cluster::{Cluster, shell_path};

/// Commands that read no inventory.
const WITHOUT_INVENTORY: [&str; 6] = ["bundle verify", "completions", "explain", "lab", "man", "schema"];

/// Commands that plan or make the same change. They share `--bundle`, `--ignore` and the signer options.
const CHANGES: [&str; 3] = ["apply", "plan", "rollback"];

/// Commands that take `--skip-unreachable NODE`, besides the `recover` command of the DCS.
const SKIP_NODES: [&str; 12] = [
    "apply",
    "diff",
    "failover",
    "node remove",
    "pause",
    "plan",
    "reinit",
    "restart",
    "resume",
    "rollback",
    "switchover",
    "upgrade",
];

/// The current command, and the options that the commands in its messages may need.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Invocation {
    command: String,
    /// Each option's name, and its shell-quoted value. A flag has an empty value.
    options: Vec<(String, String)>,
    /// Set when a `site` command has read its inventory.
    sites: OnceLock<Sites>,
}

/// The data that selects one of the two inventories for a command in a message.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Sites {
    /// The shell-quoted path of the other site's inventory.
    other_inventory: String,
    /// Whether the command acts on the other site.
    acts_on_other: bool,
    /// For each node of both sites, whether it is at the other site.
    is_at_other: BTreeMap<String, bool>,
}

impl Invocation {
    /// Starts with the name of the current command, such as `node remove`.
    pub fn new(command: &str) -> Self {
        Self { command: command.to_owned(), ..Self::default() }
    }

    /// Adds an option of the current run. `value` is already quoted for the shell; it is empty for a flag.
    #[must_use]
    pub fn with(mut self, option: &str, value: &str) -> Self {
        self.options.push((option.to_owned(), value.to_owned()));
        self
    }

    /// Records that the current run, which has the inventory `own`, acts on the site `subject`. A later command gets the inventory of the
    /// node that it names, or else that of `subject`.
    pub fn act_on_site(&self, own: &Cluster, subject: &Cluster) {
        let Some(site) = &own.site else { return };
        let nodes = own.nodes.iter().map(|node| (node, false)).chain(own.remote_nodes().map(|node| (node, true)));
        self.sites.get_or_init(|| Sites {
            other_inventory: shell_path(&site.other),
            acts_on_other: subject.site_name() != own.site_name(),
            is_at_other: nodes.map(|(node, is_at_other)| (node.name.to_string(), is_at_other)).collect(),
        });
    }

    /// Returns the name of the current command.
    pub fn command(&self) -> &str {
        &self.command
    }

    /// Completes every `quorate …` command between backticks in a text. Completing a text twice adds nothing.
    pub fn complete(&self, text: &str) -> String {
        let (mut completed, mut copied) = (String::new(), 0);
        for span in code_spans(text) {
            let (before, code) = (&text[copied..span.start], &text[span.start + 1..span.end - 1]);
            completed.extend([before, "`", &self.command_line(code), "`"]);
            copied = span.end;
        }
        completed + &text[copied..]
    }

    /// Completes one command line, which may start with a `$ ` prompt. The command lines of other programs are returned unchanged.
    pub fn command_line(&self, line: &str) -> String {
        let ranges = words(line);
        let ranges = &ranges[usize::from(line.trim_start().starts_with("$ "))..];
        // What follows `--` is for psql or ssh, and what follows an operator is for the shell.
        let is_own = |word: &&str| *word != "--" && !word.starts_with(['|', '&', ';', '<', '>', '#']);
        let own: Vec<&str> = ranges.iter().map(|range| &line[range.clone()]).take_while(is_own).collect();
        let (Some((&"quorate", arguments)), Some(last)) = (own.split_first(), ranges[..own.len()].last()) else {
            return line.to_owned();
        };
        let is_help = arguments.iter().any(|word| ["--help", "--version"].contains(word));
        if arguments.is_empty() || is_help || is_one_of(arguments, &WITHOUT_INVENTORY) {
            return line.to_owned();
        }
        let mut completed = line[..last.end].to_owned();
        let other_inventory = self.other_inventory_for(arguments).map(|path| ("-i", path));
        let options = self.options.iter().map(|(option, value)| (option.as_str(), value.as_str()));
        let options = options.filter(|(option, _)| *option != "-i" || other_inventory.is_none());
        for (option, value) in options.chain(other_inventory) {
            if self.is_needed(option, value, arguments) && !has_option(arguments, option, value) {
                completed.extend([" ", option, if value.is_empty() { "" } else { " " }, value]);
            }
        }
        completed + &line[last.end..]
    }

    /// Returns the inventory of the other site, if a command with these arguments needs it.
    fn other_inventory_for(&self, arguments: &[&str]) -> Option<&str> {
        // `site` accepts both inventories, and the output of `inventory` replaces the file of the current run.
        let sites = self.sites.get().filter(|_| !is_one_of(arguments, &["site", "inventory"]))?;
        let of_node = arguments.iter().skip(1).find_map(|word| sites.is_at_other.get(*word));
        of_node.unwrap_or(&sites.acts_on_other).then_some(&sites.other_inventory)
    }

    /// Returns whether a command with these arguments accepts and needs an option of the current run.
    fn is_needed(&self, option: &str, value: &str, arguments: &[&str]) -> bool {
        let current: Vec<&str> = self.command.split(' ').collect();
        let is_same = is_one_of(arguments, &[&self.command]);
        let is_major_upgrade = arguments.starts_with(&["upgrade", "--major"]);
        match option {
            "-i" | "--templates" => true,
            "--skip-unreachable" if !value.is_empty() => {
                let is_accepted = is_one_of(arguments, &SKIP_NODES)
                    || matches!(arguments, [group, "recover", ..] if *group != "secrets");
                // After `node remove` or a recovery, `apply` runs with another inventory or with repaired hosts.
                let hosts_change = current.len() > 1 && is_one_of(arguments, &CHANGES);
                // These options and arguments are refused together with `--skip-unreachable`.
                let conflicts = arguments.contains(&"--forget-old")
                    || is_major_upgrade
                    || (is_one_of(arguments, &["restart", "upgrade"]) && arguments.contains(&value));
                is_accepted && !hosts_change && !conflicts
            }
            // The consent to a loss of WAL holds for one recovery target, not for the other commands of the group.
            "--ignore" if is_one_of(&current, &["restore", "extract"]) => false,
            // The losses of an adoption are accepted once.
            "--ignore"
                if value.starts_with("adopt.")
                    && arguments.iter().any(|word| ["--finish", "--undo"].contains(word)) =>
            {
                false
            }
            "--bundle" | "--allowed-signers" | "--signer" | "--ignore" => {
                is_same || (is_one_of(&current, &CHANGES) && (is_one_of(arguments, &CHANGES) || is_major_upgrade))
            }
            _ => is_same,
        }
    }
}

/// Returns whether the arguments start with the name of one of these commands.
fn is_one_of(arguments: &[&str], commands: &[&str]) -> bool {
    commands.iter().any(|command| arguments.starts_with(&command.split(' ').collect::<Vec<_>>()))
}

/// Returns whether the arguments have the option already. An option that can be repeated must have the same value too.
fn has_option(arguments: &[&str], option: &str, value: &str) -> bool {
    if ["--skip-unreachable", "--ignore"].contains(&option) && !value.is_empty() {
        arguments.windows(2).any(|pair| pair == [option, value])
    } else {
        arguments.contains(&option)
    }
}

/// Returns the characters that a shell reads as neither quoted nor escaped, with their offsets.
fn unquoted(text: &str) -> impl Iterator<Item = (usize, char)> {
    let (mut quote, mut is_escaped) = (None, false);
    text.char_indices().filter(move |&(_, c)| {
        match (quote, c) {
            _ if is_escaped => is_escaped = false,
            (None | Some('"'), '\\') => is_escaped = true,
            (None, '\'' | '"') => quote = Some(c),
            (None, _) => return true,
            (Some(open), _) => quote = (open != c).then_some(open),
        }
        false
    })
}

/// Returns the ranges of the words of a command line.
fn words(line: &str) -> Vec<Range<usize>> {
    let spaces = unquoted(line).filter(|(_, c)| *c == ' ').map(|(at, _)| at);
    let mut start = 0;
    let ranges = spaces.chain([line.len()]).map(|end| std::mem::replace(&mut start, end + 1)..end);
    ranges.filter(|range| !range.is_empty()).collect()
}

/// Returns the ranges of the code between backticks, including the backticks. A backtick inside shell quotes does not end the code.
pub(super) fn code_spans(text: &str) -> Vec<Range<usize>> {
    const OPENING: &str = "`quorate ";
    let (mut spans, mut from) = (Vec::new(), 0);
    while let Some(start) = text[from..].find('`').map(|at| from + at) {
        from = start + 1;
        // A single backtick in a name, or an apostrophe, must not swallow the next command.
        let rest = text[from..].split(OPENING).next().unwrap_or_default();
        let closing = unquoted(rest).find(|(_, c)| *c == '`').map(|(at, _)| at).or_else(|| rest.find('`'));
        if let Some(length) = closing {
            from += length + 1;
            spans.push(start..from);
        }
    }
    spans
}
