//! Stages and activates the files of a service, and starts or reloads its unit.

use std::time::Duration;

use super::error::ApplyError;
use super::run::Run;
use super::step::{failure, step};
use crate::cluster::ComponentName;
use crate::component::File;
use crate::host::{CHECK_FAILED, Command, Host, StagedFile, commit, discard, stage};
use crate::message::msg;
use crate::observe::Events;
use crate::plan::Part;

/// Reloads a unit and updates its marker file. The marker is timestamped before the reload, so a file that is written
/// later counts as not loaded. It is renamed into place after the reload, so the next run repeats a failed or
/// interrupted reload.
const RELOAD: &str = r#"
mark=/run/quorate/reloaded/$1
mkdir -p "${mark%/*}" && touch "$mark.new" && systemctl daemon-reload && systemctl reload "$1" && mv -f "$mark.new" "$mark""#;

const START: &str = include_str!("start.sh");

/// The time limit for stopping services. PostgreSQL's shutdown checkpoint can take long on slow disks.
pub(super) const STOP_LIMIT: Duration = Duration::from_secs(1500);

/// Returns the command that reloads a running unit.
pub(super) fn reload(unit: &str) -> Command {
    Command::new("reload", msg!("reloading {service}", service = unit.trim_end_matches(".service")), RELOAD).arg(unit)
}

/// Activates the files of a stopped service, then starts and enables it.
pub(super) async fn start(
    events: &Events,
    host: &Host,
    component: ComponentName,
    part: &Part,
) -> Result<(), ApplyError> {
    if !part.files.is_empty() {
        step(events, host, commit(part.files.iter().map(|file| file.path.clone()))).await?;
    }
    let title = msg!("starting {service}", service = component);
    step(events, host, Command::new("start", title, START).arg(component.unit())).await.map(drop)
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

#[cfg(test)]
mod tests {
    use super::RELOAD;

    #[test]
    fn only_a_reload_that_was_made_leaves_its_mark() {
        let folder = tempfile::tempdir().unwrap();
        let run = |systemctl: &str| {
            let script = RELOAD.replace("/run/quorate", folder.path().to_str().unwrap());
            let script = format!("systemctl() {{ {systemctl}; }}\n{script}");
            std::process::Command::new("sh").args(["-c", &script, "sh", "x.service"]).status().unwrap().success()
        };
        let mark = folder.path().join("reloaded/x.service");
        assert!(!run(r#"[ "$1" != reload ]"#) && !mark.exists(), "a refused reload counts as made");
        assert!(!run(r#"[ "$1" != reload ] || exit 1"#) && !mark.exists(), "a reload that was cut off counts as made");
        assert!(run("true") && mark.exists());
    }
}
