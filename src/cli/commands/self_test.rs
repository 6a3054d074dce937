//! `quorate self-test`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use quorate::apply::ApplyError;
use quorate::cluster::{Cluster, exit, shell_path};
use quorate::inventory;
use quorate::message::{Message, ToMessage, msg, phrase};
use quorate::selftest::{self, Backups, Outcome, SelfTest, Settings, Step, StepResult};
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::{Failure, no_terminal};
use crate::cli::{help, output, signals, sudo};

/// Options of `self-test`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Options {
    /// Write the report to this new file (default: quorate-self-test-ID.txt)
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Do not destroy the test cluster, even after a failure
    #[arg(long)]
    keep: bool,
    /// Store the test backups in this shared directory or S3 bucket instead of a temporary file system on each database node
    #[arg(long, value_name = "REPOSITORY")]
    repository: Option<String>,
    /// Read the credentials of the S3 bucket, as `ACCESS_KEY:SECRET_KEY`, from this file
    #[arg(long, value_name = "FILE", requires = "repository")]
    repository_login: Option<PathBuf>,
    /// Skip the backup and restore steps
    #[arg(long, conflicts_with = "repository")]
    no_backup: bool,
    /// Install packages and programs only from this bundle, without any download
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
    /// Require a bundle signature by a key listed in this file (see ALLOWED SIGNERS in ssh-keygen(1))
    #[arg(long, value_name = "FILE", requires_all = ["signer", "bundle"])]
    allowed_signers: Option<PathBuf>,
    /// Require the signing key to belong to this identity in the allowed signers file
    #[arg(long, value_name = "NAME", requires = "allowed_signers")]
    signer: Option<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

fn details() -> String {
    help::details(
        &[phrase!(
            "The self-test installs a temporary cluster, changes it, crashes its leader, backs it up, restores it and destroys it. It refuses hosts that have PostgreSQL or etcd data. It does not change the inventory or use its backup repository. Operating system packages stay installed."
        )],
        &[
            ("quorate self-test -i spare.yml", phrase!("Test quorate on the hosts of spare.yml")),
            (
                "quorate self-test -i spare.yml --yes --report report.txt",
                phrase!("In a script: do not ask for confirmation"),
            ),
        ],
    )
}

impl Options {
    fn settings(&self, context: &Context, cluster: &quorate::cluster::Cluster) -> Result<Settings, Failure> {
        let backups = match &self.repository {
            _ if self.no_backup => Backups::Skipped,
            Some(repository) => {
                Backups::Shared { repository: repository.clone(), login: self.repository_login.clone() }
            }
            None => Backups::Temporary,
        };
        let bundle = [
            ("--bundle", self.bundle.clone().map(OsString::from)),
            ("--allowed-signers", self.allowed_signers.clone().map(OsString::from)),
            ("--signer", self.signer.clone().map(OsString::from)),
        ];
        let bundle = bundle.into_iter().filter_map(|(option, value)| Some([option.into(), value?]));
        Ok(Settings {
            program: std::env::current_exe()?,
            version: concat!("quorate ", env!("QUORATE_VERSION")).to_owned(),
            inventory: context.inventory.clone(),
            templates: context.template_directory(cluster).map(Into::into),
            bundle_options: bundle.flatten().collect(),
            backups,
        })
    }
}

impl From<selftest::Error> for Failure {
    fn from(error: selftest::Error) -> Self {
        match error {
            selftest::Error::Hosts(errors) => errors.into(),
            selftest::Error::Inventory(diagnostics) => diagnostics.into(),
            selftest::Error::Secrets(error) => error.into(),
            error => Self {
                code: error.exit_code(),
                detail: error.detail().map(Message::verbatim),
                hints: error.hint().into_iter().collect(),
                ..Self::bug(error.to_message())
            },
        }
    }
}

/// Checks that the hosts are unused, asks for confirmation, runs the steps and removes the test cluster.
pub(crate) fn run(context: &Context, options: &Options) -> Result<ExitCode, Failure> {
    context.begin_json("self-test")?;
    let source = inventory::read_text(&context.inventory)?;
    let cluster = context.cluster_of(&source)?;
    context.templates(&cluster)?;
    let mut test = SelfTest::prepare(&options.settings(context, &cluster)?, &source, &cluster)?;
    let report = options.report.clone().unwrap_or_else(|| format!("quorate-{}.txt", test.name()).into());
    if report.symlink_metadata().is_ok() {
        return Err(Failure::usage(
            msg!("the report file {path} already exists", path = report.display()),
            msg!("Pass the name of a new file to `--report`."),
        ));
    }
    if let Some(password) = sudo::password(&cluster)? {
        test.use_sudo_password(password)?;
    }
    let step = msg!("searching the hosts for PostgreSQL and etcd data");
    context.step(step, test.require_unused_hosts())?;
    confirm(context, options, &cluster, &test)?;
    test.open_report(&report).map_err(|error| Failure::unwritable(&report, &error))?;

    let failure = run_steps(context, options, &mut test).err().map(|failure| failure.redacted(test.secrets()));
    let cleanup = cleanup_hints(&mut test);
    if context.json {
        let record = json!({"cluster": test.name(), "report": report.to_string_lossy(), "kept": !cleanup.is_empty()});
        context.json_lines("self-test")?.record("self_test", &record)?;
    }
    let path = report.display();
    if let Some(mut failure) = failure {
        failure.hints.push(msg!(
            "To report a bug, attach {path}. Secrets are hidden in it, but host names and addresses are not."
        ));
        failure.hints.extend(cleanup);
        return Err(failure);
    }
    let (passed, skipped) = (test.count(Outcome::Passed), test.count(Outcome::Skipped));
    if !context.json {
        context.say(msg!("self-test finished: {passed} steps passed, {skipped} skipped; the report is in {path}"));
    }
    for hint in cleanup {
        context.hint(hint);
    }
    context.result(&json!({"passed": passed, "skipped": skipped}))
}

