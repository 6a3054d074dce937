//! Describes the changes of a plan. Any key of the inventory is shown with its old and new value, and a key that turns a feature on or
//! off also gets a sentence.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{distinct, object_of};
use crate::cluster::{Cluster, Durability, FirewallMode, Monitoring, Tls};
use crate::component::Sensitive;
use crate::health::plain;
use crate::message::{Message, ToMessage, msg};
use crate::plan::edits::{Edit, Edits, HBA_RULES};
use crate::plan::need::base;
use crate::plan::protection::PARAMETERS;
use crate::plan::{Cause, Difference, FileDifference, ItemChange, Plan, PlanInputs, applied, item_changes, sensitive};

/// A manual edit of a file names at most this many keys, and only keys of at most `KEY_LENGTH` bytes.
const NAMED_KEYS: usize = 3;
const KEY_LENGTH: usize = 60;

/// Returns all changes. `of_objects` are those of roles and databases.
pub(super) fn describe(
    situation: PlanInputs<'_>,
    plan: &Plan,
    difference: &Difference,
    edits: &Edits,
    of_objects: Vec<Message>,
) -> Vec<Message> {
    let mut lines = of_inventory(situation.cluster, difference, edits);
    lines.extend(of_settings(difference));
    lines.extend(of_objects);
    let passwords = sensitive(plan, situation.hosts).into_iter().filter(|one| matches!(one, Sensitive::Password(_)));
    lines.extend(passwords.map(|password| password.to_message()));
    let is_stage = applied(situation.hosts).is_some_and(|applied| applied.step.is_some());
    let renders_differently = difference.files.iter().any(|file| file.cause == Cause::Inventory);
    if edits.are_known && edits.all.is_empty() && is_stage {
        lines.insert(0, msg!("continues a change that takes several stages"));
    } else if edits.are_known && lines.is_empty() && renders_differently {
        lines.push(msg!(
            "updates generated files, although no value in the inventory has changed; the usual causes are a new secret, a template or another release of quorate"
        ));
    }
    lines.extend(difference.files.iter().filter_map(|file| of_edited_file(situation, file)));
    let unmarked = situation.hosts.iter().filter(|(_, host)| host.damaged(crate::plan::HostView::OWNER).is_some());
    lines.extend(
        unmarked.map(|(node, _)| msg!("restores /var/lib/quorate/cluster on {node}, which is missing or damaged")),
    );
    let resets = difference.running.iter().filter(|one| one.by_system);
    lines.extend(resets.map(|one| {
        let change = arrow(&one.name, Some(one.from.english()), Some(one.to.english()));
        msg!("reverts ALTER SYSTEM on {node}: {change}", node = one.node)
    }));
    distinct(lines)
}

/// Describes the keys of the inventory, except for roles and databases.
fn of_inventory(cluster: &Cluster, difference: &Difference, edits: &Edits) -> Vec<Message> {
    let toggles_backups = edits.get("backup.repository").is_some_and(|edit| edit.from.is_none() || edit.to.is_none());
    let in_kept_item: BTreeSet<&String> = edits.of_kept_items().map(|(edit, _)| &edit.key).collect();
    let mut lines = Vec::new();
    for edit in &edits.all {
        match edit.item() {
            Some((list, name, _)) if object_of(list, name).is_some() => {}
            Some(("nodes", node, "name")) if edit.to.is_some() => lines.push(msg!("adds the node {node}")),
            Some(("nodes", node, "name")) => lines.push(msg!("removes the node {node}")),
            Some((list, name, "name")) if edit.to.is_some() => lines.push(msg!("adds {name} to `{list}`")),
            Some((list, name, "name")) => lines.push(msg!("removes {name} from `{list}`")),
            Some(_) if !in_kept_item.contains(&edit.key) => {}
            None if toggles_backups && edit.key.starts_with("backup.") => lines.push(backups(cluster)),
            // The dynamic configuration has the value that is really in effect.
            None if difference.settings.iter().any(|setting| setting.path == edit.key) => {}
            _ => lines.extend(with_feature(cluster, edit)),
        }
    }
    lines
}

fn backups(cluster: &Cluster) -> Message {
    match &cluster.backup {
        Some(backup) => msg!(
            "enables backups: WAL archiving and a daily backup at {time} to {repository}",
            time = backup.at,
            repository = backup.repository.to_string()
        ),
        None if cluster.repository().is_some() => msg!("lets `quorate restore` read another cluster's backups"),
        None => msg!("disables backups"),
    }
}

