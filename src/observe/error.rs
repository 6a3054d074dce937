//! Why a look gave nothing to go on with. Nothing was changed by then.

use std::collections::BTreeSet;

use crate::cluster::exit;
use crate::component::RenderError;
use crate::health::{Finding, Level};
use crate::host::HostError;
use crate::message::{Message, Phrase, ToMessage, impl_error, msg, phrase, plural};

/// What to do about a fault of quorate's own.
pub(crate) const REPORT: Phrase = phrase!("Report this as a bug in quorate, and include the command and its output.");

/// Why a look gave nothing to go on with.
#[derive(Debug)]
#[non_exhaustive]
pub enum ObserveError {
    /// Hosts that could not be asked.
    Hosts(Vec<HostError>),
    /// What the inventory says can't be rendered for these hosts.
    Render(RenderError),
    /// The cluster may not be installed or changed here.
    Refused(Vec<Finding>),
    /// The `certificates` secret is missing, and the cluster is not installed yet.
    NoCertificates,
    /// The `certificates` secret is missing, and the nodes have certificates.
    LostCertificates,
    /// The cluster runs without TLS, and the inventory does not say whether the `certificates` secret is meant to change that.
    OmittedTls,
    /// A site is new, and one of the two inventories does not set `tls`.
    OmittedSiteTls,
    /// An answer that nobody can read: our own fault.
    Unreadable(Message),
}

impl ToMessage for ObserveError {
    fn to_message(&self) -> Message {
        match self {
            Self::Hosts(errors) => {
                // A problem of the control machine is the same for every host.
                let mut errors: Vec<&HostError> = errors.iter().collect();
                errors.dedup();
                Message::lines(errors.into_iter().map(ToMessage::to_message))
            }
            Self::Render(error) => error.to_message(),
            Self::Refused(findings) => plural!(
                failed_checks(findings),
                "{count} preflight check failed; nothing was changed",
                "{count} preflight checks failed; nothing was changed"
            ),
            Self::NoCertificates => msg!("the secret `certificates` is missing, and a new cluster needs it for TLS"),
            Self::LostCertificates => msg!("the secret `certificates` is missing, but the cluster uses TLS"),
            Self::OmittedTls => msg!("the cluster runs without TLS, and the inventory does not set `tls`"),
            Self::OmittedSiteTls => msg!("a new site needs the key `tls` in the inventories of both sites"),
            Self::Unreadable(reason) => msg!("internal error: {reason}"),
        }
    }
}

impl_error!(ObserveError);

/// Counts the failed checks as the table of findings shows them: the same failure on several hosts is one line.
fn failed_checks(findings: &[Finding]) -> usize {
    let failed = findings.iter().filter(|finding| finding.level == Level::Down && finding.follows.is_none());
    let lines = failed.map(|finding| (finding.id, finding.text.english(), finding.remedy.english()));
    lines.collect::<BTreeSet<_>>().len().max(1)
}

impl From<RenderError> for ObserveError {
    fn from(error: RenderError) -> Self {
        Self::Render(error)
    }
}

impl From<HostError> for ObserveError {
    fn from(error: HostError) -> Self {
        Self::Hosts(vec![error])
    }
}

impl ObserveError {
    /// Returns the process's exit code: the table in `docs/reference/exit-codes.md`.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Render(_)
            | Self::NoCertificates
            | Self::LostCertificates
            | Self::OmittedTls
            | Self::OmittedSiteTls => exit::USAGE,
            Self::Hosts(errors) if errors.iter().any(HostError::is_unsupported_state) => exit::REFUSED,
            Self::Hosts(_) => exit::UNREACHABLE,
            Self::Refused(findings) if findings.iter().any(|one| one.id == "version.unknown") => exit::ARTIFACT,
            Self::Refused(_) => exit::REFUSED,
            Self::Unreadable(_) => exit::BUG,
        }
    }

    /// Returns what to do next, one line each.
    pub fn hints(&self) -> Vec<Message> {
        match self {
            Self::Hosts(errors) => {
                let mut hints: Vec<Message> = errors.iter().map(HostError::hint).collect();
                hints.dedup();
                hints
            }
            Self::Render(_) => vec![msg!("Correct the inventory, then test it with `quorate render -o DIR`.")],
            Self::Refused(_) => vec![msg!("Fix the problems listed above, then run `quorate check` again.")],
            Self::NoCertificates => vec![msg!(
                "Run `quorate secrets add` to generate the secret. To install a cluster without TLS, set `tls: off` in the inventory."
            )],
            Self::LostCertificates => vec![msg!(
                "Use the secrets file with which TLS was enabled, or run `quorate secrets recover` if it is lost. A newly generated secret would not match the certificates on the nodes."
            )],
            Self::OmittedTls => vec![msg!("Set `tls: off` to keep TLS off, or `tls: allow` to enable it.")],
            Self::OmittedSiteTls => vec![msg!(
                "Set the same mode in both, such as `tls: require`. `quorate plan` at the installed site shows whether its mode would change."
            )],
            Self::Unreadable(_) => vec![REPORT.to_message()],
        }
    }

    /// Returns what forbids going on, if that is the reason.
    pub fn findings(&self) -> &[Finding] {
        match self {
            Self::Refused(findings) => findings,
            _ => &[],
        }
    }
}
