//! What `up` and `down` tell while they work; whoever called them decides how it is shown.

use std::path::PathBuf;
use std::time::Duration;

use quorate::message::{Message, ToMessage, msg};

/// One thing that happened.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// Packages that this machine misses are being installed.
    Installing {
        /// Their names.
        packages: Vec<String>,
    },
    /// Another lab command is building an image; this one waits for it.
    WaitingForImage,
    /// An image or a repository is not as it was built; it is built anew.
    SealBroken {
        /// What it is.
        kind: String,
    },
    /// A base image is being built.
    BuildingImage {
        /// The Debian release, or what it is made to look like.
        suite: String,
        /// Where its packages come from.
        archive: String,
    },
    /// The archive has no such suite (or it is broken); the image is built without it.
    SuiteLeftOut {
        /// The suite.
        suite: String,
    },
    /// The base image is there.
    ImageBuilt {
        /// The Debian release.
        suite: String,
        /// How long it took.
        took: Duration,
    },
    /// The package repository is being built.
    BuildingRepository {
        /// For hosts that look like this.
        like: String,
    },
    /// The package repository is there.
    RepositoryBuilt {
        /// For hosts that look like this.
        like: String,
        /// How long it took.
        took: Duration,
    },
    /// uutils coreutils and sudo-rs are being compiled.
    BuildingTools,
    /// uutils coreutils and sudo-rs are compiled.
    ToolsBuilt {
        /// How long it took.
        took: Duration,
    },
    /// A host's start.
    Booting {
        /// The node.
        node: String,
    },
    /// A host answers over ssh and its systemd has finished.
    HostReady {
        /// The node.
        node: String,
        /// `running` or `degraded`.
        state: String,
        /// Since this command found or started it.
        took: Duration,
    },
    /// The lab is up.
    Ready {
        /// Its folder.
        folder: PathBuf,
        /// Whether anything had to be done.
        changed: bool,
        /// The whole command.
        took: Duration,
    },
    /// A host was shut down.
    HostDown {
        /// The node.
        node: String,
        /// Since it was told to.
        took: Duration,
    },
    /// No host runs.
    AlreadyDown {
        /// The lab's name.
        name: String,
    },
    /// A lab is there as a copy of another; its hosts don't run yet.
    Copied {
        /// The lab that was copied.
        from: String,
        /// The copy.
        to: String,
    },
    /// A part of the lab was removed.
    Removed {
        /// What it was.
        what: Message,
    },
    /// There was nothing to remove.
    NothingThere {
        /// The lab's name.
        name: String,
    },
}

impl ToMessage for Event {
    fn to_message(&self) -> Message {
        let seconds = |took: &Duration| format!("{:.1}", took.as_secs_f64());
        match self {
            Self::Installing { packages } => {
                msg!("installing missing packages on this machine: {packages}", packages = packages.join(" "))
            }
            Self::WaitingForImage => msg!("waiting for another lab command that is building an image or a repository"),
            Self::SealBroken { kind } => msg!("rebuilding the cached {kind}, because it was modified"),
            Self::BuildingImage { suite, archive } => {
                msg!("building the {suite} image from {archive} (only once; takes about a minute)")
            }
            Self::SuiteLeftOut { suite } => {
                msg!("the mirror does not provide {suite}-updates or {suite}-security; continuing without them")
            }
            Self::ImageBuilt { suite, took } => msg!("{suite} image built in {seconds} s", seconds = seconds(took)),
            Self::BuildingRepository { like } => {
                msg!("building the {like} package repository (only once; takes about a minute)")
            }
            Self::RepositoryBuilt { like, took } => {
                msg!("{like} package repository built in {seconds} s", seconds = seconds(took))
            }
            Self::BuildingTools => {
                msg!("compiling uutils coreutils and sudo-rs with cargo (only once; takes several minutes)")
            }
            Self::ToolsBuilt { took } => {
                msg!("uutils coreutils and sudo-rs compiled in {seconds} s", seconds = seconds(took))
            }
            Self::Booting { node } => msg!("{node}: booting"),
            Self::HostReady { node, state, took } => {
                msg!("{node}: {state}, accepts SSH connections ({seconds} s)", seconds = seconds(took))
            }
            Self::Ready { folder, changed: true, took } => msg!(
                "the lab in {directory} is up ({seconds} s)",
                directory = folder.display(),
                seconds = seconds(took)
            ),
            Self::Ready { folder, changed: false, took } => msg!(
                "the lab in {directory} was up already ({seconds} s)",
                directory = folder.display(),
                seconds = seconds(took)
            ),
            Self::HostDown { node, took } => msg!("{node}: down ({seconds} s)", seconds = seconds(took)),
            Self::AlreadyDown { name } => msg!("no host of lab `{name}` is running: nothing to shut down"),
            Self::Copied { from, to } => {
                msg!("copied lab `{from}` to `{to}`; boot the copy with `quorate lab up --name {to}`")
            }
            Self::Removed { what } => msg!("removed {resource}", resource = what),
            Self::NothingThere { name } => msg!("lab `{name}` does not exist: nothing to remove"),
        }
    }
}
