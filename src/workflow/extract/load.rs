//! Creates the new database of `--into`. No superuser connects over the network, so the dump goes to the leader first.

use futures_util::future::join_all;

use super::{Extracted, Nodes, jobs, refusal, transfer, working_name};
use crate::apply::ApplyError;
use crate::cluster::{Node, NodeName};
use crate::host::Host;
use crate::message::msg;
use crate::protocol::{ExtractStep, LoadNeeds, LoadPlace};
use crate::workflow::session::out_of_order;
use crate::workflow::task;

/// Returns the leader. The space of every database node must be checked, so all of them must be reachable.
pub(super) fn leader(nodes: Nodes<'_>) -> Result<&Host, ApplyError> {
    nodes.cluster.database_nodes().try_for_each(|node| nodes.host(&node.name).map(drop))?;
    nodes
        .primary()
        .ok_or_else(|| refusal(msg!("the cluster has no leader"), msg!("Use `--output` instead of `--into`.")))
}

/// `earlier` is the node on which an earlier run has started the job. The database in the dump is named after `dump_key`.
pub(super) async fn create(
    nodes: Nodes<'_>,
    extracted: &Extracted,
    name: &str,
    (dump_key, key): (&str, &str),
    earlier: Option<&NodeName>,
) -> Result<(), ApplyError> {
    let needs = extracted.dumped.needs.as_ref().ok_or_else(out_of_order)?;
    let host = earlier.map_or_else(|| leader(nodes), |node| nodes.host(node))?;
    if earlier.is_none() {
        prepare(nodes, host, extracted, needs).await?;
    }
    let step = nodes.request(ExtractStep::Load {
        working_name: working_name(dump_key),
        name: name.to_owned(),
        files: extracted.dumped.files.clone(),
        bytes: needs.tablespaces.values().sum(),
    });
    let job = task::job(host, jobs::LOAD, key, msg!("creating the database {name}"), &step, jobs::STALL_LIMIT);
    task::follow(nodes.events, host, &job, &step).await
}

async fn prepare(nodes: Nodes<'_>, leader: &Host, extracted: &Extracted, needs: &LoadNeeds) -> Result<(), ApplyError> {
    let step = ExtractStep::PrepareLoad { needs: needs.clone() };
    let place: LoadPlace = nodes.query(leader, msg!("checking the roles and tablespaces"), step).await?;
    let is_remote = leader.name != extracted.node;
    let check = async |node: &Node| {
        let received = extracted.dumped.files.iter().filter(|_| is_remote && node.name == leader.name);
        let (locations, dump_bytes) = (place.locations.clone(), received.map(|file| file.bytes).sum());
        let step = ExtractStep::CheckSpace { locations, dump_bytes, keeps_wal: node.delay.is_some() };
        nodes.query::<()>(nodes.host(&node.name)?, msg!("checking the space for the new database"), step).await
    };
    join_all(nodes.cluster.database_nodes().map(check)).await.into_iter().collect::<Result<(), _>>()?;
    if is_remote {
        transfer::relay(nodes, nodes.host(&extracted.node)?, &extracted.dumped, leader, &place.directory).await?;
    }
    Ok(())
}
