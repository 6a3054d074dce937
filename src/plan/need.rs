//! The changes that one component needs on one node, and their cost.

use std::collections::BTreeMap;

use super::{LiveFile, NodePlan, ObservedNode, Part, Reason, UnitState};
use crate::cluster::ComponentName;
use crate::component::rules::{self, Cost, Rule};
use crate::component::{Activation, DesiredNode, File, Service, changed};
use crate::health::Database;
use crate::message::{Message, msg};

/// What one component on one node needs after that.
#[derive(Debug, Clone, Default)]
pub(super) struct Need {
    /// Its service does not run.
    pub(super) stopped: bool,
    /// Its service is not enabled for the boot; says so.
    pub(super) disabled: Option<Reason>,
    /// What makes the running service take everything over; `None`: nothing.
    pub(super) cost: Option<Cost>,
    /// The rows that say so.
    pub(super) rules: Vec<&'static Rule>,
    /// Why.
    pub(super) why: Vec<Reason>,
    /// What goes live.
    pub(super) part: Part,
    /// PostgreSQL's parameters in Patroni's file that only a start takes over.
    pub(super) restart_database: Vec<String>,
}

/// By component.
pub(super) type Parts = BTreeMap<ComponentName, Need>;

impl Need {
    pub(super) fn takes(&mut self, cost: Cost, rule: Option<&'static Rule>, why: impl Into<Reason>) {
        self.cost = self.cost.max(Some(cost));
        self.rules.extend(rule.filter(|rule| !self.rules.contains(rule)));
        let why = why.into();
        if !self.why.contains(&why) {
            self.why.push(why);
        }
    }

    pub(super) fn file(&mut self, file: &File, keep_date: bool) {
        self.part.files.push(LiveFile { path: file.path.clone(), keep_date });
    }

    /// A file whose content is not as wanted.
    pub(super) fn content(
        &mut self,
        file: &File,
        there: bool,
        edited: bool,
        live: Option<&String>,
        database: Option<&Database>,
        refuse: &mut dyn FnMut(Message, &'static Rule) -> bool,
    ) {
        let name = base(&file.path);
        let Some(live) = live else {
            // Not there yet; or it could not be read, and then the file's own way is the safe one.
            self.file(file, false);
            let why = if there { msg!("the file could not be read and is rewritten") } else { msg!("new file") };
            // The row that takes all keys of the file says what clients notice.
            let rule = rules::of_file(&file.path, "").filter(|rule| rule.cost == usual(file));
            self.takes(usual(file), rule, Reason::in_file(name, why));
            return;
        };
        let keys = changed(&file.path, live, file.content.expose());
        let rows: Vec<(&String, Option<&'static Rule>)> =
            keys.iter().map(|key| (key, rules::of_file(&file.path, key))).collect();
        let counts = |rule: Option<&'static Rule>| rule.is_none_or(|rule| rule.cost != Cost::Inert);
        if !keys.is_empty() && !rows.iter().any(|(_, rule)| counts(*rule)) {
            return;
        }
        let mut keep_date = true;
        for (key, rule) in rows {
            let rule = rule
                .filter(|rule| rule.cost != Cost::Refused || refuse(Message::verbatim(format!("{name}: {key}")), rule));
            let cost = rule.map_or_else(|| usual(file), |rule| rule.cost);
            match cost {
                Cost::Inert | Cost::Refused => {}
                _ => {
                    keep_date &= cost == Cost::Write;
                    self.takes(cost, rule, Reason::in_file(name, Reason::setting(key)));
                    self.parameter(key, database);
                }
            }
        }
        if keys.is_empty() {
            self.takes(Cost::Write, None, Reason::in_file(name, msg!("comments only")));
        }
        if keep_date && edited && !self.stopped {
            // Somebody has had it open since the process read it: only the process itself could tell what it has.
            self.takes(usual(file), None, Reason::in_file(name, msg!("modified after the service loaded it")));
            keep_date = false;
        }
        self.file(file, keep_date);
    }

    /// A parameter in Patroni's file that PostgreSQL takes over only when it starts.
    fn parameter(&mut self, key: &str, database: Option<&Database>) {
        let listens = key.ends_with(" loopback").then_some("listen_addresses");
        let name = listens.or_else(|| key.strip_prefix("postgresql.parameters."));
        if let Some(name) = name.filter(|name| database.is_some_and(|database| database.needs_start(name))) {
            self.restart_database.push(name.to_owned());
        }
    }

    /// A file that is as wanted, but newer than what the process can have read.
    pub(super) fn unread(&mut self, file: &File, node: &ObservedNode, unit: &UnitState) {
        if newer(file, node, unit) && !self.stopped {
            self.takes(
                usual(file),
                None,
                msg!("the running service has not loaded the current {file}", file = base(&file.path)),
            );
        }
    }

    /// Another version of the program, or links that lead elsewhere.
    pub(super) fn programs(
        &mut self,
        service: &Service,
        wanted: &DesiredNode,
        node: &ObservedNode,
        unit: &UnitState,
        plan: &mut NodePlan,
    ) {
        let program = wanted.programs.iter().find(|program| program.component == service.component);
        let links: Vec<(String, String)> = program
            .into_iter()
            .flat_map(|program| program.links.iter().map(|(link, to)| (link.clone(), format!("{}/{to}", program.root))))
            .filter(|(link, target)| node.links.get(link) != Some(target))
            .collect();
        let other = match program {
            Some(program) => !unit.program.is_empty() && !unit.program.starts_with(&format!("{}/", program.root)),
            // A package that was replaced under the running process.
            None => unit.program.ends_with(" (deleted)"),
        };
        if other && !self.stopped {
            let why = match program {
                Some(program) => msg!("the version changes to {version}", version = program.version),
                None => msg!("the package was replaced after the service started"),
            };
            let rule = rules::of_program(service.component);
            self.takes(restart(service.component), rule, why);
            // One that is not there yet is read by nobody, and the new unit's own check wants to find it.
            let (changed, new) = links.into_iter().partition(|(link, _)| node.links.contains_key(link));
            self.part.links = changed;
            plan.links.extend::<Vec<_>>(new);
        } else {
            plan.links.extend(links);
        }
    }
}

/// Whether a file is newer than what its process can have read of it.
pub(super) fn newer(file: &File, node: &ObservedNode, unit: &UnitState) -> bool {
    // A reload reads only what a reload can; a new unit file or environment waits for a new process.
    let loaded = if file.activation > Activation::Reload { unit.started } else { unit.started.max(unit.reloaded) };
    file.activation != Activation::None && node.entries.get(&file.path).is_some_and(|entry| entry.modified > loaded)
}

/// How a file's change is taken over where no row says more.
fn usual(file: &File) -> Cost {
    match file.activation {
        Activation::None => Cost::Write,
        Activation::Reload => Cost::Reload,
        Activation::Restart | Activation::Unit => restart(file.component),
    }
}

/// The restart of a component.
pub(super) fn restart(component: ComponentName) -> Cost {
    if component == ComponentName::Patroni { Cost::RestartPaused } else { Cost::Restart }
}

/// A path's last part.
pub(super) fn base(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
