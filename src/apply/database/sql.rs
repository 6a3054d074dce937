//! SQL statements that run on one node as the superuser.

use std::time::Duration;

use crate::apply::error::ApplyError;
use crate::apply::failure::{FailureKind, StepFailure};
use crate::apply::run::Run;
use crate::apply::step::{failure, step};
use crate::cluster::NodeName;
use crate::host::Command;
use crate::message::{Message, msg};
use crate::observe::{Observation, RunContext};

/// Runs the SQL on standard input as `postgres`. The search path is only `pg_catalog`, so the superuser never calls a
/// user's function. Arguments: PostgreSQL's program directory and port.
const PSQL: &str = r#"
PGCLIENTENCODING=UTF8 PGOPTIONS='-c search_path=pg_catalog' exec setpriv --reuid=postgres --regid=postgres --init-groups "$1/psql" -XAtq -v ON_ERROR_STOP=1 -h /var/run/postgresql -p "$2" -d postgres"#;

/// The time limit for a checkpoint.
pub(super) const CHECKPOINT_LIMIT: Duration = Duration::from_secs(3600);

/// Resets the parameters that `ALTER SYSTEM` has set to other values than the inventory.
pub(crate) async fn reset_parameters(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let found = run.observation.plan.running.get(node).into_iter().flatten();
    // The name of an extension's parameter contains a period, and each part is quoted separately.
    let names = found.filter(|one| one.by_system).map(|one| one.name.replace('.', "\".\""));
    let resets: Vec<String> = names.map(|name| format!("ALTER SYSTEM RESET \"{name}\";\n")).collect();
    let statements = format!("{}SELECT pg_catalog.pg_reload_conf();\n", resets.concat());
    let command = psql(
        run.context,
        run.observation,
        node,
        "reset-parameters",
        msg!("resetting parameters that were set with ALTER SYSTEM"),
        statements,
    );
    step(run.events, run.host(node)?, command).await.map(drop)
}

/// Returns the command that runs statements on a node as the superuser.
fn psql(
    context: &RunContext<'_>,
    observation: &Observation,
    node: &NodeName,
    id: &'static str,
    title: Message,
    statements: String,
) -> Command {
    let bin = observation.hosts.get(node).map(|host| host.programs.clone()).unwrap_or_default();
    let port = context.cluster.postgresql.port.to_string();
    Command::new(id, title, PSQL).args([bin, port]).stdin(statements)
}

/// Fails if a node's PostgreSQL rejects its `pg_hba.conf`. The server keeps the previous rules then, but would not
/// start again.
pub(crate) async fn check_hba_rules(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let question = "SELECT 'pg_hba.conf, line ' || line_number || ': ' || coalesce(error, 'invalid authentication option or value') FROM pg_hba_file_rules WHERE type IS NULL;\n";
    let command = psql(
        run.context,
        run.observation,
        node,
        "login-lines",
        msg!("checking pg_hba.conf for errors"),
        question.to_owned(),
    );
    let host = run.host(node)?;
    let output = host.run(&command).await.map_err(ApplyError::Lost)?;
    // A server that is not running cannot be queried.
    if !output.success() || output.text().trim().is_empty() {
        return Ok(());
    }
    Err(ApplyError::Step(Box::new(StepFailure { kind: FailureKind::InvalidHba, ..failure(host, &command, &output) })))
}

/// Runs a checkpoint before a server is stopped. This keeps the shutdown checkpoint within the timeouts of Patroni and
/// systemd.
pub(crate) async fn checkpoint(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let statements = "SET statement_timeout = 0;\nCHECKPOINT;\n".to_owned();
    let checkpoint = psql(run.context, run.observation, node, "checkpoint", msg!("running a checkpoint"), statements);
    step(run.events, run.host(node)?, checkpoint.timeout(CHECKPOINT_LIMIT)).await.map(drop)
}
