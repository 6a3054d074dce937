//! Lays out the `--help` of a clap command in the user's language.
//!
//! clap can neither group subcommands nor wrap Japanese, and it breaks lines inside example commands. Each command therefore gets a
//! finished help page. The texts are those of the clap tree, and each paragraph is looked up in the catalogs.
//!
//! In `after_help`, a paragraph whose second line is indented is a list of examples: a heading, then commands, each of which may follow
//! a `# description` line.

use clap::builder::PossibleValue;
use clap::{Arg, ArgAction, Command};
use unicode_width::UnicodeWidthStr as _;

use super::style::NO_BREAK;
use super::{Style, columns};
use crate::message::{Language, Phrase, msg, phrase};

/// The widest help page, and the width of a page that is not printed to a terminal.
const MAX_WIDTH: usize = 100;

/// The indentation of a description that is printed below its name.
const BELOW: usize = 10;

/// A heading, and the names of the subcommands that are listed under it.
pub type CommandGroup = (Phrase, &'static [&'static str]);

/// A name, and the paragraphs that describe it.
type Row = (String, Vec<String>);

/// Gives a command and all its subcommands a help page in that language.
pub fn translate_help(command: Command, language: Language) -> Command {
    grouped_help(command, language, &[])
}

/// Does the same as [`translate_help`], and lists the subcommands of the top level in groups.
pub fn grouped_help(command: Command, language: Language, groups: &[CommandGroup]) -> Command {
    let width = columns(std::io::stdout()).map_or(MAX_WIDTH, |width| width.min(MAX_WIDTH));
    // clap removes the colors if the stream does not support them.
    let style = Style { color: true, width: Some(width), language, invocation: None };
    let mut built = command.clone();
    built.build();
    with_pages(command, &built, groups, style)
}

/// Returns every text of a command and its subcommands that needs a translation, as it is spelled in the catalog.
pub fn help_texts(command: &Command) -> Vec<String> {
    let mut prose = vec![about(command), after_help(command)];
    for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
        prose.push(argument_help(argument));
        prose
            .extend(argument.get_possible_values().iter().filter_map(PossibleValue::get_help).map(ToString::to_string));
    }
    let mut texts = Vec::new();
    for paragraph in prose.iter().flat_map(|text| text.split("\n\n")).filter(|paragraph| !paragraph.is_empty()) {
        if let Some((heading, lines)) = examples(paragraph) {
            texts.push(heading.to_owned());
            texts.extend(lines.filter_map(|line| line.strip_prefix("# ")).map(str::to_owned));
        } else {
            texts.push(catalog_id(paragraph).to_owned());
        }
    }
    texts.extend(command.get_subcommands().flat_map(help_texts));
    texts
}

/// `built` is the same command after [`Command::build`], which adds the global options, `--help` and the usage line.
fn with_pages(command: Command, built: &Command, groups: &[CommandGroup], style: Style) -> Command {
    let command = command.mut_subcommands(|subcommand| match built.find_subcommand(subcommand.get_name()) {
        Some(built) => with_pages(subcommand, built, &[], style),
        None => subcommand,
    });
    command.override_help(page(built, groups, style))
}

fn page(command: &Command, groups: &[CommandGroup], style: Style) -> String {
    let usage = command.clone().render_usage().to_string();
    let usage = usage.split_once(' ').map_or("", |(_, usage)| usage);
    let mut sections = vec![
        paragraphs(&about(command), style),
        format!("{} {usage}", style.strong(style.translate(phrase!("Usage:")))),
    ];
    sections.extend(subcommands(command, groups, style));
    let mut arguments: Vec<&Arg> = command.get_arguments().filter(|argument| !argument.is_hide_set()).collect();
    arguments.sort_by_key(|argument| is_builtin(argument));
    let rows = |is_listed: fn(&Arg) -> bool| -> Vec<Row> {
        arguments.iter().filter(|argument| is_listed(argument)).map(|argument| row(argument, style)).collect()
    };
    let lists = [
        (phrase!("Arguments"), rows(Arg::is_positional)),
        (phrase!("Options"), rows(|argument| !argument.is_positional() && !is_common(argument))),
        (phrase!("Global options"), rows(is_common)),
    ];
    sections.extend(lists.iter().map(|(heading, rows)| section(*heading, rows, name_width(rows), style)));
    sections.push(paragraphs(&after_help(command), style));
    sections.retain(|section| !section.is_empty());
    sections.join("\n\n")
}

fn subcommands(command: &Command, groups: &[CommandGroup], style: Style) -> Vec<String> {
    let row = |subcommand: &Command| -> Row {
        let mut text = match subcommand.get_name() {
            "help" => style.translate(phrase!("Print the help of a command")),
            _ => translated(&subcommand.get_about().map_or_default(ToString::to_string), style),
        };
        let aliases = subcommand.get_visible_aliases().collect::<Vec<_>>().join(", ");
        if !aliases.is_empty() {
            text = format!("{text} {}", style.translate(msg!("[aliases: {aliases}]")));
        }
        (subcommand.get_name().to_owned(), vec![text])
    };
    let all: Vec<Row> = command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()).map(row).collect();
    if groups.is_empty() {
        return vec![section(phrase!("Commands"), &all, name_width(&all), style)];
    }
    let group = |(heading, names): &CommandGroup| {
        let rows: Vec<Row> = names.iter().filter_map(|name| command.find_subcommand(name)).map(row).collect();
        section(*heading, &rows, name_width(&all), style)
    };
    groups.iter().map(group).collect()
}

