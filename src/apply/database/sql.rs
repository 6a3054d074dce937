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

/// Arguments: PostgreSQL's program folder and port. Standard input: SQL, run as the account postgres. It finds no functions but the
/// system's own: others might be traps for a superuser.
const PSQL: &str = r#"
PGCLIENTENCODING=UTF8 PGOPTIONS='-c search_path=pg_catalog' exec setpriv --reuid=postgres --regid=postgres --init-groups "$1/psql" -XAtq -v ON_ERROR_STOP=1 -h /var/run/postgresql -p "$2" -d postgres"#;

/// How long all that is not on the leader's disk may take to get there.
pub(super) const CHECKPOINT_LIMIT: Duration = Duration::from_secs(3600);

/// Takes back what `ALTER SYSTEM` has set over the inventory's values.
pub(crate) async fn reset_parameters(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let found = run.observation.plan.running.get(node).into_iter().flatten();
    // A name with a point in it is an extension's, and quoted in two parts.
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

/// Statements as the superuser, on the node itself.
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

/// Ends with an error if a node's PostgreSQL refuses its `pg_hba.conf`: it keeps the former lines then, and would not start again.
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
    // One that does not run reads them when it starts.
    if !output.success() || output.text().trim().is_empty() {
        return Ok(());
    }
    Err(ApplyError::Step(Box::new(StepFailure { kind: FailureKind::InvalidHba, ..failure(host, &command, &output) })))
}

/// Writes a checkpoint before a server is stopped. PostgreSQL writes another one then, which is short by this; Patroni and systemd give up
/// on one that takes long.
pub(crate) async fn checkpoint(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let statements = "SET statement_timeout = 0;\nCHECKPOINT;\n".to_owned();
    let checkpoint = psql(run.context, run.observation, node, "checkpoint", msg!("running a checkpoint"), statements);
    step(run.events, run.host(node)?, checkpoint.timeout(CHECKPOINT_LIMIT)).await.map(drop)
}
