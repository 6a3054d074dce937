//! `quorate explain`.

use std::process::ExitCode;

use quorate::inventory::Code;
use quorate::message::msg;
use quorate::report::{Style, exit_codes, explained};

use crate::cli::context::Context;
use crate::cli::failure::Failure;

/// Options of `explain`.
#[derive(Debug, clap::Args)]
pub(crate) struct Explain {
    /// An error code such as `Q0101`, a check id such as `patroni.sync`, or `exit-codes`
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
    if let Some(text) = explained(&id, style.language) {
        let lines = text.lines().map(|line| {
            // Commands on a line of their own are indented by four spaces.
            (if line.starts_with("    ") { style.completed_line(line) } else { style.hanging(4, line) }) + "\n"
        });
        return context.text_result(&lines.collect::<String>());
    }
    let Some((title, text)) = code.and_then(Code::explain) else {
        return Err(Failure::usage(
            msg!("`{id}` is not a known error code or check id", id = verb.code),
            msg!(
                "Specify an error code such as `Q0101` or a check id such as `patroni.timeline`. For exit codes, run `quorate explain exit-codes`."
            ),
        ));
    };
    let text = style.translate(text).lines().flat_map(|line| style.lines(0, line)).collect::<Vec<_>>().join("\n");
    context.text_result(&format!("{id}: {}\n\n{text}\n", style.translate(title)))
}
