//! Stages and activates the files of a service, and starts or reloads its unit.

use std::time::Duration;

use super::call;
use super::error::ApplyError;
use super::run::Run;
use super::step::{failure, step};
use crate::cluster::ComponentName;
use crate::component::File;
use crate::host::{CHECK_FAILED, Call, Host, StagedFile, commit, discard, stage};
use crate::message::msg;
use crate::observe::Events;
use crate::plan::FileChanges;
use crate::protocol::{Request, UnitAction};

/// The time limit for stopping services. PostgreSQL's shutdown checkpoint can take long on slow disks.
pub(crate) const STOP_LIMIT: Duration = Duration::from_mins(25);

/// Returns the call that performs an action on a service's unit.
pub(crate) fn control(service: ComponentName, action: UnitAction) -> Call {
    let title = match action {
        UnitAction::Reload => msg!("reloading {service}"),
        UnitAction::Restart => msg!("restarting {service}"),
        UnitAction::Stop | UnitAction::Suspend => msg!("stopping {service}"),
        UnitAction::Enable | UnitAction::Start | UnitAction::StartInBackground | UnitAction::Resume => {
            msg!("starting {service}")
        }
    };
    Call::new(title, Request::Systemd { unit: service.unit(), action })
}

/// Activates the files of a stopped service, then starts and enables it.
pub(super) async fn start(
    events: &Events,
    host: &Host,
    component: ComponentName,
    part: &FileChanges,
) -> Result<(), ApplyError> {
    if !part.files.is_empty() {
        step(events, host, commit(part.files.iter().map(|file| file.path.clone()))).await?;
    }
    call::perform(events, host, control(component, UnitAction::Enable)).await
}

/// Stages and validates files on a host. A rejected file is [`ApplyError::Check`], which tells the user that nothing
/// was activated; a caller that has already activated something must convert it.
pub(super) async fn stage_files(events: &Events, host: &Host, files: &[File]) -> Result<(), ApplyError> {
    if files.is_empty() {
        return Ok(());
    }
    let candidates: Vec<StagedFile> = files.iter().map(staged_file).collect();
    let command = stage(&candidates);
    let title = command.step.clone();
    events
        .step(host.name.as_str(), title, async {
            let output = host.run(&command).await.map_err(ApplyError::Lost)?;
            match output.code {
                0 => Ok(()),
                CHECK_FAILED => Err(ApplyError::Check(Box::new(failure(host, &command, &output)))),
                _ => Err(ApplyError::Step(Box::new(failure(host, &command, &output)))),
            }
        })
        .await
}

/// Puts the damaged certificates and keys that the inventory has not changed back in place, before anything restarts or is validated. A
/// running service reads them again when it reconnects, and a validation reads those that its candidate names.
pub(super) async fn restore_damaged_certificates(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    let Some(view) = run.observation.hosts.get(&host.name) else { return Ok(()) };
    let mut files = run.node_plan(host).files;
    files.retain(|file| {
        view.damaged(&file.path).is_some() && view.intact_sum(&file.path) == Some(&file.content.sha256())
    });
    files.retain(|file| matches!(file.path.rsplit_once('.'), Some((_, "pem" | "key"))));
    if files.is_empty() {
        return Ok(());
    }
    let candidates: Vec<StagedFile> =
        files.iter().map(|file| StagedFile { check: None, ..staged_file(file) }).collect();
    step(run.events, host, stage(&candidates)).await?;
    step(run.events, host, commit(files.into_iter().map(|file| file.path))).await.map(drop)
}

/// Deletes the staged files that were not activated.
pub(super) async fn discard_staged_files(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    let paths: Vec<String> = run.node_plan(host).files.into_iter().map(|file| file.path).collect();
    host.run(&discard(paths)).await.map(drop).map_err(ApplyError::Lost)
}

fn staged_file(file: &File) -> StagedFile {
    StagedFile {
        path: file.path.clone(),
        owner: file.owner.clone(),
        group: file.group.clone(),
        mode: file.mode,
        bytes: file.content.expose().as_bytes().to_vec(),
        sha256: file.content.sha256(),
        check: file.check.as_ref().map(|check| check.argv.clone()),
        check_user: file.check.as_ref().and_then(|check| check.user.clone()),
        keep_name: file.check.as_ref().is_some_and(|check| check.keep_name),
    }
}
