//! Takes a backup, and checks the repository and the WAL archive.

use std::collections::BTreeMap;

use super::error::{BackupError, Task};
use super::nodes;
use super::script;
use crate::cluster::{Cluster, NodeName};
use crate::component::pgbackrest::{self, PROGRAM};
use crate::health::{Database, Finding, Level, RepositoryFault, Told};
use crate::host::{Fleet, Output, split_answers};
use crate::message::{Message, Phrase, ToMessage, phrase};
use crate::observe::psql;

/// The title of [`take`].
pub const TAKING: Phrase = phrase!("taking a backup");
/// The title of [`check`] and [`warnings`].
pub const CHECKING: Phrase = phrase!("checking the backups");

/// A completed backup.
#[derive(Debug)]
pub struct Taken {
    /// The leader, which took the backup.
    pub node: NodeName,
    /// The type that was taken: `full` or `incr`.
    pub kind: &'static str,
    /// The output of the backup script.
    pub report: Message,
    /// Warnings about corrupt pages and about a failed expiry.
    pub findings: Vec<Finding>,
}

/// The result of [`check`].
#[derive(Debug)]
pub struct Checked {
    /// The output of the backup script on each node.
    pub reports: BTreeMap<NodeName, Message>,
    /// The current warnings about backups.
    pub findings: Vec<Finding>,
}

/// Takes a backup. The script runs on every reachable database node, and does nothing on a replica.
pub async fn take(cluster: &Cluster, is_full: bool) -> Result<Taken, BackupError> {
    let kind = if is_full { "full" } else { "incr" };
    let outputs = nodes::run_detached(cluster, TAKING, &[PROGRAM, kind]).await?.successful(Task::Backup)?;
    let (node, output) = outputs.acting_node()?.ok_or(BackupError::NoLeader(Task::Backup))?;
    let took_full = script::lines(&output).any(|line| line.fields == ["backup_done", "full"]);
    let kind = if took_full { "full" } else { kind };
    // The archiver may not have recovered yet from a fault that this backup shows to be fixed.
    let (_, mut findings) = warnings(cluster).await?;
    findings.retain(|finding| [pgbackrest::CORRUPT, pgbackrest::EXPIRE].contains(&finding.id));
    Ok(Taken { node, kind, report: Message::lines(script::messages(&output)), findings })
}

/// Checks that every database node can read the repository. The leader also checks the WAL archive, and takes a backup if it has a gap.
pub async fn check(cluster: &Cluster) -> Result<Checked, BackupError> {
    let outputs = nodes::run(cluster, CHECKING, &[PROGRAM, "check"]).await?.successful(Task::Check)?;
    let (leader, findings) = warnings(cluster).await?;
    if !outputs.by_node.iter().any(|(node, output)| checked_archive(&output.text(), leader.as_ref() == Some(node))) {
        return Err(BackupError::NoLeader(Task::Check));
    }
    let reports = outputs.by_node.into_iter();
    let reports = reports.map(|(node, output)| (node, Message::lines(script::messages(&output.text())))).collect();
    Ok(Checked { reports, findings })
}

/// Returns whether a node has checked the WAL archive. A script without tokens does not tell, but the leader's always checks it.
fn checked_archive(output: &str, is_leader: bool) -> bool {
    script::lines(output)
        .any(|line| line.token().map_or(is_leader, |token| matches!(token, "archive_complete" | "archive_gap")))
}

/// Returns the leader, and the warnings about backups that `verify` would report. There are none if no leader responds.
pub async fn warnings(cluster: &Cluster) -> Result<(Option<NodeName>, Vec<Finding>), BackupError> {
    let role = "SELECT pg_catalog.json_build_array('server', pg_catalog.pg_is_in_recovery());";
    let sql = format!("SET statement_timeout = 5000;\n{role}\n{}", pgbackrest::question(cluster));
    let query = psql::command(cluster, "backup", CHECKING.to_message()).arg("-XAtq").stdin(sql);
    let (fleet, _) = Fleet::connect_database_nodes(cluster).await?;
    let (outputs, _) = split_answers(fleet.ask_all(|_| query.clone()).await);
    fleet.close().await;
    let responded = outputs.iter().filter(|(_, output)| output.success() && !output.stdout.is_empty());
    let servers: Vec<(&NodeName, Database)> =
        responded.filter_map(|(node, output)| Some((node, Database::parse(&output.text()).ok()?))).collect();
    let Some((leader, of_leader)) = servers.iter().find(|(_, server)| !server.in_recovery) else {
        return Ok((None, Vec::new()));
    };
    let archives = servers.iter().map(|(node, server)| (*node, &server.archive)).collect();
    let mut findings = pgbackrest::backup_findings(cluster, leader, &archives);
    // The backup program of an earlier release has no such command.
    let checks = nodes::run_detached(cluster, CHECKING, &["timeout", "60", PROGRAM, "health"]).await?.by_node;
    let fault = |output: &Output| {
        output
            .text()
            .trim_end_matches('\n')
            .split_once(' ')
            .and_then(|(token, value)| RepositoryFault::of(token, value))
    };
    let checks = checks.iter().filter(|(_, output)| output.success());
    let results: Vec<_> = checks.map(|(node, output)| (node, Told::Ok(fault(output)))).collect();
    let results = results.iter().map(|(node, result)| (*node, result)).collect();
    findings.extend(pgbackrest::repository_findings(cluster, &of_leader.archive, &results));
    findings.retain(|finding| finding.level != Level::Ok);
    Ok((Some((*leader).clone()), findings))
}

#[cfg(test)]
mod tests {
    use super::checked_archive;

    #[test]
    fn only_a_leader_checks_the_archive_whatever_its_script_prints() {
        assert!(checked_archive("any text\t@archive_complete\n", false));
        assert!(checked_archive("any text\t@archive_gap\t@01\nany text\t@backup_done\t@incr\n", false));
        // This node was promoted after its script had run.
        assert!(!checked_archive("any text\t@readable\n", true));
        assert!(checked_archive("text of the previous release\n", true));
        assert!(!checked_archive("text of the previous release about the archive\n", false));
        assert!(!checked_archive("", true));
    }
}
