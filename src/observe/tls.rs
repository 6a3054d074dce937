//! Keeps an omitted key or a missing secret from turning TLS on or off.

use super::ObserveError;
use crate::cluster::{Cluster, TlsOrigin};
use crate::component::certificates::Purpose;
use crate::plan::{Hosts, ObservedNode};

/// Refuses to install a new cluster without TLS, or to treat an encrypted cluster as unencrypted, only because the secret is missing.
pub(super) fn check_missing_secret(cluster: &Cluster, hosts: &Hosts) -> Result<(), ObserveError> {
    if cluster.tls_origin != TlsOrigin::MissingSecret {
        return Ok(());
    }
    let states = || hosts.values().filter_map(|host| host.state.as_ref());
    if states().any(has_certificates) {
        Err(ObserveError::LostCertificates)
    } else if states().all(|node| node.applied.is_none()) {
        Err(ObserveError::NoCertificates)
    } else {
        Ok(())
    }
}

/// Refuses to enable TLS in an installed cluster only because the secret exists, and to give a new site another mode than the other one.
pub(super) fn check_omitted_key(cluster: &Cluster, hosts: &Hosts) -> Result<(), ObserveError> {
    let states = || hosts.values().filter_map(|host| host.state.as_ref());
    let is_omitted = |site: &Cluster| matches!(site.tls_origin, TlsOrigin::Default | TlsOrigin::Generation);
    let is_installed = states().any(|node| node.applied.is_some());
    if is_installed && is_omitted(cluster) && !states().any(has_certificates) {
        Err(ObserveError::OmittedTls)
    } else if !is_installed && cluster.other_site().is_some_and(|other| is_omitted(cluster) || is_omitted(other)) {
        Err(ObserveError::OmittedSiteTls)
    } else {
        Ok(())
    }
}

/// Returns whether a completed or an interrupted run has written certificates to a node.
fn has_certificates(node: &ObservedNode) -> bool {
    Purpose::ALL.map(Purpose::path).into_iter().any(|path| {
        node.written.contains(path) || node.applied.as_ref().is_some_and(|applied| applied.sums.contains_key(path))
    })
}
