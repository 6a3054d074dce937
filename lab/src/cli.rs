//! The commands of `quorate lab`: their options, and what they print.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand, ValueEnum};
use quorate::report::JsonLines;
use quorate_lab::{self as lab, Event, LabName, Like, Suite, UpRequest};

/// A command of the lab.
#[derive(Debug, Subcommand)]
pub(crate) enum LabCommand {
    /// Boot a lab, or what is missing of it, and wait until its hosts answer
    Up(Up),
    /// Shut the hosts of a lab down and wait until they are; `up` boots them again
    Stop {
        #[command(flatten)]
        lab: Name,
    },
    /// Copy a lab whose hosts are shut down under another name; `up` boots the copy
    Copy {
        #[command(flatten)]
        lab: Name,
        /// The name of the copy
        to: LabName,
    },
    /// Remove a lab and everything it made
    Down {
        #[command(flatten)]
        lab: Name,
        /// Remove the cached base images and package repositories too
        #[arg(long)]
        purge: bool,
    },
    /// Show the hosts of a lab
    Ps {
        #[command(flatten)]
        lab: Name,
        /// Print JSON lines
        #[arg(long)]
        json: bool,
    },
    /// Open a shell on a host, or run a command there
    Ssh {
        #[command(flatten)]
        lab: Name,
        /// The host: db01, db02, …
        node: String,
        /// The command to run in place of a shell
        #[arg(last = true)]
        command: Vec<String>,
    },
    /// Print the folder that holds a lab's inventory, key and ssh configuration
    Path {
        #[command(flatten)]
        lab: Name,
    },
    /// Relay standard input and output to a host's port (what the lab's ssh configuration runs)
    #[command(hide = true)]
    Relay {
        #[command(flatten)]
        lab: Name,
        /// The host's address
        host: Ipv4Addr,
        /// The port
        port: u16,
    },
    /// Serve a lab's package archives (what `up` starts in the background)
    #[command(hide = true)]
    Serve {
        #[command(flatten)]
        lab: Name,
    },
    /// Keep a host running (what `up` starts in the background)
    #[command(hide = true)]
    Supervise {
        #[command(flatten)]
        lab: Name,
        /// The host
        node: String,
    },
}

impl LabCommand {
    /// Returns whether the command's output comes from another program, so that `--json` has no meaning.
    pub(crate) const fn relays_output(&self) -> bool {
        matches!(self, Self::Ssh { .. } | Self::Relay { .. } | Self::Serve { .. } | Self::Supervise { .. })
    }
}

/// Which lab.
#[derive(Debug, Args)]
pub(crate) struct Name {
    /// The lab's name; labs of different names live side by side
    #[arg(long, default_value = "lab")]
    name: LabName,
}

/// What `up` takes.
#[derive(Debug, Args)]
pub(crate) struct Up {
    #[command(flatten)]
    lab: Name,
    /// The Debian release of the hosts [default: trixie]
    #[arg(long, value_enum)]
    suite: Option<SuiteArgument>,
    /// What the hosts look like in place of a Debian release: RPM packages, firewalld, that system's names and paths
    #[arg(long, value_enum, conflicts_with = "suite")]
    like: Option<LikeArgument>,
    /// How many hosts [default: 3]
    #[arg(long, value_name = "N")]
    nodes: Option<usize>,
    /// The Debian archive to build from [default: the one of this machine's apt sources]
    #[arg(long, value_name = "URL")]
    archive: Option<String>,
    /// Boot this host alone and leave the others as they are; can be given several times
    #[arg(long, value_name = "NODE")]
    only: Vec<String>,
    /// New hosts never wait for the disk; what they write may be lost if this machine crashes
    #[arg(long)]
    volatile: bool,
}

/// A Debian release, as written on the command line.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum SuiteArgument {
    /// Debian 13, PostgreSQL 17
    Trixie,
    /// Debian 12, PostgreSQL 15
    Bookworm,
    /// Debian 11, PostgreSQL 13
    Bullseye,
}

/// Another system's look, as written on the command line.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum LikeArgument {
    /// RHEL 9.4, PostgreSQL 15
    Rhel9,
    /// RHEL 8.10, PostgreSQL 13
    Rhel8,
}

