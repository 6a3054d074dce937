//! The state that exit codes 2 to 8 promise to leave unchanged: the files in use, Patroni's settings, and the running services.

use std::collections::BTreeMap;

use super::hosts;
use crate::change::stage::Stage;
use crate::harness::Lab;

const FILES: &str = "find /etc/etcd /etc/patroni /etc/haproxy /etc/keepalived /etc/pgbackrest /etc/pgbouncer-r? /etc/systemd/system \
    -type f -exec sha256sum {} + 2>/dev/null; true";
const SETTINGS: &str = "timeout 3 etcdctl get /service/lab/config --print-value-only";
const UNITS: &str =
    "systemctl show -p Id,SubState,InvocationID,NRestarts etcd patroni haproxy pgbouncer-rw pgbouncer-ro keepalived";

/// The state of the hosts that responded.
pub(super) struct Fingerprint {
    /// The lines of `sha256sum`, by host.
    files: BTreeMap<String, String>,
    settings: Option<String>,
    /// By host and unit. It has only the units that are not starting or stopping.
    units: BTreeMap<(String, String), Unit>,
}

#[derive(Debug, PartialEq, Eq)]
struct Unit {
    /// The id of its last start, and whether it is running.
    invocation: (String, String),
    /// How often systemd has started it again after a crash.
    restarts: u32,
}

impl Fingerprint {
    pub(super) fn take(stage: &Stage) -> Self {
        let lab = stage.lab();
        let on_hosts =
            |script| hosts::names(stage).into_iter().filter_map(move |host| Some((output(lab, &host, script)?, host)));
        let units = |(shown, host): (String, String)| -> Vec<_> {
            shown.split("\n\n").filter_map(parse_unit).map(|(name, unit)| ((host.clone(), name), unit)).collect()
        };
        Self {
            files: on_hosts(FILES).map(|(sums, host)| (host, sums)).collect(),
            settings: hosts::with_role(stage, "etcd").iter().find_map(|host| output(lab, host, SETTINGS)),
            units: on_hosts(UNITS).flat_map(units).collect(),
        }
    }

    /// Stops comparing the services, because a fault may start or stop them.
    pub(super) fn ignore_services(&mut self) {
        self.units.clear();
    }

    /// Describes the differences from a later state.
    pub(super) fn differences(&self, later: &Self) -> Vec<String> {
        let mut differences = Vec::new();
        for (host, before, after) in
            self.files.iter().filter_map(|(host, sums)| Some((host, sums, later.files.get(host)?)))
        {
            let changed =
                before.lines().chain(after.lines()).filter(|line| !(before.contains(line) && after.contains(line)));
            differences.extend(changed.map(|line| format!("{host}: {line}")));
        }
        if let (Some(before), Some(after)) = (&self.settings, &later.settings)
            && before != after
        {
            differences.push(format!("Patroni's settings have changed from {before} to {after}"));
        }
        for (key, before) in &self.units {
            if later
                .units
                .get(key)
                .is_some_and(|after| after.invocation != before.invocation && after.restarts <= before.restarts)
            {
                differences.push(format!("{}: {} was started or stopped", key.0, key.1));
            }
        }
        differences
    }
}

fn output(lab: &Lab, host: &str, script: &str) -> Option<String> {
    Some(lab.root(host, script)).filter(|run| run.code == 0).map(|run| run.out)
}

fn parse_unit(shown: &str) -> Option<(String, Unit)> {
    let field =
        |name: &str| shown.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).map(str::to_owned);
    let state = field("SubState").filter(|state| ["running", "dead"].contains(&state.as_str()))?;
    Some((
        field("Id")?,
        Unit { invocation: (field("InvocationID")?, state), restarts: field("NRestarts")?.parse().ok()? },
    ))
}

#[test]
fn only_a_restart_after_a_crash_is_no_difference() {
    let state = |sum: &str, state: &str, invocation: u32, restarts: u32| {
        let shown = format!("NRestarts={restarts}\nId=etcd.service\nSubState={state}\nInvocationID={invocation}");
        Fingerprint {
            files: [("db01".to_owned(), format!("{sum}  /etc/etcd/etcd.conf"))].into(),
            settings: None,
            units: parse_unit(&shown).map(|(name, unit)| (("db01".to_owned(), name), unit)).into_iter().collect(),
        }
    };
    let count = |later| state("a", "running", 1, 1).differences(&later).len();
    assert_eq!(count(state("a", "running", 1, 1)), 0);
    assert_eq!(count(state("a", "running", 2, 2)), 0);
    assert_eq!(count(state("a", "running", 2, 0)), 1);
    assert_eq!(count(state("a", "dead", 1, 1)), 1);
    assert_eq!(count(state("b", "running", 1, 1)), 2);
}
