//! Finds the protection that a plan removes: backups, TLS, the firewall, etcd authentication, the durability of commits, and the standby site.
//!
//! The current state is compared with the final inventory, so every stage of a change reports what the whole change still removes.

use serde::Serialize;

use super::edits::Edits;
use super::{Difference, Plan, PlanInputs};
use crate::cluster::{ComponentName, FirewallMode, Network, SITE_SLOT, Tls, quantity, words};
use crate::component::certificates::Purpose;
use crate::component::postgresql::Object;
use crate::component::rules::Place;
use crate::component::{self, changes};
use crate::health::{Database, plain};
use crate::message::{Message, msg};

words! {
    /// A kind of protection.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum ProtectionKind {
        /// Backups and the WAL archive.
        Backups = "backups",
        /// The encryption of connections.
        Tls = "tls",
        /// The restriction of ports to known addresses.
        Firewall = "firewall",
        /// Synchronous replication, and the parameters that a commit's safety depends on.
        Durability = "durability",
        /// The standby site.
        Site = "site",
        /// etcd authentication, and the restriction of a database to some roles.
        Authentication = "authentication",
    }
}

/// A protection that a plan disables or weakens.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ProtectionLoss {
    /// Its kind.
    pub kind: ProtectionKind,
    /// The change and its consequence.
    pub text: Message,
}

/// The parameters whose values are ranked: the name, the kind, the default, and the values from the safest to the least safe.
const RANKED: [(&str, ProtectionKind, &str, &[&str]); 5] = [
    ("synchronous_commit", ProtectionKind::Durability, "on", &["remote_apply", "on", "remote_write", "local", "off"]),
    ("fsync", ProtectionKind::Durability, "on", &["on", "off"]),
    ("full_page_writes", ProtectionKind::Durability, "on", &["on", "off"]),
    ("ssl", ProtectionKind::Tls, "off", &["on", "off"]),
    ("ssl_min_protocol_version", ProtectionKind::Tls, "tlsv1.2", &["tlsv1.3", "tlsv1.2", "tlsv1.1", "tlsv1"]),
];

/// The prefix of a parameter in Patroni's file and in its dynamic configuration.
pub(super) const PARAMETERS: &str = "postgresql.parameters.";

/// Returns all protection that a plan removes, by kind.
pub(super) fn losses(
    situation: PlanInputs<'_>,
    plan: &Plan,
    difference: &Difference,
    edits: &Edits,
) -> Vec<ProtectionLoss> {
    let mut found = Vec::new();
    let mut add = |kind, texts: Vec<Message>| found.extend(texts.into_iter().map(|text| ProtectionLoss { kind, text }));
    add(ProtectionKind::Backups, backups(situation, plan, difference, edits));
    add(ProtectionKind::Tls, tls(situation, edits));
    add(ProtectionKind::Firewall, firewall(situation, edits));
    add(ProtectionKind::Durability, replication(situation, plan));
    add(ProtectionKind::Site, standby_site(situation));
    add(ProtectionKind::Authentication, authentication(situation, plan, edits));
    // The parameter `ssl` follows the key `tls`.
    let follows_key = |one: &ParameterChange| one.name == "ssl" && disables_tls(situation);
    let parameters = parameter_changes(situation, plan, difference, edits);
    found.extend(parameters.iter().filter(|one| !follows_key(one)).filter_map(weaker_value));
    found.sort();
    found.dedup();
    found
}

/// Returns whether the current generation, or an interrupted run after it, has written a file to a node.
fn has_file(situation: PlanInputs<'_>, path: &str) -> bool {
    let newest = situation.states().filter_map(|node| Some(node.applied.as_ref()?.generation)).max();
    situation.states().any(|node| {
        let current = node.applied.as_ref().filter(|applied| Some(applied.generation) == newest);
        current.is_some_and(|applied| applied.sums.contains_key(path) || node.written.contains(path))
    })
}

/// Returns whether the cluster has files of a component.
fn has_component(situation: PlanInputs<'_>, name: ComponentName) -> bool {
    component::of(name).rules.iter().any(|rule| matches!(rule.place, Place::File(path) if has_file(situation, path)))
}

