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
mod history;
mod init;
mod invocation;
mod json;
mod lab;
mod logs;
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
use quorate::report::ColorChoice;
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};

/// One inventory file to a running, proven, highly available PostgreSQL cluster
#[derive(Debug, Parser)]
#[command(name = "quorate", version, max_term_width = 100, after_help = EXAMPLES, arg_required_else_help = false)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    global: Global,
}

const EXAMPLES: &str = "Examples:
  quorate init --name pg --vip 192.168.13.48 db01=192.168.13.45 db02=192.168.13.46 db03=192.168.13.47
  quorate check      may this cluster be installed on these hosts?
  quorate plan       what would apply do, and what would clients notice?
  quorate apply      install it, or bring it to what the inventory says
  quorate status     how is it now, and what is to be done? on one screen
  quorate verify     prove quorum, roles, routes and a write through the VIP

Exit codes: `quorate explain exit-codes`";

/// The inventory's file, if none is named.
const INVENTORY: &str = "quorate.yml";

/// Options that every verb knows.
#[derive(Debug, clap::Args)]
struct Global {
    /// The inventory file
    #[arg(short, long, global = true, env = invocation::VARIABLE, default_value = INVENTORY, value_name = "FILE")]
    inventory: PathBuf,
    /// A folder of templates that replace the built-in ones of the same name
    #[arg(long, global = true, value_name = "DIR")]
    templates: Option<PathBuf>,
    /// When to colour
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
    /// Write a starter inventory and its secrets
    Init(init::Init),
    /// Add missing passwords to the secrets file, replace them by new ones, or edit them
    #[command(subcommand)]
    Secrets(secrets::Secrets),
    /// Show the cluster's certificates, or ask your company's CA for one
    #[command(subcommand)]
    Certs(certs::Certs),
    /// Print the lines of sudoers that the logins need on the hosts
    Sudoers,
    /// Print the inventory's JSON Schema, for editors
    Schema,
    /// Write every file of every node into a folder, without asking any host
    Render(render::Render),
    /// Ask all hosts whether the cluster may be installed there; changes nothing
    Check(check::Check),
    /// Show what differs between the hosts and the inventory, line by line; changes nothing
    Diff(diff::Diff),
    /// Show what apply would do, in order, and what clients would notice; changes nothing
    Plan(plan::Plan),
    /// Install the cluster, or bring it to what the inventory says
    #[command(visible_aliases = ["install", "deploy"])]
    Apply(apply::Apply),
    /// Gather all that an installation fetches into one file, for hosts without a way to the registries
    #[command(subcommand)]
    Bundle(bundle::Bundle),
    /// Show on one screen how the cluster is: what is wrong, who does what, where clients are led to
    Status(status::Status),
    /// Prove quorum, roles, timelines, routes, the VIP's holder and a write through it
    Verify(verify::Verify),
    /// Hand the lead over to a standby: nobody can write for about a second
    Switchover(switchover::Switchover),
    /// Let a replica lead where nobody does, though it may lack commits
    Failover(failover::Failover),
    /// Restart PostgreSQL, replicas first; a leader hands over before
    Restart(restart::Restart),
    /// Bring PostgreSQL's newest minor release, node by node
    Upgrade(upgrade::Upgrade),
    /// Let no failover happen until `quorate resume`
    Pause(pause::Pause),
    /// End a pause
    Resume(pause::Resume),
    /// Replace a replica's data by a copy of the leader's
    Reinit(reinit::Reinit),
    /// Take nodes out of the running cluster
    #[command(subcommand)]
    Node(node::Node),
    /// Make and list backups
    #[command(subcommand)]
    Backup(backup::Backup),
    /// Bring the state of an earlier moment back
    Restore(restore::Restore),
    #[command(flatten)]
    Store(store::Store),
    /// Run psql on the leader, on a replica or on a node
    Psql(psql::Psql),
    /// Log in to a node, or run a command there
    Ssh(ssh::Ssh),
    /// Show what all services of all nodes have said, by time
    Logs(logs::Logs),
    /// Show which runs changed the cluster: who, when, what, and how it ended
    History(history::History),
    /// Go back to the inventory of an earlier generation, as a new one, through the same plan and gates
    Rollback(rollback::Rollback),
    /// Take the cluster away from its hosts, data too: needs its name typed
    Destroy(destroy::Destroy),
    /// Free the lock that a run left behind
    Unlock(unlock::Unlock),
    /// Explain an error, a finding, or the exit codes
    Explain(explain::Explain),
    /// Print shell completions
    Completions(generate::Completions),
    /// Write manual pages into a folder
    Man(generate::Man),
    /// Boot real hosts on this machine, to try quorate on (needs root)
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
        Err(error) => return usage::report(error, &arguments),
    };
    let color = cli.global.color;
    let invocation = invocation::parsed(&matches, &cli.global.inventory);
    let purpose = match cli.command {
        Command::Render(_) | Command::Check(_) | Command::Diff(_) | Command::Plan(_) | Command::Apply(_) => {
            Purpose::Change
        }
        _ => Purpose::Operate,
    };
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
        Command::Lab(verb) => Err(lab::run(&context, &verb, color)),
    };
    let result = result.and_then(|code| if has_records { context.finish_json(code) } else { Ok(code) });
    match result.and_then(|code| Context::unwritten().map_or(Ok(code), Err)) {
        Ok(code) => code,
        Err(failure) => context.fail(&failure),
    }
}
