//! Runs the commands that change packages, and verifies after each one that the host still accepts SSH logins.
//!
//! A command that only adds packages runs on all hosts at once. A command that replaces installed packages runs on one host at
//! a time, so a library that breaks sshd locks the user out of one host at most.

use std::time::Duration;

use tokio::sync::Mutex;

use super::proxy;
use crate::apply::error::ApplyError;
use crate::apply::failure::{FailureKind, StepFailure};
use crate::apply::packages_error::{PackageFailure, PackageProblem};
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::step::{failure, step};
use crate::component::Repository;
use crate::host::{Command, Host, HostError, Output};
use crate::message::{Message, ToMessage, msg};
use crate::observe::{Events, RunContext};
use crate::platform::Platform;

/// With this variable, a script exits with [`WOULD_REPLACE`] instead of replacing an installed package.
const ADD_ONLY: &str = "QUORATE_ADD_ONLY";

const WOULD_REPLACE: i32 = 80;

/// How long a new login may keep failing after a repair.
const LOGIN_LIMIT: Duration = Duration::from_secs(15);

/// Packages come over whatever line the site has.
pub(super) const PACKAGES_LIMIT: Duration = Duration::from_mins(30);

/// Serializes the commands that replace packages. It holds the SSH failure of a host, after which no other host may start.
#[derive(Default)]
pub(crate) struct UpgradeQueue(Mutex<Option<PackageFailure>>);

/// A command that may change packages.
pub(crate) struct PackageChange {
    pub(crate) command: Command,
    /// A command that installs or upgrades the packages in its arguments, which are still to be added.
    pub(crate) installer: Command,
}

impl PackageChange {
    /// Returns the title of the installer's step.
    pub(crate) fn repair_title() -> Message {
        msg!("upgrading OpenSSH, because sshd does not start")
    }
}

/// Returns a change whose packages come from the host's repositories.
pub(super) fn online(context: &RunContext<'_>, platform: &dyn Platform, command: Command) -> PackageChange {
    let installer = Command::new("install-packages", PackageChange::repair_title(), platform.install_script()).direct();
    PackageChange { command: proxy::with_proxy(context, command), installer: proxy::with_proxy(context, installer) }
}

/// Changes packages on a host, then tests SSH, also if the command failed.
pub(super) async fn change_packages(
    events: &Events,
    host: &Host,
    queue: &UpgradeQueue,
    change: PackageChange,
) -> Result<(), ApplyError> {
    let command = change.command.timeout(PACKAGES_LIMIT);
    let sshd_worked = sshd_complaint(host).await?.is_none();
    let mut turn = None;
    let changed = async {
        let mut output = host.run(&command.clone().variable(ADD_ONLY, "1")).await.map_err(ApplyError::Lost)?;
        if output.code == WOULD_REPLACE {
            if let Some(earlier) = turn.insert(queue.0.lock().await).clone() {
                return Err(earlier.into());
            }
            output = host.run(&command).await.map_err(ApplyError::Lost)?;
        }
        result(host, &command, &output)
    };
    let changed = events.step(host.name.as_str(), command.step.clone(), Box::pin(changed)).await;
    if matches!(changed, Err(ApplyError::Lost(_))) || turn.as_deref().is_some_and(Option::is_some) {
        return changed;
    }
    let rolled_back = match &changed {
        Err(ApplyError::Packages(failure)) if failure.problem == PackageProblem::RolledBack => Some(&**failure),
        _ => None,
    };
    let tested = async {
        if ssh_problem(host, sshd_worked).await?.is_none() {
            return Ok(());
        }
        // The repair replaces packages too.
        let turn = match &mut turn {
            Some(turn) => turn,
            none => none.insert(queue.0.lock().await),
        };
        // An upgrade of OpenSSH would undo the rollback.
        let installer = rolled_back.is_none().then_some(change.installer);
        let Some(reason) = repair_ssh(events, host, sshd_worked, installer).await? else { return Ok(()) };
        let said = changed.as_ref().err().and_then(ApplyError::detail).unwrap_or_default();
        let failure = StepFailure {
            host: host.name.to_string(),
            step: command.step.clone(),
            kind: FailureKind::Exit,
            code: 1,
            said,
        };
        let failure = PackageFailure::new(failure, PackageProblem::NoLogin { reason, rescue: host.keep_open() });
        **turn = Some(failure.clone());
        Err(ApplyError::from(failure))
    };
    events.step(host.name.as_str(), msg!("testing a new SSH login"), Box::pin(tested)).await?;
    if let (Some(failure), Some(turn)) = (rolled_back, &mut turn) {
        // The same transaction would break the next host, whose rollback might fail.
        **turn = Some(failure.clone());
    }
    changed
}

