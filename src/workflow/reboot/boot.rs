//! Reboots a host, waits for a new boot id, and takes the cluster lock on the host again.

use std::time::Duration;

use super::progress::BootState;
use crate::apply::ApplyError;
use crate::apply::poll::{Attempt, Pace, poll};
use crate::apply::run::Run;
use crate::apply::step::{failure, waiting_for};
use crate::cluster::NodeName;
use crate::health::Finding;
use crate::host::{Command, Host, HostError};
use crate::message::{Message, ToMessage, msg};

/// The pause between two attempts to connect.
pub(super) const PACE: Pace = Pace::Millis(2000);

/// The interval between progress messages.
pub(super) const REPORT: Duration = Duration::from_secs(15);

/// The additional pause after a rejected login. A booting host rejects logins for a while, but frequent failures can lock an account.
const LOGIN_PAUSE: Duration = Duration::from_secs(15);

/// Returns the condition of the wait for a host.
pub(super) fn booted(node: &NodeName) -> Message {
    msg!("{node} to boot")
}

/// Sends the reboot command. The shutdown may end the command or the connection before the result arrives.
pub(super) async fn request(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    let command = Command::new("reboot", msg!("rebooting the host"), "systemctl reboot");
    let sent = async {
        match host.run(&command).await {
            Ok(output) if (1..128).contains(&output.code) => {
                Err(ApplyError::Step(Box::new(failure(host, &command, &output))))
            }
            Ok(_) | Err(HostError::Lost { .. } | HostError::Timeout { .. }) => Ok(()),
            Err(error) => Err(ApplyError::Lost(error)),
        }
    };
    run.events.step(host.name.as_str(), command.step.clone(), sent).await
}

/// Waits until the host has another boot id than `before`, and is part of the run again.
pub(super) async fn wait(run: &Run<'_>, host: &Host, before: &str, seconds: u64) -> Result<(), ApplyError> {
    let until = booted(&host.name);
    let polling = poll(Duration::from_secs(seconds), PACE, async |timer| {
        let text = match rejoin(run, host, before).await {
            Ok(true) => return Ok(Attempt::Done(None)),
            Ok(false) => msg!("{node} has not shut down yet", node = host.name),
            Err(error @ (HostError::HostKeyChanged { .. } | HostError::HostKeyUnknown { .. })) => {
                return Err(ApplyError::Lost(error));
            }
            Err(error) => {
                if matches!(error, HostError::Authentication { .. } | HostError::Privilege { .. }) {
                    tokio::time::sleep(LOGIN_PAUSE).await;
                }
                error.to_message()
            }
        };
        let remedy = msg!("Check the host's console. If the host needs more time to boot, increase `--timeout`.");
        let missing = Finding::down("host.answers", &host.name, text).remedy(remedy);
        if timer.report_due(REPORT) {
            timer.report(run.events, &until, std::slice::from_ref(&missing));
        }
        Ok(Attempt::Pending(Some(missing)))
    });
    let waited = async {
        Box::pin(polling).await?.map_or(Ok(()), |missing| {
            Err(ApplyError::HealthWait {
                until: until.clone(),
                seconds,
                missing: vec![missing],
                journal: String::new(),
            })
        })
    };
    run.events.step("", waiting_for(&until), waited).await
}

/// Connects to the host, and uses that connection from now on if the host has rebooted. Returns whether it has.
async fn rejoin(run: &Run<'_>, host: &Host, before: &str) -> Result<bool, HostError> {
    let connection = host.connect_again().await?;
    let state = BootState::parse(&connection.run(&BootState::query().direct()).await?.text());
    if state.is_none_or(|state| state.boot_id == before || state.is_stopping) {
        return Ok(false);
    }
    run.fleet.rejoin(connection).await.map(|()| true)
}
