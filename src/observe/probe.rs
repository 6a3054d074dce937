//! Runs the health queries on the hosts.

use futures_util::future::join_all;
use serde_json::Value;

use super::RunContext;
use crate::cluster::{Cluster, Node, NodeName, NodeRole, Secrets};
use crate::component::{self, postgresql};
use crate::health::{Asked, Database, OfDatabase, OfLogs, Probe, Probes, QueryResult, Silence};
use crate::host::{Call, Fleet, Host, HostError, random_hex};
use crate::message::{Message, ToMessage, msg};
use crate::protocol::{Request, Response};

/// How much of the cluster is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Depth {
    /// Who is well and who leads: what a gate needs that asks several times a second.
    Health,
    /// What each PostgreSQL runs with, too.
    Database,
    /// The contents of each database, the runtime state and the programs, too. This is all that the actions of a plan depend on.
    Plan,
    /// A trial start of PostgreSQL and the other queries that serve only for findings, too.
    Contents,
    /// All that a run asks: the first database node writes a row through the entry address too.
    Everything,
    /// The repeated messages in PostgreSQL's log, too. They outlast their cause, so only `verify` asks for them.
    Messages,
}

/// Returns a text that has not been written to the probe table before.
fn token() -> Option<String> {
    random_hex::<8>().ok()
}

/// Queries every node. The result also has the nodes that are not connected.
///
/// The state of the units is included from [`Depth::Contents`] on, because `systemctl show` costs more than the other basic queries.
pub(crate) async fn ask(context: &RunContext<'_>, fleet: &Fleet, depth: Depth) -> Probes {
    ask_all(context, fleet, depth, depth >= Depth::Contents).await
}

/// As [`ask`], with or without the state of the units. Only the findings of `Scope::Everything` need that state.
pub(crate) async fn ask_all(context: &RunContext<'_>, fleet: &Fleet, depth: Depth, units: bool) -> Probes {
    ask_at(context, fleet, depth, Asked { units, ..Asked::default() }).await
}

/// Runs the queries of a depth. The fields that it does not decide are those of `options`.
pub(super) async fn ask_at(context: &RunContext<'_>, fleet: &Fleet, depth: Depth, options: Asked<'_>) -> Probes {
    let database = if depth >= Depth::Database { OfDatabase::Everything } else { OfDatabase::Nothing };
    let (contents, network) = (depth >= Depth::Plan, depth >= Depth::Everything);
    let only_plan = depth == Depth::Plan;
    let token = token().filter(|_| depth >= Depth::Everything);
    let logs = if depth == Depth::Messages { OfLogs::Everything } else { OfLogs::Nothing };
    let token = token.as_deref();
    ask_each(context, fleet, Asked { logs, database, contents, only_plan, network, token, ..options }).await
}

/// As [`Depth::Everything`], without the expensive queries: the scan of each database, and the tests of the programs and of a start.
pub(crate) async fn ask_as_client(context: &RunContext<'_>, fleet: &Fleet) -> Probes {
    let (database, token) = (OfDatabase::Everything, token());
    ask_each(
        context,
        fleet,
        Asked { units: true, database, network: true, token: token.as_deref(), ..Asked::default() },
    )
    .await
}

/// Sends the same queries to every node, except that only the first database node runs the write test.
async fn ask_each(context: &RunContext<'_>, fleet: &Fleet, asked: Asked<'_>) -> Probes {
    let writer = database_hosts(context, fleet).next().map(|host| &host.name);
    let queries = fleet.hosts().map(|host| {
        let asked = Asked { token: asked.token.filter(|_| writer == Some(&host.name)), ..asked };
        async move { (host.name.clone(), query(context, host, asked).await) }
    });
    let mut probes = left_out(fleet);
    probes.extend(join_all(queries).await);
    for node in &context.cluster.nodes {
        probes.entry(node.name.clone()).or_insert_with(|| Err(msg!("there is no SSH connection to the host").into()));
    }
    probes
}

/// Returns the connected database nodes. Only they have psql for the write test.
fn database_hosts<'a>(context: &RunContext<'a>, fleet: &'a Fleet) -> impl Iterator<Item = &'a Host> + use<'a> {
    let cluster = context.cluster;
    fleet.hosts().filter(move |host| cluster.has_role(&host.name, NodeRole::Database))
}

/// Queries one node, with or without the state of its units.
pub(crate) async fn ask_one(context: &RunContext<'_>, fleet: &Fleet, node: &NodeName, units: bool) -> Probes {
    let Some(host) = fleet.host(node) else { return Probes::new() };
    let mut probes = left_out(fleet);
    probes.insert(node.clone(), query(context, host, Asked { units, ..Asked::default() }).await);
    probes
}

