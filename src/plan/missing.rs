//! What one node lacks: what is brought before anything that serves is touched, and what each component needs after that.

use std::collections::BTreeSet;

use super::need::{Need, Needs, base, newer, restart};
use super::{Action, ActionKind, HostView, Impact, ObservedNode, Origin, Reason, Refusal, step};
use crate::cluster::NodeName;
use crate::component::rules::{self, Cost, Rule};
use crate::component::{Account, DesiredNode, Directory, File, Program, Repository};
use crate::health::{ClusterState, Obstacle};
use crate::message::{Message, Phrase, ToMessage, msg, plural};

/// What one node lacks, in the order in which it is brought.
#[derive(Debug, Clone, Default)]
pub struct NodePlan {
    /// Archives to set up before packages are installed; none if no package is.
    pub repositories: Vec<Repository>,
    /// Those of them that were not there.
    pub new_repositories: Vec<Phrase>,
    /// Packages to install.
    pub packages: Vec<String>,
    /// The entry of `packages` that upgrades OpenSSL for a program that is linked against a newer version.
    pub openssl: Option<String>,
    /// Units to mask.
    pub mask: Vec<String>,
    /// Accounts to make.
    pub accounts: Vec<Account>,
    /// Folders to make, or to give the right owner and mode.
    pub directories: Vec<Directory>,
    /// Programs to ship.
    pub programs: Vec<Program>,
    /// Links to programs that no service runs from: (link, target).
    pub links: Vec<(String, String)>,
    /// Booleans of `SELinux` to switch on.
    pub booleans: Vec<String>,
    /// Paths that get the label of their place: what has another one, and what is brought where `SELinux` judges.
    pub labels: Vec<String>,
    /// Whether `postgresql.base.conf` is restored.
    pub restores_base_file: bool,
    /// Files to stage; each goes live with its component's action.
    pub files: Vec<File>,
}

impl NodePlan {
    /// Returns whether another plan brings all that this one does. What `SELinux` asks for follows from what is there.
    pub(super) fn brings_no_more_than(&self, other: &Self) -> bool {
        fn within<T: PartialEq>(some: &[T], all: &[T]) -> bool {
            some.iter().all(|one| all.contains(one))
        }
        within(&self.new_repositories, &other.new_repositories)
            && within(&self.packages, &other.packages)
            && within(&self.mask, &other.mask)
            && within(&self.accounts, &other.accounts)
            && within(&self.directories, &other.directories)
            && within(&self.programs, &other.programs)
            && within(&self.links, &other.links)
            && self.restores_base_file <= other.restores_base_file
    }

    /// Returns the action that prepares the host, or `None` if the host needs no preparation.
    pub(super) fn prepare(&self, node: &NodeName, origin: Origin) -> Option<Action> {
        let mut action = Action::new(ActionKind::Prepare { node: node.clone() }, origin, Impact::None);
        let programs = self.programs.iter().map(|program| format!("{} {}", program.component, program.version));
        let programs = programs.collect::<Vec<_>>().join(", ");
        let counted = |count: usize, text: Message| (count > 0).then_some(text);
        let (packages, masks, accounts) = (self.packages.len(), self.mask.len(), self.accounts.len());
        let (directories, links, labels) = (self.directories.len(), self.links.len(), self.labels.len());
        action.why = [
            counted(
                self.new_repositories.len(),
                msg!("add {names}", names = Message::list(self.new_repositories.iter().map(ToMessage::to_message))),
            ),
            counted(
                packages,
                plural!(
                    packages,
                    "install {count} package ({names})",
                    "install {count} packages ({names})",
                    names = self.packages.join(", ")
                ),
            ),
            counted(masks, plural!(masks, "mask {count} systemd unit", "mask {count} systemd units")),
            counted(accounts, plural!(accounts, "create {count} account", "create {count} accounts")),
            counted(directories, plural!(directories, "set up {count} directory", "set up {count} directories")),
            counted(self.programs.len(), msg!("install programs ({programs})")),
            counted(
                self.programs.len(),
                msg!("add build tools and a build account if this host has to build a program"),
            ),
            counted(links, plural!(links, "create {count} symbolic link", "create {count} symbolic links")),
            self.restores_base_file.then(|| msg!("restore postgresql.base.conf, which is missing or includes itself")),
            counted(self.booleans.len(), msg!("enable SELinux booleans ({names})", names = self.booleans.join(", "))),
            counted(labels, plural!(labels, "set {count} SELinux label", "set {count} SELinux labels")),
        ]
        .into_iter()
        .flatten()
        .map(Reason::from)
        .collect();
        (!action.why.is_empty()).then_some(action)
    }
}

