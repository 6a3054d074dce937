//! Changes the membership of etcd: bootstrap, join, removal, recovery and leadership transfer.

use std::time::Duration;

use super::client::{self, ETCD_LIMIT};
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::service::{self, STOP_LIMIT};
use crate::apply::step::{step, waiting_for};
use crate::apply::wait::{causes, health, logs, state};
use crate::cluster::{ComponentName, Endpoint, Node, NodeName, NodeRole};
use crate::component::{self, ChangeKind, HealthWait};
use crate::health::{ClusterState, Finding};
use crate::host::{Command, Host};
use crate::message::{Message, msg, phrase};
use crate::observe::{Events, Observation};
use crate::plan::{Action, FileChanges, Verb};
use crate::protocol::EtcdOperation;

/// How long a member may take to copy several gigabytes of data and start.
const RECOVERY_LIMIT: Duration = Duration::from_secs(300);

/// Writes the initial cluster settings for a member without data. Its unit starts an empty member only if this file
/// exists. Arguments: the settings.
const WRITE_INITIAL_CLUSTER: &str = r#"
mkdir -p /run/quorate && printf 'ETCD_INITIAL_%s\n' "$@" >/run/quorate/etcd-joins"#;

/// Returns whether a text has only the characters of a peer URL.
fn is_url(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|one| one.is_ascii_alphanumeric() || "-.:/[]".contains(one))
}

/// Allows a member without data to start as part of a new cluster. Does nothing for a member with data.
pub(crate) async fn allow_bootstrap(events: &Events, observation: &Observation, host: &Host) -> Result<(), ApplyError> {
    let seen = observation.hosts.get(&host.name);
    if seen.and_then(|seen| seen.has_data(ComponentName::Etcd)) != Some(false) {
        return Ok(());
    }
    step(
        events,
        host,
        Command::new("etcd-joins", msg!("preparing etcd to bootstrap a new cluster"), WRITE_INITIAL_CLUSTER)
            .arg("CLUSTER_STATE=new"),
    )
    .await
    .map(drop)
}

/// Adds a member, and removes its previous entry. A member that has lost its data has lost its votes, so it needs a new
/// id.
pub(crate) async fn join(run: &Run<'_>, node: &NodeName, part: &FileChanges) -> Result<(), ApplyError> {
    let host = run.host(node)?;
    let directory = run.context.cluster.etcd.data_dir.display().to_string();
    let seen = &run.observation.cluster_state;
    let state = if seen.voters.removed.contains(node) { "removed" } else { "listed" };
    let former = (seen.is_stranger(node) && run.context.cluster.has_role(node, NodeRole::Database))
        .then(|| ComponentName::Patroni.unit());
    let script = concat!(include_str!("../account.sh"), include_str!("empty-voter.sh"));
    step(
        run.events,
        host,
        Command::new("empty-voter", msg!("stopping the previous etcd member"), script)
            .args([directory, state.to_owned()].into_iter().chain(former))
            .timeout(STOP_LIMIT),
    )
    .await?;
    let other = &other_healthy_voter(run, node).await?;
    let peer = run.url(Endpoint::EtcdPeer, node)?;
    // The members that will join later are removed now: some etcd releases add no member while another one is down.
    let serving = state::query(run).await.voters.serving;
    let joins = |name: &str| {
        let joining =
            run.observation.plan.actions.iter().filter(|one| one.verb() == Verb::Join).filter_map(Action::node);
        let mut waiting = joining.skip_while(|one| *one != node).skip(1).filter(|one| !serving.contains(*one));
        waiting.any(|node| node.as_str() == name)
    };
    let mut added = false;
    // The initial cluster must list exactly the current members, so it omits those that will join later.
    let mut cluster = vec![format!("{node}={peer}")];
    for member in client::members(run, other).await? {
        let url = member.peer_url().unwrap_or_default();
        if member.name != node.as_str() && url != peer && !joins(&member.name) {
            // The URL comes from another host and goes into a file that root reads, so it is validated. etcd does not
            // compare the names.
            if !is_url(url) {
                return Err(ApplyError::Moved(msg!("the etcd member list on {other} contains an invalid peer URL")));
            }
            cluster.push(format!("member{}={url}", cluster.len()));
            continue;
        }
        // An entry without a name was added by an interrupted run and never started, so it is reused.
        if member.name.is_empty() {
            added = true;
        } else {
            let operation = EtcdOperation::RemoveMember { id: member.id };
            client::change_membership(run, other, msg!("removing the lost etcd member"), operation).await?;
        }
    }
    if !added {
        let operation = EtcdOperation::AddMember { peer_url: peer };
        client::change_membership(run, other, msg!("adding the new etcd member"), operation).await?;
    }
    let settings = ["CLUSTER_STATE=existing".to_owned(), format!("CLUSTER={}", cluster.join(","))];
    step(
        run.events,
        host,
        Command::new("etcd-joins", msg!("preparing etcd to join the existing cluster"), WRITE_INITIAL_CLUSTER)
            .args(settings),
    )
    .await?;
    service::start(run.events, host, ComponentName::Etcd, part).await?;
    wait_for_join(run, node, other).await
}

