//! Judges whether the cluster could be restored: by the last backup, and by the WAL since.

use std::collections::BTreeMap;

use crate::cluster::{Cluster, NodeName};
use crate::component::{Ends, FindingKind};
use crate::health::{Archive, Evidence, Finding, Level, Probe, Scope, age};

/// The id of the finding about the last backup and the attempts since then.
pub const LAST: &str = "backup.last";

/// The id of the finding about page checksum errors.
pub const CORRUPT: &str = "backup.checksums";

/// The number of corrupt files that a finding names.
const NAMED_FILES: usize = 10;

/// No run waits for a backup: it may take hours.
pub(super) const KINDS: &[FindingKind] = &[
    FindingKind::new(LAST).ends(Ends::Never),
    FindingKind::new(CORRUPT).ends(Ends::Never),
    FindingKind::new("backup.archive").ends(Ends::Never),
    FindingKind::new("backup.left").ends(Ends::Never),
];

/// The daily one may take its time, and the next may have begun.
const OLD: u64 = 30 * 3600;

/// A whole backup of a large database may take so long.
const LONG: u64 = 24 * 3600;

/// A segment may wait for so many seconds.
const BACKLOG: u64 = 300;

/// Somebody may look at a restored state for so long before deciding.
const LOOKED_AT: u64 = 6 * 3600;

/// How long the data from before a restore may be kept without a word.
const KEPT: u64 = 7 * 86_400;

/// Judges what the leader says of its backups; nothing where none are asked for.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    if evidence.cluster.backup.is_none() || evidence.scope < Scope::Everything {
        return Vec::new();
    }
    let archives = evidence.answers.iter().filter_map(|(node, probe)| Some((*node, told(probe)?))).collect();
    evidence.leader.map_or_else(Vec::new, |leader| backup_findings(evidence.cluster, leader, &archives))
}

/// Returns the findings about backups, from each node's answer to [`question`](super::question). There are none without the leader's answer.
pub fn backup_findings(cluster: &Cluster, leader: &NodeName, archives: &BTreeMap<&NodeName, &Archive>) -> Vec<Finding> {
    let Some(of_leader) = archives.get(leader) else { return Vec::new() };
    let (backup, archive) = (last(of_leader, leader), archive(of_leader));
    // While the first one is being made, nothing could be archived yet.
    let first = good(of_leader).is_none() && backup.level == Level::Ok;
    let mut findings = if first { vec![backup] } else { vec![backup, archive] };
    findings.extend(cluster.nodes.iter().filter_map(|node| corrupt(&node.name, leader, archives)));
    findings.extend(left(archives.iter().map(|(node, archive)| (*node, *archive))));
    findings
}

/// What restores have left on disks, where nobody seems to think of it any more.
fn left<'a>(archives: impl Iterator<Item = (&'a NodeName, &'a Archive)>) -> Option<Finding> {
    let (mut nodes, mut texts) = (Vec::new(), Vec::new());
    for (node, archive) in archives {
        let longer = |kind, limit| archive.left.get(kind).copied().filter(|seconds| *seconds > limit).map(age);
        let before = texts.len();
        let restored = longer("restored", LOOKED_AT);
        texts.extend(restored.map(|age| format!("{node} keeps a restored state beside its data for {age}")));
        let former = longer("before-restore", KEPT);
        texts
            .extend(former.map(|age| format!("{node} keeps the data from before a restore beside its data for {age}")));
        nodes.extend((texts.len() > before).then_some(node));
    }
    let finding = Finding::degraded("backup.left", "cluster", texts.join("; ")).naming(nodes);
    (!texts.is_empty()).then(|| finding.remedy("`quorate restore --forget` removes it"))
}

/// What a node says of the cluster's backups, if it was asked.
fn told(probe: &Probe) -> Option<&Archive> {
    Some(&probe.postgresql.as_ref().or(probe.backups.as_ref())?.ok()?.archive)
}

/// Returns how old the last good backup is, in seconds, by what the leader says.
pub fn age_of_last(leader: &Probe) -> Option<u64> {
    told(leader).and_then(good)
}

/// How old the last good backup is, in seconds.
fn good(archive: &Archive) -> Option<u64> {
    ["full", "incr"].iter().filter_map(|kind| archive.notes.get(*kind)).map(|note| note.seconds).min()
}

