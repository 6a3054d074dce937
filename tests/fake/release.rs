//! Hosts that change from Debian 12 to Debian 13, and the indexes of their database. No client may ever meet an index that was built
//! with other libraries than its server has.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate::cluster::NodeName;
use quorate::host::Command;
use quorate::protocol::{JobOperation, RebuildMark, ReleaseStep, Request, TaskRequest};
use serde_json::{Value, json};

use super::{World, task_of};

const CONFIGURATION: &str = "/etc/patroni/patroni.yml";
const MARK: &str = quorate::cluster::Standing::CLOSING_MARK;

/// The libraries that the indexes were built with.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Indexes {
    #[default]
    Old,
    Mixed,
    New,
}

#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about the fake cluster")]
pub(crate) struct Releases {
    /// The hosts with Debian 13.
    pub(crate) upgraded: BTreeSet<NodeName>,
    /// Those among them that have recorded no generation since.
    pub(crate) awaiting_apply: BTreeSet<NodeName>,
    /// The rules of the only index.
    pub(crate) index_rules: Vec<&'static str>,
    pub(crate) indexes: Indexes,
    /// Whether the index cannot be rebuilt.
    pub(crate) has_duplicate: bool,
    /// Whether a client prepares a transaction just before it is rejected.
    pub(crate) prepares_late: bool,
    /// The hosts whose server still has the old libraries in memory.
    pub(crate) not_restarted: BTreeSet<NodeName>,
    pub(crate) is_subscription_disabled: bool,
    /// Whether wrong results are the user's own doing, and no violation.
    pub(crate) is_unchecked: bool,
    /// The system that each program was built for, by host and directory.
    builds: BTreeMap<(NodeName, String), String>,
    marks: BTreeMap<NodeName, RebuildMark>,
}

fn section(name: &str, text: &str) -> String {
    format!("={name} 0 {}\n{text}\n", text.len())
}

impl Releases {
    fn rebuilt(&self) -> Value {
        let failure = json!({"database": "shop", "name": "public.names", "error": "could not create unique index"});
        json!({"milliseconds": 60_000, "failures": Vec::from_iter(self.has_duplicate.then_some(failure))})
    }
}

/// Returns whether a command of a change of release only asks.
pub(crate) fn is_release_query(command: &Command) -> bool {
    use ReleaseStep::{ListActivity, ListDependents, ReadMark};
    command.id == "libraries"
        || matches!(task_of(command), Some(TaskRequest::Release(ListDependents | ListActivity | ReadMark)))
}

impl World {
    pub(crate) fn releases(&mut self) -> &mut Releases {
        self.releases.get_or_insert_default()
    }

    /// Returns whether a node's Patroni is running with a tag.
    pub(crate) fn has_tag(&self, name: &NodeName, tag: &str) -> bool {
        self.members[name].tags[tag] == true
    }

    pub(crate) fn is_closed(&self, name: &NodeName) -> bool {
        self.members[name].hba.iter().any(|rule| rule.ends_with(MARK))
    }