/// Restarts the surviving member as a single-member cluster.
pub(crate) async fn recover(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    // The other members may have been restored while the approval was pending.
    if !state::query(run).await.voters.serving.is_empty() {
        return Err(ApplyError::Stale(msg!("etcd has a leader again")));
    }
    let directory = run.context.cluster.etcd.data_dir.display().to_string();
    let script = concat!(include_str!("../account.sh"), include_str!("recover-etcd.sh"));
    let command = Command::new("alone", msg!("restarting etcd as a single-member cluster"), script).arg(directory);
    step(run.events, run.host(node)?, command.timeout(RECOVERY_LIMIT)).await.map(drop)
}

/// Waits for another healthy voting member. This run may have only just started it.
async fn other_healthy_voter(run: &Run<'_>, except: &NodeName) -> Result<NodeName, ApplyError> {
    let serves = |state: &ClusterState| state.voters.serving.iter().find(|other| *other != except).cloned();
    let found = serves(&state::wait_for(run, RECOVERY_LIMIT, |state| serves(state).is_some()).await?);
    found.ok_or_else(|| ApplyError::HealthWait {
        until: msg!("a healthy etcd member that {node} can join", node = except),
        seconds: RECOVERY_LIMIT.as_secs(),
        missing: vec![Finding::down("etcd.health", "cluster", msg!("no other etcd voting member is healthy"))],
        journal: String::new(),
    })
}

/// Waits until a new member has joined, because the member list must not change before that. A member that never
/// connects counts as a failed voter, so it is removed again.
async fn wait_for_join(run: &Run<'_>, node: &NodeName, other: &NodeName) -> Result<(), ApplyError> {
    let has_joined = |state: &ClusterState| state.voters.serving.contains(node);
    let work = async { state::wait_for(run, ETCD_LIMIT, has_joined).await.map(|state| has_joined(&state)) };
    let joined = msg!("{node} to join the etcd cluster");
    if run.events.step(node.as_str(), waiting_for(&joined), work).await? {
        return Ok(());
    }
    let port = run.context.cluster.port(Endpoint::EtcdPeer);
    let open_port = msg!("Allow connections between the nodes on port {port}.");
    let text = msg!("the etcd members on {other} and {node} cannot reach each other");
    let alone = state::query(run).await.voters.serving.is_empty();
    // A single member loses its quorum when a second one is added and does not start, so it cannot remove that one.
    let recover =
        alone.then(|| msg!("Then run `quorate etcd recover --survivor {other}`, followed by `quorate apply`."));
    let remedy = Message::sentences([open_port].into_iter().chain(recover));
    let missing = vec![Finding::degraded("etcd.peers", node, text).remedy(remedy)];
    let journal = logs::of_host(run.host(node)?, ComponentName::Etcd.as_str()).await;
    let failed = ApplyError::HealthWait { until: joined, seconds: ETCD_LIMIT.as_secs(), missing, journal };
    let failed = Box::pin(causes::explain(run, failed)).await;
    if alone {
        return Err(failed);
    }
    let peer = run.url(Endpoint::EtcdPeer, node)?;
    let members = client::members(run, other).await?;
    let Some(own) = members.into_iter().find(|member| member.peer_url() == Some(&peer)) else { return Ok(()) };
    if !own.name.is_empty() {
        // The member has connected. The next health check reports any remaining problem.
        return Ok(());
    }
    let operation = EtcdOperation::RemoveMember { id: own.id };
    client::change_membership(run, other, msg!("removing the etcd member that could not join"), operation).await?;
    Err(failed)
}