/// Returns whether the cluster has certificates. They are the last thing that `tls: off` removes.
pub(super) fn has_certificates(situation: PlanInputs<'_>) -> bool {
    Purpose::ALL.into_iter().any(|purpose| has_file(situation, purpose.path()))
}

/// Returns whether the inventory turns TLS off in a cluster that still has it.
pub(super) fn disables_tls(situation: PlanInputs<'_>) -> bool {
    situation.cluster.tls == Tls::Off && has_certificates(situation)
}

fn backups(situation: PlanInputs<'_>, plan: &Plan, difference: &Difference, edits: &Edits) -> Vec<Message> {
    if situation.cluster.backup.is_none() && has_file(situation, component::pgbackrest::PROGRAM) {
        return vec![msg!(
            "disables backups: no further backup is taken and no WAL reaches the repository, so later changes cannot be restored; the existing backups are not deleted"
        )];
    }
    let mut found = Vec::new();
    let repository = edits.get("backup.repository").and_then(|edit| edit.from.as_deref().zip(edit.to.as_deref()));
    if let Some((from, to)) = repository.filter(|_| has_file(situation, component::pgbackrest::PROGRAM)) {
        found.push(msg!(
            "replaces the backup repository {from} with {to}: `quorate restore` no longer finds the earlier backups"
        ));
    }
    let seconds = |text: &str| quantity::number(text, true, "s");
    if let Some((from, to)) = edits.get("backup.keep").and_then(|edit| edit.from.as_deref().zip(edit.to.as_deref()))
        && seconds(to) < seconds(from)
    {
        found.push(msg!("keeps backups for {to} instead of {from}: older backups are deleted"));
    }
    let limit = edits.get("backup.archive_queue_max").filter(|edit| edit.from.is_none());
    if limit.is_some() && has_file(situation, component::pgbackrest::CONFIGURATION) {
        found.push(msg!(
            "sets `backup.archive_queue_max`: WAL above this limit is dropped, which leaves a gap in the backups"
        ));
    }
    if stops_archiving(&parameter_changes(situation, plan, difference, edits)) {
        found.push(msg!("disables WAL archiving: later changes cannot be restored from the archive"));
    }
    found
}

/// Returns whether `archive_mode` is turned off for a working archive, or the archive loses its command or library without a
/// replacement.
fn stops_archiving(changes: &[ParameterChange]) -> bool {
    let stores =
        |value: &str| !["", "true", "/bin/true", "/usr/bin/true", ":", "exit 0", "cd ."].contains(&value.trim());
    let methods = || changes.iter().filter(|one| matches!(one.name.as_str(), "archive_command" | "archive_library"));
    let is_on = |value: &str| matches!(canonical(value).as_str(), "on" | "always");
    let is_turned_off = |one: &ParameterChange| one.name == "archive_mode" && is_on(&one.from) && !is_on(&one.to);
    // The idle archiver of a cluster without backups stores nothing.
    let was_idle = methods().any(|one| !one.from.is_empty() && !stores(&one.from));
    (methods().any(|one| stores(&one.from)) && !methods().any(|one| stores(&one.to)))
        || (changes.iter().any(is_turned_off) && !was_idle)
}

/// Reports an inventory without `site`, unless the leader confirms that the standby site does not stream.
fn standby_site(situation: PlanInputs<'_>) -> Vec<Message> {
    let is_removed = situation.cluster.site.is_none() && has_file(situation, component::patroni::site::GUARD);
    let streams = |leader: &Database| leader.replication.slots.get(SITE_SLOT).is_some_and(|slot| slot.active);
    let text = msg!(
        "cuts off the standby site, which is streaming: it gets no further changes, and nothing keeps both sites from accepting writes after its promotion"
    );
    if is_removed && situation.leader_database().is_none_or(streams) { vec![text] } else { Vec::new() }
}

fn tls(situation: PlanInputs<'_>, edits: &Edits) -> Vec<Message> {
    let was_required = edits.get("tls").is_some_and(|edit| edit.from.as_deref() == Some(Tls::Require.as_str()));
    if disables_tls(situation) {
        vec![msg!(
            "disables TLS: no connection is encrypted, and anyone who can reach etcd's port can change the cluster's configuration"
        )]
    } else if was_required && situation.cluster.access_modes(situation.desired.access).tls == Tls::Allow {
        vec![msg!("stops requiring TLS: clients may connect without encryption")]
    } else {
        Vec::new()
    }
}

