//! Why a run stopped, and what state it left behind.

use super::failure::StepFailure;
use super::packages_error::{PackageFailure, PackageProblem};
use crate::artifact::ArtifactError;
use crate::cluster::{NodeName, exit};
use crate::component::RenderError;
use crate::component::checks::logs;
use crate::health::Finding;
use crate::host::{HostError, RUN_AGAIN};
use crate::message::{Message, ToMessage, impl_error, msg};
use crate::observe::{ObserveError, REPORT};
use crate::protocol::Notice;

/// Why a run stopped.
#[derive(Debug)]
#[non_exhaustive]
pub enum ApplyError {
    /// The hosts could not be observed, or a preflight check failed; nothing was changed.
    Observe(ObserveError),
    /// The host cannot create a bundle for this cluster; nothing was changed.
    Unsuited(Message),
    /// A download or the cache failed; nothing was activated.
    Artifact(ArtifactError),
    /// A build, or the installation of its tools, failed; nothing was activated.
    Build {
        /// Where and how it failed.
        failure: Box<StepFailure>,
    },
    /// A program does not run on a host, or its archive is invalid; nothing was activated.
    Unfit(Box<StepFailure>),
    /// A built archive must not be unpacked; nothing was activated.
    Archive {
        /// The program and its version.
        program: String,
        /// The build host.
        host: String,
        /// The problem, with the name of the archive entry.
        problem: Message,
    },
    /// A file failed validation; nothing was activated.
    Check(Box<StepFailure>),
    /// A node cannot use the new settings of the backup repository; nothing was activated.
    Repository(NodeName, Box<Notice>),
    /// A step failed after the first change.
    Step(Box<StepFailure>),
    /// A package change failed for a known reason, or broke SSH.
    Packages(Box<PackageFailure>),
    /// A host was lost after the first change.
    Lost(HostError),
    /// A wait timed out, or ended early because a daemon keeps failing.
    HealthWait {
        /// The awaited condition. It completes "waiting for".
        until: Message,
        /// The time limit, or the time until the wait ended early.
        seconds: u64,
        /// The findings that were still failing.
        missing: Vec<Finding>,
        /// The last lines of the journals concerned.
        journal: String,
    },
    /// These findings name the blocked connections of new nodes. The firewalls were changed, but no service was started there.
    Blocked(Vec<Finding>),
    /// Maintenance mode was not disabled, because of these findings.
    StillPaused(Vec<Finding>),
    /// A known defect of a service prevents a change.
    ServiceDefect {
        /// The symptom, with the name of the host.
        problem: Message,
        /// How to avoid the defect.
        hint: Message,
    },
    /// Another run has the lock; nothing was changed.
    Locked(HostError),
    /// The plan is out of date; nothing was changed.
    Stale(Message),
    /// The state of the cluster changed during the run, and the remaining actions would affect clients more than was
    /// approved.
    Moved(Message),
    /// The plan was not approved; nothing was changed.
    NotApproved(Message),
    /// The plan hides a loss of data, and could not be confirmed; nothing was changed.
    HidesLoss {
        /// What would be created empty.
        losses: Message,
        /// How to get the data back.
        hint: Message,
    },
    /// The user declined at the prompt.
    Declined,
    /// The passwords of all internal roles would change without `--rotate-secrets`; nothing was changed.
    OtherSecrets,
    /// The plan removes these kinds of protection without `--remove-protection`; nothing was changed.
    RemovesProtection(Message),
    /// A signal stopped the run between two actions.
    Stopped(u8),
    /// A change failed and was rolled back.
    RolledBack {
        /// The action that failed.
        action: String,
        /// Where it was rolled back: a list of nodes, or the dynamic configuration.
        place: Message,
        /// Why it failed.
        cause: Box<ApplyError>,
    },
    /// A change failed, and so did its rollback.
    RollbackFailed {
        /// The action that failed.
        action: String,
        /// Where it was to be rolled back.
        place: Message,
        /// Why it failed.
        cause: Box<ApplyError>,
        /// Why the rollback failed.
        again: Box<ApplyError>,
    },
    /// A change of all hosts was interrupted, and their timers complete it.
    LeftToHosts {
        /// What the hosts do.
        outcome: Message,
        /// Why the run could not complete it.
        cause: Box<ApplyError>,
    },
    /// A bug in quorate.
    Bug(Message),
}

