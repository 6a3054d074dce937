//! Validates PostgreSQL's configuration and certificates on each host, before anything is activated.

use std::time::Duration;

use crate::apply::call;
use crate::apply::error::ApplyError;
use crate::apply::run::Run;
use crate::apply::step::step;
use crate::cluster::ComponentName;
use crate::component::patroni;
use crate::component::postgresql::{self, Changes, Rehearsal};
use crate::host::Host;
use crate::message::{Message, msg};

const CERTIFICATES: &str = concat!(include_str!("../certificate_chain.py"), include_str!("../judge-certificates.py"));

/// The time limit for the temporary instance, including `initdb` on a busy host.
const REHEARSAL_LIMIT: Duration = Duration::from_secs(300);

/// Tests the new parameters and `pg_hba.conf` rules on a temporary instance, with the host's own libraries.
pub(super) async fn parameters(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    let (cluster, observation) = (run.context.cluster, run.observation);
    let (seen, node) =
        observation.hosts.get(&host.name).zip(cluster.node(&host.name)).ok_or_else(|| unobserved(host))?;
    let changes = Changes {
        parameters: observation.plan.settings.parameters().map(|(name, _)| name.to_owned()).collect(),
        node_file: run.node_plan(host).files.iter().any(|file| file.path == patroni::CONFIGURATION),
        roles: &observation.plan.roles,
    };
    let state = &observation.cluster_state;
    let (server, leader) =
        (state.databases.get(&host.name), state.leader.as_ref().and_then(|leader| state.databases.get(leader)));
    let Some(rehearsal) = Rehearsal::of(cluster, node, &observation.desired, changes, server, leader) else {
        return Ok(());
    };
    let input = serde_json::to_string(&rehearsal).map_err(|error| ApplyError::Bug(Message::verbatim(error)))?;
    let args = [seen.programs.as_str(), seen.folder(ComponentName::Postgresql)];
    let title = msg!("testing the configuration on a temporary PostgreSQL instance");
    let command = call::python(run.observation, "judge-parameters", host, title, include_str!("../rehearse.py"), &args);
    as_validation_error(step(run.events, host, command.stdin(input).timeout(REHEARSAL_LIMIT)).await)
}

fn unobserved(host: &Host) -> ApplyError {
    ApplyError::Bug(msg!("no system information was collected from {host}", host = host.name))
}

/// Validates the certificates that the inventory provides instead of the cluster's own, also on new hosts.
pub(super) async fn certificates(run: &Run<'_>, host: &Host) -> Result<(), ApplyError> {
    let files = postgresql::certificates(run.context.cluster, &host.name, &run.observation.desired.dcs);
    if files.is_empty() {
        return Ok(());
    }
    let seen = run.observation.hosts.get(&host.name).ok_or_else(|| unobserved(host))?;
    let title = msg!("validating PostgreSQL's TLS certificates");
    let folder = seen.folder(ComponentName::Postgresql);
    let changes = run.node_plan(host).files.iter().any(|file| file.component == ComponentName::Patroni)
        || run.observation.plan.settings.changes.iter().any(|change| change.path.contains(".ssl_"));
    let is_new = run.observation.plan.settings.parameters().any(|(name, _)| name == "ssl_cert_file");
    let args = ["postgres", folder]
        .into_iter()
        .chain(files.iter().map(String::as_str))
        .chain((!changes).then_some("unchanged"))
        .chain(is_new.then_some("new"))
        .collect::<Vec<_>>();
    let command = call::python(run.observation, "judge-certificates", host, title, CERTIFICATES, &args);
    as_validation_error(step(run.events, host, command).await)
}

/// Converts a failed step into a validation error, which tells the user that nothing was activated.
fn as_validation_error<T>(result: Result<T, ApplyError>) -> Result<(), ApplyError> {
    match result {
        Err(ApplyError::Step(failure)) => Err(ApplyError::Check(failure)),
        other => other.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::process::Command;

    use super::CERTIFICATES;

    /// Creates valid, expired and mismatched certificates and chains.
    const MAKE: &str = r"
for one in a b; do
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$one -days 9 -keyout $one.key -out $one.crt
done
openssl req -new -key a.key -subj /CN=old -out old.csr
: >index
printf '[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n' >ca.conf
openssl ca -config ca.conf -batch -notext -selfsign -keyfile a.key -cert a.crt -in old.csr -out old.crt \
    -startdate 20200101000000Z -enddate 20200102000000Z
echo nothing >text
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 9'
$new -subj /CN=Root -keyout root.key -out root.crt
$new -subj /CN=Issuing -CA root.crt -CAkey root.key -keyout sub.key -out sub.crt
$new -subj /CN=Issuing -CA root.crt -CAkey root.key -keyout other.key -out other.crt
openssl x509 -req -in old.csr -CA sub.crt -CAkey sub.key -days 9 -out leaf.crt
echo extendedKeyUsage=clientAuth >usage
openssl x509 -req -in old.csr -CA sub.crt -CAkey sub.key -days 9 -extfile usage | cat - sub.crt >client.crt
cat leaf.crt sub.crt >chain.crt
cat sub.crt leaf.crt >reversed.crt
cat leaf.crt other.crt >mixed.crt
for one in shortened renewed; do cp chain.crt $one.crt; done
cp leaf.crt .quorate-new-shortened.crt~
cat chain.crt root.crt >.quorate-new-renewed.crt~";

    fn errors_of(folder: &Path, files: [&str; 2]) -> String {
        let account = Command::new("id").arg("-un").output().unwrap().stdout;
        let [certificate, key] = files.map(|file| folder.join(file).display().to_string());
        let output = Command::new("python3")
            .args(["-I", "-c", CERTIFICATES, String::from_utf8(account).unwrap().trim(), "/nowhere"])
            .args([format!("ssl_cert_file={certificate}"), format!("ssl_key_file={key}"), "new".to_owned()])
            .output()
            .unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.success(), said.is_empty(), "{said}");
        said.replace(&folder.display().to_string(), "")
    }

    #[test]
    fn certificates_with_which_a_server_would_not_start_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let made = Command::new("sh").args(["-ec", MAKE]).current_dir(folder.path()).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        for (files, why) in [
            (["a.crt", "a.key"], ""),
            (["a.crt", "b.key"], "the key in /b.key does not match the certificate"),
            (["old.crt", "a.key"], "has expired: it was valid until Jan  2 00:00:00 2020"),
            (["chain.crt", "a.key"], ""),
            (["leaf.crt", "a.key"], ""),
            (["renewed.crt", "a.key"], ""),
            (["shortened.crt", "a.key"], "lacks the certificate of the CA commonName=Issuing"),
            (["reversed.crt", "a.key"], "the certificates are in the wrong order"),
            (["mixed.crt", "a.key"], "clients would reject the certificate chain"),
            (["client.crt", "a.key"], "clients would reject the certificate chain"),
            (["text", "a.key"], "could not load the certificate and private key"),
            (["gone", "a.key"], "the postgres user could not read the file: No such file"),
        ] {
            let said = errors_of(folder.path(), files);
            assert!(said.contains(why) && why.is_empty() == said.is_empty(), "{files:?}: {said}");
        }
        std::process::Command::new("chmod").arg("644").arg(folder.path().join("a.key")).status().unwrap();
        assert!(errors_of(folder.path(), ["a.crt", "a.key"]).contains("with mode 0600"));
    }
}