/// Describes a key, preceded by the feature that it turns on or off.
fn with_feature(cluster: &Cluster, edit: &Edit) -> Vec<Message> {
    let was = |word: &str| edit.from.as_deref() == Some(word);
    let feature = match edit.key.as_str() {
        "tls" if cluster.tls == Tls::Off => msg!("disables TLS"),
        "tls" if was(Tls::Off.as_str()) => msg!("enables TLS"),
        "durability" if cluster.durability == Durability::Async => msg!("disables synchronous replication"),
        "durability" if was(Durability::Async.as_str()) => msg!("enables synchronous replication"),
        "durability"
            if cluster.durability.is_strict()
                && (was(Durability::Sync.as_str()) || was(Durability::Quorum.as_str())) =>
        {
            msg!("makes commits wait while no standby is available")
        }
        "firewall.mode" if cluster.firewall.mode == Some(FirewallMode::Close) => msg!("enables the firewall"),
        "firewall.mode" if was(FirewallMode::Close.as_str()) => msg!("disables the firewall"),
        Monitoring::KEY if edit.from.is_none() => msg!("enables metrics"),
        Monitoring::KEY if edit.to.is_none() => msg!("disables metrics"),
        _ => return values(&edit.key, edit),
    };
    vec![msg!("{feature} ({change})", change = Message::list(values(&edit.key, edit)))]
}

/// Returns `KEY OLD → NEW`, or one sentence for each changed item of a list. Nothing is abbreviated.
pub(super) fn values(key: &str, edit: &Edit) -> Vec<Message> {
    if !edit.is_list() {
        return vec![arrow(key, edit.from.as_deref(), edit.to.as_deref())];
    }
    let [from, to] = edit.lists().map(Value::from);
    let describe = |ItemChange { added, moved, item }| match (moved, added, key == HBA_RULES) {
        (true, ..) => msg!("changes the order of `{key}`"),
        (false, true, true) => msg!("adds the pg_hba.conf rule `{item}`"),
        (false, false, true) => msg!("removes the pg_hba.conf rule `{item}`"),
        (false, true, false) => msg!("adds {name} to `{list}`", name = item, list = key),
        (false, false, false) => msg!("removes {name} from `{list}`", name = item, list = key),
    };
    // The lists are equal if only a masked secret changes.
    let changes = item_changes(key, &from, &to);
    changes.map_or_else(|| vec![msg!("changes a secret in `{key}`")], |all| all.into_iter().map(describe).collect())
}

fn arrow(key: &str, from: Option<&str>, to: Option<&str>) -> Message {
    let [from, to] = [from, to].map(|value| match value {
        None => msg!("(default)"),
        Some("") => Message::verbatim("''"),
        Some(value) => Message::verbatim(value),
    });
    let key = key.strip_prefix(PARAMETERS).unwrap_or(key);
    Message::concat([Message::verbatim(format!("{key} ")), from, Message::verbatim(" → "), to])
}

/// Describes the parameters in the dynamic configuration, and all its other values that were changed manually.
fn of_settings(difference: &Difference) -> Vec<Message> {
    let text = |json: &String| serde_json::from_str(json).map_or_else(|_| json.clone(), |value: Value| plain(&value));
    let described = difference.settings.iter().filter_map(|setting| {
        let [from, to] = [&setting.from, &setting.to].map(|value| value.as_ref().map(text));
        let change = arrow(&setting.path, from.as_deref(), to.as_deref());
        if setting.cause == Cause::Hand {
            Some(msg!("reverts a manual change of the dynamic configuration: {change}"))
        } else if difference.derived.contains(&setting.path) && to.is_some() {
            Some(msg!("{change} (derived)"))
        } else {
            setting.path.starts_with(PARAMETERS).then_some(change)
        }
    });
    described.collect()
}

/// Describes the repair of a file that was edited or deleted on a host, or left behind by an interrupted run.
fn of_edited_file(situation: PlanInputs<'_>, file: &FileDifference) -> Option<Message> {
    if let Some(change) = crate::plan::releases::changed_standing(file) {
        return Some(change);
    }
    if !matches!(file.cause, Cause::Hand | Cause::Both) {
        return None;
    }
    let was_written = |node| situation.host(node).is_some_and(|(_, state)| state.written.contains(&file.path));
    let is_damaged = |node| situation.hosts.get(node).is_some_and(|host| host.damaged(&file.path).is_some());
    let (name, nodes) = (base(&file.path), Message::list(file.nodes.iter().map(Message::verbatim)));
    // A script has no keys, so its whole content is compared under the key `text`.
    let keys: Vec<&String> = file.keys.keys().filter(|key| *key != "text").collect();
    let names_keys = (1..=NAMED_KEYS).contains(&keys.len()) && keys.iter().all(|key| key.len() <= KEY_LENGTH);
    Some(if !file.created && file.nodes.iter().all(is_damaged) {
        msg!("restores {name} on {nodes}, which is damaged")
    } else if file.nodes.iter().all(was_written) {
        msg!("replaces {name} on {nodes}, which an unfinished run has written")
    } else if file.created {
        msg!("restores {name} on {nodes}, which was deleted")
    } else if names_keys && file.cause == Cause::Hand {
        let keys = Message::list(keys.into_iter().map(Message::verbatim));
        msg!("reverts a manual change of {name} on {nodes}: {keys}")
    } else {
        msg!("reverts a manual change of {name} on {nodes}")
    })
}