/// Queries the connected nodes for the failures in the logs of their daemons.
pub(crate) async fn ask_failures(context: &RunContext<'_>, fleet: &Fleet) -> Probes {
    let asked = Asked { logs: OfLogs::Failures, ..Asked::default() };
    let queries = fleet.hosts().map(|host| async move { (host.name.clone(), query(context, host, asked).await) });
    join_all(queries).await.into_iter().collect()
}

/// Queries the state of the backups on one node. Returns `None` if its PostgreSQL does not respond.
pub(crate) async fn ask_backups(context: &RunContext<'_>, fleet: &Fleet, node: &NodeName) -> Option<Database> {
    let asked = Asked { database: OfDatabase::Backups, ..Asked::default() };
    query(context, fleet.host(node)?, asked).await.ok()?.backups?.ok().cloned()
}

/// Returns the nodes that the run continues without, each with its error.
fn left_out(fleet: &Fleet) -> Probes {
    fleet.left_out().iter().map(|(name, error)| (name.clone(), Err(silence(error)))).collect()
}

/// Repeats a failed write test on another database node, because the first one may be at fault.
pub(crate) async fn write_elsewhere(context: &RunContext<'_>, fleet: &Fleet, probes: &mut Probes) {
    let of = |host: &Host| probes.get(&host.name).and_then(|probe| probe.as_ref().ok());
    if fleet.hosts().filter_map(of).any(|probe| probe.sql.as_ref().is_some_and(|sql| sql.ok().is_some())) {
        return;
    }
    // The holder of the VIP is preferred, because it can always reach it.
    let others =
        database_hosts(context, fleet).filter_map(|host| Some((host, of(host).filter(|probe| probe.sql.is_none())?)));
    let Some((host, _)) = others.max_by_key(|(_, probe)| probe.vip.ok() == Some(&true)) else { return };
    let token = token();
    let result = query(context, host, Asked { token: token.as_deref(), ..Asked::default() }).await;
    if let (Ok(result), Some(Ok(probe))) = (result, probes.get_mut(&host.name)) {
        (probe.sql, probe.direct_sql) = (result.sql, result.direct_sql);
    }
}

async fn query(context: &RunContext<'_>, host: &Host, asked: Asked<'_>) -> Result<Probe, Silence> {
    let unknown = || msg!("{node} is not in the inventory", node = host.name);
    let node = context.cluster.node(&host.name).ok_or_else(unknown)?;
    let response = host.call(&call(context.cluster, node, context.secrets, asked)).await;
    read(context.secrets, response.map_err(|error| probe_silence(node.has_role(NodeRole::Database), &error))?)
}

/// Returns the call that runs the queries on a node.
pub(super) fn call(cluster: &Cluster, node: &Node, secrets: &Secrets, asked: Asked<'_>) -> Call {
    let request = Request::Probe(Box::new(component::probe_request(cluster, node, secrets, asked)));
    Call::new(msg!("checking the health of the services"), request)
}

/// As [`silence`], for an error of the health queries.
pub(super) fn probe_silence(is_database_node: bool, error: &HostError) -> Silence {
    // Patroni needs Python too, and its absence is the more useful fact.
    if is_database_node && matches!(error, HostError::NoPython { .. }) {
        return msg!("Patroni is not installed").into();
    }
    silence(error)
}

/// Converts the error of a host into the reason why its health is unknown.
pub(super) fn silence(error: &HostError) -> Silence {
    Silence { reason: error.to_message(), remedy: error.hint(), names_host: !matches!(error, HostError::Local { .. }) }
}

/// Masks the secrets in all strings: a service may quote a password in an error.
fn redact(secrets: &Secrets, value: &mut Value) {
    match value {
        Value::String(text) => *text = secrets.redact(text),
        Value::Array(items) => items.iter_mut().for_each(|item| redact(secrets, item)),
        Value::Object(fields) => fields.values_mut().for_each(|field| redact(secrets, field)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Parses the response to [`call`].
pub(super) fn read(secrets: &Secrets, response: Response) -> Result<Probe, Silence> {
    let mut results = match response {
        Response::Probe(results) => results,
        Response::NoPatroni => return Err(msg!("Patroni is not installed").into()),
        Response::Failed { message } => return Err(Message::verbatim(secrets.redact(&message)).into()),
        _ => return Err(msg!("the health check script printed nothing").into()),
    };
    redact(secrets, &mut results);
    let mut probe: Probe = serde_json::from_value(results)
        .map_err(|error| msg!("could not parse the output of the health check script: {error}"))?;
    if let Some(QueryResult::Ok(database)) = &mut probe.postgresql {
        postgresql::compare_passwords(secrets, database);
    }
    Ok(probe)
}
