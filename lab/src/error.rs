//! What can go wrong in the lab, and what to do about it.

use std::path::{Path, PathBuf};

use quorate::message::{Message, Phrase, ToMessage, impl_error, msg};

/// Why a lab command failed. Nothing is left behind that `lab down` doesn't remove.
#[derive(Debug)]
#[non_exhaustive]
pub enum Error {
    /// Namespaces, mounts and cgroups belong to root.
    NotRoot,
    /// Programs are missing and there is no apt to install them.
    NoApt {
        /// The programs, joined by commas.
        programs: String,
        /// Debian's names of the packages that hold them.
        packages: String,
    },
    /// cargo is needed to compile the tools of Ubuntu 26.04, and is not on the search path.
    NoCargo,
    /// No apt source of this machine is a Debian archive.
    NoArchive,
    /// A name that can't be a lab's.
    BadName {
        /// The name given.
        name: String,
    },
    /// A number of nodes the lab has no addresses for.
    BadNodes {
        /// The number given.
        nodes: usize,
    },
    /// There is no lab of that name.
    NoLab {
        /// The name given.
        name: String,
    },
    /// The lab has no node of that name.
    NoNode {
        /// The lab.
        lab: String,
        /// The name given.
        node: String,
        /// The names there are, joined by commas.
        nodes: String,
    },
    /// `up` asks for another shape than the lab has.
    OtherShape {
        /// The lab.
        name: String,
        /// Its suite or number of nodes.
        has: Message,
        /// What was asked for.
        asked: Message,
    },
    /// Another lab command works on the same lab.
    Locked {
        /// The lock file.
        path: PathBuf,
    },
    /// Every network the uplink could use is taken.
    NoUplink,
    /// A program failed.
    Program {
        /// What it was run for.
        what: Phrase,
        /// The command line.
        command: String,
        /// Its exit status, or why it could not start.
        status: String,
        /// The last lines of its output.
        output: String,
    },
    /// A file or folder could not be read, written or removed.
    File {
        /// The operation that failed.
        operation: FileOperation,
        /// The file.
        path: PathBuf,
        /// The system's reason.
        source: std::io::Error,
    },
    /// The lab's own record can't be read.
    BadRecord {
        /// The record.
        path: PathBuf,
        /// The lab.
        name: String,
        /// What is wrong with it.
        source: serde_json::Error,
    },
    /// No secrets could be made for the inventory.
    Secrets(quorate::inventory::SecretError),
    /// What labs stand on was changed.
    SealBroken {
        /// The image or repository.
        path: PathBuf,
    },
    /// A host did not come up.
    NotUp {
        /// The node.
        node: String,
        /// How long was waited.
        seconds: u64,
        /// The last that was seen of it.
        state: Message,
        /// The console's log.
        log: PathBuf,
        /// Its last lines.
        output: String,
    },
    /// Hosts do not go down.
    NotDown {
        /// The lab.
        lab: String,
        /// The nodes, joined by commas.
        nodes: String,
        /// How long was waited.
        seconds: u64,
    },
    /// A lab whose hosts run can't be copied.
    StillRuns {
        /// The lab.
        name: String,
        /// The nodes, joined by commas.
        nodes: String,
    },
    /// The name of a copy is taken.
    Exists {
        /// The name given.
        name: String,
    },
    /// A lab under copies must stay as it is.
    HasCopies {
        /// The lab.
        name: String,
        /// Its copies, joined by commas.
        copies: String,
    },
    /// The lab's package archives are not served.
    NoServer {
        /// The server's log.
        log: PathBuf,
        /// Its last lines.
        output: String,
    },
    /// Processes of the lab outlive their kill signal.
    Undead {
        /// The lab.
        name: String,
        /// How many.
        count: usize,
        /// Their ids.
        pids: String,
    },
    /// Something is still mounted where a folder is to be removed.
    StillMounted {
        /// The mount point.
        path: PathBuf,
    },
    /// The relay could not reach the host.
    Relay {
        /// The lab.
        lab: String,
        /// The host.
        host: String,
        /// The port.
        port: u16,
        /// The system's reason.
        source: std::io::Error,
    },
}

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
        match self {
            Self::NotRoot => {
                msg!("the lab needs root to create namespaces, mounts and cgroups; run the command again with sudo")
            }
            Self::NoApt { programs, packages } => {
                msg!("this machine lacks {programs} and has no apt-get; install the packages {packages} and try again")
            }
            Self::NoCargo => msg!(
                "simulated Ubuntu 26.04 needs cargo to compile uutils coreutils and sudo-rs; install Rust 1.88 or later and add cargo to root's PATH"
            ),
            Self::NoArchive => msg!("no apt source in /etc/apt is a Debian mirror; name a mirror with `--archive URL`"),
            Self::BadName { name } => msg!(
                "invalid lab name {name}: use 1 to 20 lower-case letters, digits and hyphens, and start with a letter",
                name = format!("{name:?}")
            ),
            Self::BadNodes { nodes } => msg!("a lab must have 1 to 9 nodes, not {nodes}"),
            Self::NoLab { name } => msg!("lab `{name}` does not exist; create it with `quorate lab up --name {name}`"),
            Self::NoNode { lab, node, nodes } => msg!("lab `{lab}` has no node `{node}`; its nodes are {nodes}"),
            Self::OtherShape { name, has, asked } => msg!(
                "lab `{name}` already exists with {has}, not {asked}; remove it first with `quorate lab down --name {name}`"
            ),
            Self::Locked { path } => {
                msg!("another lab command holds the lock {path}; wait until it has finished", path = path.display())
            }
            Self::NoUplink => msg!(
                "no network is free for the lab's uplink: this machine already has routes to 10.213.0.0/16, 172.29.0.0/16 and 198.19.0.0/16"
            ),
            Self::Program { what, command, status, output } => {
                with_output(msg!("{what} failed: `{command}` ({status})"), output)
            }
            Self::File { operation, path, source } => msg!("{failure}: {source}", failure = operation.failure(path)),
            Self::BadRecord { path, name, source } => msg!(
                "the lab's state file {path} is invalid ({source}); remove the lab with `quorate lab down --name {name}`",
                path = path.display()
            ),
            Self::Secrets(error) => msg!("could not generate the lab's secrets: {error}"),
            Self::SealBroken { path } => msg!(
                "{path} was modified after it was built, and existing labs use it; remove them with `quorate lab down --name NAME`, then run this command again to rebuild it",
                path = path.display()
            ),
            Self::NotUp { node, seconds, state, log, output } => with_output(
                msg!("{node} did not boot within {seconds} s: {state}; see its console log {log}", log = log.display()),
                output,
            ),
            Self::NotDown { lab, nodes, seconds } => msg!(
                "{nodes} did not shut down within {seconds} s; log in with `quorate lab ssh --name {lab} NODE` to find the cause"
            ),
            Self::StillRuns { name, nodes } => msg!(
                "cannot copy lab `{name}` while its hosts are running ({nodes}); shut them down with `quorate lab stop --name {name}`"
            ),
            Self::Exists { name } => msg!(
                "lab `{name}` already exists; choose another name, or remove it with `quorate lab down --name {name}`"
            ),
            Self::HasCopies { name, copies } => msg!(
                "lab `{name}` cannot be changed, because its copies {copies} share its files; remove them first with `quorate lab down --name NAME`"
            ),
            Self::NoServer { log, output } => with_output(
                msg!(
                    "the lab's package repository server does not respond; run `quorate lab up` again, or see its log {log}",
                    log = log.display()
                ),
                output,
            ),
            Self::Undead { name, pids, .. } => msg!(
                "processes of lab `{name}` did not exit after SIGKILL ({pids}); run `quorate lab down --name {name}` again"
            ),
            Self::StillMounted { path } => {
                msg!("{path} is still mounted; unmount it and run `quorate lab down` again", path = path.display())
            }
            Self::Relay { lab, host, port, source } => msg!(
                "could not connect to {host}:{port} in lab `{lab}` ({source}); check with `quorate lab ps --name {lab}` that the host is running"
            ),
        }
    }
}

impl_error!(Error);

/// Appends the last lines of a program's output to a message.
fn with_output(message: Message, output: &str) -> Message {
    if output.is_empty() {
        return message;
    }
    Message::lines([msg!("{message}; last output:"), Message::verbatim(format!("  {}", output.replace('\n', "\n  ")))])
}

/// A closure for `map_err` on file operations.
pub(super) fn file(operation: FileOperation, path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> Error {
    let path = path.into();
    move |source| Error::File { operation, path, source }
}
