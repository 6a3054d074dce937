//! Collects the system information of the hosts.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use super::collect::Unreachable;
use super::{Events, ObserveError, RunContext};
use crate::cluster::{Cluster, EntryAddress, Node, NodeName};
use crate::health::Survey;
use crate::host::{Command, Fleet, Host, Output, split_answers};
use crate::message::msg;
use crate::plan::{self, HostView, Hosts};

/// Asks one host what it is. The VIP is none of its business: it is asked about its own loopback address, which ends that look at once.
///
/// # Errors
/// [`ObserveError::Hosts`] when it could not be asked.
pub async fn survey(context: &RunContext<'_>, host: &Host, events: &Events) -> Result<Survey, ObserveError> {
    let mut cluster = context.cluster.clone();
    if let EntryAddress::Vip(vip) = &mut cluster.entry {
        vip.address = std::net::Ipv4Addr::LOCALHOST.into();
    }
    // The host that builds a bundle need not be in the inventory.
    let node = cluster.node(&host.name).or_else(|| cluster.database_nodes().next());
    let node =
        node.ok_or_else(|| ObserveError::Unreadable(msg!("{node} is not in the inventory", node = host.name)))?;
    let command = first_question(&cluster, node);
    let output = events.step(host.name.as_str(), command.step.clone(), host.run(&command)).await?;
    read_survey(&host.name, &output)
}

fn first_question(cluster: &Cluster, node: &Node) -> Command {
    let mut command = Command::new("survey", msg!("collecting system information"), plan::survey_script())
        .args(plan::survey_args(cluster, node));
    let storage = cluster.postgresql.storage_directories();
    if !storage.is_empty() && node.has_role(crate::cluster::NodeRole::Database) {
        command = command
            .variable("storage_directories", storage.join(" "))
            .variable("storage_wal", cluster.postgresql.wal_directory().unwrap_or_default());
    }
    for (parameter, path) in crate::component::postgresql::users_key_pair(cluster, node) {
        command = command.variable(parameter, path);
    }
    if !cluster.is_ipv6() {
        return command;
    }
    // The script reports the source address for each of them.
    let peers = cluster.nodes.iter().filter(|peer| peer.name != node.name).map(|peer| peer.address.to_string());
    command.variable("ipv6_peers", peers.collect::<Vec<_>>().join(" "))
}

pub(super) fn read_survey(name: &NodeName, output: &Output) -> Result<Survey, ObserveError> {
    Survey::parse(&output.stdout).ok_or_else(|| {
        ObserveError::Unreadable(msg!(
            "could not parse the system information from {name}: {error}",
            error = output.errors()
        ))
    })
}

/// Surveys all hosts. Also returns the raw output of each, and the errors of the hosts that did not respond.
pub(super) async fn ask_first(
    context: &RunContext<'_>,
    fleet: &Fleet,
) -> Result<(Hosts, BTreeMap<NodeName, Output>, Unreachable), ObserveError> {
    let question = |host: &Host| Some(first_question(context.cluster, context.cluster.node(&host.name)?));
    let (answers, absent) = split_answers(fleet.ask_some(question).await);
    if answers.is_empty() {
        return Err(ObserveError::Hosts(absent.into_values().collect()));
    }
    let mut hosts = Hosts::new();
    for (name, output) in &answers {
        let own = context.cluster.node(name).map(|node| node.address);
        let asked = output.began.duration_since(UNIX_EPOCH).map_or(0.0, |since| since.as_secs_f64());
        let survey = read_survey(name, output).ok().map(|survey| Survey { own, asked, ..survey });
        hosts.insert(name.clone(), HostView { survey, ..HostView::default() });
    }
    Ok((hosts, answers, absent))
}
