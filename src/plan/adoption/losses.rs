//! What the old cluster has and the inventory lacks. Each kind of loss needs the user's consent.

use std::collections::BTreeMap;

use super::{
    ARCHIVING, CALLBACKS, CLUSTER, ENVIRONMENT, HAPROXY, HBA, KEEPALIVED, PARAMETERS, Review, SETTINGS, SLOTS, listed,
};
use crate::cluster::{HbaRule, Node};
use crate::existing::{ExistingHost, Leftover, LeftoverKind, OldPostgresql, is_archiving_parameter};
use crate::health::truth;
use crate::message::msg;

pub(super) fn check(review: &mut Review<'_>) {
    let (existing, cluster) = (review.existing, review.cluster);
    for (node, host) in cluster.nodes.iter().filter_map(|node| Some((node, existing.host(&node.name)?))) {
        leftovers(review, node.name.as_str(), existing.leftovers(host));
        if let Some(server) = &host.postgresql {
            parameters(review, node, host, server);
            rules(review, node, server);
            local_clients(review, host, server);
        }
    }
    leftovers(review, CLUSTER, existing.patroni.iter().flat_map(crate::existing::OldPatroni::leftovers).collect());
    for setting in existing.settings().iter().filter(|setting| !setting.is_fixed) {
        if let Some(new) = setting.difference(cluster) {
            let text = msg!(
                "`{key}` is {new} in the inventory, but {old} in the old cluster",
                key = setting.key,
                old = setting.value
            );
            let subject = setting.node.as_ref().map_or(CLUSTER, |node| node.as_str());
            review.lose(
                SETTINGS,
                subject,
                text,
                msg!("Write the old value to keep it. Otherwise, the inventory's value applies."),
            );
        }
    }
    let is_kept = |name: &str, database: Option<&str>| {
        let mut slots = cluster.postgresql.slots.iter();
        slots.any(|slot| {
            slot.name.as_str() == name && slot.decoding.as_ref().map(|one| one.database.as_str()) == database
        })
    };
    let lost = existing.slots().into_iter().filter(|slot| !is_kept(&slot.name, slot.database.as_deref()));
    if let Some(names) = listed(lost.map(|slot| &slot.name)) {
        let hint = msg!(
            "Add them to `postgresql.slots`, or drop them. Otherwise, their clients lose their position at the next switchover."
        );
        review.lose(SLOTS, CLUSTER, msg!("these replication slots are not in the inventory: {names}"), hint);
    }
}

/// Returns whether a line of `patroni.unit` keeps a directive of the old unit.
fn is_in_unit(lines: &[String], leftover: &Leftover) -> bool {
    leftover.kind == LeftoverKind::Unit && lines.iter().any(|line| line.split('=').next() == Some(&leftover.key))
}

fn leftovers(review: &mut Review<'_>, subject: &str, all: Vec<Leftover>) {
    let mut groups: BTreeMap<(LeftoverKind, String), Vec<String>> = BTreeMap::new();
    for leftover in all.into_iter().filter(|leftover| !is_in_unit(&review.cluster.patroni.unit, leftover)) {
        groups.entry((leftover.kind, leftover.place)).or_default().push(leftover.key);
    }
    for ((kind, place), keys) in groups {
        let keys = listed(keys).unwrap_or_default();
        let unknown = msg!("quorate does not keep these settings of `{place}`: {keys}");
        let (id, text, hint) = match kind {
            LeftoverKind::Callback => (
                CALLBACKS,
                msg!("these commands of `{place}` will no longer run: {keys}"),
                msg!(
                    "quorate runs no callbacks. If one of them moves an address or changes DNS, move the clients to HAProxy first."
                ),
            ),
            LeftoverKind::Variable => (
                ENVIRONMENT,
                msg!("PostgreSQL would lose these environment variables of `{place}`: {keys}"),
                msg!(
                    "The inventory cannot keep them. If an archive command needs them, let it read them from a file, for example with `envdir`."
                ),
            ),
            LeftoverKind::Unit => (
                ENVIRONMENT,
                unknown,
                msg!("`patroni.unit` can keep a limit or a sandboxing directive. PostgreSQL runs without the others."),
            ),
            LeftoverKind::Patroni | LeftoverKind::Etcd => (
                SETTINGS,
                unknown,
                msg!(
                    "The inventory has no keys for them, so quorate's defaults apply. TLS returns with `tls: allow` after `quorate adopt --finish`."
                ),
            ),
            LeftoverKind::Haproxy => (
                HAPROXY,
                unknown,
                msg!(
                    "quorate replaces the whole file, and listens on all addresses. `haproxy.allow_from` limits the clients, and `monitoring` provides metrics."
                ),
            ),
            LeftoverKind::Keepalived => (
                KEEPALIVED,
                unknown,
                msg!(
                    "quorate replaces the whole file. The VIP then follows a running HAProxy, and not the leader or a script of yours."
                ),
            ),
        };
        review.lose(id, subject, text, hint);
    }
}

