//! The program `quorate-lab`, which `quorate lab …` starts: parse, run, exit code.

mod cli;

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use quorate::report::{ColorChoice, JsonLines, Style, columns, plain};
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};

/// Boot real hosts on this machine, to try quorate on (needs root)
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
    /// The inventory file
    #[arg(short, long, global = true, env = "QUORATE_INVENTORY", default_value = "quorate.yml", value_name = "FILE")]
    inventory: PathBuf,
    /// A folder of templates that replace the built-in ones of the same name
    #[arg(long, global = true, value_name = "DIR")]
    templates: Option<PathBuf>,
    /// When to colour
    #[arg(long, global = true, value_parser = ["auto", "always", "never"], default_value = "auto", value_name = "WHEN")]
    color: String,
    /// Print JSON lines on standard output
    #[arg(long, global = true)]
    json: bool,
}

/// The exit code of a wrong command line.
const USAGE: u8 = 2;

fn main() -> ExitCode {
    // As in `quorate`: no core dump holds the secrets, and nobody else may write to what is made here.
    let _ = setrlimit(Resource::Core, Rlimit { current: Some(0), ..getrlimit(Resource::Core) });
    umask(umask(Mode::from_bits_truncate(0o077)) | Mode::from_bits_truncate(0o022));
    let Cli { command, global } = match Cli::try_parse() {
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
        fail(&global, USAGE, "--json cannot be used with this command: its output comes from another program");
        return ExitCode::from(USAGE);
    }
    match cli::run(command, global.json) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            fail(&global, 1, &format!("{error:#}"));
            ExitCode::FAILURE
        }
    }
}

/// Shows why a command failed, in the form that every `quorate …` has for it.
fn fail(global: &Global, exit: u8, message: &str) {
    let choice = match global.color.as_str() {
        "always" => ColorChoice::Always,
        "never" => ColorChoice::Never,
        _ => ColorChoice::Auto,
    };
    let style = Style::decide(choice, columns(io::stderr()), |name| std::env::var(name).ok());
    for line in plain(message).lines() {
        let _ = writeln!(io::stderr(), "{} {line}", style.bad("error:"));
    }
    if global.json {
        print_error(exit, message);
    }
}

/// Prints the `error` record of `--json`.
fn print_error(exit: u8, message: &str) {
    let record = serde_json::json!({"exit": exit, "message": message, "detail": null, "hints": [], "findings": [], "diagnostics": []});
    let _ = JsonLines::begin(io::stdout(), "error").and_then(|mut lines| lines.record("error", &record));
}
