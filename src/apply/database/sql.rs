//! SQL statements that run on one node as the superuser.

use std::time::Duration;

use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::failure::{FailureKind, StepFailure};
use crate::apply::run::Run;
use crate::apply::step::last_lines;
use crate::cluster::NodeName;
use crate::host::Call;
use crate::message::{Message, msg};
use crate::protocol::{Password, PostgresqlOperation, Response};

/// The time limit for a checkpoint.
pub(super) const CHECKPOINT_LIMIT: Duration = Duration::from_secs(3600);

/// Resets the parameters that `ALTER SYSTEM` has set to other values than the inventory.
pub(crate) async fn reset_parameters(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let found = run.observation.plan.running.get(node).into_iter().flatten();
    // The name of an extension's parameter contains a period, and each part is quoted separately.
    let names = found.filter(|one| one.by_system).map(|one| one.name.replace('.', "\".\""));
    let resets: Vec<String> = names.map(|name| format!("ALTER SYSTEM RESET \"{name}\";\n")).collect();
    let statements = format!("{}SELECT pg_catalog.pg_reload_conf();\n", resets.concat());
    let reset = execute(run, node, msg!("resetting parameters that were set with ALTER SYSTEM"), &statements)?;
    call::perform(run.events, run.host(node)?, reset).await
}

pub(super) fn execute(run: &Run<'_>, node: &NodeName, title: Message, script: &str) -> Result<Call, ApplyError> {
    call::postgresql(
        run,
        node,
        title,
        PostgresqlOperation::Execute { script: Password(script.to_owned()), primary_only: false },
    )
}

/// Fails if a node's PostgreSQL rejects its `pg_hba.conf`. The server keeps the previous rules then, but would not
/// start again.
pub(crate) async fn check_hba_rules(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let question = "SET statement_timeout = 0;\nSELECT 'pg_hba.conf, line ' || line_number || ': ' || coalesce(error, 'invalid authentication option or value') FROM pg_hba_file_rules WHERE type IS NULL;\n";
    let query = execute(run, node, msg!("checking pg_hba.conf for errors"), question)?;
    match run.host(node)?.call(&query).await.map_err(ApplyError::Lost)? {
        Response::Rows(errors) if !errors.trim().is_empty() => {
            let (host, said) = (node.to_string(), last_lines(&errors));
            Err(ApplyError::Step(Box::new(StepFailure {
                host,
                step: query.step,
                kind: FailureKind::InvalidHba,
                code: 0,
                said,
            })))
        }
        // A server that is not running cannot be queried.
        _ => Ok(()),
    }
}

/// Runs a checkpoint before a server is stopped. This keeps the shutdown checkpoint within the timeouts of Patroni and
/// systemd.
pub(crate) async fn checkpoint(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let checkpoint = execute(run, node, msg!("running a checkpoint"), "SET statement_timeout = 0;\nCHECKPOINT;\n")?;
    call::perform(run.events, run.host(node)?, checkpoint.timeout(CHECKPOINT_LIMIT)).await
}
