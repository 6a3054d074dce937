//! Whether those who check the certificates of a node take them: what lies in a file and what a server shows are two things.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{OWN_AUTHORITY, OWN_CERTIFICATE, deviation};
use crate::cluster::{Cluster, Node, NodeName, NodeRole, OwnRoles, SERVER_CERTIFICATE, Transition};
use crate::health::{CertificateFault, Evidence, Finding, Scope, plain};
use crate::message::{Message, msg, plural};

/// The parameters that name the server's certificate and its key.
pub const KEY_PAIR: [&str; 2] = ["ssl_cert_file", "ssl_key_file"];

/// The files that an installation creates: quorate's own, and those of Debian's package ssl-cert, on which PostgreSQL depends.
const INSTALLED: [&str; 4] = [
    OWN_CERTIFICATE,
    SERVER_CERTIFICATE,
    "/etc/ssl/certs/ssl-cert-snakeoil.pem",
    "/etc/ssl/private/ssl-cert-snakeoil.key",
];

/// Returns the files of [`KEY_PAIR`] that the user must provide on a node, by parameter. A relative path is omitted, because it depends on the
/// data directory.
pub fn users_key_pair(cluster: &Cluster, node: &Node) -> Vec<(&'static str, String)> {
    let named = |parameter| Some((parameter, value(cluster, node, parameter)?));
    let [Some(certificate), Some(key)] = KEY_PAIR.map(named) else { return Vec::new() };
    let is_users = |path: &str| path.starts_with('/') && !INSTALLED.contains(&path);
    [certificate, key].into_iter().filter(|(_, path)| node.has_role(NodeRole::Database) && is_users(path)).collect()
}

/// Returns the inventory's value of a parameter on a node.
fn value(cluster: &Cluster, node: &Node, parameter: &str) -> Option<String> {
    let mut all = node.parameters.iter().chain(&cluster.postgresql.parameters);
    all.find(|(name, _)| name.as_str() == parameter).map(|(_, value)| value.to_string())
}

/// Returns the files of certificates, keys and authorities that a node's server reads, as `name=value`; nothing where all are the cluster's own.
pub fn certificates(cluster: &Cluster, node: &NodeName, dcs: &Value) -> BTreeMap<String, String> {
    // A step on the way does without the authority of clients; it must not be taken if the last one would be refused.
    let settled = cluster.during(Transition { own_roles: OwnRoles::Settled, ..cluster.transition });
    let wanted = deviation::wanted(&settled, Some(node), dcs);
    let is_file = |name: &str| name.starts_with("ssl_") && name.ends_with("_file");
    let files: Vec<(&String, String)> = wanted
        .iter()
        .filter(|(name, _)| is_file(name))
        .map(|(name, value)| (name, plain(value)))
        .filter(|(_, path)| !path.is_empty())
        .collect();
    let both = KEY_PAIR.iter().all(|needed| files.iter().any(|(name, _)| name == needed));
    let own = files.iter().all(|(_, path)| [OWN_CERTIFICATE, OWN_AUTHORITY].contains(&path.as_str()));
    let files = files.into_iter().filter(|_| both && !own);
    files.map(|(name, path)| (name.clone(), path)).collect()
}

/// Returns the file of a node's certificate for clients, if the cluster did not make it.
pub fn foreign_certificate(cluster: &Cluster, node: &Node) -> Option<String> {
    value(cluster, node, "ssl_cert_file").filter(|path| path != OWN_CERTIFICATE)
}

/// A finding for each node that shows a certificate which is refused, or will be.
pub(super) fn refused(evidence: &Evidence<'_>) -> Vec<Finding> {
    let told = evidence.answers.iter().filter(|_| evidence.scope >= Scope::Everything);
    let told = told.filter_map(|(name, probe)| Some((name, probe.shown.ok().filter(|refused| !refused.is_empty())?)));
    told.map(|(name, refused)| {
        let each = refused.iter().map(|(service, fault)| describe(service, name, fault));
        let finding = if refused.values().any(CertificateFault::is_urgent) { Finding::down } else { Finding::degraded };
        finding("tls.certificates", name, Message::clauses(each)).remedy(
            msg!("Run `quorate apply` to restore the cluster's certificates or to install a renewed `server_certificate`. If you manage `ssl_cert_file` yourself, replace the file and run `systemctl reload patroni` on the node."),
        )
    })
    .collect()
}

fn describe(service: &str, node: &NodeName, fault: &CertificateFault) -> Message {
    match fault {
        CertificateFault::Expires(days) => plural!(
            *days,
            "the certificate of {service} on {node} expires in {count} day",
            "the certificate of {service} on {node} expires in {count} days"
        ),
        CertificateFault::NotLoaded(path) => {
            msg!("{service} on {node} has not loaded the new certificate in {path} yet")
        }
        CertificateFault::Rejected { reason, .. } => {
            msg!("{service} on {node} presents an invalid certificate: {reason}")
        }
    }
}
