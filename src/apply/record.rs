//! Writes the run history and the generations on the hosts.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use serde_json::{Value, json};

use super::error::ApplyError;
use super::lock;
use super::run::{self, Run};
use super::step::{on_all, on_hosts, step};
use super::wait::causes;
use crate::cluster::{NodeName, NodeRole, sha256};
use crate::component;
use crate::host::journal::{self, ActionState, Record};
use crate::host::{Call, Command, Fleet, Host, generations, random_hex};
use crate::message::{Message, ToMessage, msg};
use crate::observe::{Events, Observation, ObserveError, Operator, RunContext};
use crate::plan::{self, Applied, IntermediateStage, PendingPatch, role_mark};
use crate::protocol::Request;

/// Returns whether a detour leaves an intermediate state, which is no target for a rollback. A change of certificates
/// does not count: it can wait for an unreachable host while other changes are made.
const fn is_intermediate(detour: &IntermediateStage) -> bool {
    !matches!(detour, IntermediateStage::Authorities | IntermediateStage::NewCertificates)
}

/// Returns the number of the generation that this run will create.
pub(super) fn next_generation(context: &RunContext<'_>, observation: &Observation) -> u32 {
    let applied = observation.states().filter_map(|node| node.applied.as_ref());
    // An intermediate state on the way to the same inventory shares its number with the final state.
    let towards = Some(sha256(context.operator.inventory.as_bytes()));
    let next = |applied: &Applied| applied.generation.saturating_add(u32::from(applied.step != towards));
    applied.map(next).max().unwrap_or(1)
}

/// Runs `work`, and records its start and its result in the run history of every host.
pub(crate) async fn in_history<T>(
    run: &Run<'_>,
    run_id: &str,
    generation: Option<u32>,
    work: impl Future<Output = Result<T, ApplyError>>,
) -> Result<T, ApplyError> {
    write_start(run, run_id, generation).await?;
    let result = match Box::pin(work).await {
        Err(error) => Err(Box::pin(causes::explain(run, error)).await),
        done => done,
    };
    write_end(run, run_id, &result).await?;
    result
}

/// Runs an operator's request that has no plan under the cluster lock, and records it in the run history as one action.
pub(crate) async fn locked_and_recorded<E: From<ApplyError> + ToString>(
    operator: &Operator,
    fleet: &mut Fleet,
    action: &str,
    exit_code: fn(&E) -> u8,
    work: impl AsyncFnOnce(&Fleet) -> Result<(), E>,
) -> Result<(), E> {
    let (events, _received) = Events::channel();
    lock::with_lock(operator, fleet, async |fleet, run_id| {
        append(fleet, &events, &[start_record(operator, run_id, None, vec![action.to_owned()], Vec::new())], true)
            .await?;
        let done = work(fleet).await;
        let (exit, result) =
            done.as_ref().map_or_else(|error| (exit_code(error), error.to_string()), |()| (0, "ok".to_owned()));
        let written = append(fleet, &events, &[end_record(run_id, exit, &result)], true).await;
        Ok(done.and(written.map_err(E::from)))
    })
    .await?
}

/// Records the start of an operator's request whose actions are not in the plan.
pub(super) async fn begin_request(run: &Run<'_>, run_id: &str, actions: Vec<String>) -> Result<(), ApplyError> {
    append(run.fleet, run.events, &[start_record(run.context.operator, run_id, None, actions, Vec::new())], true).await
}

/// Records the state of each action of such a request, and its result.
pub(super) async fn end_request(run: &Run<'_>, run_id: &str, exit: u8, result: &str) -> Result<(), ApplyError> {
    let action = |(id, state)| Record::Action { run: run_id.to_owned(), at: run::now(), id, state };
    let mut records: Vec<Record> = run.events.actions().into_iter().map(action).collect();
    let result = run.context.secrets.redact(result);
    records.push(Record::End { run: run_id.to_owned(), at: run::now(), exit: exit.into(), result });
    append(run.fleet, run.events, &records, true).await
}