fn authentication(situation: PlanInputs<'_>, plan: &Plan, edits: &Edits) -> Vec<Message> {
    let mut found = Vec::new();
    if edits.get("etcd.auth").is_some() && !situation.cluster.etcd.auth && has_certificates(situation) {
        found.push(msg!("disables etcd authentication: any certificate of the cluster can change all keys in etcd"));
    }
    for name in
        situation.cluster.postgresql.databases.iter().filter(|one| one.connect.is_none()).map(|one| one.name.as_str())
    {
        let was_revoked = situation.leader_database().is_some_and(|leader| leader.revoked.contains(name));
        let is_reopened = was_revoked && plan.roles.contains(&Object::Database(name).key());
        if is_reopened || edits.get(&format!("postgresql.databases[{name}].connect")).is_some() {
            found.push(msg!("removes `connect`: every role can connect to database {name}"));
        }
    }
    found
}

fn firewall(situation: PlanInputs<'_>, edits: &Edits) -> Vec<Message> {
    let mode = situation.cluster.access_modes(situation.desired.access).firewall;
    let has = |component| has_component(situation, component);
    let closes_ports = has(ComponentName::Nftables);
    let manages_rules = has(ComponentName::Firewalld) || has(ComponentName::Ufw);
    let opens_to_all = |key: &str, empty_allows_all: bool| {
        let allows_all = |list: Vec<&str>| {
            (list.is_empty() && empty_allows_all)
                || list.iter().any(|item| item.parse::<Network>().is_ok_and(|network| network.prefix == 0))
        };
        edits.get(key).is_some_and(|edit| edit.lists().map(allows_all) == [false, true])
    };
    let mut found = Vec::new();
    if closes_ports && mode != FirewallMode::Close {
        found.push(msg!("disables the firewall: quorate no longer closes the ports of etcd, Patroni and PostgreSQL"));
    } else if manages_rules && mode == FirewallMode::Leave {
        found.push(msg!("stops managing the firewall: quorate no longer maintains its rules in firewalld or ufw"));
    } else if (closes_ports || manages_rules) && opens_to_all("firewall.allow_from", false) {
        found.push(msg!("opens the ports of etcd, Patroni and PostgreSQL to all addresses"));
    }
    if opens_to_all("postgresql.direct_from", false) {
        found.push(msg!("opens PostgreSQL's own port to all addresses"));
    }
    if opens_to_all("haproxy.allow_from", true) {
        found.push(msg!("lifts the restriction `haproxy.allow_from`: clients can connect from any address"));
    }
    found
}

/// Returns whether the plan turns `synchronous_mode` on or off in the running cluster, if it does either.
pub(super) fn turns_synchronous_mode(plan: &Plan) -> Option<bool> {
    let change = plan.settings.changes.iter().find(|change| change.path == "synchronous_mode")?;
    let [was_on, is_on] = [&change.from, &change.to].map(is_enabled);
    (was_on != is_on).then_some(is_on)
}

fn is_enabled(value: &serde_json::Value) -> bool {
    matches!(canonical(&plain(value)).as_str(), "on" | "quorum")
}

fn replication(situation: PlanInputs<'_>, plan: &Plan) -> Vec<Message> {
    if turns_synchronous_mode(plan) == Some(false) {
        return vec![msg!("disables synchronous replication: a failover can lose committed transactions")];
    }
    let live = situation.cluster_state.settings.as_ref();
    if !live.and_then(|settings| settings.get("synchronous_mode")).is_some_and(is_enabled) {
        return Vec::new();
    }
    let weaker = plan.settings.changes.iter().filter_map(|change| match change.path.as_str() {
        "synchronous_mode_strict" if is_enabled(&change.from) && !is_enabled(&change.to) => Some(msg!(
            "disables strict synchronous replication: without a standby, the leader commits alone, and a failover can lose those commits"
        )),
        // An interrupted `switchover --to` leaves a higher count behind, which the inventory never had.
        "synchronous_node_count" if !change.drift => {
            let [from, to] = [&change.from, &change.to].map(|count| plain(count).parse::<u32>().unwrap_or(1));
            (to < from).then(|| msg!("reduces the number of synchronous standbys from {from} to {to}"))
        }
        _ => None,
    });
    weaker.collect()
}

