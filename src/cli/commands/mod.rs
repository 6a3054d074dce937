//! The list of commands. Each file defines the options of a command, calls the library and prints the result.

mod adopt;
mod apply;
mod backup;
mod bundle;
mod certs;
mod check;
mod connection;
mod destroy;
mod diff;
mod drill;
mod explain;
mod extract;
mod failover;
mod generate;
mod history;
mod init;
mod inventory;
mod lab;
mod logs;
mod migrate;
mod monitoring;
mod node;
mod os;
mod pause;
mod plan;
mod pool;
mod psql;
mod reboot;
mod reinit;
mod render;
mod restart;
mod restore;
mod rollback;
mod secrets;
mod self_test;
mod site;
mod ssh;
mod status;
mod store;
mod switchover;
mod unlock;
mod upgrade;
mod verify;

use std::process::ExitCode;

use clap::Subcommand;
use quorate::inventory::Purpose;

use crate::cli::context::Context;
use crate::cli::failure::Failure;

#[derive(Debug, Subcommand)]
pub(super) enum Command {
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
    /// Validate the inventory offline, and write the configuration files of all nodes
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
    /// Run all health checks, including a test write through the entry address
    Verify(verify::Verify),
    /// Print the scrape configuration and the alert rules for Prometheus
    #[command(subcommand)]
    Monitoring(monitoring::Monitoring),
    /// Switch over to a standby (writes stop for a few seconds)
    Switchover(switchover::Switchover),
    /// Promote a replica when the cluster has no leader (may lose commits)
    Failover(failover::Failover),
    /// Restart PostgreSQL one node at a time
    Restart(restart::Restart),
    /// Upgrade PostgreSQL to the latest minor version, or to a new major version
    Upgrade(upgrade::Upgrade),
    /// Reboot the hosts one at a time, optionally with operating system updates
    Reboot(reboot::Reboot),
    /// Move the cluster to the next release of its operating system
    #[command(subcommand)]
    Os(os::Os),
    /// Disable automatic failover (maintenance mode)
    Pause(pause::Pause),
    /// Leave maintenance mode and enable automatic failover
    Resume(pause::Resume),
    /// Manage the connection pools of PgBouncer
    #[command(subcommand)]
    Pool(pool::Pool),
    /// Replace the data of a replica with a new copy of the database
    Reinit(reinit::Reinit),
    /// Remove nodes from a running cluster
    #[command(subcommand)]
    Node(node::Node),
    /// Take over a running cluster or a single server where it stands
    Adopt(adopt::Adopt),
    /// Move an existing database into a new cluster
    #[command(subcommand)]
    Migrate(migrate::Migrate),
    /// Switch between the active site and the standby site
    #[command(subcommand)]
    Site(site::Site),
    /// Test the cluster with real faults, and measure the outages
    #[command(subcommand)]
    Drill(drill::Drill),
    /// Take, list and check backups
    #[command(subcommand)]
    Backup(backup::Backup),
    /// Restore the cluster from a backup to a point in time
    Restore(restore::Restore),
    /// Get a dropped table or database back while the cluster keeps running
    Extract(extract::Extract),
    #[command(flatten)]
    Store(store::Store),
    /// Print the connection strings for a role: URI, JDBC URL and libpq settings
    Connection(connection::Connection),
    /// Run psql on the leader, a replica or a named node
    Psql(psql::Psql),
    /// Log in to a node, or run a command on it
    Ssh(ssh::Ssh),
    /// Show the service logs of all nodes, sorted by time
    Logs(logs::Logs),
    /// List the runs that changed the cluster, with user, time and result
    History(history::History),
    /// Print the inventory that the cluster has now, or an earlier one
    Inventory(inventory::Inventory),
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

impl Command {
    /// Returns which validation rules apply to the inventory.
    pub(super) const fn purpose(&self) -> Purpose {
        match self {
            Self::Render(_) | Self::Check(_) | Self::Diff(_) | Self::Plan(_) | Self::Apply(_) => Purpose::Change,
            _ => Purpose::Operate,
        }
    }

    /// Runs the command. `definition` builds the whole command line, for completions and manual pages.
    pub(super) fn run(self, context: &Context, definition: fn() -> clap::Command) -> Result<ExitCode, Failure> {
        match self {
            Self::Init(verb) => init::run(context, &verb),
            Self::Secrets(verb) => secrets::run(context, &verb),
            Self::Certs(verb) => certs::run(context, &verb),
            Self::Sudoers => generate::sudoers(context),
            Self::Schema => generate::schema(context),
            Self::Render(verb) => render::run(context, &verb),
            Self::Check(verb) => check::run(context, &verb),
            Self::Diff(verb) => diff::run(context, &verb),
            Self::Plan(verb) => plan::run(context, &verb),
            Self::Apply(verb) => apply::run(context, &verb),
            Self::Bundle(verb) => bundle::run(context, &verb),
            Self::Status(verb) => status::run(context, &verb),
            Self::Verify(verb) => verify::run(context, &verb),
            Self::Monitoring(verb) => monitoring::run(context, &verb),
            Self::Switchover(verb) => switchover::run(context, &verb),
            Self::Failover(verb) => failover::run(context, &verb),
            Self::Restart(verb) => restart::run(context, &verb),
            Self::Upgrade(verb) => upgrade::run(context, &verb),
            Self::Reboot(verb) => reboot::run(context, &verb),
            Self::Os(verb) => os::run(context, &verb),
            Self::Pool(verb) => pool::run(context, &verb),
            Self::Pause(verb) => pause::pause(context, &verb),
            Self::Resume(verb) => pause::resume(context, &verb),
            Self::Reinit(verb) => reinit::run(context, &verb),
            Self::Node(verb) => node::run(context, &verb),
            Self::Adopt(verb) => adopt::run(context, &verb),
            Self::Migrate(verb) => migrate::run(context, &verb),
            Self::Site(verb) => site::run(context, &verb),
            Self::Drill(verb) => drill::run(context, &verb),
            Self::Backup(verb) => backup::run(context, &verb),
            Self::Restore(verb) => restore::run(context, &verb),
            Self::Extract(verb) => extract::run(context, &verb),
            Self::Store(verb) => store::run(context, &verb),
            Self::Connection(verb) => connection::run(context, &verb),
            Self::Psql(verb) => psql::run(context, &verb),
            Self::Ssh(verb) => ssh::run(context, &verb),
            Self::Logs(verb) => logs::run(context, &verb),
            Self::History(verb) => history::run(context, &verb),
            Self::Inventory(verb) => inventory::run(context, &verb),
            Self::Rollback(verb) => rollback::run(context, &verb),
            Self::Destroy(verb) => destroy::run(context, &verb),
            Self::Unlock(verb) => unlock::run(context, &verb),
            Self::Explain(verb) => explain::run(context, &verb),
            Self::Completions(verb) => generate::completions(context, &verb, definition()),
            Self::Man(verb) => generate::man(context, &verb, definition()),
            Self::SelfTest(verb) => self_test::run(context, &verb),
            Self::Lab(verb) => Err(lab::run(context, &verb)),
        }
    }
}
