//! How a running cluster comes to replicas that know their leader by its certificate, and show it theirs; and away from that. A node that shows
//! none could not follow a leader that demands one, nor one that shows the cluster's a leader that takes certificates of others.

use super::Observation;
use crate::cluster::{Cluster, OwnRoles, Transition};
use crate::component::{postgresql, rules};
use crate::health::Database;
use crate::plan::IntermediateStage;

/// Returns the cluster as the next step makes it, if the change takes more than one. `done` are those that are behind it.
pub(super) fn first(
    cluster: &Cluster,
    observation: &Observation,
    done: &[IntermediateStage],
) -> Option<(Cluster, IntermediateStage)> {
    if !done.contains(&IntermediateStage::Logins)
        && let Some(own_roles) = own_roles(cluster, observation)
    {
        return Some((cluster.during(Transition { own_roles, ..cluster.transition }), IntermediateStage::Logins));
    }
    let turns = !done.contains(&IntermediateStage::Servers)
        && cluster.postgresql_is_certified()
        && observation.cluster_state.databases.values().any(shows_another);
    turns.then(|| {
        (
            cluster.during(Transition { has_former_server_certificate: true, ..cluster.transition }),
            IntermediateStage::Servers,
        )
    })
}

/// Returns whether an intermediate stage is complete. `stage` is the observation with the plan of that stage.
pub(super) fn is_behind(detour: IntermediateStage, stage: &Observation) -> bool {
    match detour {
        IntermediateStage::Logins => {
            !stage.plan.touches(rules::SHOWN) && (!stage.plan.touches(rules::CLIENTS) || last_stage_started(stage))
        }
        IntermediateStage::Servers => stage.plan.serving().next().is_none(),
        _ => false,
    }
}

/// Returns how the own roles log in next. The leader tells how far the cluster is, since it is changed last: who knows another authority than it is
/// behind by itself, and goes there at once.
fn own_roles(cluster: &Cluster, observation: &Observation) -> Option<OwnRoles> {
    let settled = cluster.transition.own_roles == OwnRoles::Settled && !cluster.transition.etcd_accepts_both;
    if !settled || !observation.plan.touches(rules::CLIENTS) {
        return None;
    }
    match (cluster.own_roles_are_certified(), leaders_client_ca(observation)) {
        (true, "") | (false, postgresql::OWN_AUTHORITY) => Some(OwnRoles::Shown),
        (true, postgresql::OWN_AUTHORITY) => None,
        (true, _) | (false, "") => Some(OwnRoles::Unasked),
        (false, _) => None,
    }
}

/// Returns whether an interrupted run has set the client CA on a replica, but not yet on the leader.
fn last_stage_started(observation: &Observation) -> bool {
    let has_client_ca = |server: &Database| !running(server, postgresql::CLIENTS_AUTHORITY).is_empty();
    leaders_client_ca(observation).is_empty() && observation.cluster_state.databases.values().any(has_client_ca)
}

/// Returns the leader's `ssl_ca_file`, or an empty string if it is not set or not known.
fn leaders_client_ca(observation: &Observation) -> &str {
    let state = &observation.cluster_state;
    let leader = state.leader.as_ref().and_then(|leader| state.databases.get(leader));
    leader.map_or("", |leader| running(leader, postgresql::CLIENTS_AUTHORITY))
}

/// Returns what a server runs with; nothing where it did not say.
fn running<'a>(server: &'a Database, parameter: &str) -> &'a str {
    server.parameters.get(parameter).map_or("", |guc| guc.setting.as_str())
}

/// Returns whether clients that ask a server for its certificate get one that the cluster did not make.
fn shows_another(server: &Database) -> bool {
    running(server, "ssl") == "on" && ![postgresql::OWN_CERTIFICATE, ""].contains(&running(server, "ssl_cert_file"))
}
