//! `quorate logs`.

use std::process::ExitCode;

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use quorate::cluster::{Cluster, ComponentName, NodeName};
use quorate::component;
use quorate::message::{Message, ToMessage as _, msg, phrase};
use quorate::observe::logs::{self, Follower, LogLevel, LogLine, LogQuery, LogUpdate, LogsError};
use quorate::report;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::inputs::lacks_role;
use crate::cli::{help, options, output, signals};

/// Options of `logs`.
#[derive(Debug, clap::Args)]
#[command(after_help = details())]
pub(crate) struct Logs {
    /// Show only these nodes and components: etcd, postgresql, patroni (includes the PostgreSQL log), haproxy, pgbouncer, keepalived
    #[arg(value_name = "NODE|COMPONENT")]
    of: Vec<String>,
    /// Show messages since this time, such as `2h`, `yesterday` or `'2026-12-19 05:00'` (UTC; default: `10m`, or no limit with `--lines`)
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// Show only the newest N messages of all nodes together
    #[arg(short = 'n', long, value_name = "N", value_parser = |text: &str| options::number(text, 0..=100_000))]
    lines: Option<u32>,
    /// Show only messages of this level or a more severe one
    #[arg(long, value_name = "LEVEL", value_parser = PossibleValuesParser::new(LogLevel::WORDS.iter().copied()).map(|word| LogLevel::of_word(&word).unwrap_or_default()))]
    level: Option<LogLevel>,
    /// Keep printing new messages until you press Ctrl-C
    #[arg(short, long)]
    follow: bool,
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
            ("quorate logs postgresql --level error --follow", phrase!("Follow the errors of PostgreSQL on all nodes")),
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
        let all = services.iter().chain([&ComponentName::Postgresql]);
        let named: Vec<_> =
            all.filter(|service| [service.as_str(), service.program()].contains(&word.as_str())).collect();
        if named.is_empty() {
            nodes.push(context.node(word)?);
        }
        selected.extend(named);
    }
    if selected.contains(&ComponentName::Postgresql)
        && ["logging_collector", "log_destination"].iter().any(|name| cluster.gives(name))
    {
        context.warning(msg!("the inventory sets `logging_collector` or `log_destination`; this command shows only the messages that PostgreSQL writes to the journal"));
    }
    let query = LogQuery {
        sources: if selected.is_empty() { services } else { selected },
        since: verb.since.clone().or_else(|| verb.lines.is_none().then(|| "10m".to_owned())),
        lines: verb.lines.map(|lines| lines as usize),
        level: verb.level,
    };
    let nodes = nodes_to_read(&cluster, nodes, &query.services())?;
    let logs = context.step(logs::READING, logs::read(&cluster, &secrets, &nodes, &query))?;
    for name in &logs.truncated {
        context.warning(msg!("only the newest {limit} messages of {name} were read", limit = query.window()));
    }
    show(context, &logs.lines)?;
    if verb.follow && logs.unreachable.len() < logs.readers.len() {
        return signals::until_signal(async {
            follow(context, Follower::start(&cluster, &secrets, logs.readers)).await
        });
    }
    if logs.unreachable.is_empty() { Ok(ExitCode::SUCCESS) } else { Err(logs.unreachable.into()) }
}

fn show(context: &Context, lines: &[LogLine]) -> Result<(), Failure> {
    if context.json {
        let mut json = context.json_lines("logs")?;
        lines.iter().try_for_each(|line| json.record("message", line))?;
    } else {
        output::print(&report::logs(lines, context.out));
    }
    Ok(())
}

/// Prints new messages until standard output is closed.
async fn follow(context: &Context, mut follower: Follower<'_>) -> Result<ExitCode, Failure> {
    while !output::is_closed()
        && let Some(update) = follower.next_update().await
    {
        match update {
            LogUpdate::Lines(lines) => show(context, &lines)?,
            LogUpdate::Lost(name, error) => {
                let error = match error {
                    LogsError::Hosts(error) => error.to_message(),
                    LogsError::Journal(_, text) => Message::verbatim(text),
                };
                context.warning(msg!("could not read the logs on {name}, retrying: {error}"));
            }
            LogUpdate::Resumed(name) => context.remark(msg!("following the logs on {name} again")),
        }
    }
    Ok(ExitCode::SUCCESS)
}
