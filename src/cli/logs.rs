//! `quorate logs`.

use std::process::ExitCode;
use std::time::Duration;

use quorate::cluster::{ComponentName, NodeName};
use quorate::component;
use quorate::host::{Command, Host};
use quorate::message::{Message, msg, phrase};
use quorate::observe::ObserveError;
use quorate::report::{self, LogLine, log_lines};

use super::context::Context;
use super::failure::Failure;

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
    super::help::details(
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

/// Of each host no more than the newest so many messages are shown.
const MOST: usize = 10_000;

/// Arguments: since when, how many messages at most, units.
const JOURNAL: &str = r#"
since=$1 most=$2; shift 2; for unit; do set -- "$@" -u "$unit"; shift; done
exec env TZ=UTC journalctl -q --no-pager -o json --output-fields=MESSAGE,UNIT,_SYSTEMD_UNIT -n "$most" --since="$since" "$@""#;

/// Asks the hosts for their journals, and prints them as one.
pub(crate) fn run(context: &Context, verb: &Logs) -> Result<ExitCode, Failure> {
    let cluster = context.cluster_to_ask()?;
    let secrets = Context::secrets(&cluster)?;
    let (mut nodes, mut units): (Vec<NodeName>, Vec<String>) = (Vec::new(), Vec::new());
    let services: Vec<ComponentName> = component::services().map(|(name, _)| name).collect();
    for word in &verb.of {
        // PostgreSQL's messages are in Patroni's journal.
        let word = if word == ComponentName::Postgresql.as_str() { ComponentName::Patroni.as_str() } else { word };
        match services.iter().find(|service| service.as_str() == word) {
            Some(service) => units.push(service.unit()),
            None => nodes.push(context.node(word)?),
        }
    }
    if units.is_empty() {
        units = services.iter().map(|service| service.unit()).collect();
    }
    // A length of time is one before now, and everything else is journalctl's own.
    let since = humantime::parse_duration(&verb.since).as_ref().map_or_else(|_| verb.since.clone(), before);
    let ask = async {
        let (fleet, silent) = Context::reachable(&cluster).await?;
        let args = [since, MOST.to_string()].into_iter().chain(units).collect::<Vec<String>>();
        let question = |host: &Host| {
            let asked = nodes.is_empty() || nodes.contains(&host.name);
            asked.then(|| Command::new("journal-of", reading(), JOURNAL).args(args.clone()).with_files())
        };
        let answers = fleet.ask_some(question).await;
        fleet.close().await;
        Ok((answers, silent))
    };
    let (answers, mut silent) = Context::block_on(context.watched(reading(), ask))?;
    silent.retain(|name, _| nodes.is_empty() || nodes.contains(name));
    let mut lines: Vec<LogLine> = Vec::new();
    for (name, answer) in answers {
        match answer {
            Ok(output) if !output.success() => {
                return Err(Failure::usage(
                    msg!("could not read the logs on {name}: {error}", error = output.errors().trim()),
                    msg!("Pass a duration such as `--since 2h`, or a time in a format that journalctl accepts."),
                ));
            }
            Ok(output) => {
                let mut found = log_lines(name.as_str(), &output.text());
                for line in &mut found {
                    line.text = secrets.redact(&line.text);
                }
                if found.len() == MOST {
                    context.warning(msg!("showing only the newest {limit} messages of {name}", limit = MOST));
                }
                lines.extend(found);
            }
            Err(error) => drop(silent.insert(name, error)),
        }
    }
    lines.sort();
    if context.json {
        let mut json = context.json_lines("logs")?;
        for line in &lines {
            json.record("message", line)?;
        }
    } else {
        Context::print(&report::logs(&lines, context.out));
    }
    // What could be read is shown; the others are named.
    if silent.is_empty() {
        Ok(ExitCode::SUCCESS)
    } else {
        Err(ObserveError::Hosts(silent.into_values().collect()).into())
    }
}

fn reading() -> Message {
    msg!("reading the service logs")
}

fn before(time: &Duration) -> String {
    format!("-{}s", time.as_secs())
}