fn parameters(review: &mut Review<'_>, node: &Node, host: &ExistingHost, server: &OldPostgresql) {
    let shared = &review.cluster.postgresql.parameters;
    let is_kept = |name: &str, old: &str| {
        let Some((_, new)) = node.parameters.iter().chain(shared).find(|(key, _)| key.as_str() == name) else {
            return false;
        };
        let new = new.to_string();
        let numbers = new.parse::<f64>().ok().zip(old.parse::<f64>().ok());
        let may_grow = matches!(name, "max_replication_slots" | "max_wal_senders");
        new == old
            || new == server.setting(name)
            || truth(&new).is_some_and(|new| Some(new) == truth(old))
            || numbers.is_some_and(|(new, old)| new.total_cmp(&old).is_eq() || (may_grow && new > old))
    };
    let old = review.existing.parameters(host);
    let lost = old.iter().filter(|(name, value)| !is_kept(name, value)).map(|(name, _)| name);
    let (archiving, others): (Vec<_>, Vec<_>) = lost.partition(|name| is_archiving_parameter(name));
    if let Some(names) = listed(archiving) {
        let text = msg!("the inventory does not keep the WAL archive's {names}");
        let hint = msg!(
            "Without them, point-in-time recovery from the old archive ends at the adoption. Add `backup` after `quorate adopt --finish`, or set them in `postgresql.parameters`. A command that copies to a network share must begin with `mountpoint -q DIRECTORY &&`."
        );
        review.lose(ARCHIVING, &node.name, text, hint);
    }
    if let Some(names) = listed(others) {
        let text = msg!("the inventory lacks these parameters, or has other values: {names}");
        let hint = msg!(
            "Set the values that `SHOW` prints in `postgresql.parameters` or in the node's `parameters`. A comment in the inventory says why one was left out; a value that may contain a secret is never written. Otherwise, the server's value can change."
        );
        review.lose(PARAMETERS, &node.name, text, hint);
    }
    if let Some(link) = server.wal_link.as_ref().filter(|link| !link.ends_with("/pg_wal")) {
        let text = msg!("`pg_wal` links to {link}, which `postgresql.wal_dir` cannot describe");
        let hint = msg!(
            "It needs a directory named `pg_wal`. Otherwise, a new or reinitialized replica keeps its WAL in the data directory."
        );
        review.lose(SETTINGS, &node.name, text, hint);
    }
}

/// Returns a rule without the options of its method.
pub(super) fn without_options(line: &str) -> String {
    let shown = |rule: HbaRule| HbaRule { method: rule.method_name().to_owned(), ..rule }.to_string();
    HbaRule::parse(line).map_or_else(|_| line.split(' ').take(3).collect::<Vec<_>>().join(" "), shown)
}

fn rules(review: &mut Review<'_>, node: &Node, server: &OldPostgresql) {
    let new: Vec<String> = review.cluster.postgresql.hba.iter().map(ToString::to_string).collect();
    // The first rule that matches decides, so a rule counts only if it follows the one before it.
    let mut next = 0;
    let mut is_kept = |rule: &String| {
        let found = new.iter().enumerate().skip(next).find(|(_, other)| *other == rule);
        next = found.map_or(next, |(index, _)| index + 1);
        found.is_some()
    };
    let old = review.existing.rules(server).kept;
    if let Some(rules) = listed(old.iter().filter(|rule| !is_kept(rule)).map(|rule| without_options(rule))) {
        let text = msg!(
            "the inventory lacks these rules of {file}, or has them in another order: {rules}",
            file = server.hba_file
        );
        let hint = msg!(
            "Add them to `postgresql.hba`. A comment there says why one was left out; `trust` and rules with a secret cannot be kept. Otherwise, their clients need a password and must connect through HAProxy or the socket."
        );
        review.lose(HBA, &node.name, text, hint);
    }
    if let Some(maps) = listed(&server.maps) {
        let text = msg!("the inventory cannot keep these maps of {file}: {maps}", file = server.ident_file);
        review.lose(
            HBA,
            &node.name,
            text,
            msg!("Their users can no longer log in. Give them a password, or a role of their own name."),
        );
    }
}

/// Reports the logins on the host itself that quorate's own rules and addresses end.
fn local_clients(review: &mut Review<'_>, host: &ExistingHost, server: &OldPostgresql) {
    let (old, file) = (review.existing.rules(server), &server.hba_file);
    let hint = || msg!("Their clients are rejected from then on. Point them to the socket or to HAProxy first.");
    if let Some(rules) = listed(old.unreachable.iter().map(|rule| without_options(rule))) {
        review.lose(HBA, &host.name, msg!("the adoption removes these rules of {file}, because quorate's PostgreSQL listens only on the node's address: {rules}"), hint());
    }
    for program in host.poolers().filter(|_| server.listens_on_loopback()) {
        review.lose(HBA, &host.name, msg!("{program} may connect to PostgreSQL through the loopback address, which stops working during the adoption"), hint());
    }
    if let Some(rule) = server.superuser_rule() {
        let text = msg!(
            "from `quorate adopt` on, only the operating system user postgres can use the socket as the role postgres, although {file} has `{rule}`",
            rule = without_options(rule)
        );
        review.lose(HBA, &host.name, text, msg!("Run such programs with `sudo -u postgres`, or give them another role. Then put `local all postgres peer` first in that file."));
    }
}
