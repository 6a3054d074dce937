//! Whether all services run, which no component can say alone.

use std::collections::BTreeSet;

use crate::cluster::{Cluster, NodeName};
use crate::component::checks::logs;
use crate::component::{pgbackrest, store};
use crate::health::{Answers, DaemonFailure, FailureMode, Finding, QueryResult, UnfinishedWorkflow, age};
use crate::message::{Message, ToMessage, msg};

/// Judges the services of all nodes that answer; `silent` are those that do not.
pub(super) fn findings(cluster: &Cluster, answers: &Answers<'_>, silent: &BTreeSet<&NodeName>) -> Vec<Finding> {
    const ID: &str = "units";
    let (mut wrong, mut told) = (Vec::new(), Vec::new());
    // `apply` does without a host only where it is told to.
    let without = super::without(silent.iter().map(|name| name.as_str()));
    for (name, probe) in answers {
        let units = match &probe.units {
            QueryResult::Ok(units) => units,
            QueryResult::Error(error) => {
                let text = msg!("could not query systemd for the state of the services: {error}");
                wrong.push(
                    Finding::degraded(ID, name, text).remedy(msg!("Run `systemctl is-system-running` on the node.")),
                );
                continue;
            }
        };
        told.push(name.as_str());
        for (unit, state) in units {
            if state.active != "active" && state.is_held {
                let (text, remedy) = held(answers);
                let finding = Finding::degraded(ID, name, text).remedy(remedy);
                wrong.push(Finding { unit: Some(unit.clone()), ..finding });
            } else if state.active != "active" {
                let (text, remedy) =
                    not_running(name, unit, &state.active, logs::failure_of_unit(probe, unit), &without);
                let remedy = store::remedy_for_stopped(unit, cluster, answers).unwrap_or(remedy);
                let finding = Finding::degraded(ID, name, text).remedy(remedy);
                wrong.push(Finding { unit: Some(unit.clone()), ..finding });
            } else if state.enabled != "enabled" {
                let remedy = msg!("Run `quorate apply{without}`, or run `systemctl enable {unit}` on the node.");
                // It runs: nothing else follows from that.
                let text = msg!("{unit} is not enabled to start at boot");
                wrong.push(Finding::degraded(ID, name, text).with_faults([unit]).remedy(remedy));
            }
        }
    }
    if !wrong.is_empty() {
        return wrong;
    }
    vec![if told.is_empty() {
        Finding::degraded(ID, "cluster", msg!("no host reported the state of its services"))
    } else {
        Finding::ok(ID, "cluster", msg!("all services are running and enabled on {nodes}", nodes = told.join(", ")))
    }]
}

/// Returns the text and the hint for a Patroni that a workflow keeps stopped.
fn held(answers: &Answers<'_>) -> (Message, Message) {
    let records = answers.values().filter_map(|probe| probe.workflow.ok()?.as_ref());
    match UnfinishedWorkflow::newest(records).filter(UnfinishedWorkflow::is_upgrade) {
        Some(upgrade) if upgrade.awaits_finish() => (
            msg!(
                "this node keeps the data of the previous major version for `quorate upgrade --major --undo`, so it serves no clients and cannot be promoted"
            ),
            crate::plan::Unfinished::of(&upgrade).hint,
        ),
        Some(upgrade) => (msg!("a major upgrade keeps Patroni stopped"), crate::plan::Unfinished::of(&upgrade).hint),
        None => (msg!("a restore in place keeps Patroni stopped"), pgbackrest::FINISH_RESTORE.to_message()),
    }
}

/// Returns the text and the hint for a unit that is not running.
fn not_running(
    node: &NodeName,
    unit: &str,
    state: &str,
    failure: Option<&DaemonFailure>,
    without: &str,
) -> (Message, Message) {
    let service = unit.trim_end_matches(".service");
    let last_resort = msg!(
        "Run `quorate apply{without}` to start the service. To see why it stopped, run `journalctl -u {service} -n 50 --no-pager` on the node."
    );
    let Some(DaemonFailure { service, kind, quote, .. }) = failure else {
        return (msg!("{unit} is not running ({state})"), last_resort);
    };
    if *kind == FailureMode::Stopped {
        let age = age(quote.age_ms / 1000);
        let text = msg!("{unit} is not running ({state}): it was stopped on request {age} ago");
        return (text, msg!("Run `quorate apply{without}` to start the service."));
    }
    let start = msg!("If the service then stays down, run `quorate apply{without}`.");
    let remedy = logs::hint(*service, node, quote).map_or(last_resort, |hint| Message::sentences([hint, start]));
    (msg!("{unit} is not running ({state}): {line}", line = quote.line), remedy)
}
