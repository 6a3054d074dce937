//! Reinitializes a replica: Patroni replaces its data with a new copy of the leader's.

use std::time::Duration;

use crate::apply::error::ApplyError;
use crate::apply::poll::{Attempt, Pace, ensure_hosts_held, poll};
use crate::apply::run::Run;
use crate::apply::service::STOP_LIMIT;
use crate::apply::step::{step, waiting_for};
use crate::apply::wait::causes::FailureWatch;
use crate::apply::wait::progress::Progress;
use crate::apply::wait::{health, logs, rejoin, state};
use crate::apply::{call, client_hold};
use crate::cluster::{ComponentName, NodeName};
use crate::health::Finding;
use crate::host::Command;
use crate::message::msg;
use crate::observe::probe;
use crate::protocol::PatroniOperation;

/// How long the replica may go without copying, starting or replaying.
const STALL_LIMIT: Duration = Duration::from_secs(300);

/// Prints a path if a reinitialization started within the last day and was interrupted, unless its copy finished more
/// than 10 minutes ago. Argument: PostgreSQL's data directory.
const COPY_IN_PROGRESS: &str = r#"
mark=/run/quorate/copying
[ -n "$(find "$1/backup_manifest" "$1/backup_label.old" -newer "$mark" -mmin +10 2>/dev/null)" ] || find "$mark" -mmin -1440 2>/dev/null
true"#;

const MARK_COPY: &str = "mkdir -p /run/quorate && touch /run/quorate/copying";

/// While this file exists, `templates/patroni/copy` deletes the files of the previous data in the tablespace locations.
/// A scheduled rehearsal is stopped, because its copy occupies those locations and the disk.
const ALLOW_COPY: &str = "systemctl stop quorate-rehearsal.service 2>/dev/null; touch /run/quorate-reinit";

/// Reinitializes a replica, and waits until it streams.
pub(crate) async fn reinit(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    if health::current_leader(run).await? == *node {
        return Err(ApplyError::Moved(msg!("{node} has become the leader, so it was not reinitialized")));
    }
    let host = run.host(node)?;
    // If an interrupted run has started the copy, this run waits for that one.
    let folders = run.observation.hosts.get(node).map(|host| &host.folders);
    let data = folders.and_then(|folders| folders.get(&ComponentName::Postgresql)).cloned().unwrap_or_default();
    let command =
        Command::new("copy-begun", msg!("checking for a reinitialization in progress"), COPY_IN_PROGRESS).arg(data);
    let is_copying = member_field(run, node, "state").await.is_some_and(|state| state.starts_with("creating"));
    let begun = is_copying || !step(run.events, host, command).await?.text().trim().is_empty();
    let before = if begun { None } else { postmaster_start_time(run, node).await };
    step(
        run.events,
        host,
        Command::new("allow-copy", msg!("allowing the copy to replace tablespace files"), ALLOW_COPY)
            .timeout(STOP_LIMIT),
    )
    .await?;
    if !begun {
        let title = msg!("starting to copy the data from the leader");
        let start = call::patroni(run, node, title, PatroniOperation::Reinitialize, Duration::from_secs(60));
        Box::pin(client_hold::drained(run, node, start)).await?;
        let mark = Command::new("mark-copy", msg!("recording the start of the reinitialization"), MARK_COPY);
        step(run.events, host, mark).await?;
    }
    let copied = wait_for_copy(run, node, before.as_deref()).await;
    // The marker remains only if this run is interrupted.
    let unmark = Command::new(
        "unmark-copy",
        msg!("recording the end of the reinitialization"),
        "rm -f /run/quorate/copying /run/quorate-reinit",
    );
    copied.and(step(run.events, host, unmark).await.map(drop))
}

/// Waits until the replica streams from a server with another start time than `previous_start`. It fails when the copy stalls.
async fn wait_for_copy(run: &Run<'_>, node: &NodeName, previous_start: Option<&str>) -> Result<(), ApplyError> {
    let until = msg!("{node} to copy the data and start streaming");
    let is_this_node = |name: &str| name == node.as_str();
    let mut progress = Progress::new();
    let mut failures = FailureWatch::new();
    let unfinished = [Finding::degraded("patroni.replicas", node, msg!("the copy from the leader has not finished"))];
    let wait = async {
        let streams = poll(STALL_LIMIT, Pace::Millis(500), async |timer| {
            let state = state::query(run).await;
            // Patroni lists the previous server as streaming for a while.
            let restarted = postmaster_start_time(run, node).await.is_some_and(|start| Some(&*start) != previous_start);
            if restarted && (state.streaming.contains(node) || state.delayed.contains(node)) {
                return Ok(Attempt::Done(true));
            }
            ensure_hosts_held(run.fleet, &until)?;
            Box::pin(failures.check(run, &until, &unfinished)).await?;
            if progress.update(&state, |name| name == node) {
                timer.extend();
            }
            if timer.report_due(Duration::from_secs(15)) {
                timer.report(run.events, &until, &rejoin::failures(run, is_this_node).await);
            }
            state::wake_patroni(run, None).await;
            Ok(Attempt::Pending(false))
        });
        if streams.await? {
            return Ok(());
        }
        let mut missing = rejoin::failures(run, is_this_node).await;
        missing.extend_from_slice(&unfinished);
        let journal = logs::of_host(run.host(node)?, ComponentName::Patroni.as_str()).await;
        Err(ApplyError::HealthWait { until: until.clone(), seconds: STALL_LIMIT.as_secs(), missing, journal })
    };
    run.events.step(node.as_str(), waiting_for(&until), Box::pin(wait)).await
}

/// Returns the start time of a node's PostgreSQL, as its Patroni reports it.
async fn postmaster_start_time(run: &Run<'_>, node: &NodeName) -> Option<String> {
    member_field(run, node, "postmaster_start_time").await
}

/// Returns a field of the status that a node's Patroni reports.
async fn member_field(run: &Run<'_>, node: &NodeName, field: &str) -> Option<String> {
    let probes = probe::ask_one(run.context, run.fleet, node, false).await;
    let body = &probes.get(node)?.as_ref().ok()?.patroni.ok()?.body;
    body.get(field)?.as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::COPY_IN_PROGRESS;

    /// A copy that finished long ago is not continued.
    #[test]
    fn only_an_interrupted_copy_is_continued() {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().to_str().unwrap();
        let script = COPY_IN_PROGRESS.replace("/run/quorate", place);
        let begun = |setup: &str| {
            let script = format!("cd {place} && rm -f * && {setup}\n{script}");
            let output = Command::new("sh").args(["-c", &script, "sh", place]).output().unwrap();
            !output.stdout.is_empty()
        };
        assert!(!begun("true"), "no copy was started");
        assert!(begun("touch -d -2hours copying"), "the copy is running");
        assert!(begun("touch -d -2hours copying && touch backup_manifest"), "it has just ended");
        assert!(
            begun("touch -d -3hours backup_manifest && touch -d -2hours copying"),
            "the manifest belongs to the previous data"
        );
        assert!(!begun("touch -d -2hours copying && touch -d -1hour backup_manifest"), "it ended long ago");
        assert!(
            !begun("touch -d -2hours copying && touch -d -1hour backup_label.old"),
            "a copy from the backup repository ended long ago"
        );
        assert!(!begun("touch -d -2days copying"), "the marker has expired");
    }
}