impl ToMessage for ApplyError {
    fn to_message(&self) -> Message {
        let not_activated = |error: Message| msg!("{error}; no service was started or reconfigured");
        let unchanged = |error: Message| msg!("{error}; nothing was changed");
        let because = |error: Message, cause: &Self| Message::lines([error, msg!("cause: {cause}")]);
        match self {
            Self::Observe(error) => error.to_message(),
            Self::Unsuited(reason) => unchanged(reason.clone()),
            Self::Artifact(error) => error.to_message(),
            Self::Build { failure } | Self::Unfit(failure) => not_activated(failure.to_message()),
            Self::Archive { program, host, problem } => {
                not_activated(msg!("the archive of {program} that was built on {host} is unsafe to unpack: {problem}"))
            }
            Self::Check(failure) => {
                not_activated(msg!("{host}: the new configuration failed validation", host = failure.host))
            }
            Self::Repository(node, notice) => {
                not_activated(msg!("{object}: {change}", object = node, change = notice.to_message()))
            }
            Self::Step(failure) => failure.to_message(),
            Self::Packages(failure) => failure.to_message(),
            Self::Lost(error) | Self::Locked(error) => error.to_message(),
            Self::HealthWait { until, seconds, missing, .. } if missing.iter().any(logs::is_persistent) => {
                msg!("stopped waiting for {until} after {seconds} s, because a service keeps failing")
            }
            Self::HealthWait { until, seconds, .. } => msg!("timed out after {seconds} s waiting for {until}"),
            Self::Blocked(_) => {
                msg!("connections between the nodes are blocked, so no service was started on a new node")
            }
            Self::StillPaused(_) => msg!("could not disable maintenance mode safely"),
            Self::ServiceDefect { problem, .. } => problem.clone(),
            Self::Stale(reason) => unchanged(msg!("the plan is out of date: {reason}")),
            Self::Moved(reason) => msg!("{reason}; the actions completed so far remain in effect"),
            Self::NotApproved(reason) | Self::HidesLoss { losses: reason, .. } => {
                unchanged(msg!("not approved: {reason}"))
            }
            Self::Declined => unchanged(msg!("canceled at the prompt")),
            Self::OtherSecrets => {
                unchanged(msg!("refusing to change the passwords of all of the cluster's internal roles at once"))
            }
            Self::RemovesProtection(kinds) => unchanged(msg!("refusing to remove protection ({kinds})")),
            Self::Stopped(_) => msg!("stopped by a signal; no action was left half done"),
            Self::RolledBack { action, place, cause } => because(
                msg!("{action} failed and was rolled back ({place}); the remaining actions were not run"),
                cause,
            ),
            Self::RollbackFailed { action, place, cause, again } => Message::lines([
                msg!("{action} failed, and the rollback ({place}) also failed: {again}"),
                msg!("original cause: {cause}"),
            ]),
            Self::LeftToHosts { outcome, cause } => Message::lines([cause.to_message(), outcome.clone()]),
            Self::Bug(reason) => msg!("internal error: {reason}"),
        }
    }
}

impl_error!(ApplyError);

impl From<ObserveError> for ApplyError {
    fn from(error: ObserveError) -> Self {
        Self::Observe(error)
    }
}

impl From<ArtifactError> for ApplyError {
    fn from(error: ArtifactError) -> Self {
        Self::Artifact(error)
    }
}

impl From<RenderError> for ApplyError {
    fn from(error: RenderError) -> Self {
        ObserveError::from(error).into()
    }
}

impl ApplyError {
    /// A step was planned for a node that the run has no connection to.
    pub(crate) fn not_connected(node: &NodeName) -> Self {
        Self::Bug(msg!("there is no SSH connection to {node}"))
    }

