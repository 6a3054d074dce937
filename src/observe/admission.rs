//! Consults the admission table for a command that has no plan. It needs no secret.

use futures_util::future::join_all;

use super::{ObserveError, probe};
use crate::cluster::{Cluster, Secrets};
use crate::component;
use crate::health::{Asked, ClusterState, Finding, Probes};
use crate::host::{Call, Fleet};
use crate::message::msg;
use crate::plan::admission::{Command, Conditions};
use crate::protocol::{Request, SiteQuery};
use crate::verify;

/// Returns as much of the cluster's state as its conditions depend on, from the connected database nodes.
pub(crate) async fn brief_state(cluster: &Cluster, fleet: &Fleet) -> ClusterState {
    let secrets = &Secrets::default();
    let queries = cluster.database_nodes().map(async |node| {
        let mut request = component::probe_request(cluster, node, secrets, Asked { units: true, ..Asked::default() });
        // This reports the node's own fence, and does not wait for the other site.
        request.site = cluster.site.as_ref().map(|_| SiteQuery { members: [].into() });
        let call = Call::new(msg!("checking the health of the services"), Request::Probe(Box::new(request)));
        Some((node.name.clone(), probe::read(secrets, fleet.host(&node.name)?.call(&call).await.ok()?)))
    });
    let probes: Probes = join_all(queries).await.into_iter().flatten().collect();
    verify::cluster_state(cluster, &probes)
}

/// Fails if the table refuses the command in this state. Otherwise it returns the warnings.
pub(crate) fn admit_in(
    cluster: &Cluster,
    state: &ClusterState,
    command: Command,
) -> Result<Vec<Finding>, ObserveError> {
    let conditions = Conditions::of(cluster, state, None);
    let mut admission = conditions.admit(command);
    conditions.name_way_out(&mut admission.refusals);
    if admission.refusals.is_empty() { Ok(admission.warnings) } else { Err(ObserveError::Refused(admission.refusals)) }
}

/// Like [`admit_in`], in the current state.
pub(crate) async fn admit(cluster: &Cluster, fleet: &Fleet, command: Command) -> Result<Vec<Finding>, ObserveError> {
    admit_in(cluster, &Box::pin(brief_state(cluster, fleet)).await, command)
}
