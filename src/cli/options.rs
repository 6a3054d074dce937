//! The global options, and value parsers that several commands use.

use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::ValueEnum;
use quorate::message::{Message, ToMessage, impl_error, msg};
use quorate::report::ColorChoice;

/// The environment variable that names the inventory.
pub(super) const VARIABLE: &str = "QUORATE_INVENTORY";

/// The default path of the inventory.
pub(super) const INVENTORY: &str = "quorate.yml";

/// The options of every command.
#[derive(Debug, clap::Args)]
pub(super) struct Global {
    /// Read the inventory from this file
    #[arg(short, long, global = true, env = VARIABLE, default_value = INVENTORY, value_name = "FILE")]
    pub(super) inventory: PathBuf,
    /// Override built-in templates with the files of the same name in this directory, instead of the one in the inventory key `templates`
    #[arg(long, global = true, value_name = "DIR")]
    pub(super) templates: Option<PathBuf>,
    /// Control when to use color
    #[arg(long, global = true, value_enum, default_value_t = Color::Auto, value_name = "WHEN")]
    pub(super) color: Color,
    /// Print JSON lines on standard output
    #[arg(long, global = true)]
    pub(super) json: bool,
    // A script may pass `--yes` to every command. A command that asks declares an option of the same name, which replaces this one.
    #[arg(id = "yes", short = 'y', long = "yes", global = true, hide = true)]
    _yes: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(super) enum Color {
    Auto,
    Always,
    Never,
}

impl From<Color> for ColorChoice {
    fn from(color: Color) -> Self {
        match color {
            Color::Auto => Self::Auto,
            Color::Always => Self::Always,
            Color::Never => Self::Never,
        }
    }
}

/// The reason why one of our value parsers rejected a value.
#[derive(Debug)]
pub(super) struct InvalidValue(pub(super) Message);

impl ToMessage for InvalidValue {
    fn to_message(&self) -> Message {
        self.0.clone()
    }
}

impl_error!(InvalidValue);

/// Parses a number in a range. Unlike clap's parser for ranges, it returns an error that can be translated.
pub(super) fn number(text: &str, range: RangeInclusive<u32>) -> Result<u32, InvalidValue> {
    let (min, max) = (range.start(), range.end());
    let number = text.parse().ok().filter(|number| range.contains(number));
    number.ok_or_else(|| InvalidValue(msg!("expected an integer from {min} to {max}")))
}

/// Rejects an empty value, which an unset variable of a shell script leaves.
pub(crate) fn not_blank(text: &str) -> Result<String, InvalidValue> {
    let is_blank = text.trim().is_empty();
    (!is_blank).then(|| text.to_owned()).ok_or_else(|| InvalidValue(quorate::message::msg!("the value is empty")))
}
