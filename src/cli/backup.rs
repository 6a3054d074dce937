//! `quorate backup`.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use quorate::cluster::{Cluster, NodeName, Repository, exit};
use quorate::component::certificates;
use quorate::component::pgbackrest::{self, PROGRAM};
use quorate::health::{Database, Finding, Level};
use quorate::host::{Command, Fleet, HostError, Output, split_answers};
use quorate::report::{self, BackupSet};
use serde_json::json;

use super::context::{Context, unreachable};
use super::failure::Failure;
use super::skip;

/// Verbs of `backup`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Backup {
    /// Make a backup now, on whichever node leads
    Now(Now),
    /// Look whether all WAL since the last backup is in the archive, and whether every node reaches it
    Check,
    /// Show which backups there are, and how far back one can go
    List,
    /// Print the public key with which the nodes log in at the SFTP server, for its `authorized_keys`
    Key,
}

/// Options of `backup now`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Now {
    /// A whole one, not only what has changed since the last
    #[arg(long)]
    full: bool,
}

const EXAMPLES: &str = "The daily ones come by themselves; `quorate verify` says how old the last one is.

Example:
  quorate backup now         before a risky change of the data";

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
    let hint =
        "write `backup: {repository: /mnt/backup}` with a folder that all nodes have mounted, then `quorate apply`";
    Err(Failure::usage("the inventory asks for no backups", hint))
}

/// Prints what the server needs; no host is asked.
fn key(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let repository = cluster.backup.as_ref().map(|backup| &backup.repository);
    if !matches!(repository, Some(Repository::Server(_))) {
        let hint = "only `repository: sftp://USER@HOST/FOLDER` does";
        return Err(Failure::usage("the place of the backups needs no such key", hint));
    }
    let line = certificates::authorized_key(cluster, &Context::secrets(cluster)?);
    let line = line.map_err(|error| Failure::bug(error.to_string()))?;
    if context.json {
        context.json_lines("backup")?.record("result", &json!({"exit": 0, "key": line}))?;
    } else {
        Context::print(&format!("{line}\n"));
    }
    Ok(ExitCode::SUCCESS)
}

