//! Reads the journal of a unit, which an error shows after a timeout.

use crate::apply::run::Run;
use crate::cluster::ComponentName;
use crate::host::{Command, Host};
use crate::message::msg;

/// Returns the last lines of a unit's journal on every host that runs it.
pub(crate) async fn of_all_hosts(run: &Run<'_>, unit: &str) -> String {
    if unit.is_empty() {
        return String::new();
    }
    let mut text = String::new();
    let role = ComponentName::ALL.into_iter().find(|name| name.as_str() == unit).and_then(ComponentName::role);
    let runs_it = |host: &Host| role.is_none_or(|role| run.context.cluster.has_role(&host.name, role));
    for (name, answer) in run.fleet.ask_some(|host| runs_it(host).then(|| last_lines(unit))).await {
        for line in answer.map_or_default(|output| output.text()).lines() {
            text.extend([name.as_str(), " ", unit, ": ", line, "\n"]);
        }
    }
    text
}

/// Returns the last lines of a unit's journal on one host, or nothing if the host does not respond.
pub(crate) async fn of_host(host: &Host, unit: &str) -> String {
    host.run(&last_lines(unit)).await.map_or_default(|output| output.text())
}

fn last_lines(unit: &str) -> Command {
    let script = r#"journalctl -u "$1" -n 12 --no-pager -o cat 2>/dev/null || systemctl status --no-pager -n 12 "$1""#;
    Command::new("log", msg!("reading the service log"), script).arg(unit)
}