/// Checks the last successful backup and the attempts since then. A failure is reported until the next success.
fn last(archive: &Archive, leader: &NodeName) -> Finding {
    let good = good(archive);
    // Ages are whole seconds. `failures` is deleted by each success, so it decides when a failure has the same age as a backup.
    let is_pending = |seconds: u64| {
        good.is_none_or(|good| seconds < good || (seconds == good && archive.notes.contains_key("failures")))
    };
    let pending = |kind| archive.notes.get(kind).filter(|note| is_pending(note.seconds));
    let made = good.map_or_else(
        || "there is no backup yet".to_owned(),
        |seconds| format!("the last backup is {} old", age(seconds)),
    );
    let (began, running) = (pending("began"), pending("running"));
    if let Some(former) = running.filter(|running| running.said != leader.as_str()) {
        let text = format!("{made}; a change of leader interrupted the backup on {}", former.said);
        return Finding::degraded(LAST, "cluster", text).remedy("`quorate backup now` starts it again");
    }
    if let Some(failed) = pending("failed") {
        let failures = pending("failures").and_then(|note| note.said.parse::<u64>().ok()).unwrap_or(1);
        let mut history = vec![made];
        history.extend(began.map(|began| format!("the first attempt began {} ago", age(began.seconds))));
        history.extend((failures > 1).then(|| format!("{failures} attempts have failed")));
        history.extend(running.map(|running| format!("a retry has been running for {}", age(running.seconds))));
        let text =
            format!("{}; the last attempt failed {} ago: {}", history.join("; "), age(failed.seconds), failed.said);
        return Finding::degraded(LAST, "cluster", text).remedy("when that is fixed, `quorate backup now` tries again");
    }
    match (good, began) {
        (Some(..OLD), _) => {
            let tried = archive.notes.get("tried").map_or_else(
                || "no restore has been tried yet".to_owned(),
                |note| format!("a restore was tried {} ago", age(note.seconds)),
            );
            Finding::ok(LAST, "cluster", format!("{made}; {tried}"))
        }
        (_, Some(began)) if began.seconds < LONG => {
            Finding::ok(LAST, "cluster", format!("{made}; one began {} ago", age(began.seconds)))
        }
        _ => Finding::degraded(LAST, "cluster", made).remedy("`quorate backup now` makes one, or says why not"),
    }
}

/// Reports the files of `node` in which a backup found page checksum errors, unless the node has copied its data again since then.
fn corrupt(node: &NodeName, leader: &NodeName, archives: &BTreeMap<&NodeName, &Archive>) -> Option<Finding> {
    let record = archives.get(leader)?.notes.get(&format!("corrupt {node}"))?;
    let copied = archives.get(node).and_then(|archive| archive.notes.get("copied"));
    if copied.is_some_and(|copied| copied.seconds < record.seconds) {
        return None;
    }
    let files: Vec<&str> = record.said.split(", ").collect();
    let named = files.iter().take(NAMED_FILES).copied().collect::<Vec<_>>().join(", ");
    let mut text =
        vec![format!("a backup {} ago found page checksum errors on {node} in {named}", age(record.seconds))];
    text.extend((files.len() > NAMED_FILES).then(|| "`quorate backup list` names all the files".to_owned()));
    let remedy = if node == leader {
        format!(
            "check the storage of {node}; the replicas have their own copies, so run `quorate switchover`, then `quorate backup now --full` to check the new leader's copy"
        )
    } else {
        format!(
            "check the storage of {node}; if `quorate backup now --full` finds no errors on the leader, `quorate reinit {node}` replaces the damaged copy"
        )
    };
    Some(Finding::degraded(CORRUPT, node, text.join("; ")).naming([node]).remedy(remedy))
}

fn archive(archive: &Archive) -> Finding {
    const ID: &str = "backup.archive";
    match &archive.fails_at {
        None if archive.waiting.1 > BACKLOG => {
            let (segments, since) = archive.waiting;
            let text = format!(
                "{segments} segments of WAL wait to be archived, the oldest for {}: what is lost now is lost since then, and the leader's disk fills",
                age(since)
            );
            Finding::degraded(ID, "cluster", text).remedy(
                "the repository takes less than the database writes: a faster place or line, or fewer writes at once",
            )
        }
        None => Finding::ok(ID, "cluster", "WAL is archived: every moment since the last backup can be restored"),
        Some(segment) => {
            let text = format!(
                "WAL is not archived since {segment}: what is lost now is lost since then, and the leader's disk fills"
            );
            Finding::degraded(ID, "cluster", text)
                .remedy("`quorate backup now` says why; `quorate logs patroni` has what the archiver said")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::Database;

    fn told(rows: &str) -> Archive {
        let row = |row: &str| serde_json::json!(row.split('|').collect::<Vec<_>>()).to_string();
        Database::from(rows.lines().map(row).collect::<Vec<_>>().join("\n")).archive
    }

    #[test]
    fn what_a_restore_has_left_is_named_once_nobody_thinks_of_it() {
        let name = NodeName::new("db01").unwrap();
        let found = |rows: &str| left([(&name, &told(rows))].into_iter()).map(|finding| finding.text);
        assert_eq!(found("left|restored|60\nleft|before-restore|86400"), None);
        assert_eq!(
            found("left|restored|90000").as_deref(),
            Some("db01 keeps a restored state beside its data for 25 h")
        );
        assert!(found("left|before-restore|900000").is_some());
    }

    #[test]
    fn wal_that_is_not_archived_is_named() {
        assert_eq!(archive(&told("archiver|false|")).level, Level::Ok);
        assert_eq!(archive(&told("archiver|false|\nwaiting|3|20")).level, Level::Ok);
        let behind = archive(&told("archiver|false|\nwaiting|900|1200"));
        assert!(behind.level == Level::Degraded && behind.text.starts_with("900 segments"), "{}", behind.text);
        let finding = archive(&told("archiver|true|000000010000000000000007"));
        assert!(finding.level == Level::Degraded && finding.text.contains("0007"), "{finding:?}");
    }
}
