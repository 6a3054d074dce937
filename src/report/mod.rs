//! Events, findings and errors → people (terminal), logs (plain lines) and machines (JSON lines).
//!
//! stdout is the data asked for; stderr is progress and diagnostics. No escape byte leaves unless the stream is a terminal.

mod alerts;
mod backups;
mod certificates;
mod change;
mod columns;
mod commands;
mod diff;
mod drill;
mod findings;
mod help;
mod history;
mod json;
mod logs;
mod mistakes;
mod monitoring;
mod page;
mod pages;
mod plan;
mod progress;
mod removal;
mod routes;
mod scrape;
mod status;
mod style;
mod topology;

pub use alerts::alert_rules;
pub use backups::{backups, expiry};
pub use certificates::certificates;
pub use change::KeyChanges;
pub use columns::Table;
pub use commands::Invocation;
pub use diff::{SETTINGS, altered, diff, painted, stat, text_diff, unified};
pub use drill::{drill_page, drill_summary, drill_title};
pub use findings::table;
pub use help::{CommandGroup, grouped_help, help_texts, translate_help};
pub use history::history;
pub use json::JsonLines;
pub use logs::logs;
pub use mistakes::mistakes;
pub use monitoring::{nagios, prometheus, with_site_label};
pub use page::page;
pub use pages::{exit_codes, explained};
pub use plan::plan;
pub use progress::{Progress, moved};
pub use removal::removal;
pub use scrape::scrape_config;
pub use status::{changes, status};
pub use style::{ColorChoice, Style, columns, plain};
