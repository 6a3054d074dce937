//! How a running cluster goes from the certificates of one secret to those of another: no node may show what another does not trust.

use super::{Observation, ObserveError, RunContext};
use crate::cluster::{Cluster, ComponentName, NodeName, Renewal, SERVER_CERTIFICATE, Secret, SecretName, Tls};
use crate::component::certificates::{self, Purpose};
use crate::component::{self, DesiredNode, File, Inputs, pgbouncer, rules};
use crate::message::{Phrase, msg, phrase};
use crate::plan::Refusal;

/// Returns what comes next, by what lies on the nodes: a run that ended half-way is gone on with.
///
/// # Errors
/// [`ObserveError`] if the files can't be made.
pub(super) fn next(
    context: &RunContext<'_>,
    cluster: &Cluster,
    observation: &Observation,
) -> Result<Renewal, ObserveError> {
    // While a cluster turns certificates off, etcd still shows them.
    let [own, former] = [SecretName::Certificates, SecretName::FormerCertificates]
        .map(|name| context.secrets.get(&name).map(Secret::expose));
    // Whoever put the former secret back has both names for the same.
    if (cluster.tls == Tls::Off && !cluster.transition.etcd_accepts_both) || former.is_none() || former == own {
        return Ok(Renewal::Done);
    }
    let facts = observation.facts();
    let of = |renewal| {
        let cluster = cluster.during(crate::cluster::Transition { renewal, ..cluster.transition });
        component::desired(&Inputs { cluster: &cluster, facts: &facts, secrets: context.secrets }, context.templates)
    };
    let (first, last) = (of(Renewal::Trusted)?, of(Renewal::Done)?);
    let unconfirmed = first.nodes.keys().filter_map(|name| observation.state(name)).any(|node| !node.undo.is_empty());
    // Which certificates any node shows, and who is trusted, by the files that lie there.
    let (mut former, mut new, mut both) = (false, false, Vec::new());
    // Whether a node already trusts only the new CA.
    let mut last_stage_started = false;
    for (name, node) in &first.nodes {
        let Some(host) = observation.hosts.get(name).filter(|host| host.state.is_some()) else {
            both.push(None);
            continue;
        };
        for file in node.files.iter().filter(|file| certifies(file)) {
            let wanted = last.nodes.get(name).and_then(|node| node.files.iter().find(|one| one.path == file.path));
            let lies_there = |file: &File| host.intact_sum(&file.path) == Some(&file.content.sha256());
            if file.content.expose().contains("PRIVATE KEY") {
                former |= lies_there(file);
                new |= wanted.is_some_and(lies_there);
            } else {
                both.push(Some(lies_there(file)));
                last_stage_started |= !lies_there(file) && wanted.is_some_and(lies_there);
            }
        }
    }
    Ok(if former {
        // A new certificate is shown only once all nodes trust both authorities.
        if new || both.iter().all(|trusts| *trusts == Some(true)) { Renewal::Shown } else { Renewal::Trusted }
    } else if both.contains(&Some(true)) && (both.contains(&None) || (unconfirmed && !last_stage_started)) {
        // An unreachable host may still present a former certificate. Before the last stage, a rollback may restore one.
        Renewal::Shown
    } else {
        Renewal::Done
    })
}

/// Returns what forbids to trust the new authority alone: certificates of another one are still shown, and the secret that they follow from is
/// not there any more.
pub(super) fn refusals(observation: &Observation) -> Vec<Refusal> {
    let rule = rules::all().find(|rule| rule.id == rules::OTHER_AUTHORITY);
    let refusal = |(name, node): (&NodeName, &DesiredNode)| {
        let host = observation.hosts.get(name).filter(|_| !observation.cluster_state.lacks_patroni(name))?;
        let differs = |private: bool| {
            // Whoever votes judges the certificates of all, those of Patroni too.
            let votes = |file: &File| file.component == ComponentName::Etcd;
            node.files.iter().filter(|file| certifies(file) && (private || votes(file))).any(|file| {
                file.content.expose().contains("PRIVATE KEY") == private
                    && host.intact_sum(&file.path).is_some_and(|sum| *sum != file.content.sha256())
            })
        };
        (differs(true) && differs(false)).then(|| Refusal {
            node: name.clone(),
            key: msg!("the secret `certificates` is not the one that the cluster uses"),
            rule: rules::OTHER_AUTHORITY,
            instead: rule.map_or(Phrase::EMPTY, |rule| rule.effect),
            by_way_of: None,
        })
    };
    observation.desired.nodes.iter().filter_map(refusal).collect()
}

/// Refuses a certificate that the recovered CA would have to sign. `cluster` is the configuration of the planned stage.
pub(super) fn lost_key_refusals(
    context: &RunContext<'_>,
    cluster: &Cluster,
    observation: &Observation,
) -> Vec<Refusal> {
    let instead = if cluster.transition.renewal == Renewal::Trusted {
        phrase!(
            "Replace the CA first: run `quorate apply` with the nodes and roles that the cluster has now. If this host was down during the recovery, run `quorate secrets recover` again."
        )
    } else {
        phrase!(
            "Replace the CA first: give the output of `quorate certs ca` to the clients, then run `quorate certs confirm` and `quorate apply`. If this host was down during the recovery, run `quorate secrets recover` again."
        )
    };
    let refusal = |(name, wanted): (&NodeName, &DesiredNode)| {
        let node = cluster.node(name).filter(|_| observation.state(name).is_some())?;
        let mut purposes =
            Purpose::ALL.into_iter().filter(|purpose| wanted.files.iter().any(|file| file.path == purpose.path()));
        purposes.any(|purpose| certificates::needs_lost_key(cluster, context.secrets, node, purpose)).then(|| Refusal {
            node: name.clone(),
            key: msg!("this node needs a new certificate, but the private key of the recovered CA is lost"),
            rule: rules::LOST_KEY,
            instead,
            by_way_of: None,
        })
    };
    observation.desired.nodes.iter().filter_map(refusal).collect()
}

/// Returns whether a file has a certificate of the cluster's own.
fn certifies(file: &File) -> bool {
    file.path != SERVER_CERTIFICATE && !pgbouncer::is_foreign_certificate(&file.path) && file.content.has_certificate()
}
