//! etcd's users: `patroni`, who may use the cluster's own keys and nothing else, and `root`, who has no password.
//!
//! Why they are made like this: `design/security.md`.

use serde_json::Value;

use super::CONFIGURATION;
use crate::cluster::{Cluster, Daemon, Tls, Version};
use crate::component::certificates::Purpose;
use crate::component::inputs::NodeInputs;
use crate::component::{DesiredNode, patroni};
use crate::health::{Answers, Login};

/// The key that members sign their tokens with.
pub(in crate::component) const TOKEN_KEY: &str = "/etc/etcd/tls/token.key";
/// The certificate by which `etcdctl` is the user `root`, with its key.
pub(super) const ROOT_CERTIFICATE: &str = Purpose::EtcdRoot.path();

/// Returns whether a release keeps users to their roles: earlier ones let everybody compact the data and grant leases.
pub(super) fn enforces_roles(version: Version) -> bool {
    version >= if version.at_least(3, 6) { Version::new(3, 6, 14) } else { Version::new(3, 5, 33) }
}

/// Returns whether a release of a daemon works with etcd authentication. An older Patroni would lose its lease, which it renews without its token.
fn supports_users(daemon: Daemon, version: Version) -> bool {
    match daemon {
        Daemon::Etcd => enforces_roles(version),
        Daemon::Patroni => version >= Version::new(4, 1, 1),
        Daemon::Haproxy | Daemon::Keepalived => true,
    }
}

/// Returns whether the inventory asks for authentication, and a release of a daemon does not support it.
pub fn prevents_auth(cluster: &Cluster, daemon: Daemon, version: Version) -> bool {
    cluster.etcd.auth && cluster.tls != Tls::Off && !supports_users(daemon, version)
}

/// Returns whether Patroni logs in: not while any connection is in the clear, and only if the releases on all nodes support it.
pub fn has_users(node: &NodeInputs<'_>) -> bool {
    let cluster = node.inputs.cluster;
    cluster.etcd.auth
        && cluster.tls != Tls::Off
        && !cluster.transition.etcd_accepts_both
        && Daemon::ALL.into_iter().all(|daemon| node.versions_in_cluster(daemon).all(|one| supports_users(daemon, one)))
}

/// Returns whether the files of a node's Patroni and etcd support authentication; a custom template may predate it. A service that
/// the node does not run is no obstacle.
pub fn can_log_in(node: &DesiredNode) -> bool {
    let check = |path: &str, is_ready: fn(&str) -> bool| {
        node.files.iter().find(|file| file.path == path).is_none_or(|file| is_ready(file.content.expose()))
    };
    check(patroni::CONFIGURATION, has_password)
        && check(CONFIGURATION, |text| text.contains(TOKEN_KEY))
        && check(super::UNIT, |text| text.contains(TOKEN_KEY))
        && check(super::CLIENT, |text| text.contains(ROOT_CERTIFICATE))
}

/// Returns whether the section `etcd3` of `patroni.yml` has a password.
fn has_password(configuration: &str) -> bool {
    let section = configuration.lines().skip_while(|line| *line != "etcd3:").skip(1);
    section.take_while(|line| !line.starts_with(char::is_alphabetic)).any(|line| line.starts_with("  password:"))
}

/// Returns what the members say to Patroni's password; nothing without a majority, or where nobody tried it.
pub(super) fn login(answers: &Answers<'_>) -> Option<Login> {
    answers.values().filter_map(|probe| probe.etcd_login.ok()).find_map(|http| {
        match http.body.get("message").and_then(Value::as_str).unwrap_or_default() {
            _ if http.status == 200 => Some(Login::Accepted),
            said if said.contains("authentication is not enabled") => Some(Login::NotDemanded),
            said if said.contains("authentication failed") => Some(Login::Refused),
            _ => None,
        }
    })
}
