//! The program `quorate-lab`, which `quorate lab …` starts: several real hosts on this one machine, to try quorate on and to test it with.
//!
//! A host is a booted system container (its own systemd, sshd, network namespace and cgroup) over a shared base image.
//! All hosts of a lab hang on a bridge inside the lab's own network namespace, so that labs may use the same addresses,
//! and nothing can leave for those addresses when a lab is down. [`up`](fn@up) makes a lab or repairs it, [`down`](fn@down)
//! removes all of it; both may be interrupted anywhere and run again. Only this file and `cli` print: the others report progress as messages.

mod archive;
mod cache;
mod cgroup;
mod cli;
mod copy;
mod down;
mod el;
mod error;
mod files;
mod guest;
mod image;
mod inventory;
mod ipv6;
mod like;
mod lock;
mod machine;
mod network;
mod pgdg;
mod process;
mod program;
mod ps;
mod relay;
mod repository;
mod seal;
mod server;
mod spec;
mod ssh;
mod stop;
mod supervise;
mod ubuntu;
mod up;
mod wait;

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser};
use quorate::message::{Message, ToMessage, msg};
use quorate::report::{ColorChoice, JsonLines, Style, columns, plain, translate_help};
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};

pub use copy::copy;
pub use down::down;
pub use error::{Error, FileOperation};
pub use like::{Like, Rhel, Ubuntu};
pub use ps::{HostState, HostStatus, ps};
pub use relay::relay;
pub use server::serve;
pub use spec::{Lab, LabName, LabNode, Release, Subnet, Suite};
pub use ssh::ssh;
pub use stop::stop;
pub use supervise::supervise;
pub use up::{UpRequest, add, up};

/// Run test hosts as containers on this machine (requires root)
#[derive(Debug, Parser)]
#[command(name = "quorate-lab", bin_name = "quorate lab", max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: cli::LabCommand,
    #[command(flatten)]
    global: Global,
}

/// The options that every `quorate …` takes. The first two are taken and not read: a lab has an inventory of its own.
#[derive(Debug, clap::Args)]
struct Global {
    /// The `lab` commands ignore this option, because a lab has its own inventory
    #[arg(short, long, global = true, env = "QUORATE_INVENTORY", default_value = "quorate.yml", value_name = "FILE")]
    inventory: PathBuf,
    /// The `lab` commands ignore this option
    #[arg(long, global = true, value_name = "DIR")]
    templates: Option<PathBuf>,
    /// When to use color in the lab's output
    #[arg(long, global = true, value_parser = ["auto", "always", "never"], default_value = "auto", value_name = "WHEN")]
    color: String,
    /// Print the result as JSON lines on standard output
    #[arg(long, global = true)]
    json: bool,
    // No lab command asks for a confirmation, but a script may pass `--yes` to every command.
    #[arg(id = "yes", short = 'y', long = "yes", global = true, hide = true)]
    _yes: bool,
}

/// The exit code of a wrong command line.
const USAGE: u8 = 2;

fn main() -> ExitCode {
    // As in `quorate`: no core dump holds the secrets, and nobody else may write to what is made here.
    let _ = setrlimit(Resource::Core, Rlimit { current: Some(0), ..getrlimit(Resource::Core) });
    umask(umask(Mode::from_bits_truncate(0o077)) | Mode::from_bits_truncate(0o022));
    let Cli { command, global } = match parse() {
        Ok(cli) => cli,
        Err(error) => {
            let _ = error.print();
            if error.use_stderr() && std::env::args_os().take_while(|word| word != "--").any(|word| word == "--json") {
                let text = error.to_string();
                print_error(USAGE, text.lines().next().unwrap_or_default().trim_start_matches("error: "));
            }
            // Help is an answer; everything else is a usage error.
            return ExitCode::from(if error.use_stderr() { USAGE } else { 0 });
        }
    };
    if global.json && command.relays_output() {
        fail(
            &global,
            USAGE,
            &msg!("`--json` cannot be used with this lab command, because its output comes from another program"),
        );
        return ExitCode::from(USAGE);
    }
    match cli::run(command, global.json, global.style()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let message = error.downcast_ref::<Error>().map(ToMessage::to_message);
            fail(&global, 1, &message.unwrap_or_else(|| Message::verbatim(format!("{error:#}"))));
            ExitCode::FAILURE
        }
    }
}

/// Parses the command line. Help is shown in the terminal's language.
fn parse() -> Result<Cli, clap::Error> {
    Cli::try_parse().map_err(|error| {
        let style = Style::decide(ColorChoice::Auto, columns(io::stdout()), |name| std::env::var(name).ok());
        translate_help(Cli::command(), style.language).try_get_matches().err().unwrap_or(error)
    })
}

impl Global {
    /// Returns the style of standard error.
    fn style(&self) -> Style {
        let choice = match self.color.as_str() {
            "always" => ColorChoice::Always,
            "never" => ColorChoice::Never,
            _ => ColorChoice::Auto,
        };
        Style::decide(choice, columns(io::stderr()), |name| std::env::var(name).ok())
    }
}

/// Prints an error in the same form as the other `quorate` commands.
fn fail(global: &Global, exit: u8, message: &Message) {
    let style = global.style();
    for line in plain(&style.translate(message)).lines() {
        let _ = writeln!(io::stderr(), "{} {line}", style.bad(style.translate(msg!("error:"))));
    }
    if global.json {
        print_error(exit, message.english());
    }
}

/// Prints the `error` record of `--json`.
fn print_error(exit: u8, message: &str) {
    let record = serde_json::json!({"exit": exit, "message": message, "detail": null, "hints": [], "findings": [], "diagnostics": []});
    let _ = JsonLines::begin(io::stdout(), "error").and_then(|mut lines| lines.record("error", &record));
}

#[cfg(test)]
mod tests {
    use quorate::message::Language;

    use super::*;

    #[test]
    fn every_help_text_has_a_translation() {
        let texts = quorate::report::help_texts(&Cli::command());
        let missing: Vec<_> = texts.iter().filter(|text| Language::Japanese.lookup(text).is_none()).collect();
        assert!(texts.len() > 20 && missing.is_empty(), "locales/ja/help.po lacks {missing:#?}");
    }
}
