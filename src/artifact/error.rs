//! Why an artifact can't be had. All of these end a run with exit code 7 before anything was changed.

use std::path::PathBuf;

use crate::message::{Message, Phrase, ToMessage, impl_error, msg};

/// An artifact that can't be had.
#[derive(Debug)]
#[non_exhaustive]
pub enum ArtifactError {
    /// The catalogue has no such thing.
    Unknown {
        /// The component.
        component: String,
        /// The version asked for.
        version: String,
        /// Source or release.
        method: String,
        /// The versions that are there, separated by commas; empty if there are none.
        known: String,
    },
    /// Every address failed.
    Unreachable {
        /// The file.
        file: String,
        /// What each address answered.
        reasons: Message,
    },
    /// The bytes are not the pinned ones.
    Checksum {
        /// The file.
        file: String,
        /// Where it came from.
        from: String,
        /// The apparent type of the file, such as a web page.
        looks: Option<Phrase>,
        /// The pinned sum.
        wanted: String,
        /// The sum of what came.
        got: String,
    },
    /// A host that was to download could not.
    Host {
        /// The host.
        host: String,
        /// The file.
        file: String,
        /// What it said.
        said: String,
    },
    /// An archive of the cache, or of a bundle, that must not be unpacked.
    Archive {
        /// The archive.
        path: PathBuf,
        /// What is wrong with it; an entry is named.
        problem: Message,
    },
    /// A proxy that can't be used. Its address may hold a login, so it is not shown.
    Proxy {
        /// Whether it is set by an environment variable, and not by `artifacts.proxy`.
        from_environment: bool,
    },
    /// The file that `artifacts.ca` names contains no certificate.
    NoCertificate {
        /// The path.
        path: PathBuf,
    },
    /// The cache on this machine, or a file of it that the inventory names, can't be used.
    Store {
        /// The path.
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// A file that was named can't be read or written.
    File {
        /// The path.
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// Packages could not be fetched on the host that a bundle is made on.
    Fetch {
        /// The host.
        host: String,
        /// The last lines that its package manager said.
        said: String,
    },
    /// A bundle is not as it was written.
    Bundle {
        /// The bundle.
        file: PathBuf,
        /// The entry.
        entry: Message,
        /// What is wrong with it.
        reason: Message,
    },
    /// A later release of quorate wrote a bundle in a newer format.
    NewerBundle {
        /// The bundle.
        file: PathBuf,
        /// Its format version.
        format: String,
        /// The version of quorate that wrote it.
        writer: String,
    },
    /// A bundle's signature is missing, another's, or can't be made.
    Signature {
        /// The bundle, or the key.
        file: PathBuf,
        /// Why.
        reason: Message,
    },
    /// A bundle is for something else, or has not all that is needed.
    Unfit {
        /// The bundle.
        file: PathBuf,
        /// What it lacks.
        reasons: Vec<Message>,
    },
    /// A bundle has the version that is asked for alone, and the hosts have to go to another one first.
    OnTheWay {
        /// The bundle.
        file: PathBuf,
        /// The component.
        component: String,
        /// The version to go to first.
        first: String,
        /// The version that is asked for.
        then: String,
    },
}

impl ToMessage for ArtifactError {
    fn to_message(&self) -> Message {
        match self {
            Self::Unknown { component, version, method, known } if known.is_empty() => {
                msg!("{component} {version} ({method}) is not in the catalog of pinned downloads with known checksums")
            }
            Self::Unknown { component, version, method, known } => {
                msg!(
                    "{component} {version} ({method}) is not in the catalog of pinned downloads with known checksums; available versions: {known}"
                )
            }
            Self::Unreachable { file, reasons } => msg!("could not download {file}: {reasons}"),
            Self::Checksum { file, from, looks, wanted, got } => {
                let mismatch = msg!("checksum mismatch for {file} from {from}: expected SHA-256 {wanted}, got {got}");
                let looks = looks.map_or_default(|looks| looks.to_message());
                Message::clauses([mismatch, looks, msg!("nothing was unpacked")])
            }
            Self::Host { host, file, said } => msg!("{host} could not download {file}: {said}"),
            Self::Archive { path, problem } => {
                msg!("archive {path} was rejected and not copied to any host: {problem}", path = path.display())
            }
            Self::Proxy { from_environment: true } => {
                msg!("the proxy set in the environment is not a valid HTTP or HTTPS proxy URL")
            }
            Self::Proxy { from_environment: false } => msg!("`artifacts.proxy` is not a valid HTTP or HTTPS proxy URL"),
            Self::NoCertificate { path } => msg!("CA file {path} contains no certificate", path = path.display()),
            Self::Store { path, source } | Self::File { path, source } => {
                msg!("could not access {path}: {source}", path = path.display())
            }
            Self::Fetch { host, said } => msg!("could not download the packages on {host}: {said}"),
            Self::Bundle { file, entry, reason } => {
                msg!("invalid bundle {file}: {entry}: {reason}", file = file.display())
            }
            Self::NewerBundle { file, format, writer } => msg!(
                "quorate {writer} wrote the bundle {file} in format {format}, which this version of quorate cannot read",
                file = file.display()
            ),
            Self::Signature { file, reason } => msg!("{file}: {reason}", file = file.display()),
            Self::Unfit { file, reasons } => msg!(
                "bundle {file} does not match this cluster: {reasons}; nothing was changed",
                file = file.display(),
                reasons = Message::clauses(reasons.iter().cloned())
            ),
            Self::OnTheWay { file, component, first, then } => msg!(
                "bundle {file} cannot be applied yet: {component} must be upgraded to {first} before {then}; nothing was changed",
                file = file.display()
            ),
        }
    }
}

impl_error!(ArtifactError);

impl ArtifactError {
    /// What to do about it.
    pub fn hint(&self) -> Message {
        match self {
            Self::Unknown { .. } => {
                msg!(
                    "Choose a version from quorate's download catalog, set `install: package`, or pin the checksum of your own version in the inventory. See docs/guides/downloads.md."
                )
            }
            Self::Unreachable { .. } => {
                msg!(
                    "Put the file in a local directory and set `artifacts.folder` to it. Alternatively, configure a mirror (`artifacts.mirror`), a proxy (`artifacts.proxy`, `artifacts.proxy_login`) or your company's CA certificate (`artifacts.ca`). See docs/guides/downloads.md."
                )
            }
            Self::Checksum { .. } => {
                msg!(
                    "The file was altered in transit, or the source provides a different file, such as an error page. Inspect the file at its source before you try another mirror."
                )
            }
            Self::Host { .. } => {
                msg!(
                    "Configure a proxy (`artifacts.proxy`) or mirrors (`artifacts.mirror`, `artifacts.go_proxy`) for the hosts. Alternatively, set `artifacts.via` to `operator`, so that the control machine downloads everything except Go modules."
                )
            }
            Self::Archive { path, .. } => {
                msg!(
                    "Check which users can write to quorate's cache directory, then delete the archive with `rm {path}`. The next run builds it again.",
                    path = path.display()
                )
            }
            Self::Proxy { .. } => msg!("Write the proxy as `http://HOST:PORT`."),
            Self::NoCertificate { .. } => {
                msg!("Set `artifacts.ca` to a file that contains certificates in PEM format.")
            }
            Self::Store { .. } => {
                msg!(
                    "Make sure that the files named under `artifacts` are readable, and that the cache ($XDG_CACHE_HOME/quorate or ~/.cache/quorate) is writable and has free space."
                )
            }
            Self::File { .. } => msg!(
                "Check the path and its permissions. An input file must be readable, and the directory of an output file must be writable."
            ),
            Self::Fetch { .. } => {
                msg!(
                    "The host that builds an offline bundle must be able to reach its package repositories. Use `--on DESTINATION` to choose another host with the same operating system."
                )
            }
            Self::Bundle { .. } => {
                msg!(
                    "The offline bundle was damaged or altered in transit. Copy it again, then compare the ID printed by `quorate bundle verify` with the ID printed by `quorate bundle create`."
                )
            }
            Self::NewerBundle { writer, .. } => {
                msg!("Use quorate {writer} or later, or create the bundle again with this version of quorate.")
            }
            Self::Signature { .. } => {
                msg!(
                    "Sign a bundle with `quorate bundle create -o FILE --sign KEY`. Specify the trusted signer with `--allowed-signers FILE --signer NAME`; see ALLOWED SIGNERS in ssh-keygen(1)."
                )
            }
            Self::Unfit { .. } => {
                msg!(
                    "Create a new offline bundle with `quorate bundle create -o FILE`. Use this inventory, this version of quorate, and a host with the same operating system as the nodes."
                )
            }
            Self::OnTheWay { component, first, .. } => {
                msg!(
                    "Set `{component}.version` to {first} in the inventory, then create and apply a bundle for it. Afterward, revert that setting and apply this bundle."
                )
            }
        }
    }
}
