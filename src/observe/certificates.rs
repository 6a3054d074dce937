//! Asks the hosts for their certificates. It needs no secret.

use super::ObserveError;
use crate::cluster::Cluster;
use crate::component::certificates::Purpose;
use crate::component::postgresql;
use crate::health::{CERTIFICATES, Certificate};
use crate::host::{Command, Fleet, Host, HostError, split_answers};
use crate::message::msg;

/// Runs a program by any Python. A host that has none has no cluster either.
const PYTHON: &str = r#"
python=$(command -v python3 || command -v /usr/libexec/platform-python) || { echo '[]'; exit 0; }
exec "$python" -I -c "$@""#;

/// Returns the certificates of all hosts that answer, and why the others do not.
///
/// # Errors
/// [`ObserveError::Unreadable`] if an answer makes no sense.
pub async fn certificates(
    cluster: &Cluster,
    fleet: &Fleet,
) -> Result<(Vec<Certificate>, Vec<HostError>), ObserveError> {
    let question = |host: &Host| {
        let foreign = cluster.node(&host.name).and_then(|node| postgresql::foreign_certificate(cluster, node));
        Command::new("certificates", msg!("reading the certificates"), PYTHON)
            .arg(CERTIFICATES)
            .args(Purpose::ALL.map(|purpose| format!("{}={}", purpose.as_str(), purpose.path())))
            .args(foreign.map(|path| format!("server={path}")))
    };
    let (answers, silent) = split_answers(fleet.ask_all(question).await);
    let mut all = Vec::new();
    for (name, output) in answers {
        let told: Vec<Certificate> = serde_json::from_slice(&output.stdout).map_err(|_| {
            ObserveError::Unreadable(msg!(
                "could not parse the certificate list from {name}: {error}",
                error = output.errors()
            ))
        })?;
        all.extend(told.into_iter().map(|one| Certificate { node: name.to_string(), ..one }));
    }
    Ok((all, silent.into_values().collect()))
}