/// Upgrades OpenSSH if sshd does not start, and restarts sshd if it does not answer. Returns the problem that remains.
pub(super) async fn repair_ssh(
    events: &Events,
    host: &Host,
    sshd_worked: bool,
    installer: Option<Command>,
) -> Result<Option<Message>, ApplyError> {
    // The next test decides, whatever the result of a repair is.
    let attempt = async |command| match step(events, host, command).await {
        Ok(_) | Err(ApplyError::Step(_)) => Ok(()),
        Err(error) => Err(error),
    };
    if let Some(installer) = installer
        && sshd_worked
        && sshd_complaint(host).await?.is_some()
    {
        attempt(installer.arg("openssh-server").timeout(PACKAGES_LIMIT)).await?;
    }
    match sshd_complaint(host).await? {
        Some(complaint) if sshd_worked => return Ok(Some(complaint)),
        None if matches!(host.test_login().await, Err(HostError::Unreachable { .. })) => {
            let title = msg!("restarting sshd");
            attempt(Command::new("restart-sshd", title, include_str!("restart-sshd.sh"))).await?;
        }
        _ => {}
    }
    poll(LOGIN_LIMIT, Pace::Millis(2000), async |_| {
        let error = host.test_login().await.err();
        // Other errors are not retried: failed logins can lock an account.
        let retry = matches!(error, Some(HostError::Unreachable { .. }));
        Ok(Attempt::done_if(!retry, error.map(|error| error.to_message())))
    })
    .await
}

/// Returns the output of a failed `sshd -t`.
pub(super) async fn sshd_complaint(host: &Host) -> Result<Option<Message>, ApplyError> {
    let command = Command::new("test-sshd", msg!("running `sshd -t`"), include_str!("test-sshd.sh"));
    let output = host.run(&command).await.map_err(ApplyError::Lost)?;
    result(host, &command, &output)?;
    let said = output.text().split_whitespace().collect::<Vec<_>>().join(" ");
    Ok((!said.is_empty()).then(|| msg!("`sshd -t` failed: {said}")))
}

/// Returns why a user cannot log in now, or after the next restart of sshd. `sshd -t` counts only if it passed before the change:
/// the host may use another SSH server.
pub(super) async fn ssh_problem(host: &Host, sshd_worked: bool) -> Result<Option<Message>, ApplyError> {
    if sshd_worked && let Some(complaint) = sshd_complaint(host).await? {
        return Ok(Some(complaint));
    }
    Ok(host.test_login().await.err().map(|error| error.to_message()))
}

/// Converts the exit code of a package script; `rhel-transaction.sh` lists the codes.
fn result(host: &Host, command: &Command, output: &Output) -> Result<(), ApplyError> {
    if output.success() {
        return Ok(());
    }
    let failure = failure(host, command, output);
    Err(match known_problem(output.code) {
        Some(problem) => PackageFailure::new(failure, problem).into(),
        None => ApplyError::Step(Box::new(failure)),
    })
}

/// Returns the problem that a package script reports with an exit code.
pub(super) const fn known_problem(code: i32) -> Option<PackageProblem> {
    match code {
        81 => Some(PackageProblem::NoOpenssh),
        82 => Some(PackageProblem::RolledBack),
        83 => Some(PackageProblem::LibraryTooOld),
        84 => Some(PackageProblem::Expat),
        _ => None,
    }
}

/// Sets up an archive on a host, if the host has another one or none.
pub(super) async fn set_up_repository(
    context: &RunContext<'_>,
    events: &Events,
    host: &Host,
    platform: &dyn Platform,
    queue: &UpgradeQueue,
    archive: &Repository,
) -> Result<(), ApplyError> {
    let command =
        Command::new("add-repository", msg!("setting up {repository}", repository = archive.name), archive.script)
            .direct();
    change_packages(events, host, queue, online(context, platform, command.args(&archive.args))).await
}