/// Returns the files of a node that are there and not as they should be, and those that should not be there: only their texts tell in what they
/// differ, and whether they are.
pub fn unclear(wanted: &DesiredNode, node: &ObservedNode) -> Vec<String> {
    let differs = |file: &&File| {
        node.sums.get(&file.path).is_some_and(|sum| {
            *sum != file.content.sha256() || !node.has_attributes(&file.path, &file.owner, &file.group, file.mode)
        })
    };
    let differing = wanted.files.iter().filter(differs).map(|file| &file.path);
    differing.chain(super::retired::candidates(wanted, node)).cloned().collect()
}

/// Returns the packages, accounts, directories, programs and security labels that a node needs before any service is changed.
fn preparation(wanted: &DesiredNode, node: &ObservedNode, host: &HostView, obstacles: &[Obstacle]) -> NodePlan {
    // A new link repairs a program that has only the wrong interpreter.
    let is_broken = |program: &Program| {
        let root = format!("{}/", program.root);
        obstacles
            .iter()
            .any(|one| matches!(one, Obstacle::Program { path, interpreter: None, .. } if path.starts_with(&root)))
    };
    let state = |unit: &str| node.units.get(unit).cloned().unwrap_or_default();
    let mut plan = NodePlan {
        packages: wanted.packages.iter().filter(|package| !node.packages.contains(*package)).cloned().collect(),
        mask: wanted.masked.iter().filter(|unit| state(unit).load != "masked").cloned().collect(),
        accounts: wanted.accounts.iter().filter(|account| !node.accounts.contains(&account.name)).cloned().collect(),
        directories: wanted
            .directories
            .iter()
            .filter(|folder| {
                !node.has_attributes(&folder.path, &folder.owner, &folder.group, folder.mode)
                    || node.entries.get(&folder.path).is_some_and(|entry| !entry.folder)
            })
            .cloned()
            .collect(),
        programs: wanted
            .programs
            .iter()
            .filter(|program| {
                !node.programs.contains_key(&program.root) || is_broken(program) || host.has_foreign_build(program)
            })
            .cloned()
            .collect(),
        booleans: node.booleans.iter().cloned().collect(),
        ..NodePlan::default()
    };
    if !plan.packages.is_empty() {
        plan.repositories.clone_from(&wanted.repositories);
        let missing = wanted.repositories.iter().filter(|one| !node.entries.contains_key(one.mark));
        plan.new_repositories = missing.map(|one| one.name).collect();
        // Several components can need the same repository, each for its own packages.
        plan.new_repositories.dedup();
    }
    if wanted.labelled {
        // A tree is labelled whole, so its root stands for all that is wrong below it.
        let root =
            |path: &String| wanted.programs.iter().map(|one| &one.root).find(|root| path.starts_with(*root)).cloned();
        let mut labels: BTreeSet<String> =
            node.labels.iter().map(|path| root(path).unwrap_or_else(|| path.clone())).collect();
        labels.extend(plan.programs.iter().map(|program| program.root.clone()));
        labels.extend(plan.directories.iter().map(|folder| folder.path.clone()));
        plan.labels = labels.into_iter().collect();
    }
    plan
}

