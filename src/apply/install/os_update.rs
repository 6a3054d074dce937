//! Installs the updates of a host's operating system as a job, without the packages of PostgreSQL and the cluster's services.

use super::packages::{self, PACKAGES_LIMIT, PackageChange};
use super::{proxy, upgrade};
use crate::apply::error::ApplyError;
use crate::apply::failure::{FailureKind, StepFailure};
use crate::apply::job::{self, Job};
use crate::apply::packages_error::{PackageFailure, PackageProblem};
use crate::apply::run::Run;
use crate::host::{Command, Host};
use crate::message::msg;
use crate::platform::{self, Platform};
use crate::protocol::JobState;

const JOB: &str = "os-update";

/// Installs the updates if they are `wanted`. It waits for an update that an interrupted run has started in any case, because the host
/// must not reboot during it. Returns whether an update ran.
pub(crate) async fn update(run: &Run<'_>, host: &Host, wanted: bool) -> Result<bool, ApplyError> {
    let earlier = job::status(host, JOB).await?;
    let is_running = earlier.as_ref().is_some_and(|status| status.state == JobState::Running);
    // The result of a finished job may be weeks old.
    if earlier.is_some() && !is_running {
        job::forget(host, JOB).await?;
    }
    if !wanted && !is_running {
        return Ok(false);
    }
    let (platform, _) = upgrade::server_package(run.observation, host)?;
    let title = msg!("installing the operating system updates");
    let command = Command::new("os-update", title, platform.os_update_script());
    let command = command.args(excluded_packages(run, host, platform)).timeout(PACKAGES_LIMIT);
    let change = packages::online(run.context, platform, command);
    proxy::with_certificates(run.context, run.events, &[host], install(run, host, change)).await?;
    Ok(true)
}

/// Returns the packages that `quorate upgrade` or the inventory controls. The host need not have all of them.
fn excluded_packages(run: &Run<'_>, host: &Host, platform: &dyn Platform) -> Vec<String> {
    let major = run.observation.hosts.get(&host.name).map_or(0, |view| view.postgresql);
    let mut names = platform.postgresql_packages(major);
    names.extend(run.observation.desired.extensions.iter().flat_map(|extension| extension.packages.clone()));
    let daemons = platform::packaged(run.context.cluster).flat_map(|daemon| platform.daemon_packages(daemon));
    names.extend(daemons.map(|name| (*name).to_owned()));
    names
}

/// Runs the job, then tests SSH, also if the job failed.
async fn install(run: &Run<'_>, host: &Host, change: PackageChange) -> Result<(), ApplyError> {
    let (events, title) = (run.events, change.command.step.clone());
    let sshd_worked = packages::sshd_complaint(host).await?.is_none();
    let job = Job { name: JOB.to_owned(), key: JOB.to_owned(), command: change.command, keeps_processes: false };
    let updated = match events.step(host.name.as_str(), title.clone(), Box::pin(job.run(events, host, |_, _| {}))).await
    {
        Ok(_) => Ok(()),
        Err(ApplyError::Step(failure)) => Err(*failure),
        // The job may still be running.
        Err(error) => return Err(error),
    };
    let problem = updated.as_ref().err().and_then(|failure| packages::known_problem(failure.code));
    // An upgrade of OpenSSH would undo the rollback.
    let installer = (problem != Some(PackageProblem::RolledBack)).then_some(change.installer);
    let tested = async {
        if packages::ssh_problem(host, sshd_worked).await?.is_none() {
            return Ok(());
        }
        let Some(reason) = packages::repair_ssh(events, host, sshd_worked, installer).await? else { return Ok(()) };
        let said = updated.as_ref().err().map_or_default(|failure| failure.said.clone());
        let failure = StepFailure { host: host.name.to_string(), step: title, kind: FailureKind::Exit, code: 1, said };
        Err(ApplyError::from(PackageFailure::new(
            failure,
            PackageProblem::NoLogin { reason, rescue: host.keep_open() },
        )))
    };
    events.step(host.name.as_str(), msg!("testing a new SSH login"), Box::pin(tested)).await?;
    match (updated, problem) {
        (Ok(()), _) => job::forget(host, JOB).await,
        (Err(failure), Some(problem)) => Err(PackageFailure::new(failure, problem).into()),
        (Err(failure), None) => Err(ApplyError::Step(Box::new(failure))),
    }
}
