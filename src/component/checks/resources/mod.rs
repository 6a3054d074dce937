//! The resources that run out: transaction IDs, connection slots, disks and collation versions.

mod collation;
mod connections;
mod disks;
mod wraparound;

pub use collation::{collation_refusal, collation_refusal_between, stale_collations};
pub(in crate::component) use connections::findings as connection_limits;
pub use disks::wal_disks;

use crate::cluster::{Duty, NodeName, NodeRole};
use crate::component::{ClearedBy, FindingKind, patroni};
use crate::health::{COLLATION, CONNECTIONS, CROSSOVER, Database, Evidence, Finding, Resources, WAL_DISK, WRAPAROUND};

pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new(WRAPAROUND).ends(ClearedBy::Never),
    FindingKind::new(CONNECTIONS).shuts_out().ends(ClearedBy::Never),
    FindingKind::new(WAL_DISK).ends(ClearedBy::Never),
    FindingKind::new(CROSSOVER).shuts_out().ends(ClearedBy::Never),
    FindingKind::new(COLLATION).ends(ClearedBy::Never),
];

pub(super) const SQL: &str = include_str!("resources.sql");

/// A server that has reported its resources.
#[derive(Clone, Copy)]
struct Server<'a> {
    node: &'a NodeName,
    database: &'a Database,
    resources: &'a Resources,
}

impl<'a> Server<'a> {
    fn new(node: &'a NodeName, database: &'a Database) -> Option<Self> {
        Some(Self { node, database, resources: database.resources.as_ref()? })
    }
}

pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let answers = evidence.answers_of(NodeRole::Database);
    let servers: Vec<Server<'_>> =
        answers.iter().filter_map(|(node, probe)| Server::new(node, probe.database()?)).collect();
    let (replicas, primaries): (Vec<_>, Vec<_>) = servers.into_iter().partition(|server| server.database.in_recovery);
    let primary = primaries.iter().find(|server| Some(server.node) == evidence.leader).or(primaries.first()).copied();
    let mut findings = Vec::new();
    findings.extend(primary.map(|primary| wraparound::finding(primary, &replicas)));
    findings.extend(disks::findings(evidence.leader, &answers));
    // A restricted replica is expected to sort differently.
    let standing = |server: &Server<'_>| answers.get(server.node).and_then(|probe| patroni::standing(probe));
    let has_clients = |server: &Server<'_>| standing(server).is_none_or(|standing| standing.duty == Duty::Full);
    let serving: Vec<Server<'_>> = replicas.into_iter().filter(has_clients).collect();
    let leader = evidence.leader.and_then(|leader| Some((leader, patroni::standing(answers.get(leader)?)?)));
    findings.extend(
        leader.iter().filter(|(_, standing)| standing.is_closed()).map(|(leader, _)| collation::closed(leader)),
    );
    let indexed_with = leader.and_then(|(leader, standing)| Some((leader, standing.indexed_with?)));
    findings.extend(collation::findings(primary, &serving, indexed_with));
    findings
}

/// Quotes a name as a string constant for a statement in a hint.
fn literal(name: &str) -> String {
    format!("'{}'", name.replace('\'', "''"))
}
