//! The state of a host that has exactly its target state. A plan without hosts uses it.

use super::queries::identity;
use super::{Entry, ObservedNode, UnitState};
use crate::component::{DesiredNode, patroni};

/// Each service has started after its files were written.
const WRITTEN: f64 = 1000.0;
const STARTED: f64 = 2000.0;

impl ObservedNode {
    /// Returns the files, packages and services of a host of the cluster `owner`, without its data and its generation.
    pub fn assumed(wanted: &DesiredNode, owner: &str) -> Self {
        let entry = |owner: &str, group: &str, mode, folder| Entry {
            owner: owner.to_owned(),
            group: group.to_owned(),
            mode,
            folder,
            modified: WRITTEN,
        };
        let mut node = Self { owner: Some(owner.to_owned()), ..Self::default() };
        for file in &wanted.files {
            node.entries.insert(file.path.clone(), entry(&file.owner, &file.group, file.mode, false));
            node.sums.insert(file.path.clone(), file.content.sha256());
            if file.path == patroni::CONFIGURATION {
                node.identity = identity(file.content.expose());
            }
        }
        for directory in &wanted.directories {
            node.entries
                .insert(directory.path.clone(), entry(&directory.owner, &directory.group, directory.mode, true));
        }
        node.accounts.extend(wanted.accounts.iter().map(|account| account.name.clone()));
        node.packages.extend(wanted.packages.iter().cloned());
        for program in &wanted.programs {
            node.programs.insert(program.root.clone(), "0".repeat(64));
            node.links.extend(program.links.iter().map(|(link, to)| (link.clone(), format!("{}/{to}", program.root))));
        }
        for service in wanted.services.iter().chain(&wanted.reload_only_services) {
            let program = wanted.programs.iter().find(|program| program.component == service.component);
            let program = program.map_or_default(|program| format!("{}/bin/{}", program.root, program.component));
            node.units.insert(
                service.unit.clone(),
                UnitState { program, started: STARTED, ..unit("loaded", "active", "enabled") },
            );
        }
        node.units.extend(wanted.masked.iter().map(|name| (name.clone(), unit("masked", "inactive", "masked"))));
        node
    }

    /// Adds what systemd reports about the services that the host does not have yet.
    pub fn add_missing_units(&mut self, wanted: &DesiredNode) {
        for service in wanted.services.iter().chain(&wanted.reload_only_services) {
            self.units.entry(service.unit.clone()).or_insert_with(|| unit("not-found", "inactive", ""));
        }
    }
}

fn unit(load: &str, active: &str, enabled: &str) -> UnitState {
    UnitState { load: load.to_owned(), active: active.to_owned(), enabled: enabled.to_owned(), ..UnitState::default() }
}
