//! `quorate status`.

use std::io::IsTerminal as _;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::ValueEnum;
use jiff::Timestamp;
use quorate::cluster::{Cluster, exit};
use quorate::health::Status as Look;
use quorate::message::msg;
use quorate::observe::Watch;
use quorate::report::{Style, changes, columns, nagios, page, prometheus, status, with_site_label};
use quorate::verify;

use crate::cli::context::Context;
use crate::cli::failure::{Failed, Failure};
use crate::cli::run_input::CHECKING_HOSTS;
use crate::cli::screen::Screen;
use crate::cli::{options, output, signals};

/// How long after an answer a host is asked again.
const EVERY: Duration = Duration::from_secs(1);

/// How many of the last changes are shown; a small terminal has room for less.
const PAST: usize = 30;

/// The Nagios exit code for an unknown state.
const UNKNOWN: u8 = 3;

/// Options of `status`.
#[derive(Debug, clap::Args)]
pub(crate) struct Status {
    /// Refresh the status continuously until you press q
    #[arg(short, long, conflicts_with_all = ["format", "json"])]
    watch: bool,
    /// Print the status for a monitoring system or a browser
    #[arg(long, value_enum, value_name = "FORMAT", conflicts_with = "json")]
    format: Option<Format>,
    /// Wait this many seconds for the SSH connection to a host, and as long for its response (at least 4 seconds for the response)
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = |text: &str| options::number(text, 1..=60).map(u64::from))]
    timeout: u64,
}

/// What monitoring systems read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    /// Metrics for the textfile collector of the Prometheus node exporter
    Prometheus,
    /// The output and exit code of a Nagios plugin
    Nagios,
    /// A self-contained HTML page
    Html,
}

/// Asks every host and shows how the cluster is.
pub(crate) fn run(context: &Context, verb: &Status) -> Result<ExitCode, Failure> {
    // The parser finds this conflict only if `--json` follows the command's name.
    if context.json && (verb.watch || verb.format.is_some()) {
        return Err(Failure::usage(
            msg!("--json cannot be used with --format or --watch"),
            msg!("Use only one of these options."),
        ));
    }
    if verb.watch {
        return live(context, &context.cluster_to_ask()?, Duration::from_secs(verb.timeout));
    }
    let look = context.cluster_to_ask().and_then(|cluster| look(context, &cluster, verb));
    match verb.format {
        Some(Format::Nagios) => {
            let (text, code) = look.map_or_else(|failure| (unknown(&failure), UNKNOWN), |look| nagios(&look));
            output::print(&text);
            Ok(ExitCode::from(code))
        }
        Some(Format::Prometheus) => {
            let look = look?;
            let metrics = prometheus(&look, Timestamp::now().as_second());
            output::print(&with_site_label(&context.cluster()?, &metrics));
            Ok(ExitCode::SUCCESS)
        }
        Some(Format::Html) => {
            let look = look?;
            let now = format!("{:.0}", Timestamp::now());
            output::print(&page(&look, &now, context.out));
            Ok(ExitCode::SUCCESS)
        }
        None => {
            let look = look?;
            show(context, &look)?;
            Ok(exit(&look))
        }
    }
}

fn look(context: &Context, cluster: &Cluster, verb: &Status) -> Result<Look, Failure> {
    let patience = Duration::from_secs(verb.timeout);
    let shows_hints = !matches!(verb.format, Some(Format::Prometheus | Format::Nagios));
    let ask = async {
        let mut watch = Watch::start(cluster, patience, patience);
        let mut look = verify::status(cluster, watch.complete().await);
        watch.check_format().map_err(quorate::observe::ObserveError::from)?;
        if shows_hints {
            context.review_remedies(&mut look.findings).await;
        }
        Ok::<_, Failure>(look)
    };
    context.step(CHECKING_HOSTS, ask)
}

/// Shows each answer as it comes.
fn live(context: &Context, cluster: &Cluster, patience: Duration) -> Result<ExitCode, Failure> {
    if context.out.width.is_none() || !std::io::stdin().is_terminal() {
        let hint = msg!("In a script, run `quorate status` repeatedly with `--json` or `--format`.");
        return Err(Failure::usage(msg!("--watch requires a terminal"), hint));
    }
    signals::block_on(async {
        let mut screen = Screen::open().with_context(|| Failed(msg!("could not set up the terminal")))?;
        let mut watch = Watch::start(cluster, patience, EVERY);
        let (mut last, mut past): (Option<Look>, Vec<String>) = (None, Vec::new());
        Screen::draw(&context.out.translate(msg!("checking all hosts; press q to quit")), context.out);
        loop {
            let mut look = tokio::select! {
                probes = watch.next() => verify::status(cluster, probes),
                () = screen.left() => return Ok(ExitCode::SUCCESS),
            };
            watch.check_format().map_err(quorate::observe::ObserveError::from)?;
            context.review_remedies(&mut look.findings).await;
            let now = Timestamp::now().strftime("%T").to_string();
            let news = last.iter().flat_map(|last| changes(last, &look));
            past.extend(news.map(|change| format!("{now}  {}", context.out.translate(change))));
            // The terminal may have another size by now.
            let style = Style { width: columns(std::io::stdout()), ..context.out };
            let foot = style.faint(style.translate(msg!("updated at {now} UTC; press q to quit")));
            let latest: Vec<&str> = past.iter().rev().take(PAST).map(String::as_str).collect();
            Screen::draw(&format!("{}\n{foot}\n{}", status(&look, style), latest.join("\n")), style);
            last = Some(look);
        }
    })
}

fn show(context: &Context, look: &Look) -> Result<(), Failure> {
    if !context.json {
        output::print(&status(look, context.out));
        return Ok(());
    }
    let mut lines = context.json_lines("status")?;
    for node in &look.nodes {
        lines.record("node", node)?;
    }
    for finding in &look.findings {
        lines.record("finding", finding)?;
    }
    Ok(lines.closing("status", look)?)
}

/// What `verify` would end with; 4 if no host could be asked.
fn exit(look: &Look) -> ExitCode {
    let silent = look.nodes.iter().all(|node| !node.answers);
    ExitCode::from(if silent { exit::UNREACHABLE } else { look.level.exit_code() })
}

/// The line of a plugin that can't tell.
fn unknown(failure: &Failure) -> String {
    format!("UNKNOWN - {}\n", failure.message.english().replace(['|', '\n'], " "))
}