    /// The cluster is no longer in the state for which the plan was approved.
    pub(crate) fn changed_since_planning() -> Self {
        Self::Stale(msg!("the cluster changed after the plan was made"))
    }

    /// The process's exit code: the table in `docs/reference/exit-codes.md`.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Observe(error) => error.exit_code(),
            Self::NotApproved(_)
            | Self::HidesLoss { .. }
            | Self::Declined
            | Self::OtherSecrets
            | Self::RemovesProtection(_)
            | Self::Unsuited(_) => exit::REFUSED,
            Self::Locked(_) | Self::Stale(_) => exit::LOCKED,
            Self::Artifact(_) => exit::ARTIFACT,
            Self::Build { .. } | Self::Unfit(_) | Self::Archive { .. } | Self::Check(_) | Self::Repository(..) => {
                exit::BUILD
            }
            Self::Step(_)
            | Self::Lost(_)
            | Self::HealthWait { .. }
            | Self::Blocked(_)
            | Self::StillPaused(_)
            | Self::ServiceDefect { .. }
            | Self::LeftToHosts { .. }
            | Self::Moved(_) => exit::HALF_WAY,
            Self::Packages(failure) => failure.exit,
            Self::Stopped(code) => *code,
            Self::RolledBack { .. } => exit::ROLLED_BACK,
            Self::RollbackFailed { .. } => exit::DOWN,
            Self::Bug(_) => exit::BUG,
        }
    }

    /// What to do next, one line each.
    pub fn hints(&self) -> Vec<Message> {
        let hint = match self {
            Self::Observe(error) => return error.hints(),
            Self::Packages(failure) => return failure.hints(),
            Self::Declined => return Vec::new(),
            Self::Repository(_, notice) => {
                notice.hint().unwrap_or_else(|| msg!("Correct `backup.repository`, then run `quorate apply` again."))
            }
            Self::Unsuited(_) => msg!(
                "Use `--on DESTINATION` to choose a host with the same operating system and architecture as the nodes."
            ),
            Self::Artifact(error) => error.hint(),
            Self::Build { .. } => msg!("Fix the cause of the build failure, then run `quorate apply` again."),
            Self::Unfit(_) => msg!(
                "Either the program does not run on this host, or its archive was modified. Check that all hosts run the same operating system release, then run `quorate apply` again."
            ),
            Self::Archive { .. } => msg!(
                "The build produced content that quorate's build script does not create. Check whether the build host is compromised before you use it again."
            ),
            Self::Check(_) => msg!(
                "The configuration files in use are unchanged. Correct the inventory or the template, then run `quorate apply` again."
            ),
            Self::Moved(_) => {
                msg!("Run `quorate apply` again to plan the remaining actions for the current state of the cluster.")
            }
            Self::Stopped(_) => RUN_AGAIN.to_message(),
            Self::Step(_) | Self::Lost(_) | Self::HealthWait { .. } | Self::LeftToHosts { .. } => msg!(
                "Fix the cause, then run `quorate apply` again. It checks the hosts and performs the remaining actions."
            ),
            Self::Blocked(_) => msg!(
                "Open the connections, then run `quorate apply` again. If you are sure that they are open, add `--ignore net.connections`."
            ),
            Self::StillPaused(_) => msg!("Fix the cause, then run `quorate resume`."),
            Self::ServiceDefect { hint, .. } | Self::HidesLoss { hint, .. } => hint.clone(),
            Self::RolledBack { cause, .. } if matches!(**cause, Self::ServiceDefect { .. }) => return cause.hints(),
            Self::Locked(error) => error.hint(),
            Self::Stale(_) => msg!("Run `quorate plan` to review the current plan, then apply that plan."),
            Self::NotApproved(_) => {
                msg!(
                    "Review the changes with `quorate plan`, then approve them with `--yes`, and limit their impact with `--max-impact CLASS`."
                )
            }
            Self::OtherSecrets => msg!(
                "This is probably not the secrets file that the cluster was installed with. Use the original secrets file, or run `quorate secrets recover` if it is lost. To change the passwords intentionally, add `--rotate-secrets`."
            ),
            Self::RemovesProtection(_) => msg!(
                "Check that this is the current inventory of the cluster. To remove the protection intentionally, add `--remove-protection`."
            ),
            Self::RolledBack { .. } => msg!(
                "Fix the cause in the inventory, then run `quorate apply` again. Actions that completed before the failure remain in effect."
            ),
            Self::RollbackFailed { .. } => msg!(
                "Run `quorate verify` to see the current problems. Previous versions of files that could not be restored are in /var/lib/quorate/undo on the host."
            ),
            Self::Bug(_) => REPORT.to_message(),
        };
        vec![hint]
    }

    /// Returns the findings that caused the error, if any.
    pub fn findings(&self) -> &[Finding] {
        match self {
            Self::Observe(error) => error.findings(),
            Self::HealthWait { missing: findings, .. } | Self::StillPaused(findings) | Self::Blocked(findings) => {
                findings
            }
            Self::RolledBack { cause, .. } => cause.findings(),
            Self::RollbackFailed { again, .. } => again.findings(),
            _ => &[],
        }
    }

    /// Returns the untranslated output of the failed script, or the last lines of the services' logs.
    pub fn detail(&self) -> Option<String> {
        match self {
            Self::Build { failure } | Self::Unfit(failure) | Self::Check(failure) | Self::Step(failure) => {
                Some(failure.said.clone())
            }
            Self::Packages(packages) => Some(packages.failure.said.clone()).filter(|said| !said.is_empty()),
            Self::HealthWait { journal, .. } => Some(journal.clone()),
            Self::RolledBack { cause, .. } | Self::RollbackFailed { cause, .. } | Self::LeftToHosts { cause, .. } => {
                cause.detail().map(|detail| detail.trim_end().to_owned())
            }
            _ => None,
        }
    }
}

