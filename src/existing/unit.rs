//! What PostgreSQL gets from the old systemd unit: its environment, and the directives that an administrator has added.

use super::host::Records;
use super::{Leftover, LeftoverKind, is_listed};

/// The variables that systemd, a shell, `pg_ctl` or quorate's own unit sets. The reader of Patroni's configuration has `PATRONI_*`.
const VARIABLES: &str = "_ HOME LOGNAME USER SHELL PWD OLDPWD SHLVL TERM MAIL PATH LANG LANGUAGE LC_* INVOCATION_ID JOURNAL_STREAM \
    NOTIFY_SOCKET SYSTEMD_* MEMORY_PRESSURE_* WATCHDOG_* PIDFILE RUNTIME_DIRECTORY STATE_DIRECTORY LOGS_DIRECTORY PGDATA PGPORT \
    PGSYSCONFDIR PGLOCALEDIR PG_GRANDPARENT_PID PG_OOM_ADJUST_* MALLOC_ARENA_MAX PG_MALLOC_ARENA_MAX PYTHONUNBUFFERED PYTHONUTF8 \
    PATRONI_* PATRONICTL_CONFIG_FILE";

/// The directives that only start and stop the daemon, or that quorate's unit has too. The variables are read from the process.
const DIRECTIVES: &str = "Description Documentation After Before Wants Requires BindsTo PartOf WantedBy Alias ConditionPathExists \
    Type User Group ExecStart ExecReload ExecStop PIDFile KillMode KillSignal Timeout* Restart* StartLimit* Environment EnvironmentFile \
    WorkingDirectory Standard* Syslog* OOMScoreAdjust NotifyAccess";

/// The directories of a `PATH` that has only the system's programs.
const SYSTEM_PATH: &str =
    "/usr/local/sbin /usr/local/bin /usr/sbin /usr/bin /sbin /bin /snap/bin /usr/lib/postgresql/* /usr/pgsql-*";

/// The open files that quorate's unit allows.
const OPEN_FILES: u64 = 65536;

fn is_harmless(name: &str, value: &str) -> bool {
    match name {
        "LimitNOFILE" => value.parse().is_ok_and(|limit: u64| limit <= OPEN_FILES),
        "ExecStartPre" => ["softdog", "/dev/watchdog", "check-db-dir"].iter().any(|mark| value.contains(mark)),
        _ => value.is_empty() || is_listed(DIRECTIVES, name),
    }
}

pub(super) fn leftovers(process: &Records) -> Vec<Leftover> {
    let (unit, mut left) = (process.get("unit"), Vec::new());
    for (name, value) in process.environment() {
        let is_own_path = name == "PATH" && !value.split(':').all(|directory| is_listed(SYSTEM_PATH, directory));
        if is_own_path || !is_listed(VARIABLES, name) {
            left.push(Leftover::new(LeftoverKind::Variable, unit, name));
        }
    }
    // `systemctl cat` puts the path in a comment before each file. The files of packages are not the administrator's decision.
    let mut file = "";
    let text = process.get("unit_text").replace("\\\n", " ");
    for line in text.lines().map(str::trim) {
        if let Some(path) =
            line.strip_prefix("# ").filter(|path| path.starts_with('/') && path.contains("/systemd/system"))
        {
            file = path;
        } else if let Some((name, value)) = line.split_once('=').filter(|_| !line.starts_with(['#', ';']))
            && file.starts_with("/etc/")
            && !is_harmless(name.trim(), value.trim())
        {
            left.push(Leftover::new(LeftoverKind::Unit, file, name.trim()));
        }
    }
    left
}
