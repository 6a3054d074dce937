//! The commands of `quorate lab`: their options, and what they print.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand, ValueEnum};
use quorate::message::Message;
use quorate::report::{JsonLines, Style};

use crate::{self as lab, LabName, Like, Rhel, Subnet, Suite, Ubuntu, UpRequest};

/// A command of the lab.
#[derive(Debug, Subcommand)]
pub(crate) enum LabCommand {
    /// Create a lab or boot its stopped hosts, and wait until they accept SSH connections
    Up(Up),
    /// Add one host to a lab and boot it
    Add {
        #[command(flatten)]
        lab: Name,
        /// Put the host into the second subnet, 192.168.14.0/24
        #[arg(long)]
        second_subnet: bool,
        /// Debian release of the host [default: the lab's]
        #[arg(long, value_enum)]
        suite: Option<Suite>,
        /// Skip fsync on new hosts; their data can be lost if this machine crashes
        #[arg(long)]
        volatile: bool,
    },
    /// Shut down the hosts of a lab; `up` boots them again
    Stop {
        #[command(flatten)]
        lab: Name,
    },
    /// Copy a stopped lab; `up` boots the copy
    Copy {
        #[command(flatten)]
        lab: Name,
        /// Name of the copy
        to: LabName,
    },
    /// Remove a lab with its hosts, network and files
    Down {
        #[command(flatten)]
        lab: Name,
        /// Also remove the cached base images and package repositories
        #[arg(long)]
        purge: bool,
    },
    /// List the hosts of a lab
    Ps {
        #[command(flatten)]
        lab: Name,
        /// Print the hosts as JSON lines
        #[arg(long)]
        json: bool,
    },
    /// Open a shell or run a command on a lab host
    Ssh {
        #[command(flatten)]
        lab: Name,
        /// Name of the lab host, such as db01
        node: String,
        /// Command to run on the lab host instead of a shell
        #[arg(last = true)]
        command: Vec<String>,
    },
    /// Print the directory that holds the lab's inventory, SSH key and SSH configuration
    Path {
        #[command(flatten)]
        lab: Name,
    },
    /// Connect standard input and output to a port of a lab host (the lab's `ProxyCommand` for SSH)
    #[command(hide = true)]
    Relay {
        #[command(flatten)]
        lab: Name,
        /// Address of the lab host
        host: IpAddr,
        /// TCP port on the lab host
        port: u16,
    },
    /// Serve the lab's package repositories (started by `up`)
    #[command(hide = true)]
    Serve {
        #[command(flatten)]
        lab: Name,
    },
    /// Run and supervise a lab host (started by `up`)
    #[command(hide = true)]
    Supervise {
        #[command(flatten)]
        lab: Name,
        /// Name of the lab host, such as db01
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
    /// Name of the lab; several labs can run at the same time
    #[arg(long, default_value = "lab")]
    name: LabName,
}

/// What `up` takes.
#[derive(Debug, Args)]
pub(crate) struct Up {
    #[command(flatten)]
    lab: Name,
    /// Debian release of the hosts [default: trixie]
    #[arg(long, value_enum)]
    suite: Option<Suite>,
    /// Simulate another system on Debian hosts
    #[arg(long, value_enum, conflicts_with = "suite")]
    like: Option<LikeArgument>,
    /// Serve a simulated PGDG repository to Debian 12 and 13 hosts, and use it in the inventory
    #[arg(long, conflicts_with = "like")]
    pgdg: bool,
    /// Number of hosts [default: 3]
    #[arg(long, value_name = "N")]
    nodes: Option<usize>,
    /// Put this host into the second subnet, 192.168.14.0/24; can be repeated
    #[arg(long, value_name = "NODE")]
    second_subnet: Vec<String>,
    /// Give the hosts IPv6 addresses, and use only these in the inventory
    #[arg(long)]
    ipv6: bool,
    /// Debian mirror to build the image from [default: the one in this machine's apt sources]
    #[arg(long, value_name = "URL")]
    archive: Option<String>,
    /// Boot only this host; can be repeated
    #[arg(long, value_name = "NODE")]
    only: Vec<String>,
    /// Skip fsync on new hosts; their data can be lost if this machine crashes
    #[arg(long)]
    volatile: bool,
}

/// Another system's look, as written on the command line.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum LikeArgument {
    /// RHEL 9.7, PostgreSQL 15
    Rhel9,
    /// RHEL 8.10, PostgreSQL 13
    Rhel8,
    /// Ubuntu 26.04 with uutils coreutils and sudo-rs, PostgreSQL 17
    Ubuntu26,
    /// Ubuntu 24.04, PostgreSQL 17
    Ubuntu24,
}

impl From<LikeArgument> for Like {
    fn from(like: LikeArgument) -> Self {
        match like {
            LikeArgument::Rhel9 => Self::Rhel(Rhel::Rhel9),
            LikeArgument::Rhel8 => Self::Rhel(Rhel::Rhel8),
            LikeArgument::Ubuntu26 => Self::Ubuntu(Ubuntu::Ubuntu26),
            LikeArgument::Ubuntu24 => Self::Ubuntu(Ubuntu::Ubuntu24),
        }
    }
}

/// Runs a command to its end. With `json`, it prints a `result` record that names the lab.
pub(crate) fn run(command: LabCommand, json: bool, style: Style) -> Result<()> {
    // A closed standard error is no reason to stop the work.
    let progress = |event: Message| drop(writeln!(io::stderr(), "{}", style.translate(event)));
    let mut added = None;
    let (command, name) = match command {
        LabCommand::Up(Up { lab, suite, like, pgdg, nodes, second_subnet, ipv6, archive, only, volatile }) => {
            let (name, like) = (lab.name.clone(), like.map(Like::from));
            lab::up(
                &UpRequest { name, suite, like, pgdg, nodes, second_subnet, ipv6, archive, only, volatile },
                &progress,
            )?;
            ("lab up", lab.name)
        }
        LabCommand::Add { lab, second_subnet, suite, volatile } => {
            let subnet = if second_subnet { Subnet::Second } else { Subnet::First };
            added = Some(lab::add(&lab.name, subnet, suite, volatile, &progress)?);
            ("lab add", lab.name)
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
        let mut result =
            serde_json::json!({"exit": 0, "lab": name.to_string(), "directory": name.folder().to_string_lossy()});
        if let (Some((node, address)), Some(fields)) = (added, result.as_object_mut()) {
            fields.insert("node".to_owned(), node.into());
            fields.insert("address".to_owned(), address.to_string().into());
        }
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
