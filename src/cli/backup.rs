//! `quorate backup`.

pub(super) mod script;
mod texts;

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use quorate::cluster::{Cluster, NodeName, Repository, exit};
use quorate::component::certificates;
use quorate::component::pgbackrest::{self, PROGRAM};
use quorate::health::{Database, Finding, Level};
use quorate::host::{Command, Fleet, HostError, Output, split_answers};
use quorate::message::{Message, Phrase, ToMessage, msg, phrase};
use quorate::report::{self, BackupSet};
use serde_json::json;

use super::context::{Context, unreachable};
use super::failure::Failure;
use super::skip;

/// Verbs of `backup`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Backup {
    /// Take a backup on the leader now
    Now(Now),
    /// Check that the WAL archive has no gap since the last backup, and that every node can read the backup repository
    Check,
    /// List the backups and show the earliest recovery point
    List,
    /// Print the public key to add to `authorized_keys` on the SFTP server
    Key,
}

/// Options of `backup now`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Now {
    /// Take a full backup instead of an incremental one
    #[arg(long)]
    full: bool,
}

fn details() -> String {
    super::help::details(
        &[phrase!("Daily backups run automatically. `quorate verify` shows the age of the last backup.")],
        &[("quorate backup now", phrase!("Take a backup before a risky change to the data"))],
    )
}

const CHECKING: Phrase = phrase!("checking the backups");
const READING: Phrase = phrase!("reading the backup repository");

/// The hint for a command that needs a leader and found none.
pub(super) const NO_LEADER_HINT: Phrase = phrase!("Run `quorate verify` to find out why the cluster has no leader.");

/// Runs a program as `postgres`; it goes on if we are interrupted.
const AS_POSTGRES: &str = include_str!("backup.sh");

/// The same, and ends it with us.
pub(super) const WHILE_WE_WAIT: &str = include_str!("restore.sh");

/// Runs psql as `postgres`. Arguments: the port, then those of psql.
const PSQL: &str = include_str!("psql.sh");

/// Prints a line with the label and the corrupt files of each named backup. Arguments: the stanza option, then the labels.
const CORRUPT_FILES: &str = r#"stanza=$1; shift; for label; do pgbackrest "$stanza" --set="$label" info | sed -n "s/^ *error list:/$label/p"; done"#;

/// A whole backup of a large database takes its time.
pub(super) const LONGEST: Duration = Duration::from_secs(7 * 86_400);

/// Makes or lists backups.
pub(crate) fn run(context: &Context, verb: &Backup) -> Result<ExitCode, Failure> {
    let cluster = with_backups(context)?;
    match verb {
        Backup::Now(now) => make(context, &cluster, if now.full { "full" } else { "incr" }),
        Backup::Check => check(context, &cluster),
        Backup::List => list(context, &cluster),
        Backup::Key => key(context, &cluster),
    }
}

/// Reads the inventory, if it asks for backups.
pub(super) fn with_backups(context: &Context) -> Result<Cluster, Failure> {
    let cluster = context.cluster_to_ask()?;
    if cluster.backup.is_some() {
        return Ok(cluster);
    }
    let hint = msg!(
        "Add `backup: {{repository: /mnt/backup}}` to the inventory, with a directory that every host has mounted, then run `quorate apply`."
    );
    Err(Failure::usage(msg!("backups are not configured in the inventory"), hint))
}

/// Prints what the server needs; no host is asked.
fn key(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let repository = cluster.backup.as_ref().map(|backup| &backup.repository);
    if !matches!(repository, Some(Repository::Server(_))) {
        let hint = msg!("The SSH key for backups is needed only with `repository: sftp://USER@HOST/DIRECTORY`.");
        return Err(Failure::usage(
            msg!("the backup repository is not on an SFTP server, so it uses no SSH key"),
            hint,
        ));
    }
    let line = certificates::authorized_key(cluster, &Context::secrets(cluster)?);
    let line = line.map_err(|error| Failure::bug(msg!("{error}")))?;
    if context.json {
        context.json_lines("backup")?.record("result", &json!({"exit": 0, "key": line}))?;
    } else {
        Context::print(&format!("{line}\n"));
    }
    Ok(ExitCode::SUCCESS)
}

