//! Tests of the help texts, and the generator of `docs/reference/commands.md`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use clap::{Arg, Command, CommandFactory as _};
use quorate::message::{CATALOGS, Language};
use quorate::report::help_texts;

use super::{GROUPS, command};
use crate::cli::Cli;

const REFERENCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/commands.md");

fn built() -> Command {
    let mut command = Cli::command();
    command.build();
    command
}

/// Returns a command and all commands below it, without `help`.
fn tree(command: &Command) -> Vec<&Command> {
    let subcommands = command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help");
    std::iter::once(command).chain(subcommands.flat_map(tree)).collect()
}

#[test]
fn every_command_is_in_exactly_one_group() {
    let command = built();
    let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
    let mut all: Vec<&str> = command.get_subcommands().map(Command::get_name).collect();
    grouped.sort_unstable();
    all.sort_unstable();
    assert_eq!(grouped, all);
}

#[test]
fn every_help_text_has_a_japanese_translation() {
    let texts = help_texts(&Cli::command());
    assert!(texts.len() > 150, "{texts:#?}");
    let missing: BTreeSet<&String> = texts.iter().filter(|text| Language::Japanese.lookup(text).is_none()).collect();
    assert!(missing.is_empty(), "locales/ja/help.po lacks {missing:#?}");
}

#[test]
fn every_entry_of_the_help_catalog_is_used() {
    let texts = help_texts(&Cli::command());
    // The lab is another program, so its doc comments are read from the source.
    let lab = [
        include_str!("../../../lab/src/cli.rs"),
        include_str!("../../../lab/src/main.rs"),
        include_str!("../../../lab/src/spec.rs"),
    ]
    .concat();
    let lab = lab.lines().filter_map(|line| line.trim().strip_prefix("/// ")).collect::<Vec<_>>().join(" ");
    let (_, catalog) = CATALOGS.iter().find(|(name, _)| *name == "help").unwrap();
    let catalog = polib::po_file::parse_from_reader(catalog.as_bytes()).unwrap();
    let ids = catalog.messages().map(polib::message::MessageView::msgid);
    let unused: Vec<&str> = ids.filter(|id| !texts.iter().any(|text| text == id) && !lab.contains(id)).collect();
    assert!(unused.is_empty(), "no help text uses {unused:#?}");
}

#[test]
fn example_commands_parse_and_are_never_wrapped() {
    for language in [Language::English, Language::Japanese] {
        let mut root = command(Cli::command(), language);
        root.build();
        for command in tree(&root) {
            let page = command.clone().render_help().to_string();
            let details = command.get_after_help().map_or_default(ToString::to_string);
            for example in details.lines().filter(|line| line.starts_with("  quorate ")) {
                assert!(page.lines().any(|line| line == example), "{example}\n{page}");
                // The odd parts are in single quotes.
                let parts = example.split('\'').enumerate();
                let words = parts.flat_map(
                    |(index, part)| {
                        if index % 2 == 1 { vec![part] } else { part.split_whitespace().collect() }
                    },
                );
                // The rest of a pipeline or a redirection is for the shell.
                let words = words.take_while(|word| !["|", ">"].contains(word));
                if let Err(error) = Cli::command().try_get_matches_from(words) {
                    panic!("{example}\n{error}");
                }
            }
        }
    }
}

#[test]
fn japanese_pages_have_no_english_heading_or_text() {
    let mut root = command(Cli::command(), Language::Japanese);
    root.build();
    let texts = help_texts(&Cli::command());
    for command in tree(&root) {
        let page = command.clone().render_help().to_string();
        let fixed = ["Usage:", "Options:", "Arguments:", "Commands:", "Print ", "[default", "[possible"];
        for english in texts.iter().map(String::as_str).chain(fixed) {
            assert!(!page.contains(english), "{english}\n{page}");
        }
    }
}

#[test]
fn the_command_reference_is_up_to_date() {
    let page = reference(&built());
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(REFERENCE, &page).unwrap();
    }
    let is_current = std::fs::read_to_string(REFERENCE).is_ok_and(|recorded| recorded == page);
    assert!(is_current, "run `UPDATE=1 cargo test --bin quorate command_reference`");
}

fn reference(root: &Command) -> String {
    let mut page = "# Commands\n\
        <!-- Generated from src/cli by `UPDATE=1 cargo test --bin quorate command_reference`. Do not edit. -->\n\n\
        `quorate --help` lists the commands, and the option `--help` after a command prints the same text as this page.\n\
        See also [exit codes](exit-codes.md) and [JSON output](json.md).\n\n| Task | Commands |\n|---|---|\n"
        .to_owned();
    let commands = |names: &'static [&str]| names.iter().filter(|name| **name != "help");
    for (heading, names) in GROUPS {
        let links: Vec<String> = commands(names).map(|name| format!("[`{name}`](#quorate-{name})")).collect();
        writeln!(page, "| {} | {} |", heading.english(), links.join(", ")).unwrap();
    }
    page += "\n## Global options\nEvery command accepts these options.\n";
    page += &table(root.get_arguments().filter(|argument| argument.is_global_set()));
    for (heading, names) in GROUPS {
        writeln!(page, "\n## {}", heading.english()).unwrap();
        for command in commands(names).flat_map(|name| tree(root.find_subcommand(name).unwrap())) {
            page += &section(command);
        }
    }
    page
}

fn section(command: &Command) -> String {
    let name = command.get_bin_name().unwrap();
    let level = "#".repeat(name.split(' ').count() + 1);
    let mut text = format!("\n{level} {name}\n{}.\n", command.get_about().unwrap());
    let aliases: Vec<String> = command.get_visible_aliases().map(|alias| format!("`{alias}`")).collect();
    if !aliases.is_empty() {
        writeln!(text, "Aliases: {}.", aliases.join(", ")).unwrap();
    }
    let details = command.get_after_help().map_or_default(ToString::to_string);
    let (notes, examples) = details.split_once("Examples:\n").unwrap_or((&details, ""));
    if !notes.is_empty() {
        writeln!(text, "\n{}", notes.trim_end()).unwrap();
    }
    if !command.has_subcommands() {
        writeln!(text, "\n```text\n{}\n```", command.clone().render_usage()).unwrap();
        text +=
            &table(command.get_arguments().filter(|argument| !argument.is_global_set() && argument.get_id() != "help"));
    }
    if !examples.is_empty() {
        writeln!(text, "\n```sh\n{}\n```", examples.lines().map(str::trim_start).collect::<Vec<_>>().join("\n"))
            .unwrap();
    }
    text
}

fn table<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    let rows: String = arguments.filter(|argument| !argument.is_hide_set()).map(row).collect();
    if rows.is_empty() { rows } else { format!("\n| Argument or option | Description |\n|---|---|\n{rows}") }
}

fn row(argument: &Arg) -> String {
    let short = argument.get_short().map_or_default(|short| format!("`-{short}`, "));
    let mut sentences = vec![argument.get_help().unwrap().to_string()];
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values().into_iter().map(|value| match value.get_help() {
            Some(help) => format!("`{}` ({help})", value.get_name()),
            None => format!("`{}`", value.get_name()),
        });
        let values = values.collect::<Vec<_>>().join(", ");
        sentences.extend((!values.is_empty()).then(|| format!("Values: {values}")));
        sentences.extend(argument.get_default_values().iter().map(|value| format!("Default: `{}`", value.display())));
        sentences.extend(argument.get_env().map(|name| format!("Environment variable: `{}`", name.display())));
    }
    let cells = [format!("{short}`{argument}`"), sentences.join(". ") + "."];
    format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "))
}
