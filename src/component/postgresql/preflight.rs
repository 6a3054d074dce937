//! Whether a host's memory and kernel suit a database.

use crate::cluster::ParameterValue;
use crate::component::{KernelFault, PreflightHost};
use crate::health::Finding;
use crate::message::msg;

pub(super) fn memory(host: &PreflightHost<'_>) -> Finding {
    const ID: &str = "memory.shared_buffers";
    let memory = host.survey.memory_bytes;
    match host.parameter("shared_buffers").and_then(ParameterValue::bytes_of_pages) {
        Some(wanted) if wanted > memory / 10 * 6 => {
            let text = msg!(
                "shared_buffers ({wanted} MiB) is more than 60% of the host's memory ({memory} MiB)",
                wanted = wanted >> 20,
                memory = memory >> 20
            );
            Finding::down(ID, &host.node.name, text)
                .remedy(msg!("Set `shared_buffers` to about a quarter of the memory, or omit it so that quorate derives it from the node with the least memory."))
        }
        _ => Finding::ok(ID, &host.node.name, msg!("the host has {memory} MiB of memory", memory = memory >> 20)),
    }
}

/// Whether the shared memory of PostgreSQL stays while somebody logs in and out as `postgres`.
pub(super) fn shared_memory(host: &PreflightHost<'_>) -> Finding {
    const ID: &str = "host.ipc";
    match host.survey.removed_ipc {
        None => Finding::ok(ID, &host.node.name, msg!("systemd does not remove PostgreSQL's shared memory")),
        Some(id) => Finding::degraded(
            ID,
            &host.node.name,
            msg!("postgres is a login account (UID {id}), so systemd removes PostgreSQL's shared memory when that user logs out, and new connections then fail"),
        )
        .remedy(PreflightHost::run_as_root(
            "mkdir -p /etc/systemd/logind.conf.d && printf '[Login]\\nRemoveIPC=no\\n' >/etc/systemd/logind.conf.d/postgresql.conf && systemctl restart systemd-logind",
        )),
    }
}

/// Warns if a reboot would erase PostgreSQL's log.
pub(super) fn journal(host: &PreflightHost<'_>) -> Option<Finding> {
    let has_log_files = host
        .parameter("logging_collector")
        .is_some_and(|value| matches!(value.to_string().to_ascii_lowercase().as_str(), "on" | "true" | "yes" | "1"));
    (host.survey.volatile_journal && !has_log_files).then(|| {
        let text = msg!("the systemd journal is not persistent, so the logs of PostgreSQL and Patroni are lost at a reboot");
        Finding::degraded("host.journal", &host.node.name, text).remedy(PreflightHost::run_as_root(
            "mkdir -p /etc/systemd/journald.conf.d && printf '[Journal]\\nStorage=persistent\\n' >/etc/systemd/journald.conf.d/zz-persistent.conf && systemctl restart systemd-journald && journalctl --flush",
        ))
    })
}

/// Settings of the kernel that hurt a database, or keep it from starting.
pub(super) fn kernel(host: &PreflightHost<'_>) -> Vec<KernelFault> {
    let kernel = host.survey.kernel;
    let mut faults = Vec::new();
    if let Some(needed) = lacking_pages(host) {
        let there = kernel.huge_pages.unwrap_or_default();
        let text = msg!(
            "PostgreSQL would not start: huge_pages is on, but the reserved huge pages ({there}) cannot hold shared_buffers"
        );
        faults.push(KernelFault { text, line: format!("vm.nr_hugepages={needed}"), fatal: true });
    }
    if kernel.overcommit == Some(1) {
        let text = msg!("vm.overcommit_memory is 1, so the OOM killer may terminate PostgreSQL when memory runs out");
        let line = "vm.overcommit_memory=0".to_owned();
        faults.push(KernelFault { text, line, fatal: false });
    }
    faults
}

/// How many huge pages to have, where PostgreSQL is told to have no others and there are surely too few.
fn lacking_pages(host: &PreflightHost<'_>) -> Option<u64> {
    let on = match host.parameter("huge_pages")? {
        ParameterValue::Bool(on) => *on,
        ParameterValue::Text(text) => text.eq_ignore_ascii_case("on"),
        ParameterValue::Integer(_) | ParameterValue::Float(_) => false,
    };
    // Pages of another size than the kernel's own are not counted by the file that was read.
    if !on || host.parameter("huge_page_size").is_some() {
        return None;
    }
    let derived = || {
        let settings = &host.settings?["postgresql"]["parameters"]["shared_buffers"];
        ParameterValue::Text(settings.as_str()?.to_owned()).bytes_of_pages()
    };
    let buffers = host.parameter("shared_buffers").and_then(ParameterValue::bytes_of_pages).or_else(derived)?;
    let kernel = host.survey.kernel;
    let (size, there) = (kernel.huge_page_bytes.filter(|size| *size > 0)?, kernel.huge_pages?);
    // Beside the buffers there are their descriptors, the WAL's buffers and the locks.
    (there.saturating_mul(size) < buffers).then(|| (buffers + buffers / 32 + (64 << 20)).div_ceil(size))
}
