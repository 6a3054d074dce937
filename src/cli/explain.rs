//! `quorate explain`.

use std::process::ExitCode;

use quorate::inventory::Code;
use quorate::report::{Style, exit_codes, explained};

use super::context::Context;
use super::failure::Failure;

/// Options of `explain`.
#[derive(Debug, clap::Args)]
pub(crate) struct Explain {
    /// An error's code such as Q0101, a finding's id such as patroni.sync, or `exit-codes`
    code: String,
}

/// Explains a code or an id.
pub(crate) fn run(context: &Context, verb: &Explain) -> Result<ExitCode, Failure> {
    // JSON is always in English, and is not wrapped.
    let style =
        if context.json { Style { invocation: context.out.invocation, ..Style::default() } } else { context.out };
    if verb.code == "exit-codes" {
        return context.text_result(&exit_codes(style));
    }
    let code = Code::parse(&verb.code);
    let id = code.map_or_else(|| verb.code.clone(), |code| code.to_string());
    if let Some(text) = explained(&id, style.japanese) {
        let lines = text.lines().map(|line| {
            // Commands on a line of their own are indented by four spaces.
            (if line.starts_with("    ") { style.completed_line(line) } else { style.completed(line) }) + "\n"
        });
        return context.text_result(&lines.collect::<String>());
    }
    let Some((title, text)) = code.and_then(Code::explain) else {
        return Err(Failure::usage(
            format!("{:?} is neither an error's code nor a finding's id", verb.code),
            "codes look like Q0101, ids like patroni.timeline; `quorate explain exit-codes` explains exit codes",
        ));
    };
    context.text_result(&style.completed(&format!("{id}: {title}\n\n{text}\n")))
}