/// Every node is asked; only the one that leads acts.
fn make(context: &Context, cluster: &Cluster, kind: &str) -> Result<ExitCode, Failure> {
    let (answers, silent) = ask(context, cluster, "making a backup", &[PROGRAM, kind])?;
    all_well(context, &answers, "backup now", "made no backup")?;
    let made = answers.iter().find(|(_, output)| !output.text().trim().is_empty());
    let Some((node, output)) = made else {
        // One of those that are silent may lead, and make one at this moment.
        let nobody = || nobody_leads(context, "nobody leads, so nobody made a backup");
        return Err(if silent.is_empty() { nobody() } else { unreachable(silent) });
    };
    // The archiver may not have recovered yet from a fault that this backup shows to be fixed.
    let mut findings = warnings(context, cluster)?;
    findings.retain(|finding| finding.id == pgbackrest::CORRUPT);
    if context.json {
        let result = json!({"exit": 0, "kind": kind, "node": node, "findings": findings});
        context.json_lines("backup")?.record("result", &result)?;
    } else {
        Context::print(&format!("{node}: {}\n", output.text().trim()));
        print_warnings(context, &findings);
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the warnings about backups that `verify` would report. There are none if no leader answers.
fn warnings(context: &Context, cluster: &Cluster) -> Result<Vec<Finding>, Failure> {
    let work = async {
        let (fleet, _) = Context::reachable(cluster).await?;
        let role = "SELECT pg_catalog.json_build_array('server', pg_catalog.pg_is_in_recovery());";
        let sql = format!("SET statement_timeout = 5000;\n{role}\n{}", pgbackrest::question(cluster));
        let port = cluster.postgresql.port.to_string();
        let query = |_: &quorate::host::Host| {
            Command::new("backup", "checking the backups", PSQL).args([port.as_str(), "-XAtq"]).stdin(sql.clone())
        };
        let answers = fleet.ask_all(query).await;
        fleet.close().await;
        Ok(split_answers(answers).0)
    };
    let answers: BTreeMap<NodeName, Output> = Context::block_on(context.watched("checking the backups", work))?;
    let answered = answers.iter().filter(|(_, output)| output.success() && !output.stdout.is_empty());
    let servers: Vec<(&NodeName, Database)> =
        answered.map(|(node, output)| (node, Database::from(output.text()))).collect();
    let Some((leader, _)) = servers.iter().find(|(_, server)| !server.in_recovery) else { return Ok(Vec::new()) };
    let archives = servers.iter().map(|(node, server)| (*node, &server.archive)).collect();
    let mut findings = pgbackrest::backup_findings(cluster, leader, &archives);
    findings.retain(|finding| finding.level != Level::Ok);
    Ok(findings)
}

fn print_warnings(context: &Context, findings: &[Finding]) {
    if !findings.is_empty() {
        Context::print(&report::table(findings, false, context.out));
    }
}

/// Ends the output of `backup list` and `backup check` with the current warnings.
fn finish(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let findings = warnings(context, cluster)?;
    if context.json {
        context.json_lines("backup")?.record("result", &json!({"exit": 0, "findings": findings}))?;
    } else {
        print_warnings(context, &findings);
    }
    Ok(ExitCode::SUCCESS)
}

/// Every node says what it finds; the one that leads makes a backup if the archive lacks something.
fn check(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let (answers, _) = ask_everybody(context, cluster, "checking the backups", &[PROGRAM, "check"], true)?;
    all_well(context, &answers, "backup check", "found a fault")?;
    if answers.values().all(|output| !output.text().contains("archive")) {
        return Err(nobody_leads(context, "nobody leads, so nobody knows whether the archive is complete"));
    }
    for (node, output) in &answers {
        let said = output.text();
        if context.json {
            context.json_lines("backup")?.record("check", &json!({"node": node, "said": said.trim()}))?;
        } else {
            Context::print(&format!("{node}: {}\n", said.trim()));
        }
    }
    finish(context, cluster)
}

/// Fails if any node did.
fn all_well(context: &Context, answers: &BTreeMap<NodeName, Output>, verb: &str, what: &str) -> Result<(), Failure> {
    let Some((node, output)) = answers.iter().find(|(_, output)| !output.success()) else { return Ok(()) };
    let said = output.errors().trim().to_owned();
    let hint = format!("fix that, then run `{}` again", context.command(verb));
    Err(Failure { detail: Some(said), ..Failure::new(exit::HALF_WAY, format!("{node} {what}"), hint) })
}

fn nobody_leads(context: &Context, what: &str) -> Failure {
    let hint = format!("`{}` says how the cluster stands", context.command("verify"));
    Failure::new(exit::HALF_WAY, what, hint)
}

/// Any node can read the repository.
fn list(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let stanza = format!("--stanza={}", cluster.name);
    let (answers, _) =
        ask(context, cluster, "reading the repository", &["pgbackrest", &stanza, "--output=json", "info"])?;
    let told = |(node, output): (&NodeName, &Output)| {
        BackupSet::read(&output.stdout).map_err(|reason| format!("{node}: {reason} {}", output.errors().trim()))
    };
    let told: Vec<Result<Vec<BackupSet>, String>> = answers.iter().map(told).collect();
    let Some(sets) = told.iter().find_map(|told| told.as_ref().ok()) else {
        let said = told.into_iter().filter_map(Result::err).collect::<Vec<_>>().join("\n");
        let hint = format!("`{}` says more", context.command("backup now"));
        return Err(Failure {
            detail: Some(said),
            ..Failure::new(exit::HALF_WAY, "no node can read the repository", hint)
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
    finish(context, cluster)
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
    let (answers, _) = ask(context, cluster, "reading the repository", &words)?;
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
    title: &str,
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
    title: &str,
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
    title: &str,
    words: &[&str],
    while_we_wait: bool,
) -> (BTreeMap<NodeName, Output>, BTreeMap<NodeName, HostError>) {
    let question = |_: &quorate::host::Host| {
        let script = if while_we_wait { WHILE_WE_WAIT } else { AS_POSTGRES };
        let command = Command::new("backup", title, script).args(words.iter().copied()).timeout(LONGEST);
        if while_we_wait { command.watched() } else { command }
    };
    let answers = fleet.ask_all(question).await;
    fleet.close().await;
    split_answers(answers)
}
