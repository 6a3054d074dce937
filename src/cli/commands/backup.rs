//! `quorate backup`.

use std::process::ExitCode;

use quorate::backup::{self, BackupError};
use quorate::cluster::{Cluster, NodeName, Repository};
use quorate::component::certificates;
use quorate::health::Finding;
use quorate::message::{Message, Phrase, msg, phrase};
use quorate::report;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::{help, operate, output, run_input, signals};

const EXPIRE_DETAILS: Phrase = phrase!(
    "The newest backup that can restore the current data is never deleted. Repeat the command to free more space. Backups older than `backup.keep` are deleted automatically."
);

/// Verbs of `backup`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Backup {
    /// Take a backup on the leader now
    Now(Now),
    /// Check that the WAL archive has no gap since the last backup, and that every database node can read the backup repository
    Check,
    /// List the backups and show the earliest recovery point
    List,
    /// Free space by deleting the oldest full backup, its incremental backups and their WAL
    #[command(after_help = EXPIRE_DETAILS.english())]
    Expire {
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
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
    help::details(
        &[phrase!("Daily backups run automatically. `quorate verify` shows the age of the last backup.")],
        &[("quorate backup now", phrase!("Take a backup before a risky change to the data"))],
    )
}

/// Runs a `backup` command.
pub(crate) fn run(context: &Context, verb: &Backup) -> Result<ExitCode, Failure> {
    let only_reads = matches!(verb, Backup::List | Backup::Key);
    let cluster = if only_reads { with_repository(context) } else { with_backups(context) }?;
    match verb {
        Backup::Now(now) => take(context, &cluster, now.full),
        Backup::Check => check(context, &cluster),
        Backup::List => list(context, &cluster),
        Backup::Expire { yes } => expire(context, &cluster, *yes),
        Backup::Key => key(context, &cluster),
    }
}

/// Reads the inventory. Fails unless the cluster takes backups.
pub(super) fn with_backups(context: &Context) -> Result<Cluster, Failure> {
    let cluster = with_repository(context)?;
    if cluster.backup.is_some() {
        return Ok(cluster);
    }
    let hint = msg!("Run this command with the inventory of the cluster that owns the repository.");
    Err(Failure::usage(msg!("with `backup.read_only`, this cluster has no backups of its own"), hint))
}

/// Reads the inventory. Fails if it has no backup repository.
pub(super) fn with_repository(context: &Context) -> Result<Cluster, Failure> {
    let cluster = context.cluster_to_ask()?;
    if cluster.repository().is_some() {
        return Ok(cluster);
    }
    let hint = msg!(
        "Add `backup: {{repository: /mnt/backup}}` to the inventory, with a directory that every database node has mounted, then run `quorate apply`."
    );
    Err(Failure::usage(msg!("backups are not configured in the inventory"), hint))
}

/// Prints the public key for the SFTP server, without contacting a host.
fn key(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let repository = cluster.repository().map(|backup| &backup.repository);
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
        output::print(&format!("{line}\n"));
    }
    Ok(ExitCode::SUCCESS)
}

fn take(context: &Context, cluster: &Cluster, is_full: bool) -> Result<ExitCode, Failure> {
    let backup::Taken { node, kind, report, findings } =
        context.step(backup::TAKING, backup::take(cluster, is_full))?;
    if context.json {
        let result = json!({"exit": 0, "kind": kind, "node": node, "findings": findings});
        context.json_lines("backup")?.record("result", &result)?;
    } else {
        print_report(context, &node, &report);
        print_warnings(context, &findings);
    }
    Ok(ExitCode::SUCCESS)
}

fn check(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let checked = context.step(backup::CHECKING, backup::check(cluster))?;
    for (node, report) in &checked.reports {
        if context.json {
            context.json_lines("backup")?.record("check", &json!({"node": node, "said": report}))?;
        } else {
            print_report(context, node, report);
        }
    }
    finish(context, &checked.findings)
}

fn list(context: &Context, cluster: &Cluster) -> Result<ExitCode, Failure> {
    let sets = context.step(backup::READING, backup::list(cluster))?;
    if context.json {
        let mut lines = context.json_lines("backup")?;
        sets.iter().try_for_each(|set| lines.record("backup", set))?;
    } else {
        output::print(&report::backups(&sets, context.out));
    }
    let (_, findings) = context.step(backup::CHECKING, backup::warnings(cluster))?;
    finish(context, &findings)
}

fn expire(context: &Context, cluster: &Cluster, is_confirmed: bool) -> Result<ExitCode, Failure> {
    const WORDS: &str = "backup expire";
    let failed = |error| operate::failed(context, WORDS, None, error);
    let planned = context.step(backup::READING, async {
        backup::plan_expiry(cluster).await.map_err(|error| match error {
            BackupError::Hosts(error) => failed(*error),
            other => other.into(),
        })
    })?;
    context.remark(report::expiry(&planned));
    for warning in &planned.warnings {
        context.warning(Message::lines([warning.text.clone(), warning.remedy.clone()]));
    }
    if !is_confirmed {
        let question = msg!("To delete these backups, type the cluster name:");
        signals::block_on(async { context.name_typed(cluster.name.as_str(), question).await.map_err(failed) })?;
    }
    let operator = run_input::operator(WORDS, &quorate::inventory::read_text(&context.inventory)?);
    context.step(backup::EXPIRING, backup::expire(cluster, &operator, &planned))?;
    // The archiver retries within a minute, so its warning would be outdated.
    let (_, mut findings) = context.step(backup::CHECKING, backup::warnings(cluster))?;
    findings.retain(|finding| finding.id != "backup.archive");
    if context.json {
        let result = json!({"exit": 0, "expired": planned.labels, "findings": findings});
        context.json_lines("backup")?.record("result", &result)?;
    } else {
        context.say(msg!("the backups were deleted"));
        print_warnings(context, &findings);
    }
    Ok(ExitCode::SUCCESS)
}

fn print_report(context: &Context, node: &NodeName, report: &Message) {
    output::print(&format!("{node}: {}\n", context.out.translate(report)));
}

fn print_warnings(context: &Context, findings: &[Finding]) {
    if !findings.is_empty() {
        output::print(&report::table(findings, false, context.out));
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