fn is_builtin(argument: &Arg) -> bool {
    matches!(argument.get_action(), ArgAction::Help | ArgAction::Version)
}

fn is_common(argument: &Arg) -> bool {
    argument.is_global_set() || is_builtin(argument)
}

fn row(argument: &Arg, style: Style) -> Row {
    let name = match (argument.get_short(), argument.get_long()) {
        (Some(short), Some(_)) => format!("-{short}, {argument}"),
        (None, Some(_)) => format!("    {argument}"),
        (_, None) => argument.to_string(),
    };
    let help = match argument.get_action() {
        ArgAction::Help => style.translate(phrase!("Print help")),
        ArgAction::Version => style.translate(phrase!("Print the version")),
        _ => argument_help(argument).split("\n\n").map(|text| translated(text, style)).collect::<Vec<_>>().join(" "),
    };
    let (mut text, mut value_lines) = (vec![help], Vec::new());
    if argument.get_action().takes_values() {
        let values: Vec<_> = argument.get_possible_values().into_iter().filter(|value| !value.is_hide_set()).collect();
        if values.iter().any(|value| value.get_help().is_some()) {
            value_lines.extend(values.iter().map(|value| {
                let help = value.get_help().map_or_default(ToString::to_string);
                format!("- {}: {}", value.get_name(), translated(&help, style))
            }));
        } else if !values.is_empty() {
            let values = values.iter().map(PossibleValue::get_name).collect::<Vec<_>>().join(", ");
            text.push(style.translate(msg!("[possible values: {values}]")));
        }
        if let [value] = argument.get_default_values() {
            text.push(style.translate(msg!("[default: {value}]", value = value.display())));
        }
        if let Some(name) = argument.get_env() {
            text.push(style.translate(msg!("[environment: {name}]", name = name.display())));
        }
    }
    // A label such as `[default:` stays on the line of its value.
    for note in &mut text[1..] {
        *note = note.replacen(": ", &format!(":{NO_BREAK}"), 1);
    }
    (name, [vec![text.join(" ")], value_lines].concat())
}

fn name_width(rows: &[Row]) -> usize {
    rows.iter().map(|(name, _)| name.width()).max().unwrap_or(0)
}

fn section(heading: Phrase, rows: &[Row], name_width: usize, style: Style) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let column = name_width + 4;
    let is_beside = style.width.is_none_or(|width| column * 2 <= width);
    let mut lines = vec![style.strong(format!("{}:", style.translate(heading)))];
    for (name, description) in rows {
        let indent = if is_beside { column } else { BELOW };
        let text = description.iter().flat_map(|text| style.lines(indent, text)).collect::<Vec<_>>().join("\n");
        let gap = if is_beside { " ".repeat(name_width + 2 - name.width()) } else { format!("\n{:BELOW$}", "") };
        lines.push(format!("  {}{gap}{}", style.strong(name), text.trim_start()));
    }
    lines.join("\n")
}

/// Translates and wraps paragraphs. An example command stays on one line, however long it is.
fn paragraphs(text: &str, style: Style) -> String {
    let example = |line: &str| match line.strip_prefix("# ") {
        Some(description) => {
            let lines = style.lines(4, &translated(description, style));
            lines.iter().map(|line| style.faint(format!("  # {}", line.trim_start()))).collect()
        }
        None => vec![format!("  {line}")],
    };
    let paragraph = |paragraph: &str| match examples(paragraph) {
        Some((heading, lines)) => {
            let heading = style.strong(translated(heading, style));
            std::iter::once(heading).chain(lines.flat_map(example)).collect::<Vec<_>>().join("\n")
        }
        None => style.lines(0, &translated(paragraph, style)).join("\n"),
    };
    text.split("\n\n").map(paragraph).collect::<Vec<_>>().join("\n\n")
}

/// Returns the heading and the lines of a paragraph that lists examples.
fn examples(paragraph: &str) -> Option<(&str, impl Iterator<Item = &str>)> {
    let (heading, lines) = paragraph.split_once('\n').filter(|(_, lines)| lines.starts_with("  "))?;
    Some((heading, lines.lines().map(str::trim_start)))
}

fn translated(paragraph: &str, style: Style) -> String {
    style.language.lookup(catalog_id(paragraph)).unwrap_or(paragraph).to_owned()
}

/// The catalog has a doc comment without its final period, which clap removes from a summary. A phrase keeps its period.
fn catalog_id(paragraph: &str) -> &str {
    let is_known = |id: &str| Language::Japanese.lookup(id).is_some();
    paragraph.strip_suffix('.').filter(|id| !is_known(paragraph) && is_known(id)).unwrap_or(paragraph)
}

fn about(command: &Command) -> String {
    command.get_long_about().or(command.get_about()).map_or_default(ToString::to_string)
}

fn after_help(command: &Command) -> String {
    command.get_after_help().map_or_default(ToString::to_string)
}

fn argument_help(argument: &Arg) -> String {
    argument.get_long_help().or(argument.get_help()).map_or_default(ToString::to_string)
}
