//! Lists the certificates on the hosts. This needs no secret.

use futures_util::future::join_all;

use super::ObserveError;
use crate::cluster::{Cluster, NodeRole};
use crate::component::certificates::Purpose;
use crate::component::postgresql;
use crate::health::Certificate;
use crate::host::{Call, Fleet, Host, HostError};
use crate::message::msg;
use crate::protocol::{CertificateDetails, CertificateFile, Request, Response};

/// Returns the certificates of all hosts that respond, and the errors of the others.
///
/// # Errors
/// [`ObserveError::Unreadable`] if a host could not read its certificates.
pub async fn certificates(
    cluster: &Cluster,
    fleet: &Fleet,
) -> Result<(Vec<Certificate>, Vec<HostError>), ObserveError> {
    let responses = fleet.hosts().map(|host| async move { (&host.name, host.call(&call(cluster, host)).await) });
    let (mut all, mut errors) = (Vec::new(), Vec::new());
    for (name, response) in join_all(responses).await {
        match response {
            Ok(Response::Certificates(found)) => {
                for CertificateDetails { purpose, path, days_left, issuer, serial } in found {
                    all.push(Certificate { node: name.to_string(), purpose, path, days_left, issuer, serial });
                }
            }
            Ok(other) => {
                let error = if let Response::Failed { message } = other { message } else { format!("{other:?}") };
                return Err(ObserveError::Unreadable(msg!(
                    "could not parse the certificate list from {name}: {error}"
                )));
            }
            // A host without Python has no cluster.
            Err(HostError::NoPython { .. }) => {}
            Err(error) => errors.push(error),
        }
    }
    Ok((all, errors))
}

fn call(cluster: &Cluster, host: &Host) -> Call {
    let file = |purpose: &str, path: &str| CertificateFile { purpose: purpose.to_owned(), path: path.to_owned() };
    let database_node = cluster.node(&host.name).filter(|node| node.has_role(NodeRole::Database));
    let foreign = database_node.and_then(|node| postgresql::foreign_certificate(cluster, node));
    let own = Purpose::ALL.map(|purpose| file(purpose.as_str(), purpose.path()));
    let files = own.into_iter().chain(foreign.map(|path| file("server", &path))).collect();
    Call::new(msg!("reading the certificates"), Request::ReadCertificates(files))
}