impl From<PackageFailure> for ApplyError {
    fn from(failure: PackageFailure) -> Self {
        Self::Packages(Box::new(failure))
    }
}

/// Returns the first error, but a host that cannot be logged in to comes before all others: its hint must reach the user.
pub(super) fn most_urgent(errors: impl IntoIterator<Item = ApplyError>) -> Option<ApplyError> {
    let is_lockout = |error: &ApplyError| matches!(error, ApplyError::Packages(failure) if matches!(failure.problem, PackageProblem::NoLogin { .. }));
    errors.into_iter().min_by_key(|error| !is_lockout(error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apply::FailureKind;
    use crate::message::Language;

    fn failed(kind: FailureKind, code: i32) -> ApplyError {
        let (host, step, said) = ("db01".to_owned(), msg!("restarting PostgreSQL"), "raw output".to_owned());
        ApplyError::Step(Box::new(StepFailure { host, step, kind, code, said }))
    }

    #[test]
    fn only_an_exit_code_is_called_one() {
        for (kind, code, text) in [
            (FailureKind::Exit, 1, "db01: restarting PostgreSQL failed with exit code 1"),
            (FailureKind::Http, 503, "db01: restarting PostgreSQL failed with HTTP status 503"),
            (FailureKind::InvalidHba, 0, "db01: PostgreSQL rejected the new pg_hba.conf"),
        ] {
            assert_eq!(failed(kind, code).to_string(), text);
        }
    }

    #[test]
    fn the_cause_of_a_rollback_is_translated_and_the_detail_is_raw_output() {
        let (action, place) = ("db01/patroni/reload".to_owned(), Message::verbatim("db01"));
        let error = ApplyError::RolledBack { action, place, cause: Box::new(failed(FailureKind::Exit, 1)) };
        let text = error.to_message().translate(Language::Japanese);
        assert_eq!(text.lines().nth(1), Some("原因: db01: 「PostgreSQL の再起動」が終了コード 1 で失敗しました"));
        assert_eq!(error.detail().as_deref(), Some("raw output"));
    }
}
