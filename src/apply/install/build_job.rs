//! The job that builds one program on a host, as an unprivileged user, in a temporary directory.

use std::time::Duration;

use super::proxy;
use crate::apply::error::ApplyError;
use crate::apply::job::{self, Job};
use crate::artifact::{ArtifactError, Recipe};
use crate::cluster::sha256;
use crate::host::{Command, Host};
use crate::message::{Message, msg};
use crate::observe::{Event, Events, RunContext, millis};
use crate::protocol::{JobProgress, JobState, JobStatus};

/// A build fails when the size of its directory has not changed for this long. One compiler run takes seconds.
const STALL_LIMIT: Duration = Duration::from_mins(15);

const NAME_PREFIX: &str = "build-";

/// The exit code of [`BUILD`] for a failed download.
pub(super) const NOT_FETCHED: i32 = 97;

pub(super) const BUILD: &str = concat!(include_str!("archive.sh"), include_str!("build.sh"));

pub(super) const FETCH: &str = include_str!("fetch.sh");

const REPORT_INTERVAL: Duration = Duration::from_secs(30);

/// One input of a recipe.
pub(super) enum Ingredient {
    /// A text that is embedded in quorate.
    Own(Vec<u8>),
    /// Downloaded and verified on this machine.
    File(Vec<u8>),
    /// The checksum, name and URLs of a file that the build host downloads.
    Order(String),
}

impl Ingredient {
    /// Returns its kind for `build.sh`, and its bytes.
    fn word(&self) -> (&'static str, &[u8]) {
        match self {
            Self::Own(bytes) => ("own", bytes),
            Self::File(bytes) => ("file", bytes),
            Self::Order(text) => ("order", text.as_bytes()),
        }
    }
}

fn name(recipe: &Recipe) -> String {
    format!("{NAME_PREFIX}{}-{}", recipe.program.component, recipe.program.version)
}

/// Returns the job's key. It omits the version of OpenSSL, which the interrupted run may have upgraded with the build tools.
fn key(recipe: &Recipe) -> String {
    sha256([recipe.key_without_openssl(), &recipe.program.root, BUILD, FETCH].join("\0").as_bytes())
}

/// Returns whether a job is building this recipe, or has built it. A failed build is repeated, because its cause may have been fixed.
pub(super) fn is_reusable(job: &JobStatus, recipe: &Recipe) -> bool {
    job.name == name(recipe) && job.key == key(recipe) && matches!(job.state, JobState::Running | JobState::Succeeded)
}

/// Removes the builds of earlier runs that this run cannot reuse. Returns whether one of the others is still running. The caller holds
/// the host's build lock, so no other run is waiting for these builds.
pub(super) async fn remove_stale(host: &Host, recipes: &[&Recipe]) -> Result<bool, ApplyError> {
    let mut any_running = false;
    for job in job::list(host).await?.iter().filter(|job| job.name.starts_with(NAME_PREFIX)) {
        if recipes.iter().any(|recipe| is_reusable(job, recipe)) {
            any_running |= job.state == JobState::Running;
        } else {
            job::forget(host, &job.name).await?;
        }
    }
    Ok(any_running)
}

/// Removes a build's job and its copy of the archive.
pub(super) async fn forget(host: &Host, recipe: &Recipe) -> Result<(), ApplyError> {
    job::forget(host, &name(recipe)).await
}

/// Builds a program or attaches to its build, and returns the archive.
pub(super) async fn build(
    context: &RunContext<'_>,
    events: &Events,
    host: &Host,
    recipe: &Recipe,
    inputs: Vec<Ingredient>,
) -> Result<Vec<u8>, ApplyError> {
    let program = &recipe.program;
    let title = msg!("building {program} {version}", program = program.component, version = program.version);
    let mut command = Command::new("build", title.clone(), BUILD).timeout(STALL_LIMIT).args([
        program.version.to_string(),
        program.root.clone(),
        recipe.system.clone(),
        program.interpreter.clone().unwrap_or_default(),
        FETCH.len().to_string(),
        recipe.script.len().to_string(),
    ]);
    let mut stdin = [FETCH, recipe.script].concat().into_bytes();
    for input in inputs {
        let (word, bytes) = input.word();
        command = command.arg(format!("{word}:{}", bytes.len()));
        stdin.extend_from_slice(bytes);
    }
    let command = proxy::with_proxy(context, command.stdin(stdin));
    let job = Job { name: name(recipe), key: key(recipe), command, keeps_processes: false };
    let mut reported = Duration::ZERO;
    let report = |progress: &JobProgress, elapsed: Duration| {
        if elapsed > reported + REPORT_INTERVAL {
            reported = elapsed;
            let until = msg!("the job {name} on {host}", name = job.name, host = host.name);
            events.send(Event::Waiting { until, missing: vec![describe(progress)], ms: millis(elapsed) });
        }
    };
    events.step(host.name.as_str(), title, Box::pin(job.run(events, host, report))).await.map_err(|error| match error {
        ApplyError::Step(failure) if failure.code == NOT_FETCHED => {
            let file = match recipe.inputs.first() {
                Some(input) => input.file.clone(),
                None => format!("{} {}", program.component, program.version),
            };
            ArtifactError::Host { host: failure.host, file, said: failure.said.trim().replace('\n', "; ") }.into()
        }
        ApplyError::Step(failure) => ApplyError::Build { failure },
        other => other,
    })
}

/// Describes a progress report of `build.sh`.
fn describe(progress: &JobProgress) -> Message {
    let Some(megabytes) = progress.bytes_done.map(|bytes| bytes.div_ceil(1_000_000)) else {
        return msg!("the build is starting");
    };
    if progress.phase == "download" {
        msg!("{megabytes} MB downloaded")
    } else {
        msg!("the build has written {megabytes} MB")
    }
}
