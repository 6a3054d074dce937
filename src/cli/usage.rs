//! Reports a command line that the parser rejected.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::{Error, ErrorKind};
use quorate::cluster::exit;
use quorate::report::{ColorChoice, JsonLines, Style, columns};

use super::context::{Context, Patient};
use super::failure::Failure;
use super::{habit, invocation};

/// Prints the error with a tip, and with `--json` an `error` record too. Help and version are printed here as well, with exit code 0.
pub(super) fn report(mut error: Error, arguments: &[OsString]) -> ExitCode {
    if !error.use_stderr() {
        let _ = error.print();
        return ExitCode::SUCCESS;
    }
    let (invocation, json) = invocation::rejected(arguments);
    let invocation = &*Box::leak(Box::new(invocation));
    let style = Style::decide(ColorChoice::Auto, columns(std::io::stderr()), |name| std::env::var(name).ok());
    let style = Style { invocation: Some(invocation), ..style };
    let tip = habit::answer(&mut error, invocation.command(), style);
    let _ = error.print();
    if let Some(text) = habit::in_japanese(&error, invocation.command()).filter(|_| style.japanese) {
        Context::note(&style.lines(0, &text).join("\n"));
    }
    if json {
        let help = format!("`{} --help` lists the options", format!("quorate {}", invocation.command()).trim_end());
        let failure = Failure::usage(message(&error), tip.map_or(help, |tip| style.completed(tip)));
        let lines = JsonLines::begin(Patient::new(), "error");
        let _ = lines.and_then(|mut lines| lines.record("error", &failure.record(&failure.message)));
    }
    ExitCode::from(exit::USAGE)
}

/// Returns the first paragraph of the parser's error as one line.
fn message(error: &Error) -> String {
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        return "a subcommand is required".to_owned();
    }
    let text = error.to_string();
    let lines = text.trim_start_matches("error: ").lines().take_while(|line| !line.is_empty());
    lines.map(str::trim).collect::<Vec<_>>().join(" ")
}