/// Records the planned actions, and the generation that the run will create, if any.
async fn write_start(run: &Run<'_>, run_id: &str, generation: Option<u32>) -> Result<(), ApplyError> {
    let (operator, plan) = (run.context.operator, &run.observation.plan);
    let actions = plan.actions.iter().map(|action| action.id.clone()).collect();
    let sensitive = plan::sensitive(plan, &run.observation.hosts);
    let sensitive = sensitive.iter().map(|change| change.to_message().english().to_owned()).collect();
    let mut record = start_record(operator, run_id, generation, actions, sensitive);
    let former =
        plan::applied(&run.observation.hosts).filter(|last| generation.is_some() && !last.inventory.is_empty());
    if let (Record::Begin { changes, .. }, Some(former)) = (&mut record, former) {
        *changes = crate::observe::key_changes(&former.inventory, &operator.inventory);
    }
    write(run, &[record]).await
}

pub(crate) fn start_record(
    operator: &Operator,
    run_id: &str,
    generation: Option<u32>,
    actions: Vec<String>,
    sensitive: Vec<String>,
) -> Record {
    Record::Begin {
        run: run_id.to_owned(),
        at: run::now(),
        who: format!("{}@{}", operator.user, operator.machine),
        command: operator.command.clone(),
        inventory: sha256(operator.inventory.as_bytes()),
        generation,
        actions,
        sensitive,
        changes: Vec::new(),
    }
}

pub(crate) fn end_record(run_id: &str, exit: u8, result: &str) -> Record {
    Record::End { run: run_id.to_owned(), at: run::now(), exit: exit.into(), result: result.to_owned() }
}

/// Records the state of each action and the result. After a failed run, a failure to write is ignored, so it does not
/// hide the cause.
async fn write_end<T>(run: &Run<'_>, run_id: &str, done: &Result<T, ApplyError>) -> Result<(), ApplyError> {
    let (exit, result) = match done {
        Ok(_) => (0, "ok".to_owned()),
        Err(error) => (i32::from(error.exit_code()), run.context.secrets.redact(&error.to_string())),
    };
    let mut records: Vec<Record> = Vec::new();
    for (id, state) in run.events.actions() {
        let state = match (state, done) {
            (ActionState::Failed, Err(ApplyError::RolledBack { .. })) => ActionState::RolledBack,
            (state, _) => state,
        };
        records.push(Record::Action { run: run_id.to_owned(), at: run::now(), id, state });
    }
    records.push(Record::End { run: run_id.to_owned(), at: run::now(), exit, result });
    let written = write(run, &records).await;
    if done.is_ok() { written } else { Ok(()) }
}

async fn write(run: &Run<'_>, records: &[Record]) -> Result<(), ApplyError> {
    append(run.fleet, run.events, records, run.observation.plan.nodes.is_empty()).await
}

/// Appends to the run history of every host. For an operator's request, one host is enough: the request may be the remedy for a
/// full disk on another host.
async fn append(fleet: &Fleet, events: &Events, records: &[Record], is_request: bool) -> Result<(), ApplyError> {
    let mut written = join_all(fleet.hosts().map(|host| step(events, host, journal::append(records)))).await;
    if is_request && written.iter().any(Result::is_ok) {
        written.retain(|one| !matches!(one, Err(ApplyError::Step(_))));
    }
    written.into_iter().try_for_each(|one| one.map(drop))
}