/// Describes the test and asks for confirmation.
fn confirm(context: &Context, options: &Options, cluster: &Cluster, test: &SelfTest) -> Result<(), Failure> {
    let hosts: Vec<String> = cluster.nodes.iter().map(|node| format!("{} ({})", node.name, node.address)).collect();
    context.remark(msg!(
        "The self-test installs the temporary cluster {name} on {hosts}, with the entry address {entry}. It restarts PostgreSQL, crashes the leader and stops HAProxy. It installs operating system packages, and does not remove them.",
        name = test.name(),
        hosts = hosts.join(", "),
        entry = cluster.entry_hosts().join(",")
    ));
    context.remark(test.describe_backups());
    context.remark(if options.keep {
        msg!("The test cluster keeps running afterwards.")
    } else {
        msg!("The test cluster is destroyed at the end, also after a failure.")
    });
    if options.yes {
        return Ok(());
    }
    let question = msg!("Run the self-test on these hosts?");
    match signals::block_on(async { Ok(context.confirm(question).await) })? {
        Some(true) => Ok(()),
        Some(false) => Err(Failure { hints: Vec::new(), ..ApplyError::Declined.into() }),
        None => {
            let hint = msg!("Add `--yes` to run the self-test without confirmation.");
            Err(Failure::new(exit::REFUSED, no_terminal(), hint))
        }
    }
}

/// Runs the steps until one fails, and then the last step, which destroys the test cluster. Returns the first failure.
fn run_steps(context: &Context, options: &Options, test: &mut SelfTest) -> Result<(), Failure> {
    let (mut first_failure, mut signals) = (None, 0);
    for step in Step::ALL {
        let is_cleanup = step == Step::Destroy;
        let is_skipped = test.skips(step) || (is_cleanup && options.keep);
        let is_possible = if is_cleanup { test.has_cluster() && signals < 2 } else { first_failure.is_none() };
        if is_skipped || !is_possible {
            test.omit(step, if is_skipped { Outcome::Skipped } else { Outcome::NotRun });
        } else if let Err(failure) = run_step(context, test, step, &mut signals) {
            first_failure.get_or_insert(failure);
        }
        // An output that cannot be written must not prevent the cleanup.
        let written = test.write_report().map_err(Failure::from);
        let shown = test.last_result().map_or(Ok(()), |result| show(context, result));
        first_failure = first_failure.or(written.and(shown).err());
    }
    first_failure.map_or(Ok(()), Err)
}

/// Runs one step. After a failure it collects the logs, and after a signal it waits for the running command.
fn run_step(context: &Context, test: &mut SelfTest, step: Step, signals: &mut u8) -> Result<(), Failure> {
    if !context.live {
        context.remark(step.title());
    }
    match context.step(step.title(), async { Ok::<_, Failure>(test.run(step).await) }) {
        Ok(Ok(())) => Ok(()),
        Ok(Err(error)) => {
            let code = step.exit_code(&error);
            let title = msg!("collecting the service logs for the report");
            let collected = context.step(title, test.collect_logs());
            *signals += u8::from(collected.is_err_and(|failure| failure.code >= exit::SIGNALS));
            let reason = error.to_message();
            let message = msg!("self-test step `{step}` failed: {reason}");
            Err(Failure { code, message, ..error.into() })
        }
        Err(signal) => {
            context.remark(msg!("stopping the self-test; interrupt again to exit without removing the test cluster"));
            let stopped = signals::block_on(async { Ok(test.stop_command().await?) });
            *signals += 1 + u8::from(stopped.is_err());
            test.record_interruption(step);
            Err(Failure { hints: Vec::new(), ..signal })
        }
    }
}

/// Prints the result of a step.
fn show(context: &Context, result: &StepResult) -> Result<(), Failure> {
    if context.json {
        return Ok(context.json_lines("self-test")?.record("test_step", result)?);
    }
    let style = context.out;
    let word = style.translate(result.outcome.label());
    let word = match result.outcome {
        Outcome::Passed => style.good(word),
        Outcome::Failed | Outcome::Interrupted => style.bad(word),
        Outcome::Skipped | Outcome::NotRun => style.warning(word),
    };
    let time = result.ms.map_or_default(|ms| format!(" ({} s)", ms.div_ceil(1000)));
    output::print(&format!("{:<12} {word}{time}\n", result.name));
    for line in result.notes.iter().flat_map(|note| style.lines(0, &style.translate(note))) {
        output::print(&format!("  {line}\n"));
    }
    Ok(())
}

/// If the test cluster is still on the hosts, keeps its inventory and returns the instructions for removing it.
fn cleanup_hints(test: &mut SelfTest) -> Vec<Message> {
    if !test.has_cluster() {
        return Vec::new();
    }
    let inventory = test.keep_files();
    let command = format!("quorate destroy -i {} --confirm {}", shell_path(&inventory), test.name());
    let directory = shell_path(inventory.parent().unwrap_or(&inventory));
    let mut hints =
        vec![msg!("The test cluster is still on the hosts. To remove it, run `{command}`, then delete {directory}.")];
    hints.extend(test.mount_point().map(|path| {
        msg!("To delete the test backups, run `umount {path} && rmdir {path}` as root on each database node.")
    }));
    hints
}
