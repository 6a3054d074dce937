//! Prints help, and reports a command line that the parser rejected.

use std::error::Error as _;
use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, Error, ErrorKind};
use quorate::cluster::{InvalidName, InvalidVersion, exit};
use quorate::message::{Message, ToMessage, msg, phrase};
use quorate::report::{ColorChoice, JsonLines, Style, columns};

use super::failure::Failure;
use super::options::InvalidValue;
use super::output::{self, Stdout};
use super::{habit, help, invocation};

/// Prints the error with a hint, and with `--json` an `error` record too. Help and version are printed here as well, with exit code 0.
pub(super) fn report(root: &clap::Command, error: &Error, arguments: &[OsString]) -> ExitCode {
    let width = if error.use_stderr() { columns(std::io::stderr()) } else { columns(std::io::stdout()) };
    let style = Style::decide(ColorChoice::Auto, width, |name| std::env::var(name).ok());
    let is_help = matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand);
    if is_help || !error.use_stderr() {
        // The help pages are laid out only when one of them is needed.
        let page = is_help
            .then(|| help::command(root.clone(), style.language).try_get_matches_from(arguments).err())
            .flatten();
        let _ = page.as_ref().unwrap_or(error).print();
    }
    if !error.use_stderr() {
        return ExitCode::SUCCESS;
    }
    let (invocation, json) = invocation::rejected(root, arguments);
    let invocation = &*Box::leak(Box::new(invocation));
    let style = Style { invocation: Some(invocation), ..style };
    output::use_styles(style, style);
    let command = format!("quorate {}", invocation.command());
    let see_help = msg!("Run `{command} --help` for more information.", command = command.trim_end());
    let hints = habit::hint(error, invocation.command()).into_iter().chain(values(error)).chain([see_help]).collect();
    let failure = Failure { code: exit::USAGE, hints, ..Failure::bug(message(error)) };
    if !is_help {
        output::print_failure(&failure, style);
        if let Some((_, usage)) = context(error, ContextKind::Usage).split_once(' ') {
            output::note(&format!("\n{} {usage}", style.strong(style.translate(phrase!("Usage:")))));
        }
    }
    if json {
        let lines = JsonLines::begin(Stdout::new(), "error").map(|lines| lines.completing(invocation.clone()));
        let _ = lines.and_then(|mut lines| lines.record("error", &failure.record(failure.message.english())));
    }
    ExitCode::from(exit::USAGE)
}

/// Returns a detail of the parser's error, or an empty text.
fn context(error: &Error, kind: ContextKind) -> String {
    error.get(kind).map_or_default(ContextValue::to_string)
}

/// Returns the hint that lists the values of an option.
fn values(error: &Error) -> Option<Message> {
    let values = context(error, ContextKind::ValidValue);
    (!values.is_empty()).then(|| msg!("The possible values are: {values}."))
}

/// Describes the parser's error.
fn message(error: &Error) -> Message {
    let [argument, value, other, subcommand] =
        [ContextKind::InvalidArg, ContextKind::InvalidValue, ContextKind::PriorArg, ContextKind::InvalidSubcommand]
            .map(|kind| context(error, kind));
    match error.kind() {
        ErrorKind::UnknownArgument => msg!("unexpected argument '{argument}'"),
        ErrorKind::InvalidSubcommand => msg!("unrecognized subcommand '{subcommand}'"),
        ErrorKind::MissingSubcommand | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            msg!("a subcommand is required")
        }
        ErrorKind::MissingRequiredArgument => {
            msg!("required arguments were not provided: {argument}")
        }
        ErrorKind::ArgumentConflict if argument == other => {
            msg!("the argument '{argument}' cannot be used multiple times")
        }
        ErrorKind::ArgumentConflict if !argument.is_empty() && !other.is_empty() => {
            msg!("the argument '{argument}' cannot be used with '{other}'")
        }
        ErrorKind::InvalidValue if value.is_empty() => {
            msg!("a value is required for '{argument}'")
        }
        ErrorKind::InvalidValue | ErrorKind::TooManyValues => {
            msg!("invalid value '{value}' for '{argument}'")
        }
        ErrorKind::ValueValidation => {
            msg!("invalid value '{value}' for '{argument}': {reason}", reason = reason(error))
        }
        ErrorKind::InvalidUtf8 => msg!("an argument is not valid UTF-8"),
        _ => {
            let text = error.to_string();
            let lines = text.trim_start_matches("error: ").lines().take_while(|line| !line.is_empty());
            Message::verbatim(lines.map(str::trim).collect::<Vec<_>>().join(" "))
        }
    }
}

/// Returns why a value parser rejected a value.
fn reason(error: &Error) -> Message {
    let Some(source) = error.source() else { return Message::default() };
    if source.is::<std::num::ParseIntError>() {
        return msg!("expected a non-negative integer");
    }
    let own = source.downcast_ref::<InvalidValue>().map(ToMessage::to_message);
    own.or_else(|| source.downcast_ref::<InvalidName>().map(ToMessage::to_message))
        .or_else(|| source.downcast_ref::<InvalidVersion>().map(ToMessage::to_message))
        .unwrap_or_else(|| Message::verbatim(source))
}
