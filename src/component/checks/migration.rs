//! Checks that a cluster follows the source of its migration.

use crate::cluster::{Cluster, MIGRATION_SLOT, NodeName};
use crate::component::{ClearedBy, FindingKind, pgbouncer};
use crate::health::{Answers, Evidence, Finding, SourceStream};
use crate::message::msg;

/// The finding that a cluster has only before the cutover.
pub const ID: &str = "migration.replication";

/// A run cannot repair the source.
pub(super) const KINDS: &[FindingKind] = &[FindingKind::new(ID).ends(ClearedBy::Never)];

/// The findings that need a primary. They do not apply before the cutover.
pub const NEED_A_PRIMARY: [&str; 5] =
    ["sql.write", crate::component::keepalived::DIRECT_WRITE, pgbouncer::LOGIN, pgbouncer::WAITING, pgbouncer::WRITE];

pub(in crate::component) const fn sql(cluster: &Cluster) -> &'static str {
    if cluster.migrate.is_some() { include_str!("migration.sql") } else { "" }
}

/// Returns the stream that the leader of a standby cluster reports.
pub fn stream(answers: &Answers<'_>, leader: Option<&NodeName>) -> Option<SourceStream> {
    answers.get(leader?)?.database()?.source_stream
}

/// Judges a stream.
pub fn replication(stream: &SourceStream) -> Finding {
    let warning = Finding::degraded(ID, "cluster", stream.describe());
    if !stream.is_streaming {
        return warning.remedy(msg!(
            "If you have stopped the source, run `quorate migrate cutover`. Otherwise, check `journalctl -u patroni` on the leader, and the slot {slot} on the source.",
            slot = MIGRATION_SLOT
        ));
    }
    if super::site::is_far_behind(stream.lag_bytes, stream.lag_seconds) {
        return warning.remedy(msg!("Check the network to the source, and the disks of the leader."));
    }
    Finding::ok(ID, "cluster", stream.describe())
}

pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    stream(evidence.answers, evidence.leader).filter(|_| evidence.is_standby).iter().map(replication).collect()
}