/// Every node is asked; only the one that leads acts.
fn make(context: &Context, cluster: &Cluster, kind: &str) -> Result<ExitCode, Failure> {
    let (answers, silent) = ask(context, cluster, phrase!("taking a backup"), &[PROGRAM, kind])?;
    all_well(&answers, |node| msg!("backup failed on {node}"))?;
    let made = answers.iter().find(|(_, output)| !output.text().trim().is_empty());
    let Some((node, output)) = made else {
        // One of those that are silent may lead, and make one at this moment.
        let message = msg!("could not take a backup: the cluster has no leader");
        return Err(if silent.is_empty() { no_leader(message) } else { unreachable(silent) });
    };
    // The archiver may not have recovered yet from a fault that this backup shows to be fixed.
    let (_, mut findings) = warnings(context, cluster)?;
    findings.retain(|finding| finding.id == pgbackrest::CORRUPT);
    if context.json {
        let result = json!({"exit": 0, "kind": kind, "node": node, "findings": findings});
        context.json_lines("backup")?.record("result", &result)?;
    } else {
        Context::print(&format!("{node}: {}\n", context.out.translate(result(output))));
        print_warnings(context, &findings);
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns what a script printed on success.
fn result(output: &Output) -> Message {
    Message::lines(script::lines(&output.text()).map(|line| line.message()))
}

/// Returns the leader, and the warnings about backups that `verify` would report. There are none if no leader answers.
fn warnings(context: &Context, cluster: &Cluster) -> Result<(Option<NodeName>, Vec<Finding>), Failure> {
    let work = async {
        let (fleet, _) = Context::reachable(cluster).await?;
        let role = "SELECT pg_catalog.json_build_array('server', pg_catalog.pg_is_in_recovery());";
        let sql = format!("SET statement_timeout = 5000;\n{role}\n{}", pgbackrest::question(cluster));
        let port = cluster.postgresql.port.to_string();
        let query = |_: &quorate::host::Host| {
            Command::new("backup", CHECKING.to_message(), PSQL).args([port.as_str(), "-XAtq"]).stdin(sql.clone())
        };
        let answers = fleet.ask_all(query).await;
        fleet.close().await;
        Ok(split_answers(answers).0)
    };
    let answers: BTreeMap<NodeName, Output> = Context::block_on(context.watched(CHECKING, work))?;
    let answered = answers.iter().filter(|(_, output)| output.success() && !output.stdout.is_empty());
    let servers: Vec<(&NodeName, Database)> =
        answered.map(|(node, output)| (node, Database::from(output.text()))).collect();
    let Some((leader, _)) = servers.iter().find(|(_, server)| !server.in_recovery) else {
        return Ok((None, Vec::new()));
    };
    let archives = servers.iter().map(|(node, server)| (*node, &server.archive)).collect();
    let mut findings = pgbackrest::backup_findings(cluster, leader, &archives);
    findings.retain(|finding| finding.level != Level::Ok);
    Ok((Some((*leader).clone()), findings))
}

fn print_warnings(context: &Context, findings: &[Finding]) {
    if !findings.is_empty() {
        Context::print(&report::table(findings, false, context.out));
    }
}

/// Ends the output of `backup list` and `backup check` with the current warnings.
fn finish(context: &Context, findings: &[Finding]) -> Result<ExitCode, Failure> {
    if context.json {
        context.json_lines("backup")?.record("result", &json!({"exit": 0, "findings": findings}))?;
    } else {
        print_warnings(context, findings);
    }
    Ok(ExitCode::SUCCESS)
}

/// Every node says what it finds; the one that leads makes a backup if the archive lacks something.
fn check(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let (answers, _) = ask_everybody(context, cluster, CHECKING, &[PROGRAM, "check"], true)?;
    all_well(&answers, |node| msg!("backup check failed on {node}"))?;
    let (leader, findings) = warnings(context, cluster)?;
    if !answers.iter().any(|(node, output)| checked_archive(&output.text(), leader.as_ref() == Some(node))) {
        return Err(no_leader(msg!("could not check the WAL archive: the cluster has no leader")));
    }
    for (node, output) in &answers {
        if context.json {
            context.json_lines("backup")?.record("check", &json!({"node": node, "said": result(output)}))?;
        } else {
            Context::print(&format!("{node}: {}\n", context.out.translate(result(output))));
        }
    }
    finish(context, &findings)
}

/// Returns whether a node has checked the WAL archive. A script without tokens does not tell, but the leader's always checks it.
fn checked_archive(output: &str, is_leader: bool) -> bool {
    script::lines(output)
        .any(|line| line.token().map_or(is_leader, |token| matches!(token, "archive_complete" | "archive_gap")))
}

/// Fails if any node did.
fn all_well(answers: &BTreeMap<NodeName, Output>, summary: impl Fn(&NodeName) -> Message) -> Result<(), Failure> {
    let Some((node, output)) = answers.iter().find(|(_, output)| !output.success()) else { return Ok(()) };
    let mut failure = script::failure(exit::HALF_WAY, summary(node), output);
    if failure.hints.is_empty() {
        failure.hints.push(msg!("Correct the problem shown above, then run the command again."));
    }
    Err(failure)
}

fn no_leader(message: Message) -> Failure {
    Failure::new(exit::HALF_WAY, message, NO_LEADER_HINT.to_message())
}

/// Any node can read the repository.
fn list(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let stanza = format!("--stanza={}", cluster.name);
    let (answers, _) = ask(context, cluster, READING, &["pgbackrest", &stanza, "--output=json", "info"])?;
    let told = |(node, output): (&NodeName, &Output)| {
        BackupSet::read(&output.stdout)
            .map_err(|reason| format!("{node}: {} {}", context.err.translate(reason), output.errors().trim()))
    };
    let told: Vec<Result<Vec<BackupSet>, String>> = answers.iter().map(told).collect();
    let Some(sets) = told.iter().find_map(|told| told.as_ref().ok()) else {
        let said = told.into_iter().filter_map(Result::err).collect::<Vec<_>>().join("\n");
        let hint = msg!("Run `quorate backup now`, which reports the cause in more detail.");
        return Err(Failure {
            detail: Some(said),
            ..Failure::new(exit::HALF_WAY, msg!("no node could read the backup repository"), hint)
        });
    };
    let mut sets = sets.clone();
    add_corrupt_files(context, cluster, &stanza, &mut sets)?;
    if context.json {
        let mut lines = context.json_lines("backup")?;
        for set in &sets {
            lines.record("backup", set)?;
        }
    } else {
        Context::print(&report::backups(&sets, context.out));
    }
    finish(context, &warnings(context, cluster)?.1)
}

/// Adds the file names to backups that have errors. pgBackRest lists them only for one backup at a time.
fn add_corrupt_files(
    context: &Context,
    cluster: &Cluster,
    stanza: &str,
    sets: &mut [BackupSet],
) -> Result<(), Failure> {
    let labels: Vec<&str> = sets.iter().filter(|set| set.error).map(|set| set.label.as_str()).collect();
    if labels.is_empty() {
        return Ok(());
    }
    let words = [&["sh", "-c", CORRUPT_FILES, "sh", stanza], labels.as_slice()].concat();
    let (answers, _) = ask(context, cluster, READING, &words)?;
    let text: String = answers.values().map(Output::text).collect();
    let lists: BTreeMap<&str, &str> = text.lines().filter_map(|line| line.split_once(' ')).collect();
    for set in sets {
        let files = lists.get(set.label.as_str()).into_iter().flat_map(|files| files.split(", "));
        set.corrupt_files = files.map(str::to_owned).collect();
    }
    Ok(())
}

/// Runs a command as `postgres` on all nodes that can be reached; why the others can't be comes beside their answers.
fn ask(
    context: &Context,
    cluster: &Cluster,
    title: Phrase,
    words: &[&str],
) -> Result<(BTreeMap<NodeName, Output>, Vec<HostError>), Failure> {
    let work = async {
        let (fleet, away) = Context::reachable(cluster).await?;
        let (given, silent) = ask_fleet(fleet, title, words, false).await;
        let silent: Vec<HostError> = away.into_values().chain(silent.into_values()).collect();
        if given.is_empty() { Err(unreachable(silent)) } else { Ok((given, silent)) }
    };
    Context::block_on(context.watched(title, work))
}

/// The same, but one whose answer is lost is a failure, and what we no longer wait for ends. With `everybody` nothing is done if a node can't be
/// reached; else those that can't be come beside the answers.
pub(super) fn ask_everybody(
    context: &Context,
    cluster: &Cluster,
    title: Phrase,
    words: &[&str],
    everybody: bool,
) -> Result<(BTreeMap<NodeName, Output>, Vec<HostError>), Failure> {
    let work = async {
        let (fleet, away) =
            if everybody { (skip::all(cluster).await?, BTreeMap::new()) } else { Context::reachable(cluster).await? };
        let (given, silent) = ask_fleet(fleet, title, words, true).await;
        if silent.is_empty() {
            Ok((given, away.into_values().collect()))
        } else {
            Err(unreachable(silent.into_values().collect()))
        }
    };
    Context::block_on(context.watched(title, work))
}

async fn ask_fleet(
    fleet: Fleet,
    title: Phrase,
    words: &[&str],
    while_we_wait: bool,
) -> (BTreeMap<NodeName, Output>, BTreeMap<NodeName, HostError>) {
    let question = |_: &quorate::host::Host| {
        let script = if while_we_wait { WHILE_WE_WAIT } else { AS_POSTGRES };
        let command = Command::new("backup", title.to_message(), script).args(words.iter().copied());
        let command = command.variable(script::TOKENS, "1").timeout(LONGEST);
        if while_we_wait { command.watched() } else { command }
    };
    let answers = fleet.ask_all(question).await;
    fleet.close().await;
    split_answers(answers)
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
