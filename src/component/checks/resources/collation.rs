//! The finding about collation versions. An index on text is valid only for the sort order with which it was built.

use super::Server;
use crate::cluster::{Libraries, NodeName};
use crate::health::{COLLATION, CROSSOVER, ClusterState, CollationVersion, Database, DatabaseLocale, Finding};
use crate::message::{Message, msg, plural};

/// The number of databases and collations that one finding names.
const NAMED: usize = 3;

/// `indexed_with` has the leader, and the libraries of the indexes if they are not its own. PostgreSQL records no version for the
/// character classes of `C.UTF-8`.
pub(super) fn findings(
    primary: Option<Server<'_>>,
    replicas: &[Server<'_>],
    indexed_with: Option<(&NodeName, Libraries)>,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for replica in replicas {
        findings.extend(primary.and_then(|primary| difference(primary, *replica)).map(|text| {
            Finding::degraded(COLLATION, replica.node, text).remedy(msg!(
                "Install the leader's versions of glibc and ICU on {node}, and run `quorate restart {node}`. Or update all nodes, and then rebuild the indexes on text columns.",
                node = replica.node
            ))
        }));
    }
    let mut stale = primary.map_or_default(mismatches);
    if let Some((node, Libraries { release, .. })) = indexed_with.filter(|_| stale.is_empty()) {
        stale.push(msg!("they were built on {release}, and {node} has other rules for text"));
    }
    if !stale.is_empty() {
        let more = stale.len().saturating_sub(NAMED);
        stale.truncate(NAMED);
        stale.extend((more > 0).then(|| plural!(more, "{count} more version differs", "{count} more versions differ")));
        let text = msg!("indexes on text columns may be corrupt: {mismatches}", mismatches = Message::clauses(stale));
        findings.push(Finding::degraded(COLLATION, "cluster", text).remedy(msg!(
            "Run `quorate os crossover`, which rebuilds the affected indexes while clients wait. With two sites, run `REINDEX DATABASE` in each affected database instead. Then record the new version with `ALTER DATABASE … REFRESH COLLATION VERSION` or `ALTER COLLATION … REFRESH VERSION`."
        )));
    }
    if findings.is_empty() && primary.is_some_and(|primary| primary.resources.stale_databases.is_some()) {
        findings.push(Finding::ok(COLLATION, "cluster", msg!("the recorded collation versions match the libraries")));
    }
    findings
}

/// Reports a leader that a crossover has closed. The cluster's own roles can still log in, so no other check notices that.
pub(super) fn closed(leader: &NodeName) -> Finding {
    Finding::down(CROSSOVER, leader, msg!("the leader {leader} rejects all clients until its indexes are rebuilt"))
        .remedy(msg!("If it is no longer running, run `quorate os crossover` to complete it."))
}

/// Refuses to promote a replica whose libraries may sort differently from the leader's indexes.
pub fn collation_refusal(state: &ClusterState, node: &NodeName) -> Option<Finding> {
    collation_refusal_between(state, state, node)
}

/// Like [`collation_refusal`], for the leader of `active` and a node of `standby`.
pub fn collation_refusal_between(active: &ClusterState, standby: &ClusterState, node: &NodeName) -> Option<Finding> {
    let leader = active.leader.as_ref()?;
    let text = difference(
        Server::new(leader, active.databases.get(leader)?)?,
        Server::new(node, standby.databases.get(node)?)?,
    )?;
    Some(Finding::down("change.collation", node, text).remedy(msg!(
        "Install the leader's versions of glibc and ICU on {node}, and run `quorate restart {node}`. Or add `--ignore change.collation`, and rebuild the indexes on text columns as soon as an updated node is the leader."
    )))
}

/// Describes a database whose indexes were built with another library than this server has.
pub fn stale_collations(node: &NodeName, database: &Database) -> Option<Message> {
    mismatches(Server::new(node, database)?).into_iter().next()
}

fn databases(server: Server<'_>) -> impl Iterator<Item = &CollationVersion> {
    server.resources.stale_databases.iter().flatten()
}

/// Returns the collation objects in use, each with its database. Only the full query of a primary has them.
fn collations(server: Server<'_>) -> impl Iterator<Item = (&String, &CollationVersion)> {
    let scanned = server.database.contents.scanned.iter();
    scanned.flat_map(|(database, objects)| objects.collations.iter().map(move |collation| (database, collation)))
}

fn mismatch(object: &Message, version: &CollationVersion, node: &NodeName) -> Message {
    msg!(
        "{object} has the collation version {recorded}, but {node} provides {actual}",
        recorded = version.recorded,
        actual = version.actual.as_deref().unwrap_or("-")
    )
}

fn database_mismatch(version: &CollationVersion, node: &NodeName) -> Message {
    mismatch(&msg!("database {name}", name = version.name), version, node)
}

fn mismatches(primary: Server<'_>) -> Vec<Message> {
    let stale = collations(primary).filter(|(_, version)| version.actual.as_ref() != Some(&version.recorded));
    let stale = stale.map(|(database, version)| {
        mismatch(&msg!("collation {name} in database {database}", name = version.name), version, primary.node)
    });
    databases(primary).map(|version| database_mismatch(version, primary.node)).chain(stale).collect()
}

/// Returns whether the default collation of a database depends on the version of a provider.
fn depends_on(locale: &DatabaseLocale, provider: &str) -> bool {
    let is_bytewise = matches!(locale.collate.split('.').next(), Some("C" | "POSIX"));
    locale.provider == provider && (provider != "libc" || !is_bytewise)
}

/// Describes how a replica's libraries differ from those with which the primary builds its indexes.
fn difference(primary: Server<'_>, replica: Server<'_>) -> Option<Message> {
    let node = replica.node;
    let on_primary = primary.resources.stale_databases.as_ref();
    let own = databases(replica).find(|version| on_primary.is_some_and(|stale| !stale.contains(version)));
    let detail = own.map(|version| database_mismatch(version, node)).or_else(|| library(primary, replica))?;
    Some(msg!(
        "{node} may sort text differently from the leader, so its queries can miss rows and its promotion can corrupt indexes: {detail}"
    ))
}

/// Compares the libraries that are in use. This covers the collation objects, and the databases before PostgreSQL 15.
fn library(primary: Server<'_>, replica: Server<'_>) -> Option<Message> {
    // If the primary's own library is the wrong one, a switchover is the repair.
    if !mismatches(primary).is_empty() {
        return None;
    }
    primary.resources.libraries.iter().flatten().find_map(|(provider, expected)| {
        let (expected, actual) = (expected.as_ref()?, replica.resources.libraries.as_ref()?.get(provider)?.as_ref()?);
        let is_used = collations(primary).any(|(_, version)| version.provider.as_ref() == Some(provider))
            || primary.database.locales.values().any(|locale| depends_on(locale, provider));
        (is_used && actual != expected)
            .then(|| msg!("its {provider} has the collation version {actual}, and the leader's has {expected}"))
    })
}
