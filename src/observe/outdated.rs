//! Decides whether an inventory file is outdated, by comparing it with the inventories of the stored generations.
//!
//! A file does not say which generation it was copied from. Its *base* is taken to be the generation from which it differs least. The
//! file undoes the later changes of the keys in which it still agrees with that base.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::Serialize;

use super::inventories::Inventories;
use super::run_context::Operator;
use crate::host::GenerationRun;

/// The value of each key of an inventory. Each item of a list ends with a line break.
type Values = BTreeMap<String, String>;

/// An inventory file that would undo changes of later generations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Outdated {
    /// The number of the current generation.
    pub current: u32,
    /// The newest earlier generation that has the same meaning as the file, if there is one.
    pub equals: Option<u32>,
    /// The changes that the file would undo, oldest first.
    pub undoes: Vec<UndoneChange>,
}

/// The part of one generation that an outdated file would undo.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UndoneChange {
    /// The run that made the change.
    #[serde(flatten)]
    pub run: GenerationRun,
    /// The keys. A node, a role or a section that was added or removed as a whole counts as one key.
    pub keys: BTreeSet<String>,
}

impl Outdated {
    /// Compares the operator's file with the applied inventories. `modified` is the time of the file's last change, and `settings`
    /// returns the values of those keys of an inventory that concern the cluster.
    pub fn find(
        operator: &Operator,
        modified: Option<Timestamp>,
        inventories: &Inventories,
        settings: impl Fn(&str) -> Option<Values>,
    ) -> Option<Self> {
        let newest = inventories.stored.last().filter(|newest| newest.text != operator.inventory)?;
        let removed: Vec<String> = inventories.removed_nodes.iter().map(|node| format!("nodes[{node}]")).collect();
        let counts = |key: &str| !removed.iter().any(|node| key.starts_with(node));
        let values = |text: &str| settings(text).map(|all| all.into_iter().filter(|(key, _)| counts(key)).collect());
        let (file, current): (Values, Values) = (values(&operator.inventory)?, values(&newest.text)?);
        if file == current {
            return None;
        }
        let (runs, versions): (Vec<&GenerationRun>, Vec<Values>) =
            inventories.stored.iter().filter_map(|stored| Some((&stored.run, values(&stored.text)?))).unzip();

        // A file that differs least from the current inventory may still undo a part of the last change.
        let before_last_change = versions.iter().rposition(|version| *version != current)?;
        let nearest = (0..versions.len()).rev().min_by_key(|index| distance(&file, &versions[*index]))?;
        let base = nearest.min(before_last_change);

        let mut undone: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
        for key in differing_keys(&file, &current) {
            let Some(before) = versions.iter().rposition(|version| version.get(key) != current.get(key)) else {
                continue;
            };
            let is_reverted = before >= base && reverts(key, &file, &versions[base], &current);
            if is_reverted || was_saved_before(modified, runs[before + 1]) {
                undone.entry(before + 1).or_default().insert(label(key, &file, &current).to_owned());
            }
        }
        let equals = (versions[base] == file).then_some(runs[base].generation);
        let is_from_other_copy = |index: &usize| {
            let run = runs[*index];
            run.who != format!("{}@{}", operator.user, operator.machine)
                || run.file.as_ref().is_some_and(|path| *path != operator.file)
        };
        if equals.is_none() && !undone.keys().any(is_from_other_copy) {
            return None;
        }
        let undoes = undone.into_iter().map(|(index, keys)| UndoneChange { run: runs[index].clone(), keys }).collect();
        Some(Self { current: newest.run.generation, equals, undoes })
    }

    /// Returns whether the file lists other nodes or addresses than the cluster has.
    pub fn has_other_hosts(&self) -> bool {
        let mut keys = self.undoes.iter().flat_map(|change| &change.keys);
        keys.any(|key| key.starts_with("nodes[") && (key.ends_with(']') || key.ends_with("].address")))
    }
}

/// Returns the keys that have different values, or that only one of the inventories has.
pub fn differing_keys<'a>(one: &'a Values, other: &'a Values) -> BTreeSet<&'a str> {
    one.keys().chain(other.keys()).filter(|key| one.get(*key) != other.get(*key)).map(String::as_str).collect()
}

/// Returns the number of edits between two inventories.
fn distance(one: &Values, other: &Values) -> usize {
    differing_keys(one, other).into_iter().map(|key| label(key, one, other)).collect::<BTreeSet<_>>().len()
}

/// Shortens a key to its section or list item, if one of the inventories lacks that altogether.
fn label<'a>(key: &'a str, one: &Values, other: &Values) -> &'a str {
    let has = |values: &Values, prefix: &str| {
        values.range(prefix.to_owned()..).next().is_some_and(|(key, _)| key.starts_with(prefix))
    };
    let ends = key.find(['.', '[']).into_iter().chain(key.match_indices(']').map(|(at, _)| at + 1));
    ends.map(|end| &key[..end]).find(|prefix| !has(one, prefix) || !has(other, prefix)).unwrap_or(key)
}

/// Returns whether the file lacks the change of a key from `base` to `current`. In a list, the file may have further edits.
fn reverts(key: &str, file: &Values, base: &Values, current: &Values) -> bool {
    if file.get(key) == base.get(key) {
        return true;
    }
    let is_list = [base, current].iter().any(|values| values.get(key).is_some_and(|value| value.ends_with('\n')));
    let [file, base, current]: [BTreeSet<&str>; 3] =
        [file, base, current].map(|values| values.get(key).into_iter().flat_map(|value| value.lines()).collect());
    let mut changed_items = base.symmetric_difference(&current);
    is_list && base != current && changed_items.all(|item| file.contains(item) == base.contains(item))
}

/// Returns whether the file was last saved before a run, so that it cannot be an edited copy of that run's inventory.
fn was_saved_before(modified: Option<Timestamp>, run: &GenerationRun) -> bool {
    // Tools for reproducible builds date their files to the first day of 1970.
    let modified = modified.filter(|time| time.as_second() > 24 * 3600);
    modified.zip(run.at.parse::<Timestamp>().ok()).is_some_and(|(modified, at)| modified < at)
}
