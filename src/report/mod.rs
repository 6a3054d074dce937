//! Events, findings and errors → people (terminal), logs (plain lines) and machines (JSON lines).
//!
//! stdout is the data asked for; stderr is progress and diagnostics. No escape byte leaves unless the stream is a terminal.

mod backups;
mod certificates;
mod change;
mod commands;
mod diff;
mod findings;
mod history;
mod japanese;
mod json;
mod logs;
mod monitoring;
mod page;
mod pages;
mod plan;
mod progress;
mod removal;
mod status;
mod style;
mod texts;

pub use backups::{BackupSet, backups};
pub use certificates::certificates;
pub use change::KeyChanges;
pub use commands::Invocation;
pub use diff::{SETTINGS, diff, painted, stat, text_diff, unified};
pub use findings::table;
pub use history::history;
pub use json::JsonLines;
pub use logs::{LogLine, log_lines, logs};
pub use monitoring::{nagios, prometheus};
pub use page::page;
pub use pages::{exit_code_in_japanese, exit_codes, explained, habit_in_japanese, remedy_in_japanese};
pub use plan::plan;
pub use progress::{Progress, moved};
pub use removal::removal;
pub use status::{changes, status};
pub use style::{ColorChoice, Style, columns, plain};
pub use texts::translated;
