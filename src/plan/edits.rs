//! The keys in which the inventory differs from the inventory of the cluster's current generation.

use std::collections::{BTreeMap, BTreeSet};

use super::{HBA_FILE, PlanInputs, host};
use crate::cluster::{AccessModes, Durability, Secrets, Tls};
use crate::component::masking;

/// The values of an inventory by key, as `inventory::flatten` returns them. The items of a list each end with a line break.
pub type InventoryValues = BTreeMap<String, String>;

/// The key of the inventory's own `pg_hba.conf` rules.
pub(super) const HBA_RULES: &str = "postgresql.hba";

/// One key whose value changes. Secrets in the values are masked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Edit {
    /// The key, such as `haproxy.primary_port` or `postgresql.roles[app].login`.
    pub(super) key: String,
    /// The old value, or `None` if the key was not set and has no constant default.
    pub(super) from: Option<String>,
    /// The new value, or `None` as above.
    pub(super) to: Option<String>,
}

impl Edit {
    /// Splits the key of a list item into the list, the item's name and the key below the item.
    pub(super) fn item(&self) -> Option<(&str, &str, &str)> {
        let (list, rest) = self.key.split_once('[')?;
        let (name, key) = rest.split_once("].")?;
        Some((list, name, key))
    }

    /// Returns whether the value is a list of single values.
    pub(super) fn is_list(&self) -> bool {
        [&self.from, &self.to].into_iter().flatten().any(|value| value.ends_with('\n'))
    }

    /// Returns the old and the new items of a list.
    pub(super) fn lists(&self) -> [Vec<&str>; 2] {
        [&self.from, &self.to].map(|value| value.as_deref().unwrap_or_default().lines().collect())
    }
}

/// All keys that change.
#[derive(Debug, Clone, Default)]
pub(super) struct Edits {
    /// The changes, sorted by key.
    pub(super) all: Vec<Edit>,
    /// Whether both inventories could be read.
    pub(super) are_known: bool,
}

impl Edits {
    /// Compares the inventory of the current generation with the new one. `read` converts the text of an inventory.
    pub(super) fn of(
        situation: PlanInputs<'_>,
        inventory: &str,
        secrets: &Secrets,
        read: fn(&str) -> Option<InventoryValues>,
    ) -> Self {
        let former = host::applied(situation.hosts).and_then(|applied| read(&applied.inventory));
        let Some((mut former, mut new)) = former.zip(read(inventory)) else { return Self::default() };
        // The default of `durability` depends on the nodes and on the release.
        new.insert("durability".to_owned(), situation.cluster.durability.to_string());
        let applied = host::applied(situation.hosts).and_then(|applied| Durability::of_settings(&applied.settings));
        former.entry("durability".to_owned()).or_insert(applied.unwrap_or(situation.cluster.durability).to_string());
        // The defaults of these keys depend on the installed cluster.
        let recorded = host::applied(situation.hosts).and_then(|applied| applied.access);
        for (values, modes) in
            [(&mut former, recorded.unwrap_or(AccessModes::UNRECORDED)), (&mut new, situation.desired.access)]
        {
            values.entry("tls".to_owned()).or_insert(modes.tls.to_string());
            values.entry("firewall.mode".to_owned()).or_insert(modes.firewall.to_string());
        }
        if !super::protection::has_certificates(situation) {
            former.insert("tls".to_owned(), Tls::Off.to_string());
        }
        // The key `protect` has no effect.
        let keys: BTreeSet<&String> = former.keys().chain(new.keys()).filter(|key| *key != "protect").collect();
        let edit = |key: &String| {
            let [from, to] = [&former, &new].map(|values| values.get(key).map(|value| masked(key, value, secrets)));
            Edit { key: key.clone(), from, to }
        };
        let all = keys.into_iter().filter(|key| former.get(*key) != new.get(*key)).map(edit).collect();
        Self { all, are_known: true }
    }

    /// Returns the change of a key.
    pub(super) fn get(&self, key: &str) -> Option<&Edit> {
        self.all.iter().find(|edit| edit.key == key)
    }

    /// Returns the changes inside the list items that both inventories have.
    pub(super) fn of_kept_items(&self) -> impl Iterator<Item = (&Edit, (&str, &str, &str))> {
        let items = || self.all.iter().filter_map(|edit| Some((edit, edit.item()?)));
        let added_or_removed = items().filter(|(_, (.., key))| *key == "name");
        let added_or_removed: BTreeSet<_> = added_or_removed.map(|(_, (list, name, _))| (list, name)).collect();
        items().filter(move |(_, (list, name, _))| !added_or_removed.contains(&(*list, *name)))
    }
}

/// Hides passwords, which a rule of `pg_hba.conf` or a parameter can contain.
fn masked(key: &str, value: &str, secrets: &Secrets) -> String {
    let value = if key == HBA_RULES {
        value.lines().map(|rule| masking::text(HBA_FILE, rule) + "\n").collect()
    } else if let Some((_, parameter)) = key.rsplit_once("parameters.") {
        masking::text(parameter, value)
    } else {
        value.to_owned()
    };
    secrets.redact(&value)
}