    /// Returns the host's `VERSION_ID`.
    pub(super) fn release_of(&self, name: &NodeName) -> &'static str {
        if self.releases.as_ref().is_some_and(|releases| !releases.upgraded.contains(name)) { "12" } else { "13" }
    }

    pub(super) fn watch_collations(&mut self) {
        let Some(releases) = self.releases.as_ref().filter(|releases| !releases.is_unchecked) else { return };
        let is_wrong = |name: &NodeName| match releases.indexes {
            _ if releases.index_rules.iter().all(|rules| *rules == "utf8_order") => false,
            Indexes::Old => releases.upgraded.contains(name),
            Indexes::Mixed => true,
            Indexes::New => !releases.upgraded.contains(name),
        };
        let faults = self.members.keys().filter(|name| self.members[*name].joined()).filter_map(|name| {
            let (leads, may_lead) = (self.leader.as_ref() == Some(name), !self.has_tag(name, "nofailover"));
            let may_write = may_lead && !releases.is_subscription_disabled;
            if leads && !may_lead {
                return Some(format!("the leader {name} has nofailover, and loses its slots"));
            }
            (is_wrong(name) && (!self.is_closed(name) || may_write)).then(|| format!("{name} can give wrong results"))
        });
        for fault in faults.collect::<Vec<_>>() {
            self.violation(fault);
        }
    }

    fn release_survey(&self, name: &NodeName) -> String {
        let (release, machine) = (self.release_of(name), &self.machines[name]);
        let mut text = self.survey_answer(name).replace("VERSION_ID=\"13\"", &format!("VERSION_ID=\"{release}\""));
        if !machine.generations.is_empty() {
            let is_former = self.releases.as_ref().unwrap().awaiting_apply.contains(name);
            text += &section("programs", "/usr/lib/postgresql/17/bin");
            text += &section("built", &format!("debian-{}-amd64", if is_former { "12" } else { release }));
        }
        let file = machine.live.get(CONFIGURATION).map_or_default(super::Live::text);
        for (tag, value) in file.lines().filter_map(|line| line.trim().split_once(' ')) {
            if ["os_change:", "indexed_with:"].contains(&tag) {
                text += &section(tag, value);
            }
        }
        text
    }

    fn set_standing(&mut self, name: &NodeName, tags: &str, rules: &str) {
        let clock = self.clock;
        let machine = self.machines.get_mut(name).unwrap();
        let file = machine.live.get_mut(CONFIGURATION).unwrap();
        let text: String = file.text().split_inclusive('\n').filter(|line| !line.contains(MARK)).collect();
        let text = text.replace("  pg_hba: &hba\n", &format!("  pg_hba: &hba\n{rules}"));
        file.edit(&format!("{}\n{tags}", text.split_once("\ntags:").unwrap().0));
        (file.modified, machine.units.get_mut("patroni.service").unwrap().reloaded) = (clock, clock + 0.001);
        self.patroni_reads(name);
    }

    fn release_step(&mut self, name: &NodeName, step: ReleaseStep) -> Value {
        let is_closed_now = self.is_closed(name);
        let releases = self.releases();
        match step {
            ReleaseStep::ListDependents => {
                let index = json!({
                    "database": "shop", "kind": "index", "name": "public.names", "bytes": 8192, "rules": releases.index_rules, "is_stale": false,
                });
                return json!({"orders": ["utf8_order"], "has_stale_order": false, "objects": [index]});
            }
            ReleaseStep::ListActivity => {
                let work = json!({"database": "shop", "subscriptions": ["orders"], "jobs": []});
                let prepared = Vec::from_iter((releases.prepares_late && is_closed_now).then_some("order 7"));
                let work = Vec::from_iter((!releases.is_subscription_disabled).then_some(work));
                return json!({"work": work, "workers": [], "prepared": prepared});
            }
            ReleaseStep::Enforce { is_closed } => return json!(is_closed == is_closed_now),
            ReleaseStep::ReadMark => return json!(releases.marks.get(name)),
            ReleaseStep::WriteMark { mark } => _ = releases.marks.insert(name.clone(), mark),
            ReleaseStep::SetWork { is_enabled, .. } => releases.is_subscription_disabled = !is_enabled,
            ReleaseStep::SetStanding { tags, closing_rules } => self.set_standing(name, &tags, &closing_rules),
            ReleaseStep::Rehearse { .. } | ReleaseStep::Rebuild { .. } => panic!("{step:?} must be a job"),
        }
        Value::Null
    }

    /// Returns `None` for a command that the other modules answer.
    pub(super) fn release_command(&mut self, name: &NodeName, command: &Command) -> Option<(i32, String, Duration)> {
        let releases = self.releases.as_mut()?;
        let (is_upgraded, argument) = (releases.upgraded.contains(name), command.args.first().map(String::as_str));
        let text = match (command.id, task_of(command)) {
            (_, Some(TaskRequest::Release(step))) => json!({"done": self.release_step(name, step)}).to_string(),
            ("survey", _) => self.release_survey(name),
            ("libraries", _) if is_upgraded && releases.not_restarted.contains(name) => {
                "2.41 76 aaaa cccc\nreplaced\n".to_owned()
            }
            ("libraries", _) => if is_upgraded { "2.41 76 aaaa cccc\n" } else { "2.36 72 aaaa bbbb\n" }.to_owned(),
            ("state", _) => {
                let own = releases.builds.iter().filter(|((host, _), _)| host == name);
                let builds: Vec<String> = own.map(|((_, root), system)| format!("{system} {root}")).collect();
                self.act(name, command).1 + &section("builds", &builds.join("\n"))
            }
            ("job-output", _) if argument == Some("crossover-rehearsal") => {
                json!({"done": releases.rebuilt()}).to_string()
            }
            ("job-output", _) if argument == Some("crossover") => {
                if !releases.has_duplicate {
                    releases.indexes = if is_upgraded { Indexes::New } else { Indexes::Old };
                }
                json!({"done": releases.rebuilt()}).to_string()
            }
            ("ship-program", _) => {
                releases.builds.insert((name.clone(), command.args[0].clone()), command.args[2].clone());
                return None;
            }
            ("keep-generation", _) => {
                releases.awaiting_apply.remove(name);
                return None;
            }
            _ => {
                let request = serde_json::from_slice(&command.stdin);
                if matches!(request, Ok(Request::Job(JobOperation::Start { name, .. })) if name == "crossover") {
                    assert!(!releases.marks.is_empty(), "a REINDEX precedes its mark");
                    releases.indexes = Indexes::Mixed;
                }
                return None;
            }
        };
        Some((0, text, Duration::ZERO))
    }
}
