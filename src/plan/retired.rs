//! What the inventory asked for when it was applied last, and does not ask for any more: it must not run on, nor keep its secrets on a host.

use std::collections::BTreeMap;

use super::{Action, ActionKind, FileChanges, Impact, LiveFile, ObservedNode, Origin, PlanInputs};
use crate::cluster::sha256;
use crate::component::{self, DesiredNode};
use crate::message::{Message, msg};

/// Where systemd has the units of a host's own.
pub(super) const UNITS: &str = "/etc/systemd/system/";

/// Returns the files that a node may still have of what was applied, or begun to be, and is not wanted any more.
pub(super) fn candidates<'a>(wanted: &DesiredNode, node: &'a ObservedNode) -> impl Iterator<Item = &'a String> {
    let applied = node.applied.iter().flat_map(|last| last.sums.keys());
    let retained = || component::all().flat_map(|component| component.retained_files);
    let is_retained = move |path: &str| retained().any(|file| *file == path);
    applied
        .chain(&node.written)
        .filter(move |path| !is_retained(path) && !wanted.files.iter().any(|file| file.path == **path))
}

/// Returns an action for each node that has something to remove. They come last: until then something may still need it.
pub(super) fn actions(situation: PlanInputs<'_>) -> Vec<Action> {
    let mut actions = Vec::new();
    for (name, wanted) in &situation.desired.nodes {
        let Some((host, node)) = situation.host(name) else { continue };
        let there = candidates(wanted, node).filter_map(|path| Some((path, host.live.get(path)?)));
        let there: BTreeMap<&String, &String> = there.collect();
        if there.is_empty() {
            continue;
        }
        let was_edited = |path: &str, text: &str| {
            let applied = node.applied.as_ref().and_then(|last| last.sums.get(path));
            applied.is_some_and(|sum| *sum != sha256(text.as_bytes()))
        };
        let names = there.iter().map(|(path, text)| {
            let name = path.rsplit('/').next().unwrap_or(path);
            if was_edited(path, text) { msg!("{name} (changed manually)") } else { Message::verbatim(name) }
        });
        let why = msg!("no longer required by the inventory: {files}", files = Message::list(names));
        let files = there.into_keys().map(|path| LiveFile { path: path.clone(), keep_date: false }).collect();
        let kind = ActionKind::Remove { node: name.clone(), part: FileChanges { files, links: Vec::new() } };
        actions.push(Action::new(kind, Origin::Inventory, Impact::None).because(why));
    }
    actions
}

/// Returns the unit that a file defines, if it is one.
pub fn unit(path: &str) -> Option<&str> {
    path.strip_prefix(UNITS).filter(|name| !name.contains('/'))
}

/// Puts units into the order in which they stop: a timer goes before what it starts.
pub fn stop_order(units: &mut [String]) {
    units.sort_by_key(|unit| unit.strip_suffix(".timer").is_none());
}
