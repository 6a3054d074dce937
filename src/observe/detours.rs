//! Finds the first stage of a change that needs intermediate states, such as enabling TLS.

use super::collect::Unreachable;
use super::fitness::{older_template, unknown_versions};
use super::{Observation, ObserveError, RunContext, logins, renewal};
use crate::cluster::{Cluster, Daemon, Renewal};
use crate::component::rules;
use crate::plan::{IntermediateStage, Plan};

/// Returns the observation whose plan runs next. `look` observes the hosts for one configuration.
pub(super) async fn first_stage(
    context: &RunContext<'_>,
    has_all_hosts: bool,
    look: impl AsyncFn(&RunContext<'_>) -> Result<(Observation, Unreachable), ObserveError>,
) -> Result<Observation, ObserveError> {
    let (mut observation, mut absent) = Box::pin(look(context)).await?;
    let unknown = unknown_versions(context, &observation);
    if !unknown.is_empty() {
        return Err(ObserveError::Refused(unknown));
    }
    // A step on the way is looked at once more under the lock; its files are meant to disagree.
    let unfit = older_template(&observation.desired).filter(|_| !context.cluster.transition.api_keeps_scheme);
    let mut part = None;
    let mut done = Vec::new();
    // No intermediate step leads on from services that are not quorate's, which an adoption replaces.
    let is_installed = observation.states().any(|state| state.owner.is_some());
    // All kinds of detour at once, at most.
    for _ in (0..6).filter(|_| is_installed) {
        let so_far = part.as_ref().unwrap_or(context.cluster);
        let renewal = renewal::next(context, so_far, &observation)?;
        let way = first_part(so_far, &observation.plan, renewal, done.contains(&IntermediateStage::Checks))
            .or_else(|| logins::first(so_far, &observation, &done));
        let Some((cluster, detour)) = way else { break };
        let first = Box::pin(look(&RunContext { cluster: &cluster, ..*context })).await?;
        // The first step is done; or some members have taken the second one already, which nobody does before that. Who is away still asks, and is
        // asked, in the former way alone.
        let ready = !first.0.plan.changes_routes() || first.0.plan.touches(rules::TURNS_API);
        if detour == IntermediateStage::Checks && ready && has_all_hosts {
            done.push(detour);
            continue;
        }
        // Who is away can't be asked for a certificate that it may not show.
        let all_can = has_all_hosts || !so_far.own_roles_are_certified();
        if all_can && logins::is_behind(detour, &first.0) {
            done.push(detour);
            continue;
        }
        (observation, absent) = first;
        observation.detour = Some(detour);
        part = Some(cluster);
    }
    if observation.detour.is_none() && observation.plan.refused.is_empty() {
        observation.plan.refused = renewal::refusals(&observation);
    }
    let unsigned = renewal::lost_key_refusals(context, part.as_ref().unwrap_or(context.cluster), &observation);
    observation.plan.refused.extend(unsigned);
    observation.plan.refused.extend(unfit);
    observation.part = part;
    if absent.is_empty() { Ok(observation) } else { Err(ObserveError::Hosts(absent.into_values().collect())) }
}

/// Returns the configuration for the first step, if the change needs an intermediate one.
fn first_part(
    cluster: &Cluster,
    plan: &Plan,
    renewal: Renewal,
    asked_both_ways: bool,
) -> Option<(Cluster, IntermediateStage)> {
    let mut first = cluster.clone();
    if cluster.transition.renewal != renewal {
        first.transition.renewal = renewal;
        let trusted = renewal == Renewal::Trusted;
        return Some((
            first,
            if trusted { IntermediateStage::Authorities } else { IntermediateStage::NewCertificates },
        ));
    }
    let checks = !cluster.transition.api_keeps_scheme && !asked_both_ways && plan.touches(rules::TURNS_API);
    first.transition.api_keeps_scheme |= checks;
    if !cluster.transition.etcd_accepts_both && plan.locks_out() {
        first.transition.etcd_accepts_both = true;
        return Some((first, IntermediateStage::Certificates));
    }
    if checks {
        return Some((first, IntermediateStage::Checks));
    }
    let detour = plan.detour()?;
    let IntermediateStage::Version { component, first: version, .. } = detour else { return None };
    first.ask_for(Daemon::of(component)?, version);
    Some((first, detour))
}
