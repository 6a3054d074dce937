//! What can go wrong in the lab, and what to do about it.

use std::path::{Path, PathBuf};

use quorate::message::{Message, ToMessage, impl_error, msg};

use super::LabName;

/// Why a lab command failed. Nothing is left behind that `lab down` doesn't remove.
#[derive(Debug)]
pub struct Error(pub(super) Message);

/// An operation on a file or directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names and their messages describe them")]
pub enum FileOperation {
    Create,
    CreateIn,
    Open,
    Read,
    Write,
    Lock,
    Rename,
    RenameTo,
    Remove,
    SetMode,
    SetOwner,
    Mount,
    Unmount,
    Wait,
}

impl FileOperation {
    fn failure(self, path: &Path) -> Message {
        let path = path.display();
        match self {
            Self::CreateIn => msg!("could not create a directory in {path}"),
            Self::RenameTo => msg!("could not rename the finished build to {path}"),
            Self::Read => msg!("could not read {path}"),
            Self::Write => msg!("could not write {path}"),
            Self::Rename => msg!("could not rename {path}"),
            Self::Create => msg!("could not create {path}"),
            Self::SetMode => msg!("could not set the permissions of {path}"),
            Self::Remove => msg!("could not remove {path}"),
            Self::Unmount => msg!("could not unmount {path}"),
            Self::Mount => msg!("could not mount an overlay at {path}"),
            Self::SetOwner => msg!("could not change the owner of {path}"),
            Self::Open => msg!("could not open {path}"),
            Self::Lock => msg!("could not lock {path}"),
            Self::Wait => msg!("could not wait for the process of {path}"),
        }
    }
}

impl ToMessage for Error {
    fn to_message(&self) -> Message {
        self.0.clone()
    }
}

impl_error!(Error);

impl Error {
    /// Another lab command holds the lock at `path`.
    pub(super) fn locked(path: &Path) -> Self {
        Self(msg!("another lab command holds the lock {path}; wait until it has finished", path = path.display()))
    }

    /// No lab has this name.
    pub(super) fn no_lab(name: &LabName) -> Self {
        Self(msg!("lab `{name}` does not exist; create it with `quorate lab up --name {name}`"))
    }

    /// The state file of a lab cannot be parsed or serialized.
    pub(super) fn bad_record(path: &Path, name: &LabName, source: &serde_json::Error) -> Self {
        Self(msg!(
            "the lab's state file {path} is invalid ({source}); remove the lab with `quorate lab down --name {name}`",
            path = path.display()
        ))
    }

    /// Appends the last lines of a program's output to a message.
    pub(super) fn with_output(message: Message, output: &str) -> Self {
        let output = super::program::last_lines(output);
        if output.is_empty() {
            return Self(message);
        }
        let output = Message::verbatim(format!("  {}", output.replace('\n', "\n  ")));
        Self(Message::lines([msg!("{message}; last output:"), output]))
    }
}

/// A closure for `map_err` on file operations.
pub(super) fn file(operation: FileOperation, path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> Error {
    let path = path.into();
    move |source| Error(msg!("{failure}: {source}", failure = operation.failure(&path)))
}