/// A parameter whose value changes. A value that is not set is empty.
struct ParameterChange {
    /// The role or database whose sessions it applies to, if it does not apply to a whole server.
    owner: Option<Message>,
    name: String,
    from: String,
    to: String,
}

/// Returns the parameters that change in the dynamic configuration, in Patroni's files, by a reset of `ALTER SYSTEM`, or for a role or
/// database.
fn parameter_changes(
    situation: PlanInputs<'_>,
    plan: &Plan,
    difference: &Difference,
    edits: &Edits,
) -> Vec<ParameterChange> {
    let change =
        |name: &str, from: String, to: String| ParameterChange { owner: None, name: name.to_owned(), from, to };
    let text = |value: &serde_json::Value| if value.is_null() { String::new() } else { plain(value) };
    // A node, role or database without its own value has that of the cluster.
    let or_inherited = |name: &str, value: String, settings: Option<&serde_json::Value>| {
        let inherited = settings.and_then(|settings| settings.pointer("/postgresql/parameters")?.get(name));
        inherited.filter(|_| value.is_empty()).map_or(value, text)
    };
    let own = |name: &str, [from, to]: [String; 2]| {
        let from = or_inherited(name, from, situation.cluster_state.settings.as_ref());
        change(name, from, or_inherited(name, to, Some(&situation.desired.dcs)))
    };
    let mut found = Vec::new();
    for one in &plan.settings.changes {
        found.extend(one.path.strip_prefix(PARAMETERS).map(|name| change(name, text(&one.from), text(&one.to))));
    }
    for (node, wanted) in &plan.nodes {
        let file = wanted.files.iter().find(|file| file.path == component::patroni::CONFIGURATION);
        let live = file.and_then(|file| situation.hosts.get(node)?.live.get(&file.path));
        let Some((file, live)) = file.zip(live) else { continue };
        for (key, values) in changes(&file.path, live, file.content.expose()) {
            let values = values.map(|texts| text(&super::key_value(&key, &texts)));
            found.extend(key.strip_prefix(PARAMETERS).map(|name| own(name, values)));
        }
    }
    let resets = difference.running.iter().filter(|one| one.by_system);
    found.extend(resets.map(|one| change(&one.name, one.from.english().to_owned(), one.to.english().to_owned())));
    for (edit, (list, item, key)) in edits.of_kept_items() {
        let owner = super::explanation::object_of(list, item).map(|object| super::object_label(&object.key()));
        if let Some(name) = key.strip_prefix("parameters.").filter(|_| owner.is_some()) {
            let values = [&edit.from, &edit.to].map(|value| value.clone().unwrap_or_default());
            found.push(ParameterChange { owner, ..own(name, values) });
        }
    }
    found
}

/// Returns a value in lower case, with one spelling for each boolean.
fn canonical(value: &str) -> String {
    match value.to_ascii_lowercase().as_str() {
        "true" | "yes" | "1" => "on".to_owned(),
        "false" | "no" | "0" => "off".to_owned(),
        other => other.to_owned(),
    }
}

/// Returns the loss if a ranked parameter gets a less safe value.
fn weaker_value(change: &ParameterChange) -> Option<ProtectionLoss> {
    let (name, kind, default, ranking) = RANKED.into_iter().find(|(name, ..)| *name == change.name)?;
    let [from, to] = [&change.from, &change.to].map(|value| if value.is_empty() { default } else { value.as_str() });
    let rank = |value: &str| ranking.iter().position(|known| *known == canonical(value));
    if rank(from)? >= rank(to)? {
        return None;
    }
    let setting = Message::verbatim(format!("{name} {from} → {to}"));
    let setting = match &change.owner {
        Some(object) => msg!("{object}: {change}", change = setting),
        None => setting,
    };
    let text = if kind == ProtectionKind::Tls {
        msg!("weakens TLS ({setting})")
    } else {
        msg!("reduces durability ({setting}): a crash or failover can lose committed transactions")
    };
    Some(ProtectionLoss { kind, text })
}