impl From<LikeArgument> for Like {
    fn from(like: LikeArgument) -> Self {
        match like {
            LikeArgument::Rhel9 => Self::Rhel9,
            LikeArgument::Rhel8 => Self::Rhel8,
        }
    }
}

impl From<SuiteArgument> for Suite {
    fn from(suite: SuiteArgument) -> Self {
        match suite {
            SuiteArgument::Trixie => Self::Trixie,
            SuiteArgument::Bookworm => Self::Bookworm,
            SuiteArgument::Bullseye => Self::Bullseye,
        }
    }
}

/// Runs a command to its end. With `json`, it prints a `result` record that names the lab.
pub(crate) fn run(command: LabCommand, json: bool) -> Result<()> {
    let (command, name) = match command {
        LabCommand::Up(Up { lab, suite, like, nodes, archive, only, volatile }) => {
            let (suite, like) = (suite.map(Suite::from), like.map(Like::from));
            lab::up(&UpRequest { name: lab.name.clone(), suite, like, nodes, archive, only, volatile }, &progress)?;
            ("lab up", lab.name)
        }
        LabCommand::Stop { lab } => lab::stop(&lab.name, &progress).map(|()| ("lab stop", lab.name))?,
        LabCommand::Copy { lab, to } => lab::copy(&lab.name, &to, &progress).map(|()| ("lab copy", to))?,
        LabCommand::Down { lab, purge } => lab::down(&lab.name, purge, &progress).map(|()| ("lab down", lab.name))?,
        LabCommand::Path { lab } if json => ("lab path", lab.name),
        LabCommand::Path { lab } => return Ok(print(&format!("{}\n", lab.name.folder().display()))?),
        LabCommand::Ps { lab, json } => {
            let hosts = lab::ps(&lab.name)?;
            return Ok(print(&if json { json_lines(&hosts) } else { table(&hosts) })?);
        }
        LabCommand::Ssh { lab, node, command } => return Ok(lab::ssh(&lab.name, &node, &command).map(drop)?),
        LabCommand::Relay { lab, host, port } => return Ok(lab::relay(&lab.name, host, port)?),
        LabCommand::Serve { lab } => return Ok(lab::serve(&lab.name)?),
        LabCommand::Supervise { lab, node } => return Ok(lab::supervise(&lab.name, &node)?),
    };
    if json {
        let result =
            serde_json::json!({"exit": 0, "lab": name.to_string(), "directory": name.folder().to_string_lossy()});
        let mut text = Vec::new();
        JsonLines::begin(&mut text, command)?.record("result", &result)?;
        print(&String::from_utf8_lossy(&text))?;
    }
    Ok(())
}

/// Writes to standard output; a reader that went away is no failure.
fn print(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Shows progress, a line each.
fn progress(event: &Event) {
    // Nobody reads it: no reason to stop the work.
    let _ = writeln!(io::stderr(), "{event}");
}

/// Hosts as a table for people.
fn table(hosts: &[lab::HostStatus]) -> String {
    let mut text = format!("{:<6} {:<15} {:<8} {:>8} {:>9}\n", "NODE", "ADDRESS", "STATE", "PID", "UPTIME");
    for host in hosts {
        let pid = host.pid.map_or_else(|| "-".to_owned(), |pid| pid.to_string());
        let uptime = host.uptime.map_or_else(|| "-".to_owned(), shown);
        let (address, state) = (host.address.to_string(), host.state.as_str());
        let _ = writeln!(text, "{:<6} {address:<15} {state:<8} {pid:>8} {uptime:>9}", host.node);
    }
    text
}

/// Hosts as JSON lines.
fn json_lines(hosts: &[lab::HostStatus]) -> String {
    let mut text = "{\"format_version\":1}\n".to_owned();
    for host in hosts {
        let line = serde_json::json!({
            "node": host.node, "address": host.address, "state": host.state.as_str(), "pid": host.pid,
            "uptime_seconds": host.uptime.map(|uptime| uptime.as_secs()),
        });
        let _ = writeln!(text, "{line}");
    }
    text
}

/// A duration in its two largest units: `1h02m`, `3m07s`, `12s`.
fn shown(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds}s"),
        (0, minutes, seconds) => format!("{minutes}m{seconds:02}s"),
        (hours, minutes, _) => format!("{hours}h{minutes:02}m"),
    }
}
