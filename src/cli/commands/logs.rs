//! `quorate logs`.

use std::process::ExitCode;

use quorate::cluster::{Cluster, ComponentName, NodeName};
use quorate::component;
use quorate::message::{msg, phrase};
use quorate::observe::logs::{self, LogsError};
use quorate::report;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::inputs::lacks_role;
use crate::cli::{help, output};

/// Options of `logs`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Logs {
    /// Show only these nodes and components: etcd, patroni (includes the PostgreSQL log), haproxy, keepalived
    #[arg(value_name = "NODE|COMPONENT")]
    of: Vec<String>,
    /// Show messages since this time, such as `2h`, `yesterday` or `'2026-12-19 05:00'` (UTC)
    #[arg(long, value_name = "TIME", default_value = "10m", allow_hyphen_values = true)]
    since: String,
}

fn details() -> String {
    help::details(
        &[phrase!("Times are in UTC. The secrets of the cluster are hidden.")],
        &[
            ("quorate logs", phrase!("Show the last ten minutes of all services on all nodes")),
            (
                "quorate logs db02 patroni --since 2h",
                phrase!("Show two hours of the Patroni and PostgreSQL log on db02"),
            ),
        ],
    )
}

impl From<LogsError> for Failure {
    fn from(error: LogsError) -> Self {
        match error {
            LogsError::Hosts(error) => error.into(),
            LogsError::Journal(name, error) => Self::usage(
                msg!("could not read the logs on {name}: {error}"),
                msg!("Pass a duration such as `--since 2h`, or a time in a format that journalctl accepts."),
            ),
        }
    }
}

/// Returns the named nodes, or by default the nodes that run one of the services. Fails if a named node runs none of them.
fn nodes_to_read(
    cluster: &Cluster,
    named: Vec<NodeName>,
    services: &[ComponentName],
) -> Result<Vec<NodeName>, Failure> {
    let running = cluster.nodes.iter().filter(|node| services.iter().any(|service| node.runs(*service)));
    let running: Vec<NodeName> = running.map(|node| node.name.clone()).collect();
    let role = services.iter().find_map(|service| service.role());
    if let Some((node, role)) = named.iter().find(|node| !running.contains(node)).zip(role) {
        return Err(lacks_role(cluster, node, role));
    }
    Ok(if named.is_empty() { running } else { named })
}

/// Prints the logs of the reachable nodes, then fails if any node was unreachable.
pub(crate) fn run(context: &Context, verb: &Logs) -> Result<ExitCode, Failure> {
    let cluster = context.cluster_to_ask()?;
    let secrets = Context::secrets(&cluster)?;
    let (mut nodes, mut selected): (Vec<NodeName>, Vec<ComponentName>) = (Vec::new(), Vec::new());
    let services: Vec<ComponentName> = component::services().map(|(name, _)| name).collect();
    for word in &verb.of {
        // PostgreSQL's messages are in Patroni's journal.
        let word = if word == ComponentName::Postgresql.as_str() { ComponentName::Patroni.as_str() } else { word };
        match services.iter().find(|service| service.as_str() == word) {
            Some(service) => selected.push(*service),
            None => nodes.push(context.node(word)?),
        }
    }
    if selected.is_empty() {
        selected = services;
    }
    let nodes = nodes_to_read(&cluster, nodes, &selected)?;
    let units: Vec<String> = selected.iter().map(|service| service.unit()).collect();
    let logs = context.step(logs::READING, logs::read(&cluster, &secrets, &nodes, &units, &verb.since))?;
    for name in &logs.truncated {
        context.warning(msg!("showing only the newest {limit} messages of {name}", limit = logs::LIMIT));
    }
    if context.json {
        let mut json = context.json_lines("logs")?;
        logs.lines.iter().try_for_each(|line| json.record("message", line))?;
    } else {
        output::print(&report::logs(&logs.lines, context.out));
    }
    if logs.unreachable.is_empty() { Ok(ExitCode::SUCCESS) } else { Err(logs.unreachable.into()) }
}
