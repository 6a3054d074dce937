//! The changes that one component needs on one node, and their cost.

use std::collections::BTreeMap;

use super::{FileChanges, LiveFile, NodePlan, ObservedNode, Origin, Reason, UnitState};
use crate::cluster::ComponentName;
use crate::component::rules::{self, Cost, Rule};
use crate::component::{self, Activation, DesiredNode, File, Service, changed};
use crate::health::Database;
use crate::message::{Message, msg};

/// The changes that one component needs on one node after the host has been prepared.
#[derive(Debug, Clone, Default)]
pub(super) struct Need {
    /// Whether the service is not running.
    pub(super) stopped: bool,
    /// The reason to report if the service is not enabled at boot.
    pub(super) disabled: Option<Reason>,
    /// Whether the component's target state has changed since the last generation.
    pub(super) origin: Origin,
    /// The action that makes the running service load all changes, or `None` if it needs none.
    pub(super) cost: Option<Cost>,
    /// The rules that determined the cost.
    pub(super) rules: Vec<&'static Rule>,
    /// The reasons that the plan shows.
    pub(super) why: Vec<Reason>,
    /// The files and links to activate.
    pub(super) part: FileChanges,
    /// The parameters in patroni.yml that require a restart of PostgreSQL.
    pub(super) restart_database: Vec<String>,
}

/// The needs of one node, by component.
pub(super) type Needs = BTreeMap<ComponentName, Need>;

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

    /// Records a file whose content differs from the rendered content.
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
            let why = if there { msg!("the file could not be read and is rewritten") } else { msg!("new file") };
            return self.rewrite(file, why);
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
            let change = |rule: &Rule| match rule.id {
                rules::OTHER_AUTHORITY | rules::OTHER_AUTHORITY_FOR_PATRONI => {
                    msg!("the secret `certificates` is not the one that the cluster uses")
                }
                _ => msg!("`{key}` in {name}"),
            };
            let rule = rule.filter(|rule| rule.cost != Cost::Refused || refuse(change(rule), rule));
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
            // The file was edited after the process loaded it, so the loaded content is unknown.
            self.takes(usual(file), None, Reason::in_file(name, msg!("modified after the service loaded it")));
            keep_date = false;
        }
        self.file(file, keep_date);
    }

    /// Records a file that is damaged or was deleted. The service loads it again, because it may have loaded the damaged one.
    pub(super) fn restore(&mut self, file: &File, there: bool) {
        self.part.files.retain(|other| other.path != file.path);
        self.rewrite(file, if there { msg!("the file is damaged") } else { msg!("the file is missing") });
    }

    /// Records a file whose keys cannot be compared, at the file's default cost.
    fn rewrite(&mut self, file: &File, why: Message) {
        self.file(file, false);
        // The rule that matches all keys of the file describes the effect on clients.
        let rule = rules::of_file(&file.path, "").filter(|rule| rule.cost == usual(file));
        self.takes(usual(file), rule, Reason::in_file(base(&file.path), why));
    }

    /// Records a parameter in patroni.yml if it requires a restart of PostgreSQL.
    fn parameter(&mut self, key: &str, database: Option<&Database>) {
        let listens = key.starts_with("postgresql.listen ").then_some("listen_addresses");
        let name = listens.or_else(|| key.strip_prefix("postgresql.parameters."));
        // PostgreSQL 13 reads `restore_command` only at its start, but Patroni sets it only on standbys.
        let database = database.filter(|database| database.in_recovery || name != Some("restore_command"));
        if let Some(name) = name.filter(|name| database.is_some_and(|database| database.needs_start(name))) {
            self.restart_database.push(name.to_owned());
        }
    }

    /// Records a file that has the right content, but was written after the process loaded it.
    pub(super) fn unread(&mut self, file: &File, node: &ObservedNode, unit: &UnitState) {
        if newer(file, node, unit) && !self.stopped {
            self.takes(
                usual(file),
                None,
                msg!("the running service has not loaded the current {file}", file = base(&file.path)),
            );
        }
    }

    /// Records a change of the program version, or of the targets of its symbolic links.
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
                Some(program) if program.has_patches() => {
                    msg!("the version changes to {version} with Debian's security fixes", version = program.version)
                }
                Some(program) => msg!("the version changes to {version}", version = program.version),
                None => msg!("the package was replaced after the service started"),
            };
            self.origin = self.origin.max(Origin::of(program.is_some()));
            let rollout = component::of(service.component).rollout;
            match program.and_then(|program| rollout.version_reload(&unit.program, program)) {
                Some(rule) => self.takes(Cost::Reload, Some(rule), why),
                None => self.takes(restart(service.component), rules::of_program(service.component), why),
            }
            // A new link affects no running process, and the validation of the new unit needs it.
            let (changed, new) = links.into_iter().partition(|(link, _)| node.links.contains_key(link));
            self.part.links = changed;
            plan.links.extend::<Vec<_>>(new);
        } else {
            plan.links.extend(links);
        }
    }
}

/// Returns whether a file was written after its process last loaded it.
pub(super) fn newer(file: &File, node: &ObservedNode, unit: &UnitState) -> bool {
    // A reload does not load a changed unit file or environment. Those need a restart.
    let loaded = if file.activation > Activation::Reload { unit.started } else { unit.started.max(unit.reloaded) };
    file.activation != Activation::None && node.entries.get(&file.path).is_some_and(|entry| entry.modified > loaded)
}

/// Returns the cost of a change to a file if no rule matches.
fn usual(file: &File) -> Cost {
    match file.activation {
        Activation::None => Cost::Write,
        Activation::Reload => Cost::Reload,
        Activation::Restart | Activation::Unit => restart(file.component),
    }
}

/// Returns the cost of restarting a component.
pub(super) fn restart(component: ComponentName) -> Cost {
    if component == ComponentName::Patroni { Cost::RestartAlone } else { Cost::Restart }
}

/// Returns the file name of a path.
pub(super) fn base(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
