//! Refuses the version changes that etcd cannot make directly.

use super::{IntermediateStage, ObservedNode, Refusal, UnitState};
use crate::cluster::{ComponentName, NodeName, Version};
use crate::component::{DesiredNode, Service, etcd, parts, rules};
use crate::health::ClusterState;
use crate::message::{Phrase, msg, phrase};

/// What to do where a member does not run that has to.
const STOPPED: Phrase = phrase!(
    "The etcd members must be running before this version change. Run `quorate apply` with the previous version first, then set the new version again."
);

/// Returns the refusal of the service's version change, if it is not supported. Only etcd restricts version changes.
pub(super) fn refusal(
    name: &NodeName,
    service: &Service,
    wanted: &DesiredNode,
    node: &ObservedNode,
    unit: &UnitState,
    cluster_state: &ClusterState,
) -> Option<Refusal> {
    let program = wanted.programs.iter().find(|program| program.component == service.component);
    let wanted = service.version.filter(|_| service.component == ComponentName::Etcd)?;
    let versions = &cluster_state.voters.versions;
    // A package may be newer than the table says: what an archive has now is not known here.
    let told = versions.get(name).copied().filter(|_| program.is_some());
    // The place of a program of ours says it of a member that does not answer too; the link to it, of one that is stopped.
    let place = || program?.links.iter().find_map(|(link, _)| node.links.get(link)).filter(|_| !node.data.is_empty());
    let stopped = || parts::program_version(service.component, place()?);
    let runs = parts::program_version(service.component, &unit.program).or(told).or_else(stopped)?;
    // What it does before it goes there, it can do only as it runs.
    let first = || etcd::before_version_change(runs, wanted).filter(|_| told.is_none());
    let instead = etcd::version_change_refusal(runs, wanted).or_else(|| first().map(|_| STOPPED))?;
    // The data keeps its former form until the last voter has left the former release.
    let is_former = |version: &Version| (version.major(), version.minor()) == (wanted.major(), wanted.minor());
    if wanted < runs && versions.values().any(is_former) {
        return None;
    }
    let key = msg!("{component}.version from {runs} to {wanted}", component = service.component.as_str());
    let by_way_of = program.and_then(|program| etcd::intermediate_release(program.method, runs, wanted));
    let by_way_of =
        by_way_of.map(|first| IntermediateStage::Version { component: service.component, first, then: wanted });
    Some(Refusal { node: name.clone(), key, rule: rules::of_program(service.component)?.id, instead, by_way_of })
}