/// Updates the peer URL of a member before the restart that changes it. Until then, the member stays connected through
/// its own outgoing connections.
pub(crate) async fn update_peer_url(run: &Run<'_>, node: &NodeName) -> Result<(), ApplyError> {
    let peer = run.url(Endpoint::EtcdPeer, node)?;
    let members = client::members(run, node).await?;
    let own = members.into_iter().find(|member| member.name == node.as_str());
    let Some(own) = own.filter(|own| own.peer_url().is_some_and(|url| url != peer)) else { return Ok(()) };
    let operation = EtcdOperation::UpdateMember { id: own.id, peer_url: peer };
    client::change_membership(run, node, msg!("updating the peer URL of the etcd member"), operation).await
}

/// Transfers etcd's leadership to a follower before the leader is restarted.
pub(crate) async fn transfer_leadership(run: &Run<'_>, leader: &NodeName) -> Result<(), ApplyError> {
    // The list includes members that are down, and a transfer to one of them would time out.
    let serving = state::query(run).await.voters.serving;
    let serves = |name: &str| name != leader.as_str() && serving.iter().any(|one| one.as_str() == name);
    let members = client::members(run, leader).await?;
    let Some(target) = members.into_iter().find(|member| serves(&member.name)) else { return Ok(()) };
    let operation = EtcdOperation::TransferLeadership { id: target.id };
    client::perform(run, leader, msg!("transferring the etcd leadership to another member"), operation).await?;
    let gate = component::of(ComponentName::Etcd).rollout.gate_after_change(ChangeKind::Restarted);
    health::wait_for(run, HealthWait { until: phrase!("etcd to have a new leader"), seconds: 30, ..gate }, "etcd").await
}

/// Removes a node from etcd's member list.
pub(super) async fn remove_member(run: &Run<'_>, on: &NodeName, node: &NodeName) -> Result<(), ApplyError> {
    let url = run.url(Endpoint::EtcdPeer, node).unwrap_or_default();
    for member in client::members(run, on).await? {
        let has_url = |url: &str| member.peer_url() == Some(url);
        // A member that never started has no name, and its address may no longer be in the inventory.
        let known = |node: &Node| run.url(Endpoint::EtcdPeer, &node.name).is_ok_and(|url| has_url(&url));
        let stranger = member.name.is_empty() && !run.context.cluster.voters().any(known);
        if member.name == node.as_str() || has_url(&url) || stranger {
            let title = msg!("removing {node} from the etcd cluster");
            client::change_membership(run, on, title, EtcdOperation::RemoveMember { id: member.id }).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::is_url;

    #[test]
    fn what_another_host_names_is_an_address_or_nothing() {
        for url in ["http://192.0.2.1:2380", "https://[2001:db8::1]:2380", "https://db-01.example:2380"] {
            assert!(is_url(url), "{url}");
        }
        for text in ["", "http://192.0.2.1:2380\nPATH=/tmp", "http://x,b=http://y", "a b", "$(id)"] {
            assert!(!is_url(text), "{text}");
        }
    }
}
