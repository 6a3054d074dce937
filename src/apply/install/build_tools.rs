//! Installs what a host needs to build programs: compilers and libraries, Python for the jobs, a download tool, and the build account.

use super::build_job;
use super::packages::{self, UpgradeQueue};
use crate::apply::error::ApplyError;
use crate::apply::job;
use crate::apply::packages_error::PackageFailure;
use crate::apply::step::step;
use crate::artifact::Recipe;
use crate::cluster::{Daemon, Facts, exit};
use crate::host::{Command, Host, HostError, Output};
use crate::message::{ToMessage, msg};
use crate::observe::{Events, RunContext};
use crate::platform;

const BUILD_ACCOUNT: &str = concat!(include_str!("made.sh"), include_str!("make-accounts.sh"));

/// Terminates the processes of the build account, because they could modify the next build.
const END_BUILDERS: &str = include_str!("end-builders.sh");

/// Prints the path of a download tool, if the host has one.
const DOWNLOADERS: &str = "for one in curl wget python3; do command -v $one && exit 0; done; exit 0";

/// Prepares a host for some builds.
pub(super) async fn build_packages(
    context: &RunContext<'_>,
    events: &Events,
    host: &Host,
    facts: &Facts,
    recipes: &[&Recipe],
    needs_downloader: bool,
    queue: &UpgradeQueue,
) -> Result<(), ApplyError> {
    let platform = platform::of_host(facts).map_err(|error| ApplyError::Bug(error.to_message()))?;
    let mut packages: Vec<String> = platform.archive_packages().iter().map(|&name| name.to_owned()).collect();
    for recipe in recipes {
        let daemon = Daemon::of(recipe.program.component);
        packages
            .extend(daemon.into_iter().flat_map(|daemon| platform.build_packages(daemon)).map(|&name| name.to_owned()));
    }
    if let Err(ApplyError::Lost(HostError::NoPython { .. } | HostError::NodeProgram { .. })) = job::list(host).await {
        // Jobs need the node program. Patroni's Python is recent enough on every platform.
        packages.extend(platform.runtime_packages(Daemon::Patroni).iter().map(|&name| name.to_owned()));
    }
    if needs_downloader {
        let find = Command::new("find-downloader", msg!("checking for a download tool"), DOWNLOADERS);
        if build_step(events, host, find).await?.text().trim().is_empty() {
            packages.push("curl".to_owned());
        }
    }
    packages.sort();
    packages.dedup();
    if !packages.is_empty() {
        let install =
            Command::new("install-packages", msg!("installing the build dependencies"), platform.install_script())
                .direct();
        packages::change_packages(events, host, queue, packages::online(context, platform, install.args(packages)))
            .await
            .map_err(as_build)?;
    }
    // A build that is still running must survive. The run that started it has terminated the other processes before.
    let is_building = build_job::remove_stale(host, recipes).await.map_err(as_build)?;
    let script = [BUILD_ACCOUNT, if is_building { "" } else { END_BUILDERS }].concat();
    let account = Command::new("make-accounts", msg!("creating the build account"), script);
    build_step(events, host, account.args(["quorate-build", "/nonexistent"])).await.map(drop)
}

/// Runs a step whose failure counts as a failed build: nothing was activated.
async fn build_step(events: &Events, host: &Host, command: Command) -> Result<Output, ApplyError> {
    step(events, host, command).await.map_err(as_build)
}

/// Converts the failure of a step into that of a build.
fn as_build(error: ApplyError) -> ApplyError {
    match error {
        ApplyError::Step(failure) => ApplyError::Build { failure },
        ApplyError::Packages(failure) => PackageFailure { exit: exit::BUILD, ..*failure }.into(),
        other => other,
    }
}
