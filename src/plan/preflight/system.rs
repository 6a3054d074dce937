//! What the preflight says of a host's release, clock, kernel and sshd. Pure.

use crate::cluster::{Node, NodeRole, Os};
use crate::component::{self, KernelFault, PreflightHost};
use crate::health::{Finding, Level, Survey};
use crate::message::{Message, msg};
use crate::plan::HostView;
use crate::platform;

/// Returns the message for a host whose release is older than the oldest supported one of its distribution.
pub(super) fn too_old(survey: &Survey) -> Option<Message> {
    let os = survey.os.as_ref()?;
    let oldest = Os { version: platform::needed_release(os)?, ..os.clone() };
    Some(msg!(
        "{name} is too old: quorate needs release {release} or later",
        name = survey.os_name,
        release = oldest.release()
    ))
}

/// Reports a minor release that is too old. `os.supported` reports a major release that is.
pub(super) fn release(node: &Node, host: &HostView) -> Option<Finding> {
    const ID: &str = "os.release";
    let survey = host.survey.as_ref()?;
    platform::of(survey.os.as_ref()?).ok()?;
    let text = too_old(survey)?;
    // A cluster that is already installed there can still be changed.
    let is_installed = host.state.as_ref().is_some_and(|state| state.applied.is_some());
    let finding =
        if is_installed { Finding::degraded(ID, &node.name, text) } else { Finding::down(ID, &node.name, text) };
    Some(finding.remedy(msg!("Run `dnf upgrade` on the host and reboot it. Its systemd lacks `ExecCondition=`, which keeps a removed node from starting its services.")))
}

/// Whether anything keeps the clock right. `clock.offset` says how it is now, this how it will be.
pub(in crate::plan) fn clock(node: &Node, survey: &Survey) -> Finding {
    const ID: &str = "clock.service";
    match survey.timekeeper.as_deref() {
        Some("container") => Finding::ok(ID, &node.name, msg!("this container uses the clock of its host")),
        Some(service) => Finding::ok(ID, &node.name, msg!("{service} synchronizes the clock")),
        None => Finding::degraded(
            ID,
            &node.name,
            msg!("no time synchronization service is running, so the clock will drift"),
        )
        .remedy(msg!("Install chrony, or run `timedatectl set-ntp true`.")),
    }
}

/// Sessions of one connection that a run needs: one holds the lock, one asks for a switchover, one follows it.
const SESSIONS: u32 = 3;

/// Whether a run can do several things at once on the host.
pub(in crate::plan) fn sessions(node: &Node, survey: &Survey) -> Option<Finding> {
    const ID: &str = "ssh.sessions";
    let allowed = survey.sessions.filter(|allowed| *allowed < SESSIONS)?;
    let text = msg!(
        "sshd limits the sessions per connection to {allowed} (MaxSessions), but quorate needs {needed}",
        needed = SESSIONS
    );
    Some(Finding::down(ID, &node.name, text).remedy(PreflightHost::run_as_root(
        "sed -i 's/^ *MaxSessions.*/MaxSessions 4/I' /etc/ssh/sshd_config /etc/ssh/sshd_config.d/*.conf; systemctl reload ssh || systemctl reload sshd",
    )))
}

/// Settings of the kernel that any component suffers from, with one command that fixes them all.
pub(in crate::plan) fn kernel(host: &PreflightHost<'_>) -> Finding {
    const ID: &str = "kernel.settings";
    let checks = component::all()
        .filter(|component| host.node.runs(component.name))
        .filter_map(|component| component.host_checks);
    let faults: Vec<KernelFault> = checks.flat_map(|checks| checks.kernel_faults(host)).collect();
    if faults.is_empty() {
        let text = if host.node.has_role(NodeRole::Database) {
            msg!("the kernel settings are suitable for PostgreSQL")
        } else {
            msg!("the kernel settings are suitable for the node's roles")
        };
        return Finding::ok(ID, &host.node.name, text);
    }
    let level = if faults.iter().any(|fault| fault.fatal) { Level::Down } else { Level::Degraded };
    let (texts, lines): (Vec<Message>, Vec<String>) = faults.into_iter().map(|one| (one.text, one.line)).unzip();
    let command = format!("printf '%s\\n' {} >>/etc/sysctl.d/90-postgresql.conf; sysctl --system", lines.join(" "));
    Finding { level, ..Finding::ok(ID, &host.node.name, Message::clauses(texts)) }
        .remedy(PreflightHost::run_as_root(&command))
}
