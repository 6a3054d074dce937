//! Asks the cluster on the hosts what is true of it, by the probe.
//!
//! The probe goes to a host beside the first question of a look, or with nothing beside it where a run waits for the cluster. Script and
//! answer are the same for both.

use super::RunContext;
use crate::cluster::{NodeName, Secrets};
use crate::component::postgresql;
use crate::health::{Asked, OfDatabase, PROBE, Probe, Probes, Silence, Told};
use crate::host::{Command, Fleet, Host, HostError, Output, random_hex};
use crate::message::{Message, ToMessage, msg};
use crate::plan::{self, HostView, Hosts};
use crate::verify;

/// How much of the cluster is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Depth {
    /// Who is well and who leads: what a gate needs that asks several times a second.
    Health,
    /// What each PostgreSQL runs with, too.
    Database,
    /// The extensions and unlogged tables in each database, too.
    Contents,
    /// All that there is to ask: the first host writes a row through the VIP too.
    Everything,
}

/// What the hosts of a fleet are asked, each with its own words.
pub(super) struct Question<'a> {
    context: &'a RunContext<'a>,
    depth: Depth,
    /// A text that nobody has written through the VIP yet, and who writes it.
    writer: Option<(NodeName, String)>,
}

impl<'a> Question<'a> {
    pub(super) fn new(context: &'a RunContext<'a>, fleet: &Fleet, depth: Depth) -> Self {
        let first = fleet.hosts().next().filter(|_| depth == Depth::Everything);
        Self { context, depth, writer: first.map(|host| host.name.clone()).zip(token()) }
    }

    /// Returns the probe's input for a host. systemd is asked only where the look itself does not ask it.
    pub(super) fn input(&self, host: &Host, units: bool) -> Vec<u8> {
        let token = self.writer.as_ref().filter(|(name, _)| *name == host.name).map(|(_, token)| token.as_str());
        let database = if self.depth >= Depth::Database { OfDatabase::Everything } else { OfDatabase::Nothing };
        let network = self.depth >= Depth::Everything;
        let contents = self.depth >= Depth::Contents;
        input(self.context, host, Asked { units, database, contents, network, token, ..Asked::default() })
    }
}

fn input(context: &RunContext<'_>, host: &Host, asked: Asked<'_>) -> Vec<u8> {
    verify::question(context.cluster, &host.name, context.secrets, asked).unwrap_or_default()
}

/// A text that nobody has written through the VIP yet.
fn token() -> Option<String> {
    random_hex::<8>().ok()
}

/// Asks every host; one that is not connected is among the answers too.
pub(crate) async fn ask(context: &RunContext<'_>, fleet: &Fleet, hosts: &Hosts, depth: Depth) -> Probes {
    let question = Question::new(context, fleet, depth);
    let answers = fleet.ask_all(|host| command(hosts.get(&host.name), question.input(host, true))).await;
    let mut probes: Probes = answers.into_iter().map(|(name, answer)| (name, told(context, answer))).collect();
    probes.extend(silent(fleet));
    for node in &context.cluster.nodes {
        probes.entry(node.name.clone()).or_insert_with(|| Err(msg!("there is no SSH connection to the host").into()));
    }
    probes
}

/// Asks one host alone.
pub(crate) async fn ask_one(context: &RunContext<'_>, fleet: &Fleet, hosts: &Hosts, node: &NodeName) -> Probes {
    let Some(host) = fleet.host(node) else { return Probes::new() };
    let asked = Asked { units: true, ..Asked::default() };
    let answer = host.run(&command(hosts.get(&host.name), input(context, host, asked))).await;
    let mut probes = silent(fleet);
    probes.insert(node.clone(), told(context, answer));
    probes
}

/// What is known of the nodes that a run goes on without.
fn silent(fleet: &Fleet) -> Probes {
    fleet.left_out().iter().map(|(name, error)| (name.clone(), Err(silence(error)))).collect()
}

/// Lets another host write through the VIP where the first one could not be asked to, or got nowhere: that may be its own fault.
pub(crate) async fn write_elsewhere(context: &RunContext<'_>, fleet: &Fleet, hosts: &Hosts, probes: &mut Probes) {
    let of = |host: &Host| probes.get(&host.name).and_then(|probe| probe.as_ref().ok());
    if fleet.hosts().filter_map(of).any(|probe| probe.sql.as_ref().is_some_and(|sql| sql.ok().is_some())) {
        return;
    }
    // Who holds the VIP reaches it.
    let others = fleet.hosts().filter_map(|host| Some((host, of(host).filter(|probe| probe.sql.is_none())?)));
    let Some((host, _)) = others.max_by_key(|(_, probe)| probe.vip.ok() == Some(&true)) else { return };
    let token = token();
    let asked = Asked { token: token.as_deref(), ..Asked::default() };
    let answer = host.run(&command(hosts.get(&host.name), input(context, host, asked))).await;
    if let (Ok(answer), Some(Ok(probe))) = (told(context, answer), probes.get_mut(&host.name)) {
        probe.sql = answer.sql;
    }
}

/// The probe as a command of its own. A host of which nothing is known is asked by the interpreter that it remembers.
pub(super) fn command(host: Option<&HostView>, input: Vec<u8>) -> Command {
    let (python, programs) = host.map(|host| (host.python.clone(), host.programs.clone())).unwrap_or_default();
    // The program is an argument of the script and so part of its text; the question holds a password and goes as input.
    Command::new("probe", msg!("checking the health of the services"), plan::probe_script())
        .args([PROBE.to_owned(), python, programs])
        .stdin(input)
}

fn told(context: &RunContext<'_>, answer: Result<Output, HostError>) -> Result<Probe, Silence> {
    answer.map_err(|error| silence(&error)).and_then(|output| read(context.secrets, &output))
}

/// Why a host is silent, by what kept us out.
pub(super) fn silence(error: &HostError) -> Silence {
    Silence { reason: error.to_message(), remedy: error.hint(), names_host: !matches!(error, HostError::Local { .. }) }
}

/// Reads what the probe said in an answer; where it said nothing, the last word of the errors is the reason.
pub(super) fn read(secrets: &Secrets, output: &Output) -> Result<Probe, Silence> {
    let redact = |text: &str| secrets.redact(text);
    let Some(text) = plan::probed(&output.stdout) else {
        let errors = redact(&output.errors());
        let no_output = || msg!("the health check script printed nothing");
        return Err(errors.lines().last().map_or_else(no_output, Message::verbatim).into());
    };
    let mut probe = Probe::parse(redact(&text).as_bytes())
        .map_err(|error| msg!("could not parse the output of the health check script: {error}"))?;
    if let Some(Told::Ok(database)) = &mut probe.postgresql {
        postgresql::compare_passwords(secrets, database);
    }
    Ok(probe)
}
