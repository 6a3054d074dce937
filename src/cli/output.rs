//! Writes to standard output and standard error.

use std::io::{IsTerminal as _, Write as _};
use std::sync::OnceLock;

use quorate::cluster::exit;
use quorate::inventory::{Diagnostics, Line};
use quorate::message::{msg, phrase};
use quorate::report::{Style, plain, table};
use unicode_width::UnicodeWidthStr as _;

use super::failure::Failure;

/// The styles of standard output and standard error.
static STREAMS: OnceLock<(Style, Style)> = OnceLock::new();
/// The first error of a write to standard output, other than a closed pipe.
static WRITE_ERROR: OnceLock<std::io::Error> = OnceLock::new();
/// Set when the reader of standard output has closed the pipe.
static PIPE_CLOSED: OnceLock<()> = OnceLock::new();

/// A line on standard error is cut after this many characters.
const LONGEST_LINE: usize = 4000;

/// Sets the styles of standard output and standard error. Only the first call has an effect.
pub(super) fn use_styles(out: Style, err: Style) {
    let _ = STREAMS.set((out, err));
}

/// Returns the style of standard error, for code that has no context.
pub(super) fn error_style() -> Style {
    STREAMS.get().map_or_else(Style::default, |(_, style)| *style)
}

/// Writes to standard output.
pub(crate) fn print(text: &str) {
    let (style, _) = STREAMS.get().copied().unwrap_or_default();
    write(&style.harmless(text));
}

/// Writes a file's text to standard output. Its control characters are replaced only on a terminal.
pub(crate) fn print_exactly(text: &str) {
    if std::io::stdout().is_terminal() { print(text) } else { write(text) }
}

fn write(text: &str) {
    let mut out = Stdout::new();
    if let Err(error) = out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        let _ = WRITE_ERROR.set(error);
    }
}

/// Returns whether a write has shown that further output would be lost.
pub(crate) fn is_closed() -> bool {
    PIPE_CLOSED.get().is_some() || WRITE_ERROR.get().is_some()
}

/// Returns the failure if output was lost, for example on a full disk.
pub(crate) fn write_failure() -> Option<Failure> {
    let error = WRITE_ERROR.get()?;
    Some(Failure::new(
        exit::BUG,
        msg!("could not write to standard output: {error}"),
        msg!("Check the free space at the destination of the output, then run the command again."),
    ))
}

/// Writes a line to standard error.
pub(crate) fn note(text: &str) {
    let style = error_style();
    let mut err = std::io::stderr().lock();
    for line in style.harmless(text).split('\n') {
        let _ = match line.char_indices().nth(LONGEST_LINE) {
            Some((end, _)) => {
                let length = msg!("({length} characters in total)", length = line.chars().count());
                writeln!(err, "{} … {}", &line[..end], style.translate(length))
            }
            None => writeln!(err, "{line}"),
        };
    }
}

/// Writes a line to standard error, wrapped to the width of the terminal.
pub(super) fn wrapped(style: Style, text: &str) {
    note(&style.lines(0, text).join("\n"));
}

/// Prints the failure on standard error.
pub(super) fn print_failure(failure: &Failure, style: Style) {
    if !failure.findings.is_empty() {
        // The error below counts the problems, so the table's own last line with the totals is left out.
        let table = table(&failure.findings, false, style);
        table.trim_end().rsplit_once('\n').inspect(|(rows, _totals)| note(rows));
    }
    if let Some(diagnostics) = failure.diagnostics() {
        print_diagnostics(diagnostics, style);
    } else {
        let label = style.bad(style.translate(phrase!("error:")));
        for line in plain(&style.translate(&failure.message)).lines() {
            wrapped(style, &format!("{label} {line}"));
        }
    }
    if let Some(detail) = &failure.detail {
        for line in plain(&style.completed(&detail.translate(style.language))).lines() {
            note(&format!("  {} {line}", style.faint("|")));
        }
    }
    for hint in failure.hints_in(style.language) {
        print_hint(style, &hint);
    }
}

/// Prints advice on standard error.
pub(super) fn print_hint(style: Style, hint: &str) {
    wrapped(style, &format!("{} {hint}", style.good(style.translate(phrase!("hint:")))));
}

/// Standard output that ignores a closed pipe, so that the command continues and keeps its exit code.
pub(crate) struct Stdout(std::io::Stdout);

impl Stdout {
    pub(crate) fn new() -> Self {
        Self(std::io::stdout())
    }
}

impl std::io::Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        match self.0.write(bytes) {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => {
                let _ = PIPE_CLOSED.set(());
                Ok(bytes.len())
            }
            other => other,
        }
    }

    fn flush(&mut self) -> std::io::Result<()> {
        match self.0.flush() {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => {
                let _ = PIPE_CLOSED.set(());
                Ok(())
            }
            other => other,
        }
    }
}

/// Prints diagnostics on standard error. The explanations are wrapped; the lines from the file are not.
pub(super) fn print_diagnostics(diagnostics: &Diagnostics, style: Style) {
    for line in diagnostics.lines() {
        match line {
            Line::Prose { head, text } => {
                let head = head.translate(style.language);
                let text = style.lines(head.width(), &style.translate(text)).join("\n");
                note(&format!("{head}{}", text.trim_start()));
            }
            Line::Source(text) => note(&text.translate(style.language)),
        }
    }
}
