//! Whether all services run, which no component can say alone.

use std::collections::BTreeSet;

use crate::cluster::{Cluster, NodeName};
use crate::component::store;
use crate::health::{Answers, Finding, Told};

/// Judges the services of all nodes that answer; `silent` are those that do not.
pub(super) fn findings(cluster: &Cluster, answers: &Answers<'_>, silent: &BTreeSet<&NodeName>) -> Vec<Finding> {
    const ID: &str = "units";
    let (mut wrong, mut told) = (Vec::new(), Vec::new());
    // `apply` does without a host only where it is told to.
    let without = super::without(silent.iter().map(|name| name.as_str()));
    for (name, probe) in answers {
        let units = match &probe.units {
            Told::Ok(units) => units,
            Told::Error(error) => {
                let text = format!("systemd does not say which services run: {error}");
                wrong.push(Finding::degraded(ID, name, text).remedy("on the node: `systemctl is-system-running`"));
                continue;
            }
        };
        told.push(name.as_str());
        for (unit, state) in units {
            if state.active != "active" {
                let service = unit.trim_end_matches(".service");
                let remedy = format!(
                    "`quorate apply{without}` starts it; on the node, `journalctl -u {service} -n 50 --no-pager` says why it ended"
                );
                let remedy = store::remedy_for_stopped(unit, cluster, answers).unwrap_or(remedy);
                let finding = Finding::degraded(ID, name, format!("{unit} is {}", state.active)).remedy(remedy);
                wrong.push(Finding { unit: Some(unit.clone()), ..finding });
            } else if state.enabled != "enabled" {
                let remedy =
                    format!("`quorate apply{without}` does that; by hand, on the node: `systemctl enable {unit}`");
                // It runs: nothing else follows from that.
                wrong.push(Finding::degraded(ID, name, format!("{unit} does not start at boot")).remedy(remedy));
            }
        }
    }
    if !wrong.is_empty() {
        return wrong;
    }
    vec![if told.is_empty() {
        Finding::degraded(ID, "cluster", "no host says which services run")
    } else {
        Finding::ok(ID, "cluster", format!("all services run and start at boot on {}", told.join(", ")))
    }]
}
