//! The command line: definitions, settings, one file per verb. The only module that prints.

mod apply;
mod backup;
mod bundle;
mod certs;
mod check;
mod context;
mod destroy;
mod diagnostics;
mod diff;
mod explain;
mod fail;
mod failover;
mod failure;
mod generate;
mod habit;
mod help;
mod history;
mod init;
mod invocation;
mod json;
mod lab;
mod logs;
#[cfg(test)]
mod manual_tests;
mod node;
mod observe;
mod operate;
mod pause;
mod plan;
mod psql;
mod reinit;
mod render;
mod restart;
mod restore;
mod rollback;
mod run_input;
mod screen;
mod secrets;
mod self_test;
mod skip;
mod ssh;
mod status;
mod store;
mod sudo;
mod switchover;
mod terminal;
mod unlock;
mod upgrade;
mod usage;
mod verify;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};

use context::Context;
use quorate::inventory::Purpose;
use quorate::message::phrase;
use quorate::report::ColorChoice;
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};

/// Install and operate a highly available PostgreSQL cluster from one inventory file
#[derive(Debug, Parser)]
#[command(name = "quorate", version = env!("QUORATE_VERSION"), after_help = details(), arg_required_else_help = false)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    global: Global,
}

fn details() -> String {
    help::details(
        &[phrase!("Run `quorate explain exit-codes` to list the exit codes.")],
        &[
            (
                "quorate init --vip 192.168.13.48 192.168.13.45 192.168.13.46 192.168.13.47",
                phrase!("Create an inventory for three hosts"),
            ),
            ("quorate check", phrase!("Check that the hosts meet the requirements")),
            ("quorate plan", phrase!("Preview the installation")),
            ("quorate apply", phrase!("Install the cluster")),
            ("quorate status", phrase!("Show the state of the cluster")),
        ],
    )
}

/// The inventory's file, if none is named.
const INVENTORY: &str = "quorate.yml";