/// Saves the verified configuration as a generation on every host. Only database nodes store the dynamic configuration and the
/// marks of the SQL roles, which are derived from their passwords.
pub(crate) async fn write_generation(run: &Run<'_>, run_id: &str) -> Result<u32, ApplyError> {
    let number = next_generation(run.context, run.observation);
    let salt = random_hex::<16>().map_err(ObserveError::from)?;
    let desired = &run.observation.desired;
    let roles: BTreeMap<&String, String> =
        desired.roles.iter().map(|(name, content)| (name, role_mark(&salt, content.expose()))).collect();
    let operator = run.context.operator;
    let is_database_node = |name: &NodeName| run.context.cluster.has_role(name, NodeRole::Database);
    let servers = run.observation.hosts.iter().filter(|(name, _)| is_database_node(name));
    let versions = component::versions(desired, servers.map(|(_, host)| host.postgresql).max());
    let at = run::now();
    let record = |roles: &BTreeMap<&String, String>, paths: &[String]| {
        json!({
            "generation": number,
            "step": run.observation.detour.filter(is_intermediate).map(|_| sha256(operator.inventory.as_bytes())),
            "run": run_id,
            "at": at,
            "who": format!("{}@{}", operator.user, operator.machine),
            "command": operator.command,
            "file": operator.file,
            "quorate": env!("CARGO_PKG_VERSION"),
            "build": crate::host::build(),
            "versions": versions,
            "salt": salt,
            "roles": roles,
            "paths": Applied::paths_mark(paths),
            "extensions": desired.extensions,
            crate::cluster::AccessModes::RECORD_KEY: desired.access.to_record(),
            "disabled_roles": run.observation.situation(run.context).disabled_roles(),
        })
    };
    on_all(run.fleet, |host| {
        let files = desired.nodes.get(&host.name).map_or_default(|node| node.files.as_slice());
        let paths: Vec<String> = files.iter().map(|file| file.path.clone()).collect();
        let (record, settings) = if is_database_node(&host.name) {
            (record(&roles, &paths), &desired.dcs)
        } else {
            (record(&BTreeMap::new(), &paths), &Value::Null)
        };
        let keep = generations::write(number, &record.to_string(), &operator.inventory, &settings.to_string(), paths);
        let remember = remember(run.observation, host);
        Box::pin(async move {
            // Without bytecode, the node program only starts more slowly.
            let compile = Call::new(msg!("compiling the node program"), Request::StoreBytecode {});
            let (kept, remembered, _) = tokio::join!(
                step(run.events, host, keep),
                step(run.events, host, remember),
                Box::pin(host.call(&compile))
            );
            kept.and(remembered).map(drop)
        })
    })
    .await?;
    Ok(number)
}

/// Records the location of the programs, and everything that this release installed. A later release reads that list in `verify`.
fn remember(observation: &Observation, host: &Host) -> Command {
    // `question` is the name of the list in earlier releases.
    const REMEMBER: &str = r#"
cd /var/lib/quorate && printf '%s %s\n' "$1" "$2" >probing.new && flush probing.new && mv -f probing.new probing && shift 2 &&
    printf "'%s'\n" "$@" >installed.new && flush installed.new && mv -f installed.new installed && rm -f question former-programs"#;
    let view = observation.hosts.get(&host.name).cloned().unwrap_or_default();
    let query = observation.desired.nodes.get(&host.name).map(|node| plan::state_args(node, &view.folders));
    // The query alternates between the kind of an item and its name.
    let items = query.into_iter().flatten().skip(1).step_by(2);
    Command::new("remember", msg!("saving state for the next run"), REMEMBER)
        .args([view.python, view.programs])
        .args(items)
}

/// Deletes the previous secrets from the hosts, together with the previous versions of the files that contain them.
///
/// # Errors
/// [`ApplyError`]: another run has the lock, or a host fails.
pub async fn forget_old(operator: &Operator, fleet: &mut Fleet, events: &Events) -> Result<(), ApplyError> {
    let command =
        Command::new("forget-old", msg!("removing previous secrets from the hosts"), include_str!("forget-old.sh"));
    lock::with_lock(operator, fleet, async |fleet, _| {
        on_all(fleet, |host| async { step(events, host, command.clone()).await.map(drop) }).await
    })
    .await
}

/// Records on every database node which settings and roles are about to change, for the next run if this one is interrupted.
pub(crate) async fn write_intent(run: &Run<'_>, begun: &PendingPatch) -> Result<(), ApplyError> {
    let begun = serde_json::to_string(begun).map_err(|error| ApplyError::Bug(Message::verbatim(error)))?;
    let hosts = run.hosts_with(NodeRole::Database);
    on_hosts(hosts, |host| async { step(run.events, host, generations::begin(&begun)).await.map(drop) }).await
}
