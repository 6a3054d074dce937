//! The check `net.connections`: tests the connections between the nodes with real packets, whichever firewalls are on the way.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;

use super::error::ApplyError;
use super::run::Run;
use super::step::step;
use crate::cluster::{ComponentName, NodeName};
use crate::health::{Finding, Level};
use crate::host::Command;
use crate::message::{Message, ToMessage, msg, plural};
use crate::plan::connections::{self, Channel, Connection};
use crate::plan::{Action, Verb};

/// The id of the check.
pub const ID: &str = "net.connections";

/// How long a host repeats an attempt. The hosts do not start at the same moment.
const ATTEMPT_SECONDS: u64 = 20;

/// Returns whether no run has installed the cluster yet, so that a change of the firewalls cannot affect clients.
pub(super) fn is_first_installation(run: &Run<'_>) -> bool {
    !run.had_leader() && run.observation.states().all(|state| state.applied.is_none())
}

/// Returns the actions that open a firewall. quorate's nftables rules only close ports, and never to the nodes of a first installation.
pub(super) fn openings<'a>(run: &Run<'a>) -> impl Iterator<Item = &'a Action> + use<'a> {
    let is_first = is_first_installation(run);
    let opens = move |name: ComponentName| name.is_firewall() && !(is_first && name == ComponentName::Nftables);
    run.observation.plan.actions.iter().filter(move |action| action.component().is_some_and(opens))
}

/// Returns the first action that starts a service on a node that is added. The actions of the firewalls come before it.
pub(super) fn first_start_of_a_new_node<'a>(run: &Run<'a>) -> Option<&'a Action> {
    let situation = run.observation.situation(run.context);
    let mut starts = run.observation.plan.serving().filter(|action| {
        matches!(action.verb(), Verb::Start | Verb::Join) && !action.component().is_some_and(ComponentName::is_firewall)
    });
    starts.find(|action| !is_first_installation(run) && action.node().is_some_and(|node| situation.is_new_node(node)))
}

/// Fails if a connection from or to a new node is blocked.
pub(super) async fn require(run: &Run<'_>) -> Result<(), ApplyError> {
    if run.context.ignored.contains(ID) {
        return Ok(());
    }
    let mut findings = test(run, |_| true).await?;
    findings.retain(|finding| finding.level == Level::Down);
    if findings.is_empty() { Ok(()) } else { Err(ApplyError::Blocked(findings)) }
}

/// Tests the connections that do not depend on a firewall that `apply` has yet to open.
pub(super) async fn check(run: &Run<'_>) -> Vec<Finding> {
    let result = test(run, |node| !openings(run).any(|action| action.node() == Some(node))).await;
    result.unwrap_or_else(|error| {
        let text = Message::clauses([error.to_message()].into_iter().chain(error.detail().map(Message::verbatim)));
        vec![Finding::degraded(ID, "cluster", text).remedy(msg!("Run `quorate check` again."))]
    })
}

async fn test(run: &Run<'_>, is_open: impl Fn(&NodeName) -> bool) -> Result<Vec<Finding>, ApplyError> {
    let situation = run.observation.situation(run.context);
    let all = connections::of_new_nodes(situation, |node| is_open(node) && run.fleet.host(node).is_some());
    if all.is_empty() {
        return Ok(Vec::new());
    }
    let nodes: BTreeSet<&NodeName> = all.iter().flat_map(|one| [&one.from.name, &one.to.name]).collect();
    let on_node = async |node| {
        let output = step(run.events, run.host(node)?, command(run, node, &all)).await?;
        Ok::<_, ApplyError>((node, output.text()))
    };
    let failures = join_all(nodes.into_iter().map(on_node)).await.into_iter().collect::<Result<_, _>>()?;
    Ok(findings(&all, &failures))
}

/// Returns a node's part of the test. `test.sh` describes the arguments.
fn command(run: &Run<'_>, node: &NodeName, all: &[Connection<'_>]) -> Command {
    let (mut ports, mut greetings) = (BTreeSet::new(), 0_usize);
    let [mut targets, mut vrrp_targets, mut vrrp_sources] = [(); 3].map(|()| Vec::new());
    for Connection { from, to, channel } in all {
        match channel {
            Channel::Service(port) if from.name == *node => targets.push(format!("{},{port},", to.address)),
            Channel::FreePort(port) if from.name == *node => targets.push(format!("{},{port},{node}", to.address)),
            Channel::FreePort(port) if to.name == *node => {
                ports.insert(port.to_string());
                greetings += 1;
            }
            Channel::Vrrp if from.name == *node => vrrp_targets.push(to.address.to_string()),
            Channel::Vrrp if to.name == *node => vrrp_sources.push(from.address.to_string()),
            _ => {}
        }
    }
    let address = run.context.cluster.node(node).map_or_default(|node| node.address.to_string());
    Command::new("test-connections", msg!("testing the connections to the other nodes"), include_str!("test.sh"))
        .args([address, ATTEMPT_SECONDS.to_string(), greetings.to_string()])
        .args([Vec::from_iter(ports), targets, vrrp_targets, vrrp_sources].map(|words| words.join(" ")))
        .args([include_str!("vrrp.py"), include_str!("vrrp.pl")])
        .timeout(Duration::from_secs(3 * ATTEMPT_SECONDS))
}

/// Returns one finding for each blocked direction between two nodes. `failures` has the output of each node.
fn findings(all: &[Connection<'_>], failures: &BTreeMap<&NodeName, String>) -> Vec<Finding> {
    let reports =
        |node: &NodeName, line: String| failures.get(node).is_some_and(|text| text.lines().any(|one| one == line));
    let mut blocked: BTreeMap<_, Vec<Message>> = BTreeMap::new();
    // A service may have stopped since the plan was made.
    let has_stopped = |one: &&Connection<'_>| matches!(one.channel, Channel::Service(port) if !reports(&one.to.name, format!("listening {port}")));
    let tested: Vec<_> = all.iter().filter(|one| !has_stopped(one)).collect();
    for &&Connection { from, to, channel } in &tested {
        let (source, target, traffic) = match channel {
            Channel::Service(port) | Channel::FreePort(port)
                if reports(&from.name, format!("tcp {} {port}", to.address)) =>
            {
                (from, to, Message::verbatim(format!("TCP {port}")))
            }
            Channel::Vrrp if reports(&to.name, format!("vrrp {}", from.address)) => {
                (from, to, msg!("VRRP (IP protocol 112)"))
            }
            Channel::Vrrp if reports(&from.name, format!("vrrp {}", to.address)) => {
                (to, from, msg!("VRRP (IP protocol 112)"))
            }
            _ => continue,
        };
        blocked.entry((&source.name, &target.name, source.address, target.address)).or_default().push(traffic);
    }
    if blocked.is_empty() {
        let text = plural!(
            tested.len(),
            "{count} connection between the nodes works",
            "{count} connections between the nodes work"
        );
        return vec![Finding::ok(ID, "cluster", text)];
    }
    let finding = |((source, target, from, to), traffic): ((&NodeName, &NodeName, IpAddr, IpAddr), Vec<Message>)| {
        let text = msg!("{source} cannot reach {target} on {traffic}", traffic = Message::list(traffic));
        Finding::down(ID, source, text).naming([source, target]).remedy(msg!(
            "Allow this traffic from {from} to {to}: in the outgoing rules of {source}, the incoming rules of {target}, and any firewall between them."
        ))
    };
    blocked.into_iter().map(finding).collect()
}
