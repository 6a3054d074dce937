//! The failures of a package change that quorate can explain.

use super::failure::StepFailure;
use crate::cluster::exit;
use crate::message::{Message, ToMessage, msg};

/// A package change that failed for a known reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageFailure {
    pub(super) failure: StepFailure,
    pub(super) problem: PackageProblem,
    /// The exit code, which depends on the phase of the run.
    pub(super) exit: u8,
}

/// The reason for a [`PackageFailure`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PackageProblem {
    /// The transaction would upgrade OpenSSL to another release series without OpenSSH.
    NoOpenssh,
    /// The transaction broke sshd and was rolled back.
    RolledBack,
    /// A package needs a newer system library than the repositories have.
    LibraryTooOld,
    /// Python cannot import pyexpat.
    Expat,
    /// SSH logins fail, and the repair did not help. `rescue` is the command that uses the connection that was left open.
    NoLogin { reason: Message, rescue: Option<String> },
}

impl PackageFailure {
    pub(super) const fn new(failure: StepFailure, problem: PackageProblem) -> Self {
        Self { failure, problem, exit: exit::HALF_WAY }
    }

    /// Returns what to do next, one line each.
    pub(super) fn hints(&self) -> Vec<Message> {
        let host = &self.failure.host;
        let hint = match &self.problem {
            PackageProblem::NoOpenssh => msg!(
                "Make the current openssh packages available on {host}: remove their exclusion or version lock, or add them to the mirror. If you install from an offline bundle, create the bundle again. Then run the command again."
            ),
            PackageProblem::RolledBack => msg!(
                "The repositories have no OpenSSH that works with their system libraries. Update the mirror, and run `dnf upgrade` and `sshd -t` on one host while you stay logged in. Then run the command again."
            ),
            PackageProblem::LibraryTooOld => msg!(
                "The package was built for a newer minor release of the operating system; PGDG builds only for the latest ones. Update the hosts' mirror or remove their release lock (/etc/dnf/vars/releasever), or set `postgresql.repository` to a mirror that has packages for this minor release."
            ),
            PackageProblem::Expat => msg!(
                "Make the current expat package available on {host}, run `dnf upgrade expat` there, then run the command again."
            ),
            PackageProblem::NoLogin { rescue, .. } => {
                let access = match rescue {
                    Some(command) => msg!(
                        "Do not reboot {host}. quorate keeps its SSH connection open for one hour; log in through it with `{command}`."
                    ),
                    None => msg!("Log in to {host} on its console, or use an SSH session that is still open."),
                };
                let repair = msg!(
                    "Find the cause with `sshd -t` and in sshd's journal. Upgrade OpenSSH or downgrade the library that it rejects, and restart sshd. When a new login works, run the command again."
                );
                return vec![access, repair];
            }
        };
        vec![hint]
    }
}

impl ToMessage for PackageFailure {
    fn to_message(&self) -> Message {
        let StepFailure { host, step, .. } = &self.failure;
        match &self.problem {
            PackageProblem::NoOpenssh => msg!(
                "{host}: {step} would upgrade OpenSSL without OpenSSH, which can break SSH logins; the transaction was not run"
            ),
            PackageProblem::RolledBack => {
                msg!("{host}: sshd did not start after {step}, so the upgraded packages were rolled back")
            }
            PackageProblem::LibraryTooOld => {
                msg!("{host}: {step} failed: a package needs a newer system library than the host's repositories have")
            }
            PackageProblem::Expat => {
                msg!("{host}: Python cannot import pyexpat, which pip needs, and no upgrade of expat fixed it")
            }
            PackageProblem::NoLogin { reason, .. } => Message::lines([
                msg!(
                    "{host}: the SSH login test failed after {step}, and quorate could not repair SSH; no further host was upgraded"
                ),
                msg!("cause: {cause}", cause = reason),
            ]),
        }
    }
}
