//! What the probe on a host is asked.

use crate::cluster::{Cluster, ComponentName, Endpoint, NodeName, PROBE_ROLE, SecretName, Secrets};
use crate::component;
use crate::health::{Asked, OfDatabase};

/// Seconds each single question may take.
const LIMIT_SECONDS: u32 = 3;

/// Returns the probe's input for a node: names and values, each ended by a NUL. Its one argument is the folder of PostgreSQL's programs.
pub fn question(cluster: &Cluster, node: &NodeName, secrets: &Secrets, asked: Asked<'_>) -> Option<Vec<u8>> {
    let node = cluster.node(node)?;
    let folders = component::all().filter_map(|component| component.data).flat_map(|data| (data.search_paths)(cluster));
    let mut questions = vec![
        ("limit_seconds", asked.limit.unwrap_or(LIMIT_SECONDS).to_string()),
        ("folders", folders.collect::<Vec<_>>().join("\n")),
    ];
    questions.extend(component::health().flat_map(|health| health.questions(cluster, node, asked)));
    if asked.network {
        questions.push(("reach_port", cluster.port(Endpoint::Primary).to_string()));
    }
    if asked.units {
        questions.push(("units", super::services().map(ComponentName::unit).collect::<Vec<_>>().join(" ")));
    }
    if let Some(password) = secrets.get(&SecretName::Dcs).filter(|_| asked.database == OfDatabase::Everything) {
        let login = serde_json::json!({"name": component::patroni::DCS_USER, "password": password.expose()});
        questions.push(("dcs_login", login.to_string()));
    }
    if let Some((token, secret)) = asked.token.zip(secrets.get(&SecretName::Probe)) {
        let certificate = cluster.own_roles_show_certificates().then_some(component::patroni::CLIENT_CERTIFICATE);
        questions.extend([
            ("database", "postgres".to_owned()),
            ("user", PROBE_ROLE.to_owned()),
            ("password", secret.expose().to_owned()),
            ("primary_port", cluster.port(Endpoint::Primary).to_string()),
            ("replica_port", cluster.port(Endpoint::Replicas).to_string()),
            ("token", token.to_owned()),
            ("certificate", certificate.unwrap_or_default().to_owned()),
        ]);
    }
    let mut text = String::new();
    for (name, value) in &questions {
        text.extend([name, "\0", value, "\0"]);
    }
    Some(text.into_bytes())
}
