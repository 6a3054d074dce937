//! Refuses a new replication password for a cluster that is stopped.
//!
//! Patroni logs in to its own server as the replication role to read the timeline, and a member that cannot do so is never elected.
//! The password can be set only on a leader.

use super::{PlanInputs, Refusal};
use crate::cluster::{ComponentName, NodeName, REPLICATION_ROLE};
use crate::component::{DesiredNode, changed, patroni, postgresql};
use crate::message::{msg, phrase};

const PASSWORD: &str = "postgresql.authentication.replication.password";

/// Returns a refusal for each stopped member that would start with a password that its data does not have.
pub(super) fn refusals(situation: PlanInputs<'_>) -> Vec<Refusal> {
    let role = postgresql::Object::Role(REPLICATION_ROLE).key();
    // An interrupted run may have set the new password already.
    let may_be_set = situation.states().flat_map(|node| &node.begun).any(|begun| begun.roles.contains(&role));
    if situation.cluster_state.leader.is_some() || may_be_set || situation.role_was_applied(&role) {
        return Vec::new();
    }
    let refusal = |(name, wanted): (&NodeName, &DesiredNode)| {
        let (host, _) =
            situation.host(name).filter(|(host, _)| host.has_data(ComponentName::Postgresql) == Some(true))?;
        let file = wanted.files.iter().find(|file| file.path == patroni::CONFIGURATION)?;
        let keys = changed(&file.path, host.live.get(&file.path)?, file.content.expose());
        keys.iter().any(|key| key == PASSWORD).then(|| Refusal {
            node: name.clone(),
            key: msg!("the secret `replication` has changed, but the cluster has no leader that could set it"),
            rule: "patroni.cold_start",
            instead: phrase!("Start the cluster with the previous password, and change it afterwards. `quorate secrets recover` restores the previous password from the hosts."),
            by_way_of: None,
        })
    };
    situation.desired.nodes.iter().filter_map(refusal).collect()
}
