//! The record of a workflow, and reboots. A fake host reboots at once.

use std::collections::BTreeMap;

use quorate::cluster::NodeName;
use quorate::host::Command;

use super::World;

#[derive(Debug, Clone, Default)]
pub(crate) struct Workflows {
    /// Each host's record, with the time at which it was written.
    pub(crate) records: BTreeMap<NodeName, (f64, String)>,
    /// The hosts in the order of their reboots.
    pub(crate) reboots: Vec<NodeName>,
    /// The units that a timer on their host starts again.
    suspended: Vec<(NodeName, String)>,
}

impl World {
    pub(super) fn workflow_command(&mut self, name: &NodeName, command: &Command) -> String {
        let workflows = &mut self.workflows;
        match (command.id, command.args.first().map(String::as_str)) {
            ("workflow", Some("read")) => {
                let record = workflows.records.get(name);
                return record.map_or_default(|(time, text)| format!("{:.0}\n{text}\n", self.clock - time));
            }
            ("workflow", Some("write")) => {
                drop(workflows.records.insert(name.clone(), (self.clock, command.args[1].clone())));
            }
            ("workflow", _) => drop(workflows.records.remove(name)),
            ("reboot-state", _) => {
                return format!(
                    "{name}-{}\nrunning\n",
                    workflows.reboots.iter().filter(|other| *other == name).count()
                );
            }
            ("reboot", _) => self.reboot(name),
            _ => {}
        }
        String::new()
    }

    fn reboot(&mut self, name: &NodeName) {
        if [&self.leader, &self.vip].contains(&&Some(name.clone())) {
            self.violation(format!("{name} was rebooted while it was the leader or held the VIP"));
        }
        self.workflows.reboots.push(name.clone());
        self.machines.get_mut(name).unwrap().lock = None;
        self.resume_suspended_units();
    }

    pub(super) fn suspend(&mut self, name: &NodeName, unit: &str) -> i32 {
        self.workflows.suspended.push((name.clone(), unit.to_owned()));
        self.stop(name, unit)
    }

    /// Does the work of the hosts' timers.
    pub(crate) fn resume_suspended_units(&mut self) {
        for (name, unit) in std::mem::take(&mut self.workflows.suspended) {
            if !self.runs(&name, &unit) {
                self.start(&name, &unit);
            }
        }
    }

    /// Lets every further request of the current run fail, as if quorate had been killed.
    pub(crate) fn kill_run(&mut self) {
        self.dead = true;
    }
}
