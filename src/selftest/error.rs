//! The reasons why the self-test is refused or one of its steps fails.

use std::path::PathBuf;

use crate::cluster::{NodeName, exit};
use crate::host::HostError;
use crate::inventory::{Diagnostics, SecretError};
use crate::message::{Message, ToMessage, impl_error, msg};

/// The number of output lines that are shown below an error. The report has all of them.
const SHOWN_LINES: usize = 25;

/// A failure of the self-test.
#[derive(Debug)]
pub enum Error {
    /// An option or a template cannot be used.
    Usage {
        /// The problem.
        message: Message,
        /// The fix.
        hint: Message,
    },
    /// The inventory of the test cluster is invalid.
    Inventory(Diagnostics),
    /// A secret cannot be read.
    Secrets(SecretError),
    /// Hosts are unreachable.
    Hosts(Vec<HostError>),
    /// Hosts have a cluster or its data. There is one message for each item that was found.
    InUse(Vec<Message>),
    /// A quorate command exited with an unexpected code.
    Command {
        /// The arguments. With `quorate` before them, the printed message would get the `-i` of the user's inventory.
        command: String,
        /// The exit code, or `None` if a signal killed the command.
        code: Option<u8>,
        /// Its standard output and standard error.
        output: String,
    },
    /// A script failed on a node.
    Script {
        /// The node.
        node: NodeName,
        /// The description of the step.
        step: Message,
        /// Its standard error.
        output: String,
    },
    /// The cluster did not behave as it should.
    Unexpected(Message),
    /// A file or process of the control machine cannot be used.
    Local(PathBuf, std::io::Error),
}

impl Error {
    /// Returns a function that describes an I/O error at `path`.
    pub(super) fn at(path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> Self {
        move |error| Self::Local(path.into(), error)
    }

    /// Returns the exit code that applies as long as no host has been changed.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Usage { .. } | Self::Inventory(_) | Self::Secrets(_) => exit::USAGE,
            Self::Hosts(_) | Self::Script { .. } => exit::UNREACHABLE,
            Self::InUse(_) => exit::REFUSED,
            Self::Command { code, .. } => code.filter(|code| (1..=exit::DOWN).contains(code)).unwrap_or(exit::BUG),
            Self::Unexpected(_) => exit::DOWN,
            Self::Local(..) => exit::BUG,
        }
    }

    /// Returns the last lines that the failed program printed.
    pub fn detail(&self) -> Option<String> {
        let (Self::Command { output, .. } | Self::Script { output, .. }) = self else { return None };
        Some(last_lines(output, SHOWN_LINES)).filter(|detail| !detail.is_empty())
    }

    /// Returns what to do next.
    pub fn hint(&self) -> Option<Message> {
        match self {
            Self::Usage { hint, .. } => Some(hint.clone()),
            Self::InUse(_) => {
                Some(msg!("Nothing was changed. Run the self-test on spare hosts that have no cluster and no data."))
            }
            _ => None,
        }
    }
}

/// Returns at most `count` lines from the end of a text.
pub(super) fn last_lines(text: &str, count: usize) -> String {
    let lines: Vec<&str> = text.trim_end().lines().collect();
    lines[lines.len().saturating_sub(count)..].join("\n")
}

impl ToMessage for Error {
    fn to_message(&self) -> Message {
        match self {
            Self::Usage { message, .. } | Self::Unexpected(message) => message.clone(),
            Self::Inventory(diagnostics) => diagnostics.to_message(),
            Self::Secrets(error) => error.to_message(),
            Self::Hosts(errors) => Message::lines(errors.iter().map(ToMessage::to_message)),
            Self::InUse(items) => Message::lines(items.iter().cloned()),
            Self::Command { command, code: Some(code), .. } => {
                msg!("the command `{command}` exited with code {code}")
            }
            Self::Command { command, code: None, .. } => {
                msg!("the command `{command}` was killed by a signal")
            }
            Self::Script { node, step, .. } => {
                msg!("a command failed on {node} while {step}")
            }
            Self::Local(path, error) => {
                msg!("could not access {path}: {error}", path = path.display())
            }
        }
    }
}

impl_error!(Error);

impl From<HostError> for Error {
    fn from(error: HostError) -> Self {
        Self::Hosts(vec![error])
    }
}