/// Options that every verb knows.
#[derive(Debug, clap::Args)]
struct Global {
    /// Read the inventory from this file
    #[arg(short, long, global = true, env = invocation::VARIABLE, default_value = INVENTORY, value_name = "FILE")]
    inventory: PathBuf,
    /// Override built-in templates with the files of the same name in this directory
    #[arg(long, global = true, value_name = "DIR")]
    templates: Option<PathBuf>,
    /// Control when to use color
    #[arg(long, global = true, value_enum, default_value_t = Color::Auto, value_name = "WHEN")]
    color: Color,
    /// Print JSON lines on standard output
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Color {
    Auto,
    Always,
    Never,
}

impl From<Color> for ColorChoice {
    fn from(color: Color) -> Self {
        match color {
            Color::Auto => Self::Auto,
            Color::Always => Self::Always,
            Color::Never => Self::Never,
        }
    }
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create an inventory and a secrets file
    Init(init::Init),
    /// Add, rotate or edit the passwords in the secrets file
    #[command(subcommand)]
    Secrets(secrets::Secrets),
    /// Show TLS certificates, or create a signing request for your own CA
    #[command(subcommand)]
    Certs(certs::Certs),
    /// Print sudoers rules for the SSH users
    Sudoers,
    /// Print the JSON Schema of the inventory, for editors
    Schema,
    /// Write the configuration files of all nodes to a local directory
    Render(render::Render),
    /// Run the preflight checks on all hosts (changes nothing)
    Check(check::Check),
    /// Show the differences between the hosts and the inventory (changes nothing)
    Diff(diff::Diff),
    /// Show the actions that `apply` would run and their impact (changes nothing)
    Plan(plan::Plan),
    /// Install the cluster, or update it to match the inventory
    #[command(visible_aliases = ["install", "deploy"])]
    Apply(apply::Apply),
    /// Create or verify a bundle of packages and programs for an offline installation
    #[command(subcommand)]
    Bundle(bundle::Bundle),
    /// Show node roles, replication, routing and current problems
    Status(status::Status),
    /// Run all health checks, including a test write through the VIP
    Verify(verify::Verify),
    /// Switch over to a standby (writes stop for a few seconds)
    Switchover(switchover::Switchover),
    /// Promote a replica when the cluster has no leader (may lose commits)
    Failover(failover::Failover),
    /// Restart PostgreSQL one node at a time
    Restart(restart::Restart),
    /// Upgrade PostgreSQL to the latest minor version, one node at a time
    Upgrade(upgrade::Upgrade),
    /// Disable automatic failover (maintenance mode)
    Pause(pause::Pause),
    /// Leave maintenance mode and enable automatic failover
    Resume(pause::Resume),
    /// Replace the data of a replica with a new copy from the leader
    Reinit(reinit::Reinit),
    /// Remove nodes from a running cluster
    #[command(subcommand)]
    Node(node::Node),
    /// Take, list and check backups
    #[command(subcommand)]
    Backup(backup::Backup),
    /// Restore the cluster from a backup to a point in time
    Restore(restore::Restore),
    #[command(flatten)]
    Store(store::Store),
    /// Run psql on the leader, a replica or a named node
    Psql(psql::Psql),
    /// Log in to a node, or run a command on it
    Ssh(ssh::Ssh),
    /// Show the service logs of all nodes, sorted by time
    Logs(logs::Logs),
    /// List the runs that changed the cluster, with user, time and result
    History(history::History),
    /// Return to an earlier generation (a previously applied inventory)
    Rollback(rollback::Rollback),
    /// Uninstall the cluster and delete its data
    Destroy(destroy::Destroy),
    /// Release the cluster lock that another quorate run holds
    Unlock(unlock::Unlock),
    /// Explain an inventory error, a check or the exit codes
    Explain(explain::Explain),
    /// Print a shell completion script
    Completions(generate::Completions),
    /// Write manual pages to a directory
    Man(generate::Man),
    /// Test quorate on spare hosts with a temporary cluster, and write a report
    SelfTest(self_test::Options),
    /// Start test hosts on this machine to try quorate (requires root)
    Lab(lab::Lab),
}

/// Runs the command line; the process's exit code.
pub(crate) fn main() -> ExitCode {
    // It holds secrets, and a core dump would hold them too.
    let _ = setrlimit(Resource::Core, Rlimit { current: Some(0), ..getrlimit(Resource::Core) });
    // Nobody else may write to what it makes: inventories, archives that hosts install, ssh's settings.
    umask(umask(Mode::from_bits_truncate(0o077)) | Mode::from_bits_truncate(0o022));
    let arguments: Vec<_> = std::env::args_os().collect();
    let parsed = Cli::command().try_get_matches_from(&arguments);
    let (cli, matches) = match parsed.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches))) {
        Ok(parsed) => parsed,
        Err(error) => return usage::report(&error, &arguments),
    };
    let color = cli.global.color;
    let invocation = invocation::parsed(&matches, &cli.global.inventory);
    let purpose = match cli.command {
        Command::Render(_) | Command::Check(_) | Command::Diff(_) | Command::Plan(_) | Command::Apply(_) => {
            Purpose::Change
        }
        _ => Purpose::Operate,
    };
    let templates = cli.global.templates.clone();
    let context = Context::new(cli.global, invocation, purpose);
    // The schema is one JSON document, without records around it.
    let has_records = !matches!(cli.command, Command::Schema);
    let result = match cli.command {
        Command::Init(verb) => init::run(&context, &verb),
        Command::Secrets(verb) => secrets::run(&context, &verb),
        Command::Certs(verb) => certs::run(&context, &verb),
        Command::Sudoers => sudo::sudoers(&context),
        Command::Schema => generate::schema(&context),
        Command::Render(verb) => render::run(&context, &verb),
        Command::Check(verb) => check::run(&context, &verb),
        Command::Diff(verb) => diff::run(&context, &verb),
        Command::Plan(verb) => plan::run(&context, &verb),
        Command::Apply(verb) => apply::run(&context, &verb),
        Command::Bundle(verb) => bundle::run(&context, &verb),
        Command::Status(verb) => status::run(&context, &verb),
        Command::Verify(verb) => verify::run(&context, &verb),
        Command::Switchover(verb) => switchover::run(&context, &verb),
        Command::Failover(verb) => failover::run(&context, &verb),
        Command::Restart(verb) => restart::run(&context, &verb),
        Command::Upgrade(verb) => upgrade::run(&context, &verb),
        Command::Pause(verb) => pause::pause(&context, &verb),
        Command::Resume(verb) => pause::resume(&context, &verb),
        Command::Reinit(verb) => reinit::run(&context, &verb),
        Command::Node(verb) => node::run(&context, &verb),
        Command::Backup(verb) => backup::run(&context, &verb),
        Command::Restore(verb) => restore::run(&context, &verb),
        Command::Store(verb) => store::run(&context, &verb),
        Command::Psql(verb) => psql::run(&context, &verb),
        Command::Ssh(verb) => ssh::run(&context, &verb),
        Command::Logs(verb) => logs::run(&context, &verb),
        Command::History(verb) => history::run(&context, &verb),
        Command::Rollback(verb) => rollback::run(&context, &verb),
        Command::Destroy(verb) => destroy::run(&context, &verb),
        Command::Unlock(verb) => unlock::run(&context, &verb),
        Command::Explain(verb) => explain::run(&context, &verb),
        Command::Completions(verb) => generate::completions(&context, &verb),
        Command::Man(verb) => generate::man(&context, &verb),
        Command::SelfTest(verb) => self_test::run(&context, &verb, templates.as_deref()),
        Command::Lab(verb) => Err(lab::run(&context, &verb, color)),
    };
    let result = result.and_then(|code| if has_records { context.finish_json(code) } else { Ok(code) });
    match result.and_then(|code| Context::unwritten().map_or(Ok(code), Err)) {
        Ok(code) => code,
        Err(failure) => context.fail(&failure),
    }
}