/// Returns the preparation of a node, the needs of its components, and the changes that are refused.
pub(super) fn of(
    name: &NodeName,
    wanted: &DesiredNode,
    node: &ObservedNode,
    host: &HostView,
    cluster_state: &ClusterState,
) -> (NodePlan, Needs, Vec<Refusal>) {
    let database = cluster_state.databases.get(name);
    let state = |unit: &str| node.units.get(unit).cloned().unwrap_or_default();
    let obstacles = cluster_state.obstacles.get(name).map_or(&[][..], Vec::as_slice);
    let mut plan = preparation(wanted, node, host, obstacles);
    plan.restores_base_file = obstacles.iter().any(|obstacle| matches!(obstacle, Obstacle::BaseFile { .. }));
    // Every preparation writes the name of the cluster into this directory.
    plan.directories.extend(host.damaged(HostView::OWNER).map(|_| Directory {
        path: "/var/lib/quorate".to_owned(),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o700,
    }));
    plan.links.extend(cluster_state.interpreter_links.get(name).into_iter().flatten().cloned());
    let (mut parts, mut refused) = (Needs::new(), Vec::new());
    let ours = wanted.services.iter().map(|service| (service, true));
    for (service, ours) in ours.chain(wanted.reload_only_services.iter().map(|service| (service, false))) {
        let unit = state(&service.unit);
        // What is not ours is told of its files, and neither started nor stopped.
        let mut need = Need {
            stopped: ours && unit.active != "active",
            disabled: (ours && unit.enabled != "enabled")
                .then(|| msg!("{unit} is not enabled at boot", unit = service.unit).into()),
            ..Need::default()
        };
        let unit_state = || msg!("{unit} is in the state `{state}`", unit = service.unit, state = unit.active);
        if need.stopped {
            let is_new = unit.active.is_empty() || unit.load == "not-found";
            let why = if is_new { msg!("{unit} is not installed yet", unit = service.unit) } else { unit_state() };
            need.why.push(why.into());
        } else {
            need.why.extend(need.disabled.clone());
        }
        // A oneshot unit of ours.
        let written = wanted.files.iter().any(|file| super::retired::unit(&file.path) == Some(&service.unit));
        if !ours && written && unit.load == "loaded" && matches!(unit.active.as_str(), "inactive" | "failed") {
            need.takes(Cost::Reload, None, unit_state());
        }
        if node.undo.contains(&service.unit) {
            need.takes(Cost::Write, None, msg!("an earlier run ended without confirming its change to this service"));
        }
        for file in wanted.files.iter().filter(|file| file.component == service.component) {
            let live = node.sums.get(&file.path);
            let is_new_content = !node.applied.as_ref().is_some_and(|last| last.has(file));
            need.origin = need.origin.max(Origin::of(is_new_content));
            if live != Some(&file.content.sha256()) {
                let (text, is_damaged) = (host.live.get(&file.path), host.damaged(&file.path).is_some());
                let edited = live.is_some() && !is_damaged && newer(file, node, &unit);
                // Restoring the content of the last generation is never refused.
                let mut refuse = |key, rule: &'static Rule| {
                    let (node, rule, instead) = (name.clone(), rule.id, rule.effect);
                    refused.extend(is_new_content.then_some(Refusal { node, key, rule, instead, by_way_of: None }));
                    is_new_content
                };
                if !is_damaged || (is_new_content && text.is_some()) {
                    need.content(file, live.is_some(), edited, text, database, &mut refuse);
                }
                if is_damaged {
                    need.restore(file, node.entries.contains_key(&file.path));
                }
            } else if !node.has_attributes(&file.path, &file.owner, &file.group, file.mode) {
                need.file(file, true);
                need.takes(
                    Cost::Write,
                    None,
                    Reason::in_file(base(&file.path), msg!("the file owner or mode differs")),
                );
            } else {
                need.unread(file, node, &unit);
            }
        }
        if ours {
            need.programs(service, wanted, node, &unit, &mut plan);
            let is_rebuilt =
                |program: &Program| program.component == service.component && host.has_foreign_build(program);
            if !need.stopped && wanted.programs.iter().any(is_rebuilt) {
                let why = msg!("the program was built for another release of the operating system");
                need.takes(restart(service.component), rules::of_program(service.component), why);
            }
            refused.extend(step::refusal(name, service, wanted, node, &unit, cluster_state));
        }
        if ours && unit.restart_due > unit.started && !need.stopped {
            need.takes(restart(service.component), None, msg!("an earlier run did not finish restarting the service"));
        }
        if ours && unit.stale && need.cost.is_none() {
            // Only systemd has to read it: not every service can be told to reload.
            need.takes(Cost::Write, None, msg!("systemd has not loaded the current unit file"));
        }
        plan.files.extend(
            wanted.files.iter().filter(|file| need.part.files.iter().any(|live| live.path == file.path)).cloned(),
        );
        parts.insert(service.component, need);
    }
    // A new member may have another name, and other certificates, than the former one.
    let of_patroni = |one: &Refusal| one.rule.starts_with("patroni.") && one.rule != "patroni.program";
    let is_former = |one: &Refusal| cluster_state.lacks_patroni(name) && of_patroni(one);
    refused.retain(|one| !cluster_state.is_newcomer(name) && !is_former(one));
    (plan, parts, refused)
}
