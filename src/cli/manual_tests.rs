//! Every `quorate …` command in the READMEs and in `docs/` is accepted by the parser.
//!
//! The commands are only parsed. Unlike the commands in messages, which `tests/cli/remedies.rs` runs, they may write to system directories.

use std::path::{Path, PathBuf};

use clap::CommandFactory as _;
use clap::error::ErrorKind;

/// Values for a placeholder such as `NODE`. A command is correct if it parses with one of them in each placeholder.
const VALUES: [&str; 7] = ["db02", "3", "3.6.15", "192.0.2.1", "reload", "change.lag", "bash"];

fn pages() -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (mut pages, mut pending) = (vec![root.join("README.md"), root.join("README.ja.md")], vec![root.join("docs")]);
    while let Some(path) = pending.pop() {
        match std::fs::read_dir(&path) {
            Ok(entries) => pending.extend(entries.map(|entry| entry.unwrap().path())),
            Err(_) => pages.extend(path.extension().is_some_and(|extension| extension == "md").then_some(path)),
        }
    }
    pages
}

/// Splits a shell line into its simple commands, and each of them into words without quotes.
fn simple_commands(line: &str) -> Vec<Vec<String>> {
    let (mut commands, mut words, mut word, mut quote) = (Vec::new(), Vec::new(), None::<String>, None);
    for c in line.chars().chain([';']) {
        match (quote, c) {
            (Some(open), _) if open == c => quote = None,
            (None, '\'' | '"') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, '#') if word.is_none() => break,
            (None, ' ') => words.extend(word.take()),
            (None, '|' | '&' | ';' | '<' | '>' | '(' | ')') => {
                // In `2>file`, the number belongs to the redirection.
                words.extend(word.take().filter(|word| c != '>' || word != "2"));
                commands.push(std::mem::take(&mut words));
            }
            _ => word.get_or_insert_default().push(c),
        }
    }
    commands.push(words);
    commands
}

/// Returns the `quorate` commands of a shell line, without a leading prompt, `sudo` or variable assignments.
fn quorate_commands(line: &str) -> impl Iterator<Item = Vec<String>> {
    let is_prefix = |word: &String| ["$", "sudo"].contains(&word.as_str()) || word.contains('=');
    let commands = simple_commands(line).into_iter();
    let commands = commands.map(move |words| words.into_iter().skip_while(is_prefix).collect::<Vec<_>>());
    commands.filter(|words| words.len() > 1 && (words[0] == "quorate" || words[0].ends_with("/quorate")))
}

/// Returns the commands of a page. The flag is set for a command between backticks, which may be only a command's name.
fn commands(page: &str) -> Vec<(Vec<String>, bool)> {
    let mut found = Vec::new();
    for (index, part) in page.split("```").enumerate() {
        let inline = part.split("`quorate ").skip(1).filter_map(|rest| rest.split('`').next());
        let inline = inline
            .flat_map(|words| quorate_commands(&format!("quorate {}", words.replace('\n', " "))).collect::<Vec<_>>());
        found.extend(inline.map(|words| (words, true)));
        if let Some((language, block)) = part.split_once('\n').filter(|_| index % 2 == 1) {
            let block = block.replace("\\\n", " ");
            let has_prompt = |line: &&str| line.trim_start().starts_with("$ ");
            let is_script =
                ["", "sh", "bash", "shell"].contains(&language) && !block.lines().any(|line| has_prompt(&line));
            let lines = block.lines().filter(|line| is_script || has_prompt(line));
            found.extend(lines.flat_map(quorate_commands).map(|words| (words, false)));
        }
    }
    found
}

fn is_placeholder(word: &str) -> bool {
    word.starts_with('$')
        || !word.is_ascii()
        || (!word.is_empty() && word.chars().all(|c| c.is_ascii_uppercase() || c == '_'))
}

fn parses(parser: &mut clap::Command, words: &[String], is_inline: bool) -> bool {
    // An ellipsis stands for arguments that are left out.
    let shown: Vec<&String> = words.iter().take_while(|word| !["…", "..."].contains(&word.as_str())).collect();
    let is_partial = shown.len() < words.len() || (is_inline && words.iter().all(|word| !word.starts_with('-')));
    let Err(error) = parser.try_get_matches_from_mut(&shown) else { return true };
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => true,
        ErrorKind::MissingRequiredArgument
        | ErrorKind::MissingSubcommand
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => is_partial,
        ErrorKind::InvalidSubcommand => is_inline && words[1] == "COMMAND",
        ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
            let value = error.get(clap::error::ContextKind::InvalidValue).map_or_default(ToString::to_string);
            let Some(position) = words.iter().position(|word| *word == value && is_placeholder(word)) else {
                // Prose may name an option without its value.
                return value.is_empty() && is_inline;
            };
            VALUES.iter().any(|value| {
                let mut words = words.to_vec();
                words[position] = (*value).to_owned();
                parses(parser, &words, is_inline)
            })
        }
        _ => false,
    }
}

#[test]
fn every_command_in_the_manual_parses() {
    let (mut parser, mut count, mut wrong) = (super::Cli::command(), 0, Vec::new());
    for page in pages() {
        for (words, is_inline) in commands(&std::fs::read_to_string(&page).unwrap()) {
            count += 1;
            if !parses(&mut parser, &words, is_inline) {
                wrong.push(format!("{}: {}", page.display(), words.join(" ")));
            }
        }
    }
    assert!(count > 300, "only {count} commands were found");
    assert!(wrong.is_empty(), "these commands do not parse:\n{}", wrong.join("\n"));
}

#[test]
fn wrong_commands_are_found_in_prose_and_in_code_blocks() {
    let results = |page: &str| -> Vec<bool> {
        commands(page).iter().map(|(words, is_inline)| parses(&mut super::Cli::command(), words, *is_inline)).collect()
    };
    let right =
        "`quorate failover`, `quorate rollback N`\n```sh\nsudo quorate psql -- -c 'a; b' | less # quorate x\n```";
    assert_eq!(results(right), [true; 3]);
    let wrong = "`quorate aply`, `quorate plan\n--force`\n```console\n$ quorate failover\nquorate 1\n$ A=$(quorate rollback x)\n```";
    assert_eq!(results(wrong), [false; 4]);
}
